package partition

import (
	"fmt"
	"math"
)

// Stored is a run of a partition as it lies in the log.
type Stored struct {
	From, To     int64  // the offsets that it counts for
	Arrived      int64  // the leader's clock (milliseconds since 1970) when the newest of its records first came in
	MaxTimestamp int64  // at least the largest of its batches
	Index        uint64 // of the entry
	Batches      []byte // whole batches, or none. Shared: never to be written to.
}

// Stored returns the run that holds offset, which has to be readable. To go on, ask for its To.
func (p *Partition) Stored(offset int64) (Stored, error) {
	moved := p.moved.Load()
	found, err := p.stored(offset)
	if err != nil && p.moved.Load() != moved { // it lies elsewhere by now
		return p.Stored(offset)
	}
	if err != nil {
		return found, p.overtaken(offset, p.hw.Load(), fmt.Errorf("read the run with offset %d of %s: %w", offset, p.key, err))
	}
	return found, nil
}

func (p *Partition) stored(offset int64) (found Stored, err error) {
	if hw := p.hw.Load(); offset < p.logStart.Load() || offset >= hw {
		return found, p.errOutside(offset, hw-1)
	}
	r, next, ok, err := p.runAt(offset)
	if err != nil {
		return found, err
	}
	if !ok || next <= offset || p.restoring.Load() {
		return found, p.errRestoring()
	}
	found = Stored{From: r.base, To: next, MaxTimestamp: r.maxTS, Index: r.index}
	if found.Arrived, err = p.arrival(r); err != nil {
		return found, err
	}
	found.Batches, err = p.wholeRun(nil, r, next)
	return found, err
}

// wholeRun reads all that a run has up to offset next, behind what is in buf if that has room. It fails where batches have other offsets
// than the run.
func (p *Partition) wholeRun(buf []byte, r run, next int64) ([]byte, error) {
	batches, err := p.readRun(buf, r, runTo{r, next}.clipper(r.base, next, math.MaxInt, false))
	if err == nil && !r.cut && len(batches) != int(r.size) {
		err = fmt.Errorf("the run has %d bytes, and %d of them are of its offsets", r.size, len(batches))
	}
	return batches, err
}
