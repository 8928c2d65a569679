package shard

import (
	"math/rand/v2"
	"testing"
	"time"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/recordbatch/batchtest"
)

// memoryLog is a log of one segment, of which nothing is read.
type memoryLog struct{ partition.Log }

func (memoryLog) SegmentOf(uint64) (uint64, bool) { return 1, true }

// lagging is a partition's head, and what has yet to be applied of it.
type lagging struct {
	*head
	t     *testing.T
	set   *partition.Set
	index uint64
	blobs [][]byte
}

func newLagging(t *testing.T) *lagging {
	set := partition.NewSet(memoryLog{})
	return &lagging{head: newHead(set.GetOrCreate(key)), t: t, set: set}
}

// write takes a batch at clock, as the sequencer does.
func (l *lagging) write(b recordbatch.Batch, clock int64) {
	b.SetBaseOffset(l.next)
	l.producers.Add(b, clock)
	l.next = b.NextOffset()
	blob := partition.AppendRunHeader(partition.AppendBlobHeader(nil, 1, clock), key, len(b))
	l.blobs = append(l.blobs, append(blob, b...))
}

// apply applies all but the newest few blobs.
func (l *lagging) apply(left int) {
	for ; len(l.blobs) > left; l.blobs = l.blobs[1:] {
		l.index++
		if done, err := l.set.Apply(l.index, 1, l.blobs[0]); err != nil || done.Records == 0 {
			l.t.Fatalf("%+v, %v", done, err)
		}
	}
}

// TestHeadKnowsAll: a leader judges batches as if it had a copy of all producers, and remembers few.
func TestHeadKnowsAll(t *testing.T) {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 0))
		l, all := newLagging(t), partition.Producers{}
		next, taken, most := map[int64]int32{}, 0, 0
		for step := range 20_000 {
			id := rng.Int64N(40)
			if rng.IntN(3) == 0 {
				id = int64(step)
			}
			b := idempotent(1, id, max(0, next[id]+rng.Int32N(4)-2))
			if rng.IntN(20) == 0 {
				batchtest.SetProducer(b, id, 1, 0)
			}
			l.know(id)
			got, want := l.producers.Check(b, partition.EarlierUnknown), all.Check(b, partition.EarlierUnknown)
			if got.Duplicate != want.Duplicate || got.Base != want.Base || (got.Err == nil) != (want.Err == nil) {
				t.Fatalf("seed %d, step %d: %+v, want %+v", seed, step, got, want)
			}
			if got.Err == nil && !got.Duplicate {
				l.write(b, int64(step))
				all.Add(b, int64(step))
				next[id] = b.BaseSequence() + 1
				taken++
			}
			if rng.IntN(3*mostLately) == 0 {
				l.apply(rng.IntN(mostLately))
			}
			most = max(most, len(l.producers)+len(l.earlier))
		}
		if taken < 5000 || len(all) < 5000 || most > 50*mostLately {
			t.Errorf("seed %d: %d batches of %d producers, of which the head had up to %d", seed, taken, len(all), most)
		}
	}
}

// TestLeadershipForgets: what a leader knows of partitions does not grow for as long as it leads.
func TestLeadershipForgets(t *testing.T) {
	const hour = int64(time.Hour / time.Millisecond)
	l := &leadership{heads: map[partition.Key]*head{}}
	heads := map[partition.Key]*lagging{}
	for i := range int32(3) {
		k := partition.Key{Topic: key.Topic, Partition: i}
		heads[k] = newLagging(t)
		l.heads[k] = heads[k].head
		heads[k].write(idempotent(1, 1, 0), hour)
	}
	idle, busy, gone := partition.Key{Topic: key.Topic}, partition.Key{Topic: key.Topic, Partition: 1}, partition.Key{Topic: key.Topic, Partition: 2}
	heads[idle].apply(0)
	heads[busy].write(idempotent(1, 2, 0), hour)
	heads[busy].apply(1)
	heads[busy].markers = map[int64]int64{1: 0, 2: 1}
	exists := func(k partition.Key) bool { return k != gone }
	l.forget(hour-1, exists)
	if len(l.heads) != 3 {
		t.Fatalf("%d partitions are known within the first hour, want 3", len(l.heads))
	}
	l.forget(hour, exists)
	if len(l.heads) != 1 || l.heads[busy] == nil {
		t.Fatalf("left: %v, want only the partition with a batch in flight", l.heads)
	}
	if left := l.heads[busy].markers; len(left) != 1 || left[2] != 1 {
		t.Errorf("left: markers %v, want only the one that is in flight", left)
	}
}
