package oracle

import (
	"lockstep/compat/internal/history"
)

// behindCommit is the part of oracle 2 about groups. What a group has confirmed to be dealt with is
// given to none of its members again. That holds whoever owns the partition, and whoever
// coordinates the group by then. (What was not committed may be.) Of records that a member is given
// one after the other, the first is told.
func behindCommit(ix *index) []Violation {
	if len(ix.groups) == 0 {
		return nil
	}
	type share struct {
		group string
		tp    tp
	}
	commits := map[share]*history.Event{} // the highest
	behind := map[reader]int64{}          // where a run that was told of goes on
	var vs []Violation
	for i := range ix.events {
		e := &ix.events[i]
		s := share{ix.groups[e.Handle], of(e)}
		last := commits[s]
		switch e.Kind {
		case history.Committed:
			if last == nil || e.Offset > last.Offset {
				commits[s] = e
			}
		case history.Read:
			// What a member was given before may be heard of only after the commit of another.
			if last == nil || e.Offset >= last.Offset || e.At <= last.At {
				continue
			}
			r := reader{e.Handle, of(e)}
			if next, told := behind[r]; !told || e.Offset != next {
				vs = append(vs, seen(2, "behind-commit", e).say("given to a member of group %s, for which %s had committed offset %d", s.group, last.Handle, last.Offset))
			}
			behind[r] = e.Offset + 1
		}
	}
	return vs
}
