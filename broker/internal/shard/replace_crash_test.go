package shard

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/vfs/vfstest"
)

// TestReplacementAcrossEveryCrash loses power after each single operation on a shard's disk. The shard appends, removes
// batches, gathers and writes old ones again, takes snapshots and drops segments. The next start has all that was acknowledged, and
// nothing that was removed.
func TestReplacementAcrossEveryCrash(t *testing.T) {
	t.Parallel()
	points, dropped, gathered, step := 0, 0, 0, 1
	if testing.Short() {
		step = 10 // one goroutine does it all: the race detector has nothing to find in each point
	}
	for operations := 0; ; operations += step {
		mem, rng := vfstest.NewMem(), rand.New(rand.NewPCG(uint64(operations), 1))
		var disk fuse
		disk.FS = vfstest.Faulty(mem, disk.burn)
		s := crashable(t, disk.FS, true, "first start")
		k := keeper{t: t, writer: writer{s: s, next: s.appliedIndex.Load() + 1}, want: map[partition.Key]*held{key: {}, quietKey: {}}}
		disk.light(operations)
		k.work()
		whole := k.err == nil && !disk.burnt()
		if s.Storage().FirstIndex > 1 {
			dropped++
		}
		gathered = max(gathered, k.gathered)
		disk.light(-1)
		s.raftLog.Close() //nolint:errcheck // it may have failed
		if rng.IntN(4) == 0 {
			mem = mem.Kill()
		} else {
			mem = mem.Crash(rng)
		}
		for again := range 2 {
			s = crashable(t, mem, true, fmt.Sprintf("after %d operations, start %d", operations, again+1))
			k.check(s, operations)
			if err := s.raftLog.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if t.Failed() {
			return
		}
		if points++; whole {
			break
		}
	}
	t.Logf("%d crash points, segments had gone at %d of them, %d rows were gathered", points, dropped, gathered)
	if points*step < 300 || dropped < points/5 || gathered < 3 {
		t.Error("the test does not test")
	}
}

// held is what a partition should have.
type held struct {
	start, end int64
	all        []int64        // base offsets that were acknowledged
	gone       map[int64]bool // of them; false: perhaps
}

// keeper writes, and knows what it was told.
type keeper struct {
	t *testing.T
	writer
	want     map[partition.Key]*held
	gathered int // rows
}

func (k *keeper) work() {
	for i := 0; i < 60 && k.err == nil; i++ {
		at := key
		if i%4 == 0 {
			at = quietKey
		}
		want := k.want[at]
		if before := want.end; true {
			if k.batch(at, &want.end); want.end > before {
				want.all = append(want.all, before)
			}
		}
		switch {
		case i%5 == 4:
			k.thin([]partition.Key{key, quietKey}[i/5%2])
		case i%10 == 3 || i%10 == 6:
			k.gather()
		case i%10 == 7:
			k.advance(&k.want[key].start, k.want[key].end-20)
		case i%10 == 8:
			if k.rewrite(); k.err == nil {
				k.err = k.s.Free() // which the newest snapshot allows or not
			}
		case i%10 == 0:
			k.snapshot()
		}
	}
}

// gather writes rows of runs again, each as one.
func (k *keeper) gather() {
	k.replace(func() (all []partition.Replacement, err error) {
		all, _, err = joined(k.s.set.Gatherer(partition.Entries{To: math.MaxUint64}), k.s.set.All(), make([]byte, 2*600))
		k.gathered += len(all)
		return all, err
	})
}

// thin removes every third batch that is older than the newest.
func (k *keeper) thin(at partition.Key) {
	p, want := k.s.set.GetOrCreate(at), k.want[at]
	if want.gone == nil {
		want.gone = map[int64]bool{}
	}
	removed := []int64{}
	done := k.replace(func() (all []partition.Replacement, err error) {
		for offset := p.LogStart(); offset < p.HighWatermark(); {
			r, err := p.Stored(offset)
			if err != nil {
				return nil, err
			}
			out := thinned(r, at, func(b recordbatch.Batch) bool {
				goes := b.BaseOffset()/10%3 == 0 && b.NextOffset() < p.HighWatermark()
				if goes {
					removed = append(removed, b.BaseOffset())
					want.gone[b.BaseOffset()] = false
				}
				return !goes
			})
			if len(out.Batches) < len(r.Batches) {
				all = append(all, out)
			}
			offset = r.To
		}
		return all, nil
	})
	if done {
		for _, base := range removed {
			want.gone[base] = true
		}
	}
}

func (k *keeper) check(s *Shard, operations int) {
	k.t.Helper()
	for at, want := range k.want {
		p := s.set.GetOrCreate(at)
		if p.LogStart() < want.start || p.HighWatermark() < want.end {
			k.t.Errorf("after %d operations %s has offsets %d to %d, acknowledged were %d to %d", operations, at, p.LogStart(), p.HighWatermark(), want.start, want.end)
		}
		found := map[int64]bool{}
		for _, b := range contents(k.t, s, at) {
			found[b.BaseOffset()] = true
		}
		for _, base := range want.all {
			gone, perhaps := want.gone[base]
			if perhaps && !gone || base+10 <= p.LogStart() {
				continue
			}
			if found[base] == gone {
				k.t.Errorf("after %d operations %s: batch %d is there: %v, was removed: %v", operations, at, base, found[base], gone)
			}
		}
	}
}
