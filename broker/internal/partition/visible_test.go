package partition

import (
	"testing"

	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/recordbatch/batchtest"
)

// TestFirstVisible: readers of committed transactions pass over markers, and over what was aborted. Behind very much of that they are not
// told an offset which they may have passed: they would take the records before their own position for lost.
func TestFirstVisible(t *testing.T) {
	d := openLog(t)
	p := d.set.GetOrCreate(keyA)
	add := func(b recordbatch.Batch) int64 {
		b.SetBaseOffset(p.HighWatermark())
		d.apply(1, part{keyA, batches(b)})
		return b.BaseOffset()
	}
	check := func(from, want int64) {
		t.Helper()
		if got, err := p.FirstVisible(from); err != nil || got != want {
			t.Errorf("from offset %d on: %d, %v; want %d", from, got, err, want)
		}
	}
	check(0, 0)
	add(batch(0, 3, 1))
	for range 5 {
		add(transactionalBatch(1, 0))
		add(recordbatch.NewMarker(1, 0, false, 0, 0))
	}
	check(1, 1)
	check(3, p.HighWatermark())
	next := add(batch(0, 3, 1))
	check(3, next)
	check(next+2, next+2)
	large := batchtest.Make(batchtest.Record{Value: make([]byte, 2*visibleStep)})
	batchtest.SetProducer(large, 1, 0, 0)
	large[22] |= 0x10 // transactional
	for range visibleSteps + 1 {
		add(large)
	}
	marker := add(recordbatch.NewMarker(1, 0, false, 0, 0))
	last := add(batch(0, 1, 1))
	check(next+3, last+1)
	check(marker, last)
	check(1<<62, 1<<62)
}
