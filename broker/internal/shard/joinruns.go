package shard

import (
	"slices"

	"lockstep/broker/internal/partition"
)

const (
	// joinedBytes is the size up to which neighbouring runs become one.
	joinedBytes = 64 << 10
	// joinedTime is how many milliseconds may lie between the arrivals of records in joined runs. So they reach the end of
	// their retention together.
	joinedTime = 60_000
)

// joiner makes replacements of runs, and joins small neighbours. It never writes to the memory of a run.
type joiner struct {
	all    []partition.Replacement
	bytes  int   // of all batches
	oldest int64 // arrival of the oldest records in the last replacement
	own    bool  // the last replacement's memory is the joiner's

	// compacts is for runs that have lost records. joinedTime then lies between neighbours, not between the oldest and
	// the newest: partitions with few records get large runs, too.
	compacts bool
}

// add makes r a part of the last replacement, or the next one.
func (j *joiner) add(k partition.Key, r partition.Stored) {
	j.bytes += len(r.Batches)
	if len(j.all) == 0 || !j.joins(k, r) {
		j.all = append(j.all, partition.Replacement{Key: k, From: r.From, To: r.To, Arrived: r.Arrived, Batches: r.Batches})
		j.oldest, j.own = r.Arrived, false
		return
	}
	last := &j.all[len(j.all)-1]
	last.To = r.To
	switch {
	case len(last.Batches) == 0 && (len(r.Batches) > 0 || j.compacts):
		last.Arrived, last.Batches, j.oldest = r.Arrived, r.Batches, r.Arrived
	case len(r.Batches) > 0:
		last.Batches = j.append(last.Batches, r.Batches)
		last.Arrived, j.oldest = max(last.Arrived, r.Arrived), min(j.oldest, r.Arrived)
	}
}

// joins reports whether a run becomes a part of the last replacement. Offsets without records belong to any, but compaction
// adds none to a large one.
func (j *joiner) joins(k partition.Key, r partition.Stored) bool {
	last := j.all[len(j.all)-1]
	if last.Key != k || last.To != r.From {
		return false
	}
	small := len(last.Batches)+len(r.Batches) <= joinedBytes
	if len(last.Batches) == 0 || len(r.Batches) == 0 {
		return small || !j.compacts
	}
	oldest := j.oldest
	if j.compacts {
		oldest = last.Arrived
	}
	return small && max(last.Arrived, r.Arrived)-min(oldest, r.Arrived) <= joinedTime
}

// append returns the last replacement's batches with more behind them. It copies nothing that lies there already.
func (j *joiner) append(batches, more []byte) []byte {
	if follows(batches, more) {
		return batches[:len(batches)+len(more)]
	}
	if !j.own {
		batches, j.own = slices.Grow(slices.Clip(batches), joinedBytes), true
	}
	return append(batches, more...)
}

// follows reports whether b lies in a's memory, right behind a.
func follows(a, b []byte) bool {
	return cap(a)-len(a) >= len(b) && &a[:len(a)+1][len(a)] == &b[0]
}
