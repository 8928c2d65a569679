package partition

import (
	"bytes"
	"testing"
)

func TestApplyRefusesWhatComesTooLate(t *testing.T) {
	for _, c := range []struct {
		name    string
		term    uint64
		stamped int32
		base    int64
		refused int
	}{
		{"as stamped", 2, 2, 5, 0},
		{"stored in a later term", 3, 2, 5, 1},
		{"stored in an earlier term", 1, 2, 5, 1},
		{"offset taken", 2, 2, 4, 1},
		{"gap", 2, 2, 6, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := openLog(t)
			d.apply(1, part{keyA, batches(batch(0, 5, 0))})
			got := d.applyIn(c.term, c.stamped, 1, part{keyA, batches(idempotent(c.base, 2, 9, 0, 0))})
			p := d.set.GetOrCreate(keyA)
			wantHW, producers := int64(7), 1
			if c.refused > 0 {
				wantHW, producers = 5, 0
			}
			if got.Refused != c.refused || p.HighWatermark() != wantHW || len(p.Producers()) != producers {
				t.Errorf("refused %d, high watermark %d, producers %v", got.Refused, p.HighWatermark(), p.Producers())
			}
			if n := recordCount(t, readAll(t, p, 100)); int64(n) != wantHW {
				t.Errorf("%d records can be read", n)
			}
		})
	}
}

func TestApplyErrors(t *testing.T) {
	gap := part{keyA, batches(batch(0, 1, 0), batch(2, 1, 0))}
	whole := blobOf(1, 1, part{keyA, batches(batch(0, 1, 0))})
	newer := bytes.Clone(whole)
	newer[1]++
	flagged := bytes.Clone(whole)
	flagged[3] = 1
	for name, payload := range map[string][]byte{
		"empty":                 nil,
		"other kind":            append([]byte{2}, whole[1:]...),
		"newer format":          newer,
		"unknown flag":          flagged,
		"cut short":             whole[:len(whole)-1],
		"cut in a run header":   whole[:BlobHeaderLen+5],
		"gap inside a run":      blobOf(1, 1, gap),
		"a run without a batch": blobOf(1, 1, part{keyA, nil}),
	} {
		d := openLog(t)
		if _, err := d.set.Apply(1, 1, payload); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestEpochEnd(t *testing.T) {
	d := openLog(t)
	p := d.set.GetOrCreate(keyA)
	if e, end := p.EpochEnd(4); e != 4 || end != 0 {
		t.Errorf("empty: %d, %d", e, end)
	}
	d.applyIn(2, 2, 1, part{keyA, batches(batch(0, 10, 0))})
	d.applyIn(5, 5, 1, part{keyA, batches(batch(10, 10, 0))})
	d.applyIn(5, 5, 1, part{keyA, batches(batch(20, 10, 0))})
	d.applyIn(6, 6, 1, part{keyA, batches(batch(30, 10, 0))})
	check := func(when string, want map[int32][2]int64) {
		t.Helper()
		for asked, w := range want {
			if e, end := p.EpochEnd(asked); int64(e) != w[0] || end != w[1] {
				t.Errorf("%s, epoch %d: got %d ending at %d, want %v", when, asked, e, end, w)
			}
		}
	}
	check("all", map[int32][2]int64{1: {1, 0}, 2: {2, 10}, 3: {2, 10}, 4: {2, 10}, 5: {5, 30}, 6: {6, 40}, 9: {6, 40}})
	d.set.AdvanceLogStart(keyA, 15)
	check("from 15", map[int32][2]int64{2: {2, 15}, 4: {4, 15}, 5: {5, 30}, 6: {6, 40}})
	d.set.AdvanceLogStart(keyA, 40)
	check("nothing left", map[int32][2]int64{5: {5, 40}, 6: {6, 40}, 7: {6, 40}})
}

func TestEndAt(t *testing.T) {
	d := openLog(t)
	var ends []int64 // by index less one
	for range 60 {
		d.fill(1)
		ends = append(ends, d.set.GetOrCreate(keyA).HighWatermark())
	}
	p := d.set.GetOrCreate(keyA)
	if len(p.older) < 2 || len(p.runs) == 0 {
		t.Fatalf("%d sealed segments, %d runs: the test does not test", len(p.older), len(p.runs))
	}
	if end := p.EndAt(0); end != 0 {
		t.Errorf("at nothing: %d", end)
	}
	for i, want := range ends {
		if got := p.EndAt(uint64(i + 1)); got != want {
			t.Errorf("at index %d: %d, want %d", i+1, got, want)
		}
	}
	if got := p.EndAt(1 << 40); got != p.HighWatermark() {
		t.Errorf("beyond all: %d", got)
	}
}

func TestAdvanceLogStart(t *testing.T) {
	d := openLog(t)
	d.fill(60)
	p := d.set.GetOrCreate(keyA)
	hw := p.HighWatermark()
	whole := readAll(t, p, 1000)
	last := int64(0)
	for _, c := range []struct{ to, want int64 }{{3, 3}, {2, 3}, {4, 4}, {150, 150}, {-1, 150}, {hw - 1, hw - 1}, {hw + 100, hw}} {
		if got := d.set.AdvanceLogStart(keyA, c.to); got != c.want || p.LogStart() != c.want {
			t.Fatalf("to %d: %d, want %d", c.to, got, c.want)
		}
		last = c.want
		if left := readAll(t, p, 1000); !bytes.HasSuffix(whole, left) || last < hw && len(left) == 0 {
			t.Errorf("from %d other bytes are read", c.want)
		}
		if _, err := p.Read(c.want-1, 100, true); err == nil {
			t.Errorf("what lies below %d can be read", c.want)
		}
	}
	d.fill(40)
	if left := readAll(t, p, 1000); recordCount(t, left) != int(p.HighWatermark()-last) {
		t.Errorf("what came later cannot be read")
	}
}

func TestFirstNeeded(t *testing.T) {
	d := openLog(t)
	if _, ok := d.set.FirstNeeded(); ok {
		t.Error("an empty set needs something")
	}
	d.fill(60)
	if first, ok := d.set.FirstNeeded(); !ok || first != 1 {
		t.Errorf("all: %d %v", first, ok)
	}
	d.set.AdvanceLogStart(keyA, 150)
	d.set.AdvanceLogStart(keyB, 1<<40)
	first, ok := d.set.FirstNeeded()
	if !ok || first < 2 || first > 31 { // the offset 150 is in entry 31
		t.Errorf("from 150: %d %v", first, ok)
	}
	if end := d.set.GetOrCreate(keyA).EndAt(first - 1); end > 150 {
		t.Errorf("before entry %d lie offsets up to %d", first, end)
	}
	d.set.AdvanceLogStart(keyA, 1<<40)
	if first, ok := d.set.FirstNeeded(); ok {
		t.Errorf("nothing: %d", first)
	}
}
