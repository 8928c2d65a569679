package scenarios

import (
	"fmt"
	"slices"

	"lockstep/compat/drivers/protocol"
	"lockstep/compat/internal/history"
)

// share is what one member of a group was given of a partition.
type share struct {
	member string
	next   int64 // after the last record it was told of
}

// shares says who was given each partition while the events happened. It is an error, which says
// why, unless the group was settled all that time. Then every partition had new records for one of
// the members and for nobody else. Every member was given some, and none was told of a rebalance.
// newer are the offsets, by partition, from which on a record is new.
func shares(events []history.Event, members []string, newer []int64) ([]share, error) {
	all := make([]share, len(newer))
	given := map[string]bool{}
	for _, e := range events {
		switch {
		case e.Kind == history.Notice && e.Name == protocol.NoticeRebalance && slices.Contains(members, e.Handle):
			return nil, fmt.Errorf("%s was told of a rebalance: %s", e.Handle, e.Error)
		case e.Kind != history.Read:
			continue
		case !slices.Contains(members, e.Handle):
			return nil, fmt.Errorf("%s, who is no member any more, was given partition %d", e.Handle, e.Partition)
		}
		s := &all[e.Partition]
		if s.member != "" && s.member != e.Handle {
			return nil, fmt.Errorf("%s and %s were both given partition %d", s.member, e.Handle, e.Partition)
		}
		s.member, s.next = e.Handle, max(s.next, e.Offset+1)
		given[e.Handle] = true
	}
	for i, s := range all {
		if s.next <= newer[i] {
			return nil, fmt.Errorf("nobody was given anything new of partition %d", i)
		}
	}
	for _, m := range members {
		if !given[m] {
			return nil, fmt.Errorf("%s was given nothing", m)
		}
	}
	return all, nil
}
