package compaction

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/recordbatch/batchtest"
)

// round compacts batches whose dirty part begins at an offset, and returns what stays.
func round(t testing.TB, c *Cleaner, dirty, tombstones int64, batches ...recordbatch.Batch) []byte {
	t.Helper()
	c.Begin(dirty, batches[len(batches)-1].NextOffset())
	for _, b := range batches {
		if more, err := c.Learn(b, b.NextOffset()); err != nil {
			t.Fatal(err)
		} else if !more {
			break
		}
	}
	c.Filter(tombstones)
	return clean(t, c, concat(batches...))
}

// clean is Clean, and returns what stays also where that is everything.
func clean(t testing.TB, c *Cleaner, batches []byte) []byte {
	t.Helper()
	const before = "what is there already"
	out, changed, err := c.Clean([]byte(before), batches)
	if err != nil || !bytes.HasPrefix(out, []byte(before)) || !changed && len(out) > len(before) {
		t.Fatalf("%d bytes, changed %v, %v", len(out), changed, err)
	}
	if !changed {
		return batches
	}
	return out[len(before):]
}

func TestWhatStays(t *testing.T) {
	for _, codec := range allCodecs {
		b := func(base int64, records ...batchtest.Record) recordbatch.Batch {
			return batch(t, codec, base, records...)
		}
		for _, c := range []struct {
			name              string
			batches           []recordbatch.Batch
			dirty, tombstones int64
			want              string
		}{
			{"the newest of each key", []recordbatch.Batch{b(0, kv("a", "1"), kv("b", "1"), kv("a", "2")), b(3, kv("b", "2"), kv("c", "1"))}, 0, 0, "2 a=2, 3 b=2, 4 c=1"},
			{"records without a key", []recordbatch.Batch{b(0, kv("-", "1"), kv("a", "1")), b(2, kv("-", "2"), kv("a", "2"))}, 0, 0, "0 -=1, 2 -=2, 3 a=2"},
			{"an empty key is one", []recordbatch.Batch{b(0, kv("", "1"), kv("-", "1"), kv("", "2"))}, 0, 0, "1 -=1, 2 =2"},
			{"a tombstone", []recordbatch.Batch{b(0, kv("a", "1")), b(1, kv("a", "-")), b(2, kv("b", "1"))}, 0, 0, "1 a=-, 2 b=1"},
			{"no tombstone that is due", []recordbatch.Batch{b(1, kv("a", "-"), kv("b", "1")), b(3, kv("c", "-"))}, 3, 3, "2 b=1, 3 c=-"},
			{"nothing but one newer than a tombstone", []recordbatch.Batch{b(1, kv("a", "-")), b(2, kv("a", "2"))}, 2, 2, "2 a=2"},
			{"clean records that dirty ones replace", []recordbatch.Batch{b(0, kv("a", "1"), kv("b", "1")), b(5, kv("c", "1")), b(9, kv("b", "2"))}, 9, 0, "0 a=1, 5 c=1, 9 b=2"},
		} {
			t.Run(fmt.Sprintf("%d/%s", codec, c.name), func(t *testing.T) {
				out := round(t, NewCleaner(1<<16, unbounded), c.dirty, c.tombstones, c.batches...)
				var got []string
				for _, f := range readAll(t, out) {
					got = append(got, f.String())
				}
				if s := strings.Join(got, ", "); s != c.want {
					t.Errorf("got %s, want %s", s, c.want)
				}
			})
		}
	}
}

// TestHeaders: who loses nothing is the same, and who does loses nothing else.
func TestHeaders(t *testing.T) {
	for _, codec := range allCodecs {
		whole := batch(t, codec, 0, kv("x", "1"), kv("y", "1"))
		late := kv("a", "old")
		late.Timestamp = 5000
		part := batch(t, codec, 2, kv("b", "1"), late, kv("c", "1"), kv("a", "old"))
		gone := batch(t, codec, 6, kv("a", "old"))
		last := batch(t, codec, 7, kv("a", "1"))
		out := round(t, NewCleaner(1<<16, unbounded), 0, 0, whole, part, gone, last)
		if !bytes.HasPrefix(out, whole) || !bytes.HasSuffix(out, last) {
			t.Fatalf("codec %d: a batch that loses nothing has changed", codec)
		}
		b := recordbatch.Batch(out[len(whole) : len(out)-len(last)])
		got := []int64{b.BaseOffset(), b.Length(), int64(b.PartitionLeaderEpoch()), int64(b.Attributes()), int64(b.LastOffsetDelta()),
			b.FirstTimestamp(), b.MaxTimestamp(), b.ProducerID(), int64(b.ProducerEpoch()), int64(b.BaseSequence()), int64(b.NumRecords())}
		want := []int64{2, int64(len(b)), 5, int64(codec), 3, 1000, 1000, 77, 3, 2, 2}
		if !slices.Equal(got, want) || b.Damaged() {
			t.Errorf("codec %d: header %v, want %v; damaged: %v", codec, got, want, b.Damaged())
		}
	}
}

// TestUnreadable: what cannot be read stays, with the tombstones after it, and the rest is cleaned.
func TestUnreadable(t *testing.T) {
	const most = 1 << 16
	damage := func(b recordbatch.Batch) recordbatch.Batch { b[recordbatch.HeaderLen] ^= 1; return b }
	attributes := func(b recordbatch.Batch, a int16) recordbatch.Batch {
		batchtest.SetAttributes(b, b.Attributes()|a)
		return b
	}
	shorter := batch(t, recordbatch.Gzip, 1, kv("a", "1"), kv("a", "2"))
	shorter.Repacked(1, 1000)
	for name, odd := range map[string]recordbatch.Batch{
		"damaged":                   damage(batch(t, recordbatch.None, 1, kv("a", "1"), kv("a", "2"))),
		"garbage":                   batchtest.Seal(damage(batch(t, recordbatch.Zstd, 1, kv("a", "1"), kv("a", "2")))),
		"of a transaction":          attributes(batch(t, recordbatch.None, 1, kv("a", "1"), kv("a", "2")), 0x10),
		"too large":                 batch(t, recordbatch.Zstd, 1, kv("a", strings.Repeat("x", most)), kv("a", "2")),
		"other than its header":     shorter,
		"of a codec that is no one": attributes(batch(t, recordbatch.None, 1, kv("a", "1"), kv("a", "2")), 7),
	} {
		c := NewCleaner(1<<16, most)
		before, old, after := batch(t, recordbatch.Zstd, 0, kv("t", "-")), batch(t, recordbatch.Zstd, 3, kv("a", "-"), kv("b", "1")), batch(t, recordbatch.Zstd, 5, kv("b", "2"))
		out := round(t, c, 5, 5, before, odd, old, after)
		if !bytes.HasPrefix(out, odd) {
			t.Errorf("%s: the batch has changed, or the tombstone before it stays", name)
			continue
		}
		if got := fmt.Sprint(readAll(t, out[len(odd):])); got != "[3 a=- 5 b=2]" {
			t.Errorf("%s: then come %s", name, got)
		}
		if c.Stats.Unread != 1 {
			t.Errorf("%s: %d batches counted as unreadable", name, c.Stats.Unread)
		}
		if c.Begin(0, 3); c.learn(odd) && (c.Next() != 3 || c.keys.used != 0) {
			t.Errorf("%s: it was learned from, up to %d", name, c.Next())
		}
	}
	control := attributes(batch(t, recordbatch.None, 0, kv("a", "-")), 0x20)
	c := NewCleaner(1<<16, most)
	if out := round(t, c, 2, 2, control, batch(t, recordbatch.None, 1, kv("b", "-")), batch(t, recordbatch.None, 2, kv("a", "1"))); !bytes.HasPrefix(out, control) || len(readAll(t, out)) != 2 || c.Stats.Unread != 0 {
		t.Errorf("a control batch: %v", readAll(t, out))
	}
}

// TestTransactions: what was aborted goes and replaces nothing, what was committed is like other records, and ends stay.
func TestTransactions(t *testing.T) {
	with := func(b recordbatch.Batch, producer int64, attributes int16) recordbatch.Batch {
		batchtest.SetProducer(b, producer, 0, 0)
		batchtest.SetAttributes(b, attributes)
		return b
	}
	const transactional, control = 0x10, 0x30
	b := func(base int64, producer int64, attributes int16, records ...batchtest.Record) recordbatch.Batch {
		return with(batch(t, recordbatch.None, base, records...), producer, attributes)
	}
	aborted := b(3, 2, transactional, kv("a", "aborted"), kv("b", "aborted"))
	abort, commit := b(5, 2, control, kv("end", "abort")), b(6, 1, control, kv("end", "commit"))
	c := NewCleaner(1<<16, unbounded)
	c.Aborted = func(b recordbatch.Batch) bool { return b.ProducerID() == 2 }
	out := round(t, c, 0, 0, b(0, -1, 0, kv("a", "1"), kv("c", "1")), b(2, 1, transactional, kv("c", "2")), aborted, abort, commit, b(7, -1, 0, kv("d", "1")))
	if got := fmt.Sprint(readAll(t, out)); got != "[0 a=1 2 c=2 5 end=abort 6 end=commit 7 d=1]" {
		t.Error(got)
	}
	c.Begin(8, 8)
	c.Filter(0)
	if out = clean(t, c, out); len(readAll(t, out)) != 5 { // again, as clean records
		t.Error(readAll(t, out))
	}
}

// TestMarkersWait: markers go with the tombstones. Those of aborted transactions stay where some node needs them.
func TestMarkersWait(t *testing.T) {
	var batches []byte
	for offset, commit := range []bool{true, false, true} {
		m := recordbatch.NewMarker(1, 0, commit, 0, 0)
		m.SetBaseOffset(int64(offset))
		batches = append(batches, m...)
	}
	c := NewCleaner(1<<16, unbounded)
	c.Begin(3, 3)
	for _, test := range []struct {
		forgets                   bool
		tombstones, left, waiting int64
	}{{false, 0, 3, 2}, {false, 2, 2, 1}, {false, 3, 1, 0}, {true, 0, 3, 3}, {true, 2, 1, 1}, {true, 3, 0, 0}} {
		c.ForgetsAborted = test.forgets
		c.Filter(test.tombstones)
		c.Stats = Stats{}
		if n, _ := recordbatch.Count(clean(t, c, batches)); n != test.left || c.Stats.Tombstones != test.waiting {
			t.Errorf("%+v: %d markers stay, of which %d wait", test, n, c.Stats.Tombstones)
		}
	}
}

// TestMarkersOfWhatStays: while damaged batches stay, records of aborted transactions may be among them.
func TestMarkersOfWhatStays(t *testing.T) {
	c := NewCleaner(1<<16, unbounded)
	c.ForgetsAborted = true
	c.Begin(1, 1)
	c.Filter(1)
	if left := clean(t, c, recordbatch.NewMarker(1, 0, false, 0, 0)); len(left) > 0 {
		t.Error("the marker stays although nothing is damaged")
	}
	c.Leave()
	if left := clean(t, c, recordbatch.NewMarker(1, 0, false, 0, 0)); len(left) == 0 {
		t.Error("the marker goes")
	}
}

// model is the map that a reader of all records ends with; a tombstone deletes its key.
func model(records []found) (values map[string]string, keyless int) {
	values = map[string]string{}
	for _, f := range records {
		switch {
		case f.key == "-":
			keyless++
		case f.value == "-":
			delete(values, f.key)
		default:
			values[f.key] = f.value
		}
	}
	return values, keyless
}

// TestReadersEndWithTheSame compacts random histories again and again, with maps that become full, and tombstones that go
// as late as rounds allow.
func TestReadersEndWithTheSame(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 1))
		c := NewCleaner(int64(slotLen*(4+r.IntN(60))), unbounded)
		var log []byte
		var all []found
		next, cleaned, shown := int64(0), int64(0), int64(0)
		for range 12 {
			for range r.IntN(8) {
				records := make([]batchtest.Record, 1+r.IntN(9))
				for i := range records {
					key, value := fmt.Sprint(r.IntN(30)), fmt.Sprint(r.IntN(1000))
					if r.IntN(5) == 0 {
						value = "-"
					}
					if r.IntN(40) == 0 {
						key, value = "-", "x"
					}
					records[i] = kv(key, value)
				}
				b := batch(t, allCodecs[r.IntN(len(allCodecs))], next, records...)
				all = append(all, readAll(t, b)...)
				log, next = append(log, b...), b.NextOffset()
			}
			if len(log) == 0 {
				continue
			}
			c.Begin(cleaned, next)
			for rest := log; len(rest) > 0; {
				var b recordbatch.Batch
				b, rest, _ = recordbatch.Next(rest)
				if more, err := c.Learn(b, b.NextOffset()); !more || err != nil {
					break
				}
			}
			c.Filter(shown)
			shown = cleaned // all replicas have this by the next round
			out := clean(t, c, log)
			if c.Next() <= cleaned && cleaned < next {
				t.Fatalf("seed %d: the round gets no further than %d", seed, cleaned)
			}
			log, cleaned = out, c.Next()
			got, keyless := model(readAll(t, log))
			want, all := model(all)
			if fmt.Sprint(got) != fmt.Sprint(want) || keyless != all {
				t.Fatalf("seed %d: readers end with %v, %d without key; want %v, %d", seed, got, keyless, want, all)
			}
			seen := map[string]bool{}
			for _, f := range readAll(t, log) {
				if f.offset < cleaned && f.key != "-" && seen[f.key] {
					t.Fatalf("seed %d: key %s has two values below %d", seed, f.key, cleaned)
				}
				seen[f.key] = true
			}
		}
	}
}

// FuzzClean gives arbitrary bytes to a round: it must end, keep what it cannot read, and make only valid batches.
func FuzzClean(f *testing.F) {
	for _, codec := range allCodecs {
		f.Add([]byte(batch(f, codec, 0, kv("a", "1"), kv("a", "-"), kv("b", "1"))), true)
	}
	f.Fuzz(func(t *testing.T, p []byte, seal bool) {
		if b, _, err := recordbatch.Next(p); seal && err == nil && len(b) >= recordbatch.HeaderLen {
			batchtest.Seal(b)
		}
		c := NewCleaner(1<<12, 1<<20)
		c.Begin(0, 1<<10)
		_, _ = c.Learn(p, 0)
		c.Filter(1)
		out, changed, err := c.Clean(nil, p)
		if err != nil {
			return
		}
		if !changed {
			if len(out) > 0 {
				t.Fatal("changed without saying so")
			}
			out = p
		}
		if int64(len(p)) != c.Stats.Before || int64(len(out)) != c.Stats.After {
			t.Fatalf("%d bytes became %d, counted as %d and %d", len(p), len(out), c.Stats.Before, c.Stats.After)
		}
		for len(out) > 0 {
			if _, out, err = recordbatch.Next(out); err != nil {
				t.Fatal(err)
			}
		}
	})
}
