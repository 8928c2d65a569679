package shard

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/vfs"
	"lockstep/broker/internal/vfs/vfstest"
)

// sized starts the nodes again on empty disks of the given sizes.
func (c *cluster) sized(sizes map[int32]int64) map[int32]*vfstest.Mem {
	c.t.Helper()
	disks := map[int32]*vfstest.Mem{}
	for id := range c.dirs {
		c.kill(id)
	}
	for id, size := range sizes {
		disk := vfstest.NewMem()
		disk.Limit(size)
		if err := disk.MkdirAll(c.dirs[id]); err != nil {
			c.t.Fatal(err)
		}
		reserve, err := vfs.OpenReserve(vfs.ReserveOptions{
			Dir: c.dirs[id], FS: disk, Bytes: small, Next: small, Room: disk.Room, Log: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			c.t.Fatal(err)
		}
		c.fs[id], c.reserves[id], disks[id] = disk, reserve, disk
	}
	for id := range sizes {
		c.start(id, nil)
	}
	return disks
}

// fillUp appends until the leader refuses records for lack of room.
func (c *cluster) fillUp(k partition.Key) (leader *member) {
	c.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); {
		leader = c.leader()
		switch r := c.wait(leader.appending(k, records(1, strings.Repeat("x", 500)))); {
		case errors.Is(r.Err, kerr.KafkaStorageError):
			return leader
		case r.Err != nil && !errors.Is(r.Err, kerr.NotLeaderForPartition):
			c.t.Fatal(r.Err)
		}
	}
	c.t.Fatal("no disk is full")
	return nil
}

// led has the leader do something, and the next one if it is succeeded meanwhile.
func (c *cluster) led(do func(leader *member) error) {
	c.t.Helper()
	eventually(c.t, "a leader does it", func() bool {
		err := do(c.leader())
		if err != nil && !errors.Is(err, kerr.NotLeaderForPartition) {
			c.t.Fatal(err)
		}
		return err == nil
	})
}

// The tests of full disks run alone: a leader has to hear in time that its followers have no room.

// TestFullDisks: what frees room works on a full disk, and records are taken again by themselves,
// whether the leader has no room or most of its followers.
func TestFullDisks(t *testing.T) {
	const large = 1 << 30
	for name, sizes := range map[string]map[int32]int64{
		"alone":     {1: 12 * small},
		"all":       {1: 12 * small, 2: 12 * small, 3: 12 * small},
		"followers": {1: large, 2: 12 * small, 3: 12 * small},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClusterOf(t, len(sizes), small)
			c.sized(sizes)
			other := partition.Key{Topic: partition.TopicID{9}}
			c.fillUp(other)
			refused := false
			for i := 0; !refused && i < 100; i++ { // what groups commit, until that is too much as well
				c.led(func(leader *member) error {
					_, err := leader.Propose(context.Background(), KindGroups, make([]byte, 1000))
					refused = errors.Is(err, kerr.KafkaStorageError)
					if refused {
						return nil
					}
					return err
				})
			}
			if !refused {
				t.Error("the reserve is used up")
			}
			c.fillUp(key) // at once: it is not the partition that is full
			if end := c.leader().LogEnd(key); end > 0 {
				t.Errorf("%d records of another partition are taken", end)
			}
			c.led(func(leader *member) error { return leader.Drop(context.Background(), other) })
			eventually(t, "records are taken again", func() bool {
				for id, m := range c.nodes {
					c.reserves[id].Look()
					if err := m.Free(); err != nil {
						t.Fatal(err)
					}
				}
				return c.wait(c.leader().appending(key, records(1, "taken"))).Err == nil
			})
		})
	}
}

// TestFullDisksWithOldRecords: on a full disk records are deleted, and others that lie among them stay. The leader writes
// these again where that takes little room, so that segments go and records are taken again.
func TestFullDisksWithOldRecords(t *testing.T) {
	const large = 1 << 30
	for name, sizes := range map[string]map[int32]int64{
		"alone":     {1: 30 * small},
		"all":       {1: 30 * small, 2: 30 * small, 3: 30 * small},
		"followers": {1: large, 2: 30 * small, 3: 30 * small},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClusterOf(t, len(sizes), small)
			c.level = func() int { return ReplaceLevel }
			c.sized(sizes)
			stays := 0
			for full := false; !full; {
				for i, k := range []partition.Key{quietKey, key, key, key} {
					r := c.wait(c.leader().appending(k, records(1, strings.Repeat("x", 500))))
					if full = full || errors.Is(r.Err, kerr.KafkaStorageError); i == 0 && r.Err == nil {
						stays++
					}
				}
			}
			c.led(func(leader *member) error {
				_, err := leader.DeleteRecords(context.Background(), key, leader.LogEnd(key))
				return err
			})
			eventually(t, "records are taken again", func() bool {
				for id, m := range c.nodes {
					c.reserves[id].Look()
					if err := m.Free(); err != nil {
						t.Fatal(err)
					}
				}
				return c.wait(c.leader().appending(key, records(1, "taken"))).Err == nil
			})
			if found := len(contents(t, c.leader().Shard, quietKey)); found < stays {
				t.Errorf("%d old records are left of %d", found, stays)
			}
		})
	}
}

// TestOneFullDisk: a full disk among three holds nobody up. Its node neither ends nor leads; it serves
// what it has, and catches up when there is room.
func TestOneFullDisk(t *testing.T) {
	c := newClusterOf(t, 3, small)
	first := c.leader().node
	const large = 1 << 30
	sizes := map[int32]int64{1: large, 2: large, 3: large}
	sizes[first] = 8 * small
	disks := c.sized(sizes)
	for c.leader().LogEnd(key) < 1000 {
		c.wait(c.leader().appending(key, records(10, strings.Repeat("x", 500))))
	}
	full := c.member(first)
	if hw := full.Partition(key).HighWatermark(); hw >= 1000 || c.leader() == full {
		t.Fatalf("%d records on the small disk: the test does not test", hw)
	}
	if _, err := full.Partition(key).Read(0, 100, true); err != nil {
		t.Error(err)
	}
	disks[first].Limit(large)
	eventually(t, "it has all", func() bool { return full.Partition(key).HighWatermark() >= 1000 })
	if full.Failed() != nil || !slices.Contains(c.all(), full) {
		t.Errorf("failed: %v", full.Failed())
	}
}

// TestFullDiskWithDamage: a disk has no room for a damaged log and for a new one beside it. The replica waits, and goes on when the
// damaged one is deleted.
func TestFullDiskWithDamage(t *testing.T) {
	c := newClusterOf(t, 3, small)
	const large = 1 << 30
	disks := c.sized(map[int32]int64{1: large, 2: large, 3: large})
	c.fill(c.leader(), key, 12)
	c.agree(key, c.leader().LogEnd(key))
	damaged := c.follower(c.leader()).node
	dir := c.dirs[damaged]
	c.kill(damaged)
	disk := disks[damaged]
	if err := disk.Remove(filepath.Join(dir, "5", "stable")); err != nil {
		t.Fatal(err)
	}
	total, left := disk.Room("")
	disk.Limit(total - left + 6*small)
	c.start(damaged, nil)
	eventually(t, "the disk is full", func() bool { return c.member(damaged).Status().Rebuilding && c.reserves[damaged].Low() })
	if st := c.member(damaged).Status(); !st.Rebuilding || c.member(damaged).Failed() != nil {
		t.Fatalf("%+v, %v: the test does not test", st, c.member(damaged).Failed())
	}
	for _, sub := range []string{"", "snapshots"} {
		aside := filepath.Join(dir, "5.damaged", sub)
		names, err := disk.ReadDir(aside)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			disk.Remove(filepath.Join(aside, name)) //nolint:errcheck // one is a directory
		}
	}
	c.rebuilt(damaged)
	c.agree(key, c.leader().LogEnd(key))
}
