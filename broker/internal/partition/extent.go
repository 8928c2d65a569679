package partition

import (
	"fmt"
)

// Extent is a run without its batches.
type Extent struct {
	From, To     int64 // the offsets that it counts for
	Bytes        int64 // of batches
	MaxTimestamp int64 // at least the largest of its batches; -1: none has one
	Index        uint64

	run   run
	moved bool // a replacement brought it
}

// Extents calls fn with the runs that have readable offsets at or above from, in order, until fn returns false. It reads
// no records.
func (p *Partition) Extents(from int64, fn func(Extent) bool) error {
	return p.extents(from, p.log.runsOf, fn) // not through the cache, which is the readers'
}

// extents is Extents with runs that runsOf returns.
func (p *Partition) extents(from int64, runsOf func(stretch) ([]run, error), fn func(Extent) bool) error {
	from = max(from, p.logStart.Load())
	p.mu.RLock()
	older, runs, end := p.older, p.runs, p.end
	p.mu.RUnlock()
	if p.restoring.Load() {
		return p.errRestoring()
	}
	each := func(runs []run, end int64, moved bool) bool {
		for _, r := range ended(runs, end) {
			if r.next > from && !fn(Extent{From: r.base, To: r.next, Bytes: int64(r.size), MaxTimestamp: r.maxTS, Index: r.index, run: r.run, moved: moved}) {
				return false
			}
		}
		return true
	}
	for _, st := range older {
		if st.end <= from {
			continue
		}
		runs, err := runsOf(st)
		if err != nil {
			return fmt.Errorf("look for offset %d of %s: %w", from, p.key, err)
		}
		if !each(runs, st.end, st.moved) {
			return nil
		}
	}
	each(runs, end, false)
	return nil
}

// RunReader reads runs one after the other, each in the memory of the one before.
type RunReader struct{ buf []byte }

// Read returns the run of p that holds offset, which has to be readable, and its batches. These are valid until the next Read.
func (m *RunReader) Read(p *Partition, offset int64) (x Extent, batches []byte, err error) {
	moved := p.moved.Load()
	x, batches, err = m.read(p, offset)
	if err != nil && p.moved.Load() != moved { // it lies elsewhere by now
		return m.Read(p, offset)
	}
	if err != nil {
		err = p.overtaken(offset, p.hw.Load(), fmt.Errorf("read the run with offset %d of %s: %w", offset, p.key, err))
	}
	return x, batches, err
}

func (m *RunReader) read(p *Partition, offset int64) (x Extent, batches []byte, err error) {
	if hw := p.hw.Load(); offset < p.logStart.Load() || offset >= hw {
		return x, nil, p.errOutside(offset, hw-1)
	}
	r, next, ok, err := p.runAt(offset)
	if err != nil {
		return x, nil, err
	}
	if !ok || next <= offset || p.restoring.Load() {
		return x, nil, p.errRestoring()
	}
	if cap(m.buf) < int(r.size) {
		m.buf = make([]byte, 0, 2*r.size)
	}
	batches, err = p.wholeRun(m.buf[:0], r, next)
	return Extent{From: r.base, To: next, Bytes: int64(r.size), MaxTimestamp: r.maxTS, Index: r.index, run: r}, batches, err
}

// Arrived returns the leader's clock (milliseconds since 1970) when the newest records of an extent first came in.
func (p *Partition) Arrived(x Extent) (int64, error) { return p.arrival(x.run) }

// SizeFrom is how many bytes of batches lie in runs that have offsets from one on.
func (p *Partition) SizeFrom(offset int64) int64 { return p.bytesFrom(offset) }

// Age returns when the newest record of an extent was written, in milliseconds since 1970. It goes
// by the record's timestamp, or by its arrival if that is earlier or there is no timestamp. It
// reads the arrival only if the timestamp is above enough.
func (p *Partition) Age(x Extent, enough int64) (int64, error) {
	if x.MaxTimestamp >= 0 && x.MaxTimestamp <= enough {
		return x.MaxTimestamp, nil
	}
	arrived, err := p.arrival(x.run)
	if err != nil {
		return 0, fmt.Errorf("look when offset %d of %s arrived: %w", x.From, p.key, err)
	}
	if x.MaxTimestamp < 0 {
		return arrived, nil
	}
	return min(x.MaxTimestamp, arrived), nil
}
