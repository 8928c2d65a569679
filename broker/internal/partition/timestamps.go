package partition

import (
	"fmt"

	"lockstep/broker/internal/recordbatch"
)

// OffsetForTimestamp returns the first batch that reaches beyond from and whose largest timestamp
// is at or after ts (milliseconds); nil when there is none. Which record of it is meant is for the
// caller to find, as that may mean to decompress. Of the batch at the log start it may be one that
// was deleted.
func (p *Partition) OffsetForTimestamp(ts, from int64) (recordbatch.Batch, error) {
	return p.findBatch(from, func(maxTS int64) bool { return maxTS >= ts })
}

// AppendTime returns the leader's clock (milliseconds) that the records of the batch at offset
// have for timestamps. It is 0 if they have their producer's, or cannot be read any more.
func (p *Partition) AppendTime(offset int64) int64 {
	data, err := p.Read(offset, 0, true)
	if err != nil {
		return 0
	}
	if b, _, err := recordbatch.Next(data); err == nil && b.BaseOffset() <= offset && b.LogAppendTime() {
		return b.MaxTimestamp()
	}
	return 0
}

// MaxTimestamp returns the first batch that holds the largest timestamp of those that
// reach beyond from; nil if there is none.
func (p *Partition) MaxTimestamp(from int64) (recordbatch.Batch, error) {
	for {
		start, moved := p.logStart.Load(), p.moved.Load()
		var b recordbatch.Batch
		largest, err := p.largestSince(max(start, from))
		if err == nil {
			b, err = p.findBatch(from, func(maxTS int64) bool { return maxTS >= largest })
		}
		if b != nil || p.logStart.Load() == start && p.moved.Load() == moved {
			return b, err
		} // else retention has taken it meanwhile
	}
}

// largestSince is the largest timestamp of the batches that reach beyond start; -1
// when there is none. What retention has let go of may still be indexed.
func (p *Partition) largestSince(start int64) (int64, error) {
	p.mu.RLock()
	older, runs, end := p.older, p.runs, p.end
	restoring := p.restoring.Load()
	p.mu.RUnlock()
	if restoring {
		return 0, p.errRestoring()
	}
	largest := int64(-1)
	for _, st := range alive(older, start) {
		if st.first >= start && !st.clipped {
			largest = max(largest, st.maxTS)
			continue
		}
		old, err := p.cache.load(p.log, st)
		if err != nil {
			return 0, p.errTimestamp(err)
		}
		ts, err := p.largestIn(old, st.end, start)
		if err != nil {
			return 0, err
		}
		largest = max(largest, ts)
	}
	ts, err := p.largestIn(runs, end, start)
	return max(largest, ts), err
}

func (p *Partition) errTimestamp(err error) error {
	return fmt.Errorf("look for a timestamp in %s: %w", p.key, err)
}

// largestIn is largestSince for runs, the last of which ends at end.
func (p *Partition) largestIn(runs []run, end, start int64) (int64, error) {
	largest := int64(-1)
	for _, r := range ended(runs, end) {
		switch {
		case r.next <= start:
		case r.base >= start && !r.cut:
			largest = max(largest, r.maxTS)
		default:
			err := p.eachBatch(r, func(b recordbatch.Batch) bool {
				if b.NextOffset() > start {
					largest = max(largest, b.MaxTimestamp())
				}
				return true
			})
			if err != nil {
				return 0, err
			}
		}
	}
	return largest, nil
}

// findBatch returns the first readable batch that reaches beyond from and whose maximum
// timestamp matches. match must hold for a run if it holds for a batch in it.
func (p *Partition) findBatch(from int64, match func(maxTS int64) bool) (recordbatch.Batch, error) {
	for {
		start, moved := p.logStart.Load(), p.moved.Load()
		b, err := p.findOnce(max(start, from), match)
		if err == nil || p.logStart.Load() == start && p.moved.Load() == moved {
			return b, err
		} // else retention has taken what was being read
	}
}

func (p *Partition) findOnce(start int64, match func(maxTS int64) bool) (recordbatch.Batch, error) {
	p.mu.RLock()
	older, runs, end := p.older, p.runs, p.end
	restoring := p.restoring.Load()
	p.mu.RUnlock()
	if restoring {
		return nil, p.errRestoring()
	}
	for _, st := range alive(older, start) {
		if !match(st.maxTS) {
			continue
		}
		old, err := p.cache.load(p.log, st)
		if err != nil {
			return nil, p.errTimestamp(err)
		}
		if b, err := p.findIn(old, st.end, start, match); b != nil || err != nil {
			return b, err
		}
	}
	return p.findIn(runs, end, start, match)
}

func (p *Partition) findIn(runs []run, end, start int64, match func(int64) bool) (recordbatch.Batch, error) {
	for _, r := range ended(runs, end) {
		if r.next <= start || !match(r.maxTS) {
			continue
		}
		var found recordbatch.Batch
		err := p.eachBatch(r, func(b recordbatch.Batch) bool {
			if b.NextOffset() > start && match(b.MaxTimestamp()) {
				found = b
			}
			return found == nil
		})
		if found != nil || err != nil {
			return found, err
		}
	}
	return nil, nil
}

// eachBatch calls fn for the batches of a run until it returns false.
func (p *Partition) eachBatch(r runTo, fn func(recordbatch.Batch) bool) error {
	if r.size == 0 {
		return nil
	}
	data, err := p.log.AppendPayload(nil, r.index, int(r.pos), int(r.size))
	for err == nil && len(data) > 0 {
		var b recordbatch.Batch
		if b, data, err = recordbatch.Next(data); err == nil && b.NextOffset() > r.base && b.BaseOffset() < r.next && !fn(b) {
			return nil
		}
	}
	if err != nil {
		return p.errTimestamp(err)
	}
	return nil
}
