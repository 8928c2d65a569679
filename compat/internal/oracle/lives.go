package oracle

import (
	"cmp"
	"slices"

	"lockstep/compat/internal/history"
)

// lives tells a topic that was deleted from the one that was made again under its name. What
// happened before the deletion is said of a topic with another name.
func lives(events []history.Event) []history.Event {
	deleted := map[string][]int64{} // topic → when, ns since 1970
	for _, e := range events {
		if e.Kind == history.Deleted {
			deleted[e.Topic] = append(deleted[e.Topic], e.At)
		}
	}
	if len(deleted) == 0 {
		return events
	}
	out := slices.Clone(events)
	for i := range out {
		e := &out[i]
		for _, at := range deleted[events[i].Topic] {
			if cmp.Or(e.Start, e.At) <= at {
				e.Topic += " (deleted)"
			}
		}
	}
	return out
}
