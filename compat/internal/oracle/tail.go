package oracle

import (
	"fmt"
	"maps"

	"lockstep/compat/internal/history"
)

// tail is oracle 8, and the part of oracle 1 that looks for what is missing. Each reader that was
// meant to read a range has read all that was acknowledged in it. What lies behind the last record
// it was given is its tail (oracle 8: it stopped too early). What lies before it was skipped
// (oracle 1). Of both it says whether the record is lost, that is in no replica's log, or
// undelivered. It says so of whole runs of records.
func tail(ix *index) []Violation {
	var vs []Violation
	for _, e := range ix.expects {
		vs = append(vs, missing(ix, e)...)
	}
	return vs
}

// Missing is the rule of what was acknowledged and not read, where no raw copy tells whether it is lost.
const Missing = "missing"

// undelivered is the rule of what was acknowledged, lies in logs, and was not read.
const undelivered = "undelivered"

// gap is a run of records that a reader was not given.
type gap struct {
	rule    string
	holders string // which logs have them; of what is lost, which were looked at
	tail    bool
	first   *write
	last    int64
	count   int
}

func missing(ix *index, expect *history.Event) []Violation {
	key := of(expect)
	read := ix.byReads[expect.Handle][key]
	last := int64(-1)
	for offset := range read {
		last = max(last, offset)
	}
	var gaps []*gap
	var now *gap
	stored := ix.stored(key)
	for _, offset := range sorted(stored) {
		if offset < expect.Offset || offset >= expect.To {
			continue
		}
		if read[offset] {
			now = nil
			continue
		}
		w := stored[offset]
		rule, holders := ix.fate(w)
		isTail := offset > last
		if now == nil || now.rule != rule || now.holders != holders || now.tail != isTail {
			now = &gap{rule: rule, holders: holders, tail: isTail, first: w}
			gaps = append(gaps, now)
		}
		now.last = offset
		now.count++
	}
	if len(read) == 0 && gaps == nil {
		return []Violation{seen(1, "vacuous", expect).say("the reader read nothing, so nothing was checked")}
	}
	var vs []Violation
	for _, g := range gaps {
		vs = append(vs, g.violation(expect, last))
	}
	return vs
}

// stored are a partition's acknowledged writes by offset. They include those whose client did not
// say where they lie, once any reader has found them (see acked.go, which comes first).
func (ix *index) stored(key tp) map[int64]*write {
	all := map[int64]*write{}
	maps.Copy(all, ix.at[key])
	for at, w := range ix.placed {
		if at.tp == key && w.acked {
			there := *w
			there.offset = at.offset
			all[at.offset] = &there
		}
	}
	return all
}

// fate tells what became of an acknowledged record that a reader missed, and which logs hold it, or do not.
func (ix *index) fate(w *write) (rule, holders string) {
	l := ix.finals[w.tp]
	if l == nil || w.ackedAt > l.at || w.offset < l.from {
		return Missing, ""
	}
	nodes := l.holders(w.offset)
	if len(nodes) == 0 {
		return "lost", named(l.nodes())
	}
	return undelivered, named(nodes)
}

func (g *gap) violation(expect *history.Event, last int64) Violation {
	v := seen(1, g.rule, expect).of(g.first)
	if g.tail {
		v.Oracle = 8
	}
	v.Offset, v.To, v.Count = g.first.offset, g.last+1, g.count
	v.Expected, v.Actual = g.first.record.String(), "nothing"
	what := "1 record"
	if g.count > 1 {
		what = fmt.Sprintf("%d records", g.count)
	}
	where := "; the reader was given some that lie behind"
	switch {
	case g.tail && last < 0:
		where = "; the reader was given nothing at all"
	case g.tail:
		where = fmt.Sprintf("; the reader stopped after offset %d", last)
	}
	switch g.rule {
	case "lost":
		return v.say("%s acknowledged, but absent from the log of every replica that was copied (%s): lost%s", what, g.holders, where)
	case undelivered:
		return v.say("%s acknowledged and in the logs of %s, but not delivered%s", what, g.holders, where)
	}
	return v.say("%s acknowledged but not read (no raw copy tells whether they are lost)%s", what, where)
}
