package shard

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/compaction"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/recordbatch/batchtest"
)

// atOnce compacts whatever is there.
var atOnce = Compaction{MaxLag: 1 << 40}

// pair is a key with a value; "" deletes it.
type pair struct{ key, value string }

// keyed makes a batch, whose producer sends nothing else.
func (c *cluster) keyed(pairs ...pair) recordbatch.Batch {
	var all []batchtest.Record
	for _, p := range pairs {
		r := batchtest.Record{Timestamp: time.Now().UnixMilli(), Key: []byte(p.key)}
		if p.value != "" {
			r.Value = []byte(p.value)
		}
		all = append(all, r)
	}
	b := batchtest.Make(all...)
	batchtest.SetProducer(b, 1000+c.appended.Add(1), 0, 0)
	return b
}

// write appends a batch at whoever leads.
func (c *cluster) write(pairs ...pair) (base int64) {
	c.t.Helper()
	b := c.keyed(pairs...)
	for range 20 {
		if r := c.wait(c.leader().appending(key, b)); r.Err == nil {
			return r.BaseOffset
		}
	}
	c.t.Fatal("no leader takes a batch")
	return 0
}

// pairsOf calls fn with the records of an uncompressed batch.
func pairsOf(t testing.TB, b recordbatch.Batch, fn func(offset int64, p pair)) {
	t.Helper()
	rest := []byte(b[recordbatch.HeaderLen:])
	for range b.NumRecords() {
		length, n := varint(rest)
		var r kmsg.Record
		if err := r.ReadFrom(rest[:n+int(length)]); err != nil {
			t.Fatal(err)
		}
		rest = rest[n+int(length):]
		fn(b.BaseOffset()+int64(r.OffsetDelta), pair{string(r.Key), string(r.Value)})
	}
}

func varint(p []byte) (int64, int) {
	v, n := uint64(0), 0
	for shift := 0; ; shift += 7 {
		v |= uint64(p[n]&0x7f) << shift
		if n++; p[n-1] < 0x80 {
			return int64(v>>1) ^ -int64(v&1), n
		}
	}
}

// compact has a round at m, if one is due.
func compact(t testing.TB, m *member, rules Compaction) *compaction.Stats {
	t.Helper()
	stats, err := m.Compact(t.Context(), key, rules, compaction.NewCleaner(1<<20, 1<<20))
	if err != nil {
		t.Fatal(err)
	}
	return stats
}

// holds are the records that a replica shows.
func holds(t testing.TB, m *member) (all []string) {
	t.Helper()
	for _, b := range contents(t, m.Shard, key) {
		pairsOf(t, b, func(offset int64, p pair) { all = append(all, fmt.Sprintf("%d %s=%s", offset, p.key, p.value)) })
	}
	return all
}

// TestCompact: the newest of each key stays on all replicas, also on one that is emptied afterwards.
func TestCompact(t *testing.T) {
	t.Parallel()
	c, level := newClusterAt(t, 2, small)
	for i := range 30 {
		c.write(pair{"a", fmt.Sprint(i)}, pair{fmt.Sprint("b", i%3), fmt.Sprint(i)})
	}
	if stats := compact(t, c.leader(), atOnce); stats != nil {
		t.Fatal("a round in a cluster of level 2")
	}
	level.Store(3)
	stats := compact(t, c.leader(), atOnce)
	if stats == nil || stats.Records == 0 || stats.After >= stats.Before {
		t.Fatalf("round: %+v", stats)
	}
	// The newest batch belongs to the active part: it replaces nothing yet.
	want := []string{"53 b2=26", "55 b0=27", "56 a=28", "57 b1=28", "58 a=29", "59 b2=29"}
	same := func() {
		t.Helper()
		c.append(c.leader(), quietKey, 1) // who has it has applied everything before
		c.agree(quietKey, c.leader().Partition(quietKey).HighWatermark())
		c.agree(key, 60)
		for _, m := range c.all() {
			if got := holds(t, m); !slices.Equal(got, want) {
				t.Errorf("node %d: %v, want %v", m.node, got, want)
			}
			if n := m.Partition(key).Cleaned(); n != 58 {
				t.Errorf("node %d: cleaned up to %d", m.node, n)
			}
		}
	}
	same()
	if compact(t, c.leader(), atOnce) != nil {
		t.Error("a second round, with nothing to do")
	}
	emptied := c.follower(c.leader()).node
	c.wipe(emptied)
	c.start(emptied, nil)
	c.rebuilt(emptied)
	same()
}

// TestCompactWhen: what is young, or in the newest file, waits, unless the topic says otherwise.
func TestCompactWhen(t *testing.T) {
	t.Parallel()
	c, _ := newClusterAt(t, 3, 32<<20)
	for i := range 10 {
		c.write(pair{"a", fmt.Sprint(i)})
	}
	const hour = 3600_000
	for _, x := range []struct {
		name  string
		rules Compaction
		due   bool
	}{
		{"in the newest file", Compaction{MaxLag: hour, ActiveTime: hour}, false},
		{"younger than the lag", Compaction{MaxLag: hour, MinLag: hour}, false},
		{"too little is dirty", Compaction{MaxLag: hour, DirtyRatio: 1}, false},
		{"old enough, though little is dirty", Compaction{MaxLag: 1, DirtyRatio: 1, ActiveTime: hour}, true},
		{"nothing is new", atOnce, false},
	} {
		time.Sleep(2 * time.Millisecond) // records are that old, whatever the clock's resolution
		if got := compact(t, c.leader(), x.rules) != nil; got != x.due {
			t.Errorf("%s: a round: %v", x.name, got)
		}
	}
}

// TestCompactAboveLogStart: retention may end inside of a batch, before a round or between two.
func TestCompactAboveLogStart(t *testing.T) {
	t.Parallel()
	c, _ := newClusterAt(t, 3, small)
	for i := range 20 {
		c.write(pair{fmt.Sprint("once", i), "1"}, pair{"a", fmt.Sprint(i)}, pair{fmt.Sprint("b", i%3), fmt.Sprint(i)})
	}
	for _, x := range []struct {
		start int64
		first string
	}{{7, "9 once3=1"}, {31, "33 once11=1"}} {
		start, first := x.start, x.first
		if start == 31 {
			c.write(pair{"a", "last"}) // there is something to do again
		}
		if _, err := c.leader().DeleteRecords(t.Context(), key, start); err != nil {
			t.Fatal(err)
		}
		if compact(t, c.leader(), atOnce) == nil {
			t.Fatalf("no round above log start %d", start)
		}
		held := slices.DeleteFunc(holds(t, c.leader()), func(s string) bool {
			var offset int64
			fmt.Sscan(s, &offset) //nolint:errcheck // it begins with one
			return offset < start
		})
		if held[0] != first {
			t.Errorf("above log start %d: %v", start, held)
		}
	}
	c.agree(key, c.write(pair{"last", "1"})+1) // who has it has applied everything before
}

// TestTombstonesWaitForAll holds a replica, which shows a value after the leader has dropped it. The tombstone must stay for who
// reads from both, however short its time is, and go some time later.
func TestTombstonesWaitForAll(t *testing.T) {
	t.Parallel()
	c, _ := newClusterAt(t, 3, small)
	leader := c.leader()
	behind := c.follower(leader)
	c.write(pair{"a", "1"})
	c.write(pair{"a", ""})
	end := c.write(pair{"b", "1"}) + 1
	c.agree(key, end)
	release := make(chan struct{})
	behind.toy.mu.Lock()
	behind.toy.onApply = func() { <-release }
	behind.toy.mu.Unlock()
	if _, err := leader.Propose(t.Context(), KindGroups, []byte("x")); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		compact(t, leader, atOnce)
		if err := leader.StartTombstones(t.Context()); err == nil {
			t.Error("the time of tombstones begins while a replica does not answer")
		}
		c.write(pair{"b", "2"})
	}
	if got := holds(t, leader); got[0] != "1 a=" {
		t.Errorf("the leader holds %v", got)
	}
	if got := holds(t, behind); got[0] != "0 a=1" {
		t.Errorf("the replica that is behind holds %v: the test does not test", got)
	}
	close(release)
	eventually(t, "the tombstone goes", func() bool {
		leader := c.leader()
		_ = leader.StartTombstones(t.Context()) // until all have applied everything
		time.Sleep(time.Millisecond)
		compact(t, leader, atOnce)
		return holds(t, leader)[0] != "1 a="
	})
}

// TestReadersOfCompacted writes, deletes and compacts at random while leaders change and nodes are started again. Readers change
// replicas at each step. Who gets through within the time that tombstones have must know the newest value of each key.
func TestReadersOfCompacted(t *testing.T) {
	t.Parallel()
	const keys, keep = 12, 2 * time.Second
	c, _ := newClusterAt(t, 3, small)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var mu sync.Mutex // guards history
	var history []pair
	var through, rounds, gone atomic.Int64
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()

	work.Go(func() { // compacts
		cleaner := compaction.NewCleaner(24*20, 1<<20) // no room for all keys
		for ctx.Err() == nil {
			for _, m := range c.all() {
				rules := atOnce
				rules.DeleteRetention = keep.Milliseconds()
				if stats, err := m.Compact(ctx, key, rules, cleaner); err == nil && stats != nil {
					rounds.Add(1)
				}
				_ = m.StartTombstones(ctx) // who does not lead does nothing
			}
			time.Sleep(time.Millisecond)
		}
	})
	for seed := range uint64(3) {
		r := rand.New(rand.NewPCG(seed, 2))
		work.Go(func() { // reads
			for ctx.Err() == nil {
				if records, ok := c.readThrough(ctx, r, keep/2, func(end int64) map[string]string {
					mu.Lock() // nothing is being written
					defer mu.Unlock()
					if int(end) < len(history) {
						return nil
					}
					want := map[string]string{}
					for _, p := range history {
						if want[p.key] = p.value; p.value == "" {
							delete(want, p.key)
						}
					}
					return want
				}); ok {
					through.Add(1)
					gone.Add(records)
				}
			}
		})
	}
	r := rand.New(rand.NewPCG(9, 9))
	for i := range 400 {
		var pairs []pair
		for range 1 + r.IntN(3) {
			p := pair{fmt.Sprint("k", r.IntN(keys)), fmt.Sprint(i)}
			if r.IntN(3) == 0 {
				p.value = ""
			}
			pairs = append(pairs, p)
		}
		mu.Lock()
		base := c.write(pairs...)
		if int(base) != len(history) {
			t.Errorf("offset %d after %d records", base, len(history))
		}
		history = append(history, pairs...)
		mu.Unlock()
		switch {
		case i%100 == 50:
			c.handTo(int32(1 + r.IntN(3)))
		case i%100 == 99:
			node := int32(1 + r.IntN(3))
			c.kill(node)
			c.start(node, nil)
		}
		time.Sleep(5 * time.Millisecond)
	}
	eventually(t, "tombstones have gone", func() bool {
		m := c.leader()
		return m.Partition(key).Shown().Offset > 0 && !slices.ContainsFunc(holds(t, m)[:1], func(s string) bool { return s[len(s)-1] == '=' })
	})
	t.Logf("%d rounds; %d times a reader got through, past %d records that had gone", rounds.Load(), through.Load(), gone.Load())
	if rounds.Load() < 5 || through.Load() < 5 || gone.Load() == 0 {
		t.Error("the test does not test")
	}
	cancel()
	work.Wait()
	end := c.write(pair{"last", "1"}) + 1 // who has it has applied everything before
	c.agree(key, end)
}

// readThrough reads the partition from its beginning to its end, each step from any replica, and compares what it knows then. It
// returns how many records it did not get as they had gone; ok is false if it took too long. model returns nil if there is more to read.
func (c *cluster) readThrough(ctx context.Context, r *rand.Rand, within time.Duration, model func(end int64) map[string]string) (gone int64, ok bool) {
	begun, got, offset := time.Now(), map[string]string{}, int64(0)
	for ctx.Err() == nil && time.Since(begun) <= within {
		all := c.all()
		p := all[r.IntN(len(all))].Partition(key)
		data, err := p.Read(offset, 200, true)
		if err != nil {
			continue // it is behind, or starting
		}
		if len(data) == 0 {
			want := model(offset)
			if want != nil && time.Since(begun) <= within && !maps.Equal(got, want) {
				c.t.Errorf("a reader up to offset %d knows %v, and should know %v", offset, got, want)
			}
			if want != nil {
				return gone, true
			}
		}
		for len(data) > 0 {
			b, rest, err := recordbatch.Next(data)
			if err != nil {
				c.t.Error(err)
				return 0, false
			}
			pairsOf(c.t, b, func(at int64, p pair) {
				if at < offset {
					return
				}
				gone, offset = gone+at-offset, at+1
				if got[p.key] = p.value; p.value == "" {
					delete(got, p.key)
				}
			})
			offset, data = b.NextOffset(), rest
		}
	}
	return 0, false
}
