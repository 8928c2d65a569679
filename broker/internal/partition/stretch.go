package partition

import (
	"math"
	"slices"
	"sort"
)

// A stretch is a part of a partition's offsets whose records lie in one segment. A partition's stretches
// follow each other by offset. The segments that they lie in have any order, as records can be written
// again (replace.go).
type stretch struct {
	segment    uint64
	first, end int64  // the offsets that count here
	maxTS      int64  // largest timestamp; at most that if clipped
	index      uint64 // the lowest entry of its runs
	bytes      int64  // of batches; an estimate if clipped
	position   uint64 // of its runs in the segment's index
	count      uint32 // of them
	moved      bool   // its runs took the place of earlier ones; else they were appended, in the order of the log
	clipped    bool   // its runs have more than counts: others have the rest by now
	shortened  bool   // the same, at its end
	fresh      *[]run // its runs, until the segment is complete and has its index
}

// newStretch is of runs that no index has yet.
func newStretch(segment uint64, runs []run, end int64, moved bool) stretch {
	st := stretch{
		segment: segment, first: runs[0].base, end: end, maxTS: -1, index: runs[0].index,
		count: uint32(len(runs)), moved: moved, fresh: &runs,
	}
	for _, r := range runs {
		st.maxTS, st.index = max(st.maxTS, r.maxTS), min(st.index, r.index)
		st.bytes += int64(r.size)
		st.clipped = st.clipped || r.cut
	}
	return st
}

// part is what a stretch has from offset first up to offset end.
func (st stretch) part(first, end int64) stretch {
	if st.fresh != nil {
		return newStretch(st.segment, clip(*st.fresh, st.end, first, end), end, st.moved)
	}
	st.bytes = int64(float64(st.bytes) * float64(end-first) / float64(st.end-st.first))
	st.shortened = st.shortened || end < st.end
	st.first, st.end, st.clipped = first, end, true
	return st
}

// clip returns those of runs, the last of which ends at end, that have offsets from from up to to.
func clip(runs []run, end, from, to int64) []run {
	first := max(0, lastAtOrBelow(runs, from))
	after := sort.Search(len(runs), func(i int) bool { return runs[i].base >= to })
	if after < len(runs) {
		end = runs[after].base
	}
	runs = runs[first:after:after]
	if len(runs) == 0 || runs[0].base >= from && end <= to {
		return runs
	}
	runs = slices.Clone(runs)
	if runs[0].base < from {
		runs[0].base, runs[0].cut = from, true
	}
	if end > to {
		runs[len(runs)-1].cut = true
	}
	return runs
}

// less returns what is left of stretches before and after the offsets from from up to to.
func less(all []stretch, from, to int64) (before, after []stretch) {
	i := sort.Search(len(all), func(i int) bool { return all[i].end > from })
	before = all[:i:i]
	if i < len(all) && all[i].first < from {
		before = append(before, all[i].part(all[i].first, min(from, all[i].end)))
	}
	j := i + sort.Search(len(all)-i, func(j int) bool { return all[i+j].end > to })
	after = all[j:]
	if len(after) > 0 && after[0].first < to {
		after = append([]stretch{after[0].part(to, after[0].end)}, after[1:]...)
	}
	return before, after
}

// alive leaves out the stretches that end at a log start or before.
func alive(all []stretch, start int64) []stretch {
	return all[sort.Search(len(all), func(i int) bool { return all[i].end > start }):]
}

// place has a stretch count for its offsets, whoever had them. Called with p.mu held.
func (p *Partition) place(st stretch) {
	if len(p.runs) > 0 && st.end > p.runs[0].base {
		p.older, p.runs = append(p.older, newStretch(st.segment, p.runs, p.end, false)), nil
	}
	if n := len(p.older); n == 0 || p.older[n-1].end <= st.first && !p.older[n-1].joins(st) {
		p.older = append(p.older, st)
		return
	}
	before, after := less(p.older, st.first, st.end)
	older := make([]stretch, 0, len(before)+1+len(after))
	older = append(older, before...)
	if n := len(older); n > 0 && older[n-1].joins(st) {
		older[n-1] = newStretch(st.segment, append(*older[n-1].fresh, *st.fresh...), st.end, true)
	} else {
		older = append(older, st)
	}
	p.older = append(older, after...)
}

// joins reports whether a stretch and the next one will be one in their segment's index.
func (st stretch) joins(next stretch) bool {
	return st.fresh != nil && next.fresh != nil && st.moved && next.moved && st.end == next.first && st.segment == next.segment
}

// runsOf returns a stretch's runs. They are shared, and never change.
func (s *indexes) runsOf(st stretch) ([]run, error) {
	if st.fresh != nil {
		return *st.fresh, nil
	}
	runs, err := s.read(st)
	if err != nil {
		return nil, err
	}
	return st.counting(runs), nil
}

// counting returns those of the runs in a stretch's index that count.
func (st stretch) counting(runs []run) []run {
	switch {
	case !st.clipped:
		return runs
	case st.shortened: // where the last run ends is not known: it may be cut
		return clip(runs, math.MaxInt64, st.first, st.end)
	}
	return clip(runs, st.end, st.first, st.end)
}
