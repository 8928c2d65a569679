package oracle

import (
	"cmp"
	"slices"

	"lockstep/compat/internal/history"
)

// offsetsAndRecords is oracle 12: a group's offset is committed if and only if the output of what it covers is. So the ranges that
// committed transactions cover follow each other without a gap and without overlap, to where the group's offset is in the end.
func offsetsAndRecords(l *ledger) []Violation {
	type share struct {
		group string
		tp    tp
	}
	covered := map[share][]cover{}
	var order []share
	for _, t := range l.txns {
		for _, e := range t.offsets {
			s := share{e.Group, of(e)}
			if covered[s] == nil {
				order = append(order, s)
			}
			covered[s] = append(covered[s], cover{e, t, l.outcome(t)})
		}
	}
	told := map[share][]*history.Event{}
	for i := range l.events {
		if e := &l.events[i]; e.Kind == history.GroupAt {
			s := share{e.Group, of(e)}
			told[s] = append(told[s], e)
		}
	}
	var vs []Violation
	for _, s := range order {
		vs = append(vs, follow(covered[s], told[s])...)
	}
	return vs
}

// cover is one transaction's part of a partition that a group reads: records [Offset, To) of it, and what it made of them.
type cover struct {
	*history.Event
	t       *txn
	outcome string
}

func follow(covers []cover, told []*history.Event) []Violation {
	slices.SortStableFunc(covers, func(a, b cover) int { return cmp.Compare(a.Offset, b.Offset) })
	start := covers[0].Offset
	next := start
	var vs []Violation
	var last cover
	for _, c := range covers {
		if c.outcome != history.Commit {
			continue
		}
		if next < c.Offset {
			next = unsure(covers, next, c.Offset)
		}
		v := seen(12, "twice", c.Event)
		v.To = min(next, c.To)
		switch {
		case c.Offset < next:
			vs = append(vs, v.say("what %s and %s made of the same records is committed: the first one's offsets were not", last.t, c.t))
		case c.Offset > next:
			v.Rule, v.Offset, v.To = "skipped", next, c.Offset
			vs = append(vs, v.say("nothing that was made of these records is committed, but the group went on behind them"))
		}
		next, last = max(next, c.To), c
	}
	next = unsure(covers, next, never)
	for i, e := range told {
		vs = append(vs, offsetTold(covers, start, next, e, i == len(told)-1)...)
	}
	if len(told) == 0 {
		vs = append(vs, seen(12, "vacuous", covers[0].Event).say("nobody asked for the offset of group %s", covers[0].Group))
	}
	return vs
}

// unsure goes on from an offset, and not beyond another, over transactions whose end nobody knows: they may have been committed.
func unsure(covers []cover, next, most int64) int64 {
	for _, c := range covers {
		if c.outcome == "" && c.t.asked > 0 && c.Offset == next && c.To <= most {
			next = c.To
		}
	}
	return next
}

// offsetTold judges what a coordinator said of a group's offset. It is where a transaction ends
// whose commit was asked for by then, and not behind one that was answered before the question.
func offsetTold(covers []cover, start, end int64, e *history.Event, last bool) []Violation {
	at := max(e.Offset, start)
	possible, least := at == start, start
	for _, c := range covers {
		if c.outcome != history.Abort && c.t.asked > 0 && c.t.asked <= e.At && c.To == at {
			possible = true
		}
		if c.t.said == history.Commit && c.t.saidAt < e.Start {
			least = max(least, c.To)
		}
	}
	v := seen(12, "offset", e)
	v.Handle = e.Group
	switch {
	case !possible:
		return []Violation{v.say("the group's offset is %d, which no transaction had committed", e.Offset)}
	case at < least:
		return []Violation{v.say("the group's offset is %d, though a transaction had committed %d before the question", e.Offset, least)}
	case last && at != end && !endsUnsure(covers, at, end):
		return []Violation{v.say("in the end the group's offset is %d, and what was made of the records below %d is committed", e.Offset, end)}
	}
	return nil
}

// endsUnsure tells whether everything between two offsets is of transactions whose end nobody knows.
func endsUnsure(covers []cover, at, end int64) bool {
	return at < end && unsure(covers, at, end) == end
}
