package oracle

import "lockstep/compat/internal/history"

// tables is oracle 16. Who has read a compacted partition from its beginning to its end knows the
// newest value of each key. For a deleted key it knows that. It does not matter which replicas gave
// what.
func tables(ix *index) []Violation {
	var vs []Violation
	keyed := map[tp]*keyedWrites{}
	given := map[reader][]*history.Event{}
	for i := range ix.events {
		e := &ix.events[i]
		r := reader{e.Handle, of(e)}
		switch e.Kind {
		case history.Read:
			given[r] = append(given[r], e)
		case history.Table:
			if keyed[r.tp] == nil {
				keyed[r.tp] = ix.byKey(r.tp)
			}
			vs = append(vs, keyed[r.tp].judge(e, given[r])...)
		}
	}
	return vs
}

// keyedWrites are a partition's writes by key.
type keyedWrites struct {
	stored map[string][]*write // in the order of their offsets
	// open are the keys that a client may have deleted without knowing it.
	open map[string]bool
}

// byKey sorts the acknowledged writes of a partition. It comes after acked, which places those whose offset no client was told.
func (ix *index) byKey(p tp) *keyedWrites {
	k := &keyedWrites{map[string][]*write{}, map[string]bool{}}
	stored := ix.stored(p)
	for _, offset := range sorted(stored) {
		w := stored[offset]
		k.stored[keyOf(w.record)] = append(k.stored[keyOf(w.record)], w)
	}
	for _, w := range ix.writes {
		if w.tp == p && w.record.Value.IsNull() && (!w.acked || w.offset < 0) {
			k.open[keyOf(w.record)] = true
		}
	}
	return k
}

func keyOf(r *history.Record) string {
	whole, _ := r.Key.Whole()
	return string(whole)
}

// newest is the last write of a key below an offset; nil: there is none.
func (k *keyedWrites) newest(key string, below int64) *write {
	all := k.stored[key]
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].offset < below {
			return all[i]
		}
	}
	return nil
}

// judge compares what a reader was given with what was written below the end of its table.
func (k *keyedWrites) judge(table *history.Event, given []*history.Event) []Violation {
	last := map[string]*history.Event{}
	for _, e := range given {
		if e.Offset < table.To {
			last[keyOf(e.Record)] = e
		}
	}
	var vs []Violation
	keys := 0
	for key := range k.stored {
		w := k.newest(key, table.To)
		if w == nil {
			continue
		}
		keys++
		if rule, message := k.wrong(w, last[key], table, given); rule != "" {
			v := seen(16, rule, table).of(w)
			v.Offset, v.Expected, v.Actual = w.offset, w.record.String(), "nothing"
			if last[key] != nil {
				v.Actual = last[key].Record.String()
			}
			vs = append(vs, v.say("%s", message))
		}
	}
	if keys == 0 {
		return []Violation{seen(16, "vacuous", table).say("nothing was written below offset %d, so nothing was checked", table.To)}
	}
	return vs
}

// wrong says what is wrong with the last record of a key that a reader was given (nil: nothing is).
// w is the newest that was acknowledged. A newer one than w was sent by a client that gave up;
// acked.go says whether it was.
func (k *keyedWrites) wrong(w *write, got *history.Event, table *history.Event, given []*history.Event) (rule, message string) {
	deleted := w.record.Value.IsNull()
	switch {
	case got != nil && got.Offset >= w.offset:
		return "", ""
	case got == nil && k.open[keyOf(w.record)]:
		return "", ""
	case got == nil && !deleted:
		return "key-lost", "the key has a value, and the reader was given none"
	case got == nil && table.At-w.ackedAt < table.Within:
		return "tombstone-early", "the deletion is gone before its time: who had read the value keeps it"
	case got == nil:
		return "", ""
	case !deleted:
		return "old-value", "the reader was left with an older value of the key"
	case passed(given, w.offset, table.At)-got.At < table.Within:
		return "deleted-value", "the key was deleted, and the reader was left with a value"
	}
	return "", "" // it read so slowly that the deletion was allowed to go before it came
}

// passed is when a reader came past an offset, ns since 1970.
func passed(given []*history.Event, offset, end int64) int64 {
	for _, e := range given {
		if e.Offset > offset {
			return e.At
		}
	}
	return end
}
