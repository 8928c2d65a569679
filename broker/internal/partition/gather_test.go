package partition

import (
	"math"
	"testing"

	"lockstep/broker/internal/recordbatch"
)

// TestWhatIsGathered says of each case where the first row of small runs begins that is worth gathering; -1: there is none.
func TestWhatIsGathered(t *testing.T) {
	const size = 1500
	all := Entries{To: math.MaxUint64}
	write := func(d *diskLog, n, records int) {
		for range n {
			d.apply(1, part{keyA, []recordbatch.Batch{batch(d.set.GetOrCreate(keyA).HighWatermark(), records, 1000)}})
		}
	}
	for name, test := range map[string]struct {
		in   Entries
		have func(d *diskLog)
		want int64
	}{
		"small runs":    {all, func(d *diskLog) { write(d, 60, 1) }, 0},
		"too few":       {all, func(d *diskLog) { write(d, 12, 1) }, -1},
		"large runs":    {all, func(d *diskLog) { write(d, 20, 400) }, -1},
		"between large": {all, func(d *diskLog) { write(d, 3, 400); write(d, 60, 1); write(d, 20, 400) }, 1200},
		"older ones":    {Entries{From: 41, To: math.MaxUint64}, func(d *diskLog) { write(d, 80, 1) }, 40},
		"an open transaction": {all, func(d *diskLog) {
			d.apply(1, part{keyA, []recordbatch.Batch{transactionalBatch(5, 0)}})
			write(d, 60, 1)
		}, -1},
		"some are gathered": {all, func(d *diskLog) {
			write(d, 60, 1)
			r := Replacement{Key: keyA, To: 20}
			for offset := int64(0); offset < r.To; offset++ {
				stored, err := d.set.Existing(keyA).Stored(offset)
				if err != nil {
					t.Fatal(err)
				}
				r.Batches = append(r.Batches, stored.Batches...)
			}
			if _, err := d.set.Apply(d.next-1, 1, AppendReplacement(AppendReplacingHeader(nil, 1, 1), r)); err != nil {
				t.Fatal(err)
			}
		}, 20},
	} {
		d := openLog(t)
		test.have(d)
		p := d.set.Existing(keyA)
		due := len(d.set.Scattered(test.in, size)) > 0
		first, next, bytes := int64(-1), int64(-1), 0
		err := d.set.Gatherer(test.in).Read([]*Partition{p}, size, func(_ *Partition, r Stored) {
			if first < 0 {
				first, next = r.From, r.From
			}
			if r.From != next {
				t.Errorf("%s: offset %d follows %d", name, r.From, next-1)
			}
			next, bytes = r.To, bytes+len(r.Batches)
		})
		if err != nil || first != test.want || due != (test.want >= 0) {
			t.Errorf("%s: due %v, from offset %d on, want %d; %v", name, due, first, test.want, err)
		}
		if first >= 0 && (bytes > size || bytes < size-200) {
			t.Errorf("%s: a row of %d bytes", name, bytes)
		}
	}
	d := openLog(t)
	write(d, 80, 1)
	err := d.set.Gatherer(Entries{To: 15}).Read(d.set.All(), size, func(_ *Partition, r Stored) {
		t.Errorf("offset %d came though there are too few up to entry 15", r.From)
	})
	if err != nil {
		t.Error(err)
	}
}
