package oracle

import (
	"fmt"
	"time"

	"lockstep/compat/internal/history"
)

// lastStable is oracle 14. A replica's last stable offset is that of some beginning of the final
// log, and never falls. It passes transactions that have ended within the bound that the history
// names.
func lastStable(l *ledger) []Violation {
	var vs []Violation
	said := map[replica]*statement{}
	var order []*statement
	wrong := map[replica]bool{}
	for i := range l.events {
		e := &l.events[i]
		if e.Kind == history.Wiped {
			for r := range said {
				if r.node == e.Node {
					delete(said, r)
				}
			}
		}
		if e.Kind != history.Stable || e.Answer == nil || e.Answer.Code != 0 {
			continue
		}
		r := replica{e.Node, of(e)}
		if said[r] == nil {
			said[r] = &statement{what: "last stable offset"}
			order = append(order, said[r])
		}
		said[r].claims = append(said[r].claims, claim{e.Answer.LastStable, e.Start, e.At, e})
		if why := l.misfit(e); why != "" && !wrong[r] {
			wrong[r] = true // one tells of them all
			v := seen(14, "misfit", e)
			v.Offset = e.Answer.LastStable
			like := ""
			if e.Answer.LastStable == e.Answer.HighWatermark {
				like = " like the high watermark,"
			}
			vs = append(vs, v.say("the last stable offset is said to be %d,%s but %s", e.Answer.LastStable, like, why))
		}
	}
	for _, s := range order {
		for _, v := range s.falls() {
			v.Oracle = 14
			vs = append(vs, v)
		}
	}
	return append(vs, l.standing()...)
}

// misfit says why an answer's last stable offset fits no beginning of the final log; "": it fits one.
func (l *ledger) misfit(e *history.Event) string {
	log, at := l.logs[of(e)], e.Answer.LastStable
	if at > e.Answer.HighWatermark {
		return fmt.Sprintf("the high watermark %d", e.Answer.HighWatermark)
	}
	if log == nil || at < log.from || at >= log.end && !log.edges[at] {
		return ""
	}
	if !log.edges[at] {
		return "no batch begins there"
	}
	// Either nothing is open below it, or it is where a transaction begins that is the oldest open one at some time.
	end := at
	if p := log.holds[at]; p != nil && p.end != isPlain && p.first == at {
		end = p.marker
	}
	if log.openAt(at, end) {
		return "a transaction that began before it ends later"
	}
	return ""
}

// heldUp is the rule of what came too late.
const heldUp = "held-up"

// standing finds answers whose last stable offset is where a transaction begins that was ended long ago.
func (l *ledger) standing() []Violation {
	var bound *history.Event
	var vs []Violation
	looked := false
	told := map[*part]bool{}
	for i := range l.events {
		e := &l.events[i]
		switch {
		case e.Kind == history.MustPass:
			bound, looked = e, false
		case bound == nil || e.Kind != history.Stable || e.Answer == nil || e.Answer.Code != 0 || e.Start < bound.At:
		default:
			looked = true
			log := l.logs[of(e)]
			if log == nil {
				continue
			}
			p := log.holds[e.Answer.LastStable]
			if p == nil || p.of == nil || p.first != e.Answer.LastStable || told[p] || p.of.said == "" || e.Start <= p.of.saidAt+bound.Within {
				continue
			}
			told[p] = true
			v := seen(14, heldUp, e)
			v.Offset, v.Expected = p.first, fmt.Sprintf("at most %v", time.Duration(bound.Within))
			v.Actual = time.Duration(e.Start - p.of.saidAt).Round(time.Millisecond).String()
			vs = append(vs, v.say("%s holds up the last stable offset, although its end was answered before", p.of))
		}
	}
	if bound != nil && !looked {
		vs = append(vs, seen(14, "vacuous", bound).say("the last stable offset was to pass ended transactions, but nobody looked"))
	}
	return vs
}
