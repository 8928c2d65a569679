package shard

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"lockstep/broker/internal/compaction"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
)

// rot changes a byte in each file of a node's log that has a text: so many bytes from where the text begins. The node is down.
func (c *cluster) rot(node int32, text string, from int) {
	c.t.Helper()
	files, err := filepath.Glob(filepath.Join(c.dirs[node], "*", "*.seg"))
	if err != nil {
		c.t.Fatal(err)
	}
	found := 0
	for _, path := range files {
		data, err := os.ReadFile(path)
		if err != nil {
			c.t.Fatal(err)
		}
		if at := bytes.Index(data, []byte(text)); at >= 0 {
			data[at+from] ^= 0x10
			found++
			if err := os.WriteFile(path, data, 0o600); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	if found != 1 {
		c.t.Fatalf("%d files of node %d have %q, want one", found, node, text)
	}
}

// TestDamageIsMended damages a record on one node, or on all. A leader that is to write it again takes it from another node, and all have it
// whole. What nobody has whole stays, and is counted.
func TestDamageIsMended(t *testing.T) {
	t.Parallel()
	const (
		text       = "a record that a disk will damage"
		beforeText = recordbatch.HeaderLen + 6 // bytes of its batch
	)
	for _, test := range []struct {
		name     string
		from     int // where the byte is, from the text on
		everyone bool
	}{
		{"a value", 3, false},
		{"a batch's offset", 7 - beforeText, false},
		{"a batch's length", 11 - beforeText, false},
		{"a value, on every node", 3, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c, _ := newClusterAt(t, 3, small)
			leader, quiet := c.leader(), partition.Key{Topic: partition.TopicID{9}}
			if r := c.send(leader, quiet, records(1, text)); r.Err != nil {
				t.Fatal(r.Err)
			}
			c.fill(leader, key, 8)
			c.agree(quiet, 1)
			want := contents(t, leader.Shard, quiet)[0]
			for _, m := range c.all() {
				eventually(t, "a snapshot has the record", func() bool { return m.Storage().SnapshotIndex > 10 })
			}
			damaged := leader.node
			for id := range c.dirs {
				if c.kill(id); id == damaged || test.everyone {
					c.rot(id, text, test.from)
				}
			}
			for id := range c.dirs {
				c.start(id, nil)
			}
			leader = c.handTo(damaged)
			if data, err := leader.Partition(quiet).Read(0, 1<<20, true); err == nil && bytes.Equal(data, want) {
				t.Fatal("the leader reads what was written: the test does not test")
			}
			if _, err := leader.DeleteRecords(context.Background(), key, leader.LogEnd(key)-10); err != nil {
				t.Fatal(err)
			}
			err := leader.Rewrite(context.Background())
			mended, left := leader.Damages()
			if test.everyone {
				if err == nil || mended != 0 || left != 1 {
					t.Errorf("%d mended, %d left, error %v", mended, left, err)
				}
				return
			}
			if err != nil || mended != 1 || left != 0 {
				t.Errorf("%d mended, %d left, error %v", mended, left, err)
			}
			c.agree(quiet, 1)
			for _, m := range c.all() {
				if got := contents(t, m.Shard, quiet)[0]; !bytes.Equal(got, want) {
					t.Errorf("node %d has %q, want %q", m.node, got, want)
				}
				c.freed(m, 10)
			}
		})
	}
}

// TestCompactionMendsDamage: a leader that compacts a partition, one of whose records is damaged on its disk, gets that from another node. If
// nobody has it whole, it stays, and the rest is compacted all the same.
func TestCompactionMendsDamage(t *testing.T) {
	t.Parallel()
	const text = "a value that a disk will damage"
	for _, everyone := range []bool{false, true} {
		t.Run(fmt.Sprint("on every node: ", everyone), func(t *testing.T) {
			t.Parallel()
			c, _ := newClusterAt(t, 3, small)
			c.write(pair{"a", "old"}, pair{"b", "old"})
			c.write(pair{"damaged", text}, pair{"a", "older"})
			c.write(pair{"a", "new"}, pair{"b", "new"})
			c.write(pair{"c", "new"}) // the newest batch is not looked at
			other := partition.Key{Topic: partition.TopicID{9}}
			c.fill(c.leader(), other, 4)
			damaged := c.leader().node
			for _, m := range c.all() {
				eventually(t, "a snapshot has the records", func() bool { return m.Storage().SnapshotIndex > 10 })
			}
			for id := range c.dirs {
				if c.kill(id); id == damaged || everyone {
					c.rot(id, text, 3)
				}
			}
			for id := range c.dirs {
				c.start(id, nil)
			}
			leader := c.handTo(damaged)
			if _, err := leader.Compact(context.Background(), key, atOnce, compaction.NewCleaner(1<<16, 1<<20)); err != nil {
				t.Fatal(err)
			}
			left, want := map[string]string{}, map[string]string{"a": "new", "b": "new", "c": "new", "damaged": text}
			for _, b := range contents(t, leader.Shard, key) {
				if b.Damaged() != (everyone && b.BaseOffset() == 2) {
					t.Errorf("the batch at offset %d is damaged: %v", b.BaseOffset(), b.Damaged())
				}
				if b.BaseOffset() == 0 {
					t.Error("old values are still there")
				}
				if !b.Damaged() {
					pairsOf(t, b, func(_ int64, p pair) { left[p.key] = p.value })
				}
			}
			if everyone {
				delete(want, "damaged")
			}
			if !maps.Equal(left, want) {
				t.Errorf("%v is left, want %v", left, want)
			}
			if mended, lost := leader.Damages(); mended == 1 == everyone || lost == 1 != everyone {
				t.Errorf("%d runs were mended, and %d are lost", mended, lost)
			}
		})
	}
}

// TestWipedBesideDamage: a leader whose disk has damaged an old entry still gives an emptied replica all.
func TestWipedBesideDamage(t *testing.T) {
	t.Parallel()
	const text = "a record that a disk will damage"
	c, _ := newClusterAt(t, 3, small)
	leader, quiet := c.leader(), partition.Key{Topic: partition.TopicID{9}}
	if r := c.send(leader, quiet, records(1, text)); r.Err != nil {
		t.Fatal(r.Err)
	}
	c.fill(leader, key, 8)
	c.agree(quiet, 1)
	for _, m := range c.all() {
		eventually(t, "a snapshot has the record", func() bool { return m.Storage().SnapshotIndex > 10 })
	}
	damaged := leader.node
	c.kill(damaged)
	c.rot(damaged, text, 3)
	c.start(damaged, nil)
	leader = c.handTo(damaged)
	wiped := c.follower(leader).node
	c.wipe(wiped)
	c.start(wiped, nil)
	c.rebuilt(wiped)
	if b := contents(t, c.member(wiped).Shard, quiet)[0]; b.Damaged() {
		t.Error("the emptied node has the damaged record")
	}
	if got := c.member(damaged).Shard; got != leader.Shard || got.Failed() != nil {
		t.Error("the leader has stopped")
	}
}

// TestDamagedLeaderHandsOver: an emptied replica gets a snapshot with the log's files, which a leader with damaged ones cannot give. Another
// one leads then.
func TestDamagedLeaderHandsOver(t *testing.T) {
	t.Parallel()
	const text = "a record that a disk will damage"
	c, _ := newClusterAt(t, 2, small) // level 2: nothing moves
	leader, quiet := c.leader(), partition.Key{Topic: partition.TopicID{9}}
	c.fill(leader, key, 4)
	keep := leader.LogEnd(key)
	if r := c.send(leader, quiet, records(1, text)); r.Err != nil {
		t.Fatal(r.Err)
	}
	c.fill(leader, key, 6)
	c.agree(quiet, 1)
	if _, err := leader.DeleteRecords(context.Background(), key, keep); err != nil {
		t.Fatal(err)
	}
	for _, m := range c.all() {
		eventually(t, "the log start has come", func() bool { return m.Partition(key).LogStart() == keep })
		c.freed(m, 20)
	}
	damaged := leader.node
	c.kill(damaged)
	c.rot(damaged, text, 3)
	c.start(damaged, nil)
	leader = c.handTo(damaged)
	wiped := c.follower(leader).node
	c.wipe(wiped)
	c.start(wiped, nil)
	c.rebuilt(wiped)
	if b := contents(t, c.member(wiped).Shard, quiet)[0]; b.Damaged() {
		t.Error("the emptied node has the damaged record")
	}
}
