package shard

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/recordbatch/batchtest"
)

// scatteredKeys are partitions that are written in turn.
func scatteredKeys() (keys []partition.Key) {
	for i := range 5 {
		keys = append(keys, partition.Key{Topic: partition.TopicID{byte(50 + i)}})
	}
	return keys
}

// scatter appends batches of one record to each partition, in turn.
func (c *cluster) scatter(keys []partition.Key, each int) {
	c.t.Helper()
	leader := c.leader()
	for range each {
		epoch, batches, answers := leader.Status().Epoch, make([]recordbatch.Batch, len(keys)), make([]<-chan AppendResult, len(keys))
		for i, k := range keys {
			batches[i] = records(1, strings.Repeat("x", 500))
			batchtest.SetProducer(batches[i], 1000+c.appended.Add(1), 0, 0)
			answers[i] = leader.appending(k, batches[i])
		}
		for i, k := range keys {
			if r := c.answer(leader, k, batches[i], epoch, answers[i]); r.Err != nil {
				c.t.Fatalf("append: %v", r.Err)
			}
		}
	}
}

// runSizes are the sizes of a partition's runs. Each must have arrived between two times, or it is an error.
func runSizes(t *testing.T, s *Shard, k partition.Key, from, to time.Time) (sizes []int64) {
	t.Helper()
	p := s.Partition(k)
	err := p.Extents(0, func(x partition.Extent) bool {
		arrived, err := p.Arrived(x)
		if err != nil || arrived < from.UnixMilli() || arrived > to.UnixMilli() {
			t.Errorf("node %d: offsets %d to %d of %s arrived at %d, %v", s.node, x.From, x.To, k, arrived, err)
		}
		sizes = append(sizes, x.Bytes)
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return sizes
}

// replacedTwice returns an error if the log has two replacements for an offset.
func replacedTwice(s *Shard) error {
	ends := map[string]int64{}
	from, err := s.raftLog.FirstIndex()
	if err != nil {
		return err
	}
	return s.raftLog.Replay(from, s.appliedIndex.Load(), func(e *raft.Log) error {
		if len(e.Data) < partition.BlobHeaderLen || e.Data[0] != partition.BlobKind || e.Data[1] != partition.ReplacingFormat {
			return nil
		}
		const header = partition.RunHeaderLen + 24
		for rest := e.Data[partition.BlobHeaderLen:]; len(rest) > 0; {
			k, first, end := string(rest[:20]), int64(binary.BigEndian.Uint64(rest[32:])), int64(binary.BigEndian.Uint64(rest[40:]))
			if first < ends[k] {
				return fmt.Errorf("offsets %d to %d of %x are replaced after those up to %d", first, end, k, ends[k])
			}
			ends[k], rest = end, rest[header+int(binary.BigEndian.Uint32(rest[20:])):]
		}
		return nil
	})
}

// TestGather: small batches of partitions that were written in turn become large runs, once, on every replica, whoever
// leads. Their bytes, offsets and ages stay as they are.
func TestGather(t *testing.T) {
	t.Parallel()
	c, _ := newClusterAt(t, 3, 256<<10)
	keys, start, ctx := scatteredKeys(), time.Now(), context.Background()
	want := map[partition.Key][][]byte{}
	for round := range 3 {
		c.scatter(keys, 150)
		wrote := time.Now()
		for _, k := range keys {
			want[k] = bytesOf(contents(t, c.leader().Shard, k))
		}
		if round < 2 { // the last time the leader does it by itself
			c.led(func(leader *member) error { return leader.Gather(ctx) })
		}
		leader := c.leader()
		for _, k := range keys {
			c.agree(k, int64(len(want[k])))
			if got := bytesOf(contents(t, leader.Shard, k)); !equalAll(got, want[k]) {
				t.Errorf("%s has other batches than before", k)
			}
			for _, m := range c.all() {
				eventually(t, fmt.Sprintf("node %d has large runs of %s", m.node, k), func() bool {
					sizes := runSizes(t, m.Shard, k, start, wrote)
					large := 0
					for _, size := range sizes {
						if size > joinedBytes-1000 && size <= joinedBytes {
							large++
						}
					}
					return large > round && len(sizes)-large < joinedBytes/500
				})
			}
		}
		leader = c.leader()
		if err := replacedTwice(leader.Shard); err != nil {
			t.Error(err)
		}
		parts := leader.set.All()
		if all, _, err := joined(leader.set.Gatherer(partition.Entries{To: math.MaxUint64}), parts, make([]byte, len(parts)*joinedBytes)); len(all) > 0 || err != nil {
			t.Errorf("%d rows are to be gathered again, %v", len(all), err)
		}
		c.kill(leader.node) // the next round has another leader, and this one its indexes from the disk
		c.start(leader.node, nil)
		c.leader()
	}
}

func equalAll(a, b [][]byte) bool { return strings.Join(texts(a), "") == strings.Join(texts(b), "") }

func texts(all [][]byte) (out []string) {
	for _, b := range all {
		out = append(out, string(b))
	}
	return out
}

// TestGatherNeedsRoom: small batches stay where they are while that could fill the disk.
func TestGatherNeedsRoom(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 256<<10)
	c.level = func() int { return ReplaceLevel }
	disk := c.sized(map[int32]int64{1: 4 << 20})[1]
	keys := scatteredKeys()
	c.scatter(keys, 140)
	gather := func() (runs int) {
		c.reserves[1].Look()
		if err := c.leader().Gather(context.Background()); err != nil {
			t.Fatal(err)
		}
		for _, k := range keys {
			runs += len(runSizes(t, c.leader().Shard, k, time.Time{}, time.Now()))
		}
		return runs
	}
	if c.leader().reserve.Short() {
		t.Fatal("the disk is too small: the test does not test")
	}
	if runs := gather(); runs != 140*len(keys) {
		t.Errorf("%d runs are left on a disk with little room", runs)
	}
	disk.Limit(20 << 20)
	if runs := gather(); runs > 40*len(keys) {
		t.Errorf("%d runs are left on a disk with room", runs)
	}
}
