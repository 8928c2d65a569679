package oracle

import (
	"fmt"

	"lockstep/compat/internal/history"
)

// uncommittedReads is oracle 10. Who reads committed transactions only is given nothing of another
// one. Nor is it given anything of one before its client was told to commit it.
func uncommittedReads(l *ledger) []Violation {
	type run struct {
		reader string
		part   *part
		txn    *txn
	}
	told := map[run]int{} // its violation
	var vs []Violation
	for _, e := range l.reads {
		if !l.committed[e.Handle] {
			continue
		}
		r := run{e.Handle, nil, l.txnOf(e)}
		if log := l.logs[of(e)]; log != nil {
			r.part = log.holds[e.Offset]
		}
		rule, why := tooSoon(e, r.part, r.txn)
		if rule == "" {
			continue
		}
		if i, again := told[r]; again {
			vs[i].Count, vs[i].To = max(vs[i].Count, 1)+1, e.Offset+1
			continue
		}
		told[r] = len(vs)
		v := seen(10, rule, e)
		v.Expected, v.Actual = "nothing", e.Record.String()
		vs = append(vs, v.say("given to a reader of committed transactions: %s", why))
	}
	return vs
}

// txnOf is the transaction of a record that was read, nil where its client knows of none.
func (l *ledger) txnOf(e *history.Event) *txn {
	w := l.at[of(e)][e.Offset]
	if w == nil {
		w = l.placed[place{of(e), e.Offset}]
	}
	return l.of[w]
}

// tooSoon says what is wrong with a record that a reader of committed transactions was given, by
// the log and by what its client knows. "" means nothing.
func tooSoon(e *history.Event, p *part, t *txn) (rule, why string) {
	switch {
	case p != nil && p.end == wasAborted:
		return "aborted", fmt.Sprintf("its transaction was aborted at offset %d", p.marker)
	case p != nil && p.end == isOpen:
		return "open", "its transaction has no end in the log"
	case t == nil:
		return "", ""
	case t.said == history.Abort:
		return "aborted", t.String() + " was aborted"
	case t.asked == 0 || t.asked > e.At:
		return "open", t.String() + " was open: its client had not been told to commit it"
	}
	return "", ""
}

func (t *txn) String() string { return fmt.Sprintf("transaction %d of %s", t.n, t.handle) }

// delivered is oracle 15, and the part of oracle 11 about readers. Who reads to the end is given
// every committed record, and so all of a transaction. (Once, and by rising offsets: oracle 2.)
func delivered(l *ledger) []Violation {
	var vs []Violation
	for i := range l.events {
		e := &l.events[i]
		if e.Kind != history.ReadAll {
			continue
		}
		log := l.logs[of(e)]
		if log == nil {
			vs = append(vs, seen(15, "vacuous", e).say("no copy of the log tells what is committed"))
			continue
		}
		vs = append(vs, l.undelivered(e, log)...)
	}
	return vs
}

func (l *ledger) undelivered(e *history.Event, log *txnLog) []Violation {
	read := l.byReads[e.Handle][of(e)]
	missed := map[*part][]int64{}
	var order []*part
	count := 0
	for _, offset := range sorted(log.records) {
		p := log.holds[offset]
		if offset < e.Offset || offset >= e.To || p == nil || p.end != wasCommitted && p.end != isPlain {
			continue
		}
		count++
		if read[offset] {
			continue
		}
		if missed[p] == nil {
			order = append(order, p)
		}
		missed[p] = append(missed[p], offset)
	}
	if count == 0 {
		return []Violation{seen(15, "vacuous", e).say("nothing was committed, so nothing was checked")}
	}
	var vs []Violation
	for _, p := range order {
		offsets := missed[p]
		v := seen(15, undelivered, e)
		v.Offset, v.To, v.Count = offsets[0], offsets[len(offsets)-1]+1, len(offsets)
		what := "committed, and not delivered"
		for o := p.first; p.end == wasCommitted && o <= p.last; o++ {
			if log.holds[o] == p && read[o] {
				v.Oracle, v.Rule, what = 11, "torn", "not delivered, though other records of the same transaction were"
				break
			}
		}
		vs = append(vs, v.say("%d records %s", len(offsets), what))
	}
	return vs
}
