package partition

import (
	"slices"
	"testing"
)

// TestReadAgain: an entry is suspected when the same offset is read from the disk time after time, ever more rarely. Who reads on, or from
// memory, raises no suspicion.
func TestReadAgain(t *testing.T) {
	d := openLog(t)
	var suspects []uint64
	d.set.OnSuspect(func(index uint64) { suspects = append(suspects, index) })
	d.fill(20) // with 5 records of A each
	p := d.set.GetOrCreate(keyA)
	find := func(offset int64, times int) {
		t.Helper()
		for range times {
			if r, err := p.Find(offset, 100, true); err != nil || r.Bytes == 0 {
				t.Fatalf("%+v, %v", r, err)
			}
		}
	}
	for offset := range int64(50) {
		find(offset, 1)
	}
	find(99, 50) // of the newest entry, which is in memory
	if len(suspects) > 0 {
		t.Errorf("without a reason: %v", suspects)
	}
	if find(12, 9); !slices.Equal(suspects, []uint64{3, 3, 3, 3}) { // the 2nd, 3rd, 5th and 9th time
		t.Errorf("got %v", suspects)
	}
}
