package shard

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"testing"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/shardlog"
)

// searched starts a cluster in whose log a record lies that a disk will damage, with files after it, and returns that record's batch.
func searched(t *testing.T, nodes int, text string) (c *cluster, quiet partition.Key, want []byte) {
	c = newClusterOf(t, nodes, small)
	leader := c.leader()
	quiet = partition.Key{Topic: partition.TopicID{9}}
	if r := c.send(leader, quiet, records(1, text)); r.Err != nil {
		t.Fatal(r.Err)
	}
	c.fill(leader, key, 8)
	c.agree(quiet, 1)
	for _, m := range c.all() {
		eventually(t, "a snapshot has the record", func() bool { return m.Storage().SnapshotIndex > 10 })
	}
	return c, quiet, contents(t, leader.Shard, quiet)[0]
}

// whole waits until a node reads what was written, and finds nothing damaged.
func (c *cluster) whole(id int32, k partition.Key, want []byte) {
	c.t.Helper()
	m := c.member(id)
	eventually(c.t, "a damaged file is mended", func() bool { return m.Searched().Mended == 1 && m.Searched().Damaged == 0 })
	if got := contents(c.t, m.Shard, k)[0]; !bytes.Equal(got, want) {
		c.t.Errorf("node %d has %q, want %q", id, got, want)
	}
	for _, seg := range m.raftLog.Segments() {
		for next := seg.First; seg.Sealed && next <= seg.Last; {
			var err error
			if next, _, err = m.raftLog.Verify(next); err != nil {
				c.t.Errorf("node %d: %v", id, err)
				return
			}
		}
	}
}

// TestSearchMends: whoever finds a damaged file writes it again with what others have, leader or not, also while another node is of a version
// that gives no entries.
func TestSearchMends(t *testing.T) {
	const text = "a record that a disk will damage"
	for name, leads := range map[string]bool{"a follower": false, "the leader": true} {
		t.Run(name, func(t *testing.T) {
			c, quiet, want := searched(t, 3, text)
			leader := c.leader()
			damaged := leader.node
			if !leads {
				damaged = c.follower(leader).node
			}
			c.kill(damaged)
			c.rot(damaged, text, 3)
			m := c.start(damaged, nil)
			if leads {
				c.handTo(damaged)
			}
			eventually(t, "the node has caught up", func() bool { return m.Partition(quiet).HighWatermark() == 1 })
			if data, err := m.Partition(quiet).Read(0, 1<<20, true); err != nil || bytes.Equal(data, want) {
				t.Fatalf("the damaged node reads what was written, %v: the test does not test", err)
			}
			c.kill(damaged)
			older := c.all()[0]
			older.mux.Replace(rafttransport.ServiceEntry, nil)
			c.search = 1 << 30
			c.start(damaged, nil)
			if leads {
				c.handTo(damaged)
			}
			c.whole(damaged, quiet, want)
			c.search = 0
			c.kill(damaged)
			c.start(damaged, nil)
			c.agree(quiet, 1)
			c.agree(key, c.leader().LogEnd(key))
		})
	}
}

// TestSearchGoesOn: what nobody gives is tried again until somebody does, and the node serves all the rest.
func TestSearchGoesOn(t *testing.T) {
	const text = "a record that a disk will damage"
	c, quiet, want := searched(t, 3, text)
	damaged := c.follower(c.leader()).node
	c.kill(damaged)
	c.rot(damaged, text, 3)
	var lacking []*member
	for _, m := range c.all() {
		m.mux.Replace(rafttransport.ServiceEntry, nil)
		lacking = append(lacking, m)
	}
	c.search = 1 << 30
	m := c.start(damaged, nil)
	eventually(t, "damage is found", func() bool { return m.Searched().Damaged == 1 })
	read := m.Searched().Bytes
	eventually(t, "the search goes on", func() bool { return m.Searched().Bytes > 2*read })
	if first := m.raftLog.Segments()[0].First; m.Searched().Mended != 0 || m.Failed() != nil {
		t.Errorf("%+v, %v", m.Searched(), m.Failed())
	} else if _, _, err := m.raftLog.Verify(first); !errors.Is(err, shardlog.ErrDamaged) {
		t.Errorf("Verify: %v", err)
	}
	c.agree(key, c.leader().LogEnd(key))
	for _, other := range lacking {
		other.mux.Replace(rafttransport.ServiceEntry, func(_ context.Context, _ int32, request []byte) ([]byte, error) {
			return other.serveEntry(binary.BigEndian.Uint64(request[4:]))
		})
	}
	c.whole(damaged, quiet, want)
}
