package partition

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// Expired returns the log start that retention asks for. Below it lie the oldest records, as far as
// they are older than before (milliseconds since 1970) or more than keep bytes (-1: no limit). What
// is dropped together is a run: the batches that came in one entry. As in Kafka the first run that
// may stay protects all after it, and less than keep bytes never remain.
//
// A run is as old as its largest timestamp says, but at least as old as its arrival. So a
// producer's timestamp from the future, or none, keeps nothing longer. All replicas find the
// arrival in the entry itself, as the leader's clock in its blob. It is read only for runs whose
// timestamps do not let them go.
//
// The answer is between LogStart and HighWatermark; nothing is changed.
func (p *Partition) Expired(before, keep int64) (int64, error) {
	p.mu.RLock()
	older, runs, end := p.older, p.runs, p.end
	p.mu.RUnlock()
	if p.restoring.Load() {
		return 0, p.errRestoring()
	}
	start := p.logStart.Load()
	older = alive(older, start)
	e := expiry{p: p, start: start, before: before, limited: keep >= 0, excess: -keep}
	if e.limited {
		for i, st := range older {
			if st.clipped { // its size is an estimate
				exact, err := p.log.runsOf(st)
				if err != nil {
					return 0, e.failed(err)
				}
				older = slices.Clone(older)
				older[i].bytes = least(exact)
			}
			e.excess += older[i].bytes
		}
		e.excess += least(runs)
	}
	for _, st := range older {
		if e.takes(st.maxTS, st.bytes) {
			continue
		}
		old, err := p.cache.load(p.log, st)
		if err != nil {
			return 0, e.failed(err)
		}
		if stays, ok, err := e.first(old); ok || err != nil {
			return max(start, stays), err
		}
	}
	if stays, ok, err := e.first(runs); ok || err != nil {
		return max(start, stays), err
	}
	return max(start, end), nil
}

func (e *expiry) failed(err error) error { return fmt.Errorf("retention of %s: %w", e.p.key, err) }

// least is how many bytes of a run count at least: how many do of one that is cut is not known.
func (r run) least() int64 {
	if r.cut {
		return 0
	}
	return int64(r.size)
}

func least(runs []run) (sum int64) {
	for _, r := range runs {
		sum += r.least()
	}
	return sum
}

// expiry decides what goes, oldest first.
type expiry struct {
	p       *Partition
	start   int64 // what ends here or before is gone already
	before  int64
	limited bool
	excess  int64 // bytes that are too much
}

// takes reports whether records of the given largest timestamp and size go for what these
// say. If so, it counts them as gone.
func (e *expiry) takes(maxTS, bytes int64) bool {
	if (maxTS < 0 || maxTS >= e.before) && !(e.limited && e.excess >= bytes) {
		return false
	}
	e.excess -= bytes
	return true
}

// first returns the base offset of the first run that stays; ok is false when none does.
func (e *expiry) first(runs []run) (base int64, ok bool, err error) {
	for i, r := range runs {
		if i+1 < len(runs) && runs[i+1].base <= e.start {
			e.excess -= r.least()
			continue
		}
		if r.size == 0 || e.takes(r.maxTS, r.least()) {
			continue
		}
		if e.before <= 0 {
			return r.base, true, nil // no record is too old
		}
		clock, err := e.p.arrival(r)
		if err != nil {
			return 0, false, fmt.Errorf("look when offset %d of %s arrived: %w", r.base, e.p.key, err)
		}
		if !e.takes(clock, r.least()) {
			return r.base, true, nil
		}
	}
	return 0, false, nil
}

// arrived is when a run came in.
type arrived struct {
	index uint64 // of its entry
	pos   uint32 // in the entry; 0 of one that has all its records for the first time
	clock int64  // the leader's, in milliseconds since 1970
}

// arrival returns the leader's clock when it first wrote a run. It keeps the last
// answer, as retention asks for the oldest run again and again.
func (p *Partition) arrival(r run) (int64, error) {
	if last := p.arrived.Load(); last != nil && last.index == r.index && (last.pos == 0 || last.pos == r.pos) {
		return last.clock, nil
	}
	index := r.index
	// Behind a first byte, as the log gives away its own memory to who brings none.
	head, err := p.log.AppendPayload(make([]byte, 1, 1+BlobHeaderLen), index, 0, BlobHeaderLen)
	if err != nil {
		return 0, err
	}
	b, err := parseBlob(head[1:])
	if err != nil {
		return 0, fmt.Errorf("entry %d: %w", index, err)
	}
	found := arrived{index: index, clock: b.clock}
	if behind := headerLen(b.format) - RunHeaderLen; behind > 0 {
		if head, err = p.log.AppendPayload(head[:1], index, int(r.pos)-behind, arrivalLen); err != nil {
			return 0, err
		}
		found.pos, found.clock = r.pos, int64(binary.BigEndian.Uint64(head[1:]))
	}
	p.arrived.Store(&found)
	return found.clock, nil
}
