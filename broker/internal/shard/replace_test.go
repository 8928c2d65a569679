package shard

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
)

// newClusterAt starts three nodes of a cluster with a level.
func newClusterAt(t testing.TB, level int, segmentBytes int64) (c *cluster, raise *atomic.Int32) {
	c = newClusterOf(t, 3, segmentBytes)
	for id := range c.dirs {
		c.kill(id)
	}
	raise = &atomic.Int32{}
	raise.Store(int32(level))
	c.level = func() int { return int(raise.Load()) }
	for id := range c.dirs {
		c.start(id, nil)
	}
	return c, raise
}

// thinned replaces a run by itself without some of its batches.
func thinned(r partition.Stored, k partition.Key, keep func(recordbatch.Batch) bool) partition.Replacement {
	out := partition.Replacement{Key: k, From: r.From, To: r.To, Arrived: r.Arrived}
	for rest := r.Batches; len(rest) > 0; {
		b, after, err := recordbatch.Next(rest)
		if err != nil {
			panic(err)
		}
		if keep(b) {
			out.Batches = append(out.Batches, b...)
		}
		rest = after
	}
	return out
}

// TestReplace: records that are replaced, some by nothing, are the same on all replicas, whatever happens to
// these, and who asks for one that is gone gets the next.
func TestReplace(t *testing.T) {
	t.Parallel()
	c, level := newClusterAt(t, 2, small)
	leader, ctx := c.leader(), context.Background()
	c.fill(leader, key, 3)
	p := leader.Partition(key)
	end, kept := p.HighWatermark(), []byte(nil)
	odd := func(b recordbatch.Batch) bool { return b.BaseOffset()%3 > 0 || b.NextOffset() == end }
	for _, b := range contents(t, leader.Shard, key) {
		if odd(b) {
			kept = append(kept, b...)
		}
	}
	clean := func() error {
		for offset := p.LogStart(); offset < end; {
			err := leader.Replace(ctx, func() (all []partition.Replacement, err error) {
				for size := 0; offset < end && size < 20_000; {
					r, err := p.Stored(offset)
					if err != nil {
						return nil, err
					}
					all, offset, size = append(all, thinned(r, key, odd)), r.To, size+len(r.Batches)
				}
				return all, nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	}
	if err := clean(); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Fatalf("in a cluster of level 2: %v", err)
	}
	level.Store(3)
	if err := clean(); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(leader.SetCleaned(ctx, key, end), leader.SetShown(ctx, key, partition.Shown{Offset: end, Clock: 5})); err != nil {
		t.Fatal(err)
	}
	same := func() {
		t.Helper()
		c.append(c.leader(), quietKey, 1)
		c.agree(quietKey, c.leader().Partition(quietKey).HighWatermark())
		c.agree(key, end)
		for _, m := range c.all() {
			p := m.Partition(key)
			if got := contents(t, m.Shard, key); !bytes.Equal(bytes.Join(bytesOf(got), nil), kept) {
				t.Errorf("node %d has %d batches, or other ones than should be left", m.node, len(got))
			}
			if data, err := p.Read(0, 1, true); err != nil || len(data) == 0 || !bytes.HasPrefix(kept, data) {
				t.Errorf("node %d, for offset 0: %d bytes, %v", m.node, len(data), err)
			}
			if p.Cleaned() != end || p.Shown().Clock != 5 {
				t.Errorf("node %d: cleaned up to %d, shown %v", m.node, p.Cleaned(), p.Shown())
			}
		}
	}
	same()
	for _, m := range c.all() {
		c.kill(m.node)
		c.start(m.node, nil)
		same()
	}
	emptied := c.follower(c.leader()).node
	c.wipe(emptied)
	c.start(emptied, nil)
	c.rebuilt(emptied)
	same()
}

func bytesOf(all []recordbatch.Batch) [][]byte {
	out := make([][]byte, len(all))
	for i, b := range all {
		out[i] = b
	}
	return out
}

// TestReplaceRefuses what would lose more than it says.
func TestReplaceRefuses(t *testing.T) {
	t.Parallel()
	c, _ := newClusterAt(t, 3, small)
	leader := c.leader()
	for range 3 {
		c.append(leader, key, 5)
	}
	all := contents(t, leader.Shard, key)
	damaged := slices.Clone(all[0])
	damaged[len(damaged)-1]++
	for name, r := range map[string]partition.Replacement{
		"beyond the end":      {From: 10, To: 16, Batches: all[2]},
		"nothing":             {From: 5, To: 5},
		"the newest batch":    {From: 10, To: 15},
		"half a batch":        {From: 0, To: 3},
		"from within a batch": {From: 7, To: 10},
		"other offsets":       {From: 0, To: 5, Batches: all[1]},
		"damage":              {From: 0, To: 5, Batches: damaged},
	} {
		if r.Key == (partition.Key{}) {
			r.Key = key
		}
		if err := leader.Replace(context.Background(), func() ([]partition.Replacement, error) { return []partition.Replacement{r}, nil }); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	c.agree(key, 15)
	if got := contents(t, leader.Shard, key); len(got) != 3 {
		t.Errorf("%d batches", len(got))
	}
}

// TestReplaceAcrossLeaders: leaders change while records are replaced again and again. What one has removed
// never comes back, though the next one reads what it finds.
func TestReplaceAcrossLeaders(t *testing.T) {
	t.Parallel()
	c, _ := newClusterAt(t, 3, small)
	leader := c.leader()
	for range 40 {
		c.append(leader, key, 5)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var removed atomic.Int64 // all batches below
	var replacing sync.WaitGroup
	for _, m := range c.all() {
		r := rand.New(rand.NewPCG(uint64(m.node), 1))
		replacing.Go(func() {
			for ctx.Err() == nil {
				below := int64(0)
				err := m.Replace(ctx, func() (all []partition.Replacement, err error) {
					below = min(195, removed.Load()+5*r.Int64N(2))
					for offset := int64(0); offset < 200; {
						run, err := m.Partition(key).Stored(offset)
						if err != nil {
							return nil, err
						}
						all = append(all, thinned(run, key, func(b recordbatch.Batch) bool {
							if b.BaseOffset() < removed.Load() {
								t.Errorf("node %d has offset %d again", m.node, b.BaseOffset())
							}
							return b.BaseOffset() >= below
						}))
						offset = run.To
					}
					return all, nil
				})
				if err == nil {
					for old := removed.Load(); old < below && !removed.CompareAndSwap(old, below); old = removed.Load() {
					}
				} else {
					time.Sleep(time.Millisecond)
				}
			}
		})
	}
	for i := range 6 {
		c.handTo(int32(1 + i%3))
		time.Sleep(50 * time.Millisecond)
	}
	cancel()
	replacing.Wait()
	if removed.Load() == 0 {
		t.Error("nothing was removed: the test does not test")
	}
	c.append(c.leader(), key, 1)
	c.agree(key, 201)
}
