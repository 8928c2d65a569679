package shard

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/shardlog"
)

// TestQuietPartitionsFreeTheLog: a few old records of some partitions do not keep what was written after
// them. They are the same on every replica, also on one that was away, on one whose disk was emptied,
// and after a restart.
func TestQuietPartitionsFreeTheLog(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 3, small)
	for id := range c.dirs {
		c.kill(id)
	}
	var level atomic.Int32
	level.Store(2)
	c.level = func() int { return int(level.Load()) }
	for id := range c.dirs {
		c.start(id, nil)
	}
	leader := c.leader()
	quiet := map[partition.Key][]recordbatch.Batch{}
	for i := range 5 {
		k := partition.Key{Topic: partition.TopicID{byte(20 + i)}}
		c.append(leader, k, 3)
		c.append(leader, k, 2)
		quiet[k] = contents(t, leader.Shard, k)
	}
	away := c.follower(leader).node
	for k := range quiet {
		c.agree(k, 5)
	}
	had := c.member(away).raft().LastIndex()
	c.kill(away)
	c.fill(leader, key, 8)
	if _, err := leader.DeleteRecords(context.Background(), key, leader.LogEnd(key)-10); err != nil {
		t.Fatal(err)
	}
	if err := leader.Rewrite(context.Background()); err != nil || leader.needed() > had {
		t.Fatalf("a cluster of level 2: %v, needed from entry %d on", err, leader.needed())
	}
	level.Store(3)
	stop := make(chan struct{})
	var reading sync.WaitGroup
	for _, m := range c.all() {
		for k := range quiet {
			reading.Go(func() {
				for p := m.Partition(k); ; {
					select {
					case <-stop:
						return
					default:
					}
					if data, err := p.Read(0, 1<<20, true); err != nil || len(data) == 0 {
						t.Errorf("node %d, while its records move: %d bytes, %v", m.node, len(data), err)
						return
					}
				}
			})
		}
	}
	if err := leader.Rewrite(context.Background()); err != nil {
		t.Fatal(err)
	}
	same := func(m *member) {
		t.Helper()
		for k, want := range quiet {
			eventually(t, fmt.Sprintf("node %d has %s", m.node, k), func() bool { return m.Partition(k).HighWatermark() == 5 })
			if got := contents(t, m.Shard, k); !slices.EqualFunc(got, want, func(a, b recordbatch.Batch) bool { return bytes.Equal(a, b) }) {
				t.Errorf("node %d has other records of %s", m.node, k)
			}
		}
	}
	for _, m := range c.all() {
		c.freed(m, had+1)
		if s := m.Storage(); s.Segments > 3 {
			t.Errorf("node %d keeps %+v", m.node, s)
		}
		same(m)
	}
	close(stop)
	reading.Wait()
	if old := leader.toRewrite(plenty); len(old) > 0 {
		t.Errorf("%+v are to be written again, again", old)
	}
	c.start(away, nil)
	same(c.member(away))
	c.wipe(away)
	c.start(away, nil)
	c.rebuilt(away)
	same(c.member(away))
	for _, m := range c.all() {
		c.kill(m.node)
		c.start(m.node, nil)
		c.append(c.leader(), key, 1)
		same(c.member(m.node))
	}
}

// TestLargeQuietPartition: a partition that stays, written beside one whose records go, leaves at most twice
// the live records and three segments on each disk, though it is much larger than a segment.
func TestLargeQuietPartition(t *testing.T) {
	t.Parallel()
	c, _ := newClusterAt(t, 3, small)
	leader, ctx := c.leader(), context.Background()
	for i := range 600 {
		if i%3 == 0 {
			c.append(leader, quietKey, 100)
		} else {
			c.append(leader, key, 100)
		}
	}
	want, end := contents(t, leader.Shard, quietKey), leader.LogEnd(quietKey)
	bound := func(m *member) int64 { return 2*(m.Partition(key).Size()+m.Partition(quietKey).Size()) + 3*small }
	if _, err := leader.DeleteRecords(ctx, key, leader.LogEnd(key)-40); err != nil {
		t.Fatal(err)
	}
	if quiet := leader.Partition(quietKey).Size(); quiet < 12*small || leader.Storage().LogBytes <= bound(leader) {
		t.Fatalf("%d quiet bytes in %d: the test does not test", quiet, leader.Storage().LogBytes)
	}
	for _, m := range c.all() {
		eventually(t, fmt.Sprintf("node %d has freed its disk", m.node), func() bool {
			for _, m := range c.all() { // the leader, too
				if err := m.Free(); err != nil {
					t.Fatal(err)
				}
			}
			return m.LogEnd(quietKey) == end && m.Storage().LogBytes <= bound(m)
		})
	}
	eventually(t, "nothing is to be written again", func() bool { return len(c.leader().toRewrite(plenty)) == 0 })
	c.append(c.leader(), key, 1) // who has it has applied everything before
	c.agree(key, c.leader().LogEnd(key))
	for _, m := range c.all() {
		if got := contents(t, m.Shard, quietKey); !slices.EqualFunc(got, want, func(a, b recordbatch.Batch) bool { return bytes.Equal(a, b) }) {
			t.Errorf("node %d has other records", m.node)
		}
	}
}

// TestGroupsBesideQuietPartition: what groups commit fills segments after the last records. These are no reason to keep it.
func TestGroupsBesideQuietPartition(t *testing.T) {
	t.Parallel()
	c, _ := newClusterAt(t, 3, small)
	leader := c.leader()
	c.append(leader, quietKey, 5)
	want := contents(t, leader.Shard, quietKey)
	for range 12 {
		for range 8 {
			c.led(func(leader *member) error {
				_, err := leader.Propose(context.Background(), KindGroups, make([]byte, 2000))
				return err
			})
		}
	}
	for _, m := range c.all() {
		eventually(t, fmt.Sprintf("node %d has freed its disk", m.node), func() bool {
			for _, m := range c.all() {
				if err := m.Free(); err != nil {
					t.Fatal(err)
				}
			}
			return m.Storage().Segments <= 4
		})
	}
	c.agree(quietKey, 5) // a replica that was behind may have been sent a snapshot
	for _, m := range c.all() {
		if got := contents(t, m.Shard, quietKey); !slices.EqualFunc(got, want, func(a, b recordbatch.Batch) bool { return bytes.Equal(a, b) }) {
			t.Errorf("node %d has other records", m.node)
		}
	}
}

// TestWhichSegments says of each case which segments are emptied: first and last, 0 for none.
func TestWhichSegments(t *testing.T) {
	const size = 100
	for name, test := range map[string]struct {
		live        []int64 // bytes of each segment's 100
		half, short [2]uint64
	}{
		"all is live":                     {[]int64{100, 100, 100}, [2]uint64{}, [2]uint64{}},
		"retention passes through":        {[]int64{10, 100, 100}, [2]uint64{}, [2]uint64{1, 1}},
		"one record keeps two":            {[]int64{1, 0, 100}, [2]uint64{1, 2}, [2]uint64{1, 1}},
		"a large partition in the middle": {[]int64{0, 100, 100, 0, 0, 0, 100}, [2]uint64{1, 7}, [2]uint64{1, 1}},
		"every other record":              {[]int64{50, 50, 50, 50}, [2]uint64{}, [2]uint64{1, 1}},
		"an eighth is dead":               {[]int64{100, 100, 50, 100}, [2]uint64{}, [2]uint64{}},
		"a few":                           {[]int64{95, 70, 100}, [2]uint64{}, [2]uint64{1, 2}},
		"more than a window":              {[]int64{100, 100, 100, 100, 100, 0, 0, 0, 0, 0, 0}, [2]uint64{1, 4}, [2]uint64{}},
	} {
		var segments []shardlog.Segment
		live := map[uint64]partition.Live{}
		for i, bytes := range test.live {
			id := uint64(i + 1)
			segments = append(segments, shardlog.Segment{ID: id, First: id, Last: id, Bytes: size})
			live[id] = partition.Live{Bytes: bytes, Stretches: 2}
		}
		ends := func(all []shardlog.Segment) (ends [2]uint64) {
			if len(all) > 0 {
				ends = [2]uint64{all[0].ID, all[len(all)-1].ID}
			}
			return ends
		}
		if got := ends(halfDead(segments, live, size)); got != test.half {
			t.Errorf("%s: %v, want %v", name, got, test.half)
		}
		if got := ends(cheapest(segments, live, 2*size)); got != test.short {
			t.Errorf("%s, on a short disk: %v, want %v", name, got, test.short)
		}
	}
}

// TestJoinable: where a partition has several stretches they become one, once.
func TestJoinable(t *testing.T) {
	var segments []shardlog.Segment
	live := map[uint64]partition.Live{}
	for id := uint64(1); id <= 16; id++ {
		segments = append(segments, shardlog.Segment{ID: id, First: id, Last: id})
		live[id] = partition.Live{Stretches: 10}
	}
	spans := func(first int) func(uint64, uint64) int { // one segment's, from the given one on; before, all differ
		return func(from, below uint64) int {
			if from < uint64(first) {
				return 10 * int(below-from)
			}
			return 10
		}
	}
	for first, want := range map[int]uint64{1: 1, 5: 5, 6: 9, 17: 0} {
		got := uint64(0)
		if all := joinable(segments, live, spans(first)); len(all) == 4 {
			got = all[0].ID
		}
		if got != want {
			t.Errorf("joined from segment %d on: %d, want %d", first, got, want)
		}
	}
}
