package shard

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
)

// forgetIndex removes a dead node's snapshots, and the indexes beside its log. So its next start reads all of the log.
func (c *cluster) forgetIndex(node int32) {
	c.t.Helper()
	for _, pattern := range []string{"*.index", "snapshots/*.snap"} {
		files, err := filepath.Glob(filepath.Join(c.dirs[node], "*", pattern))
		if err != nil || len(files) == 0 {
			c.t.Fatalf("node %d has no %s: %v", node, pattern, err)
		}
		for _, path := range files {
			if err := os.Remove(path); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

// spoil changes the file of a dead node's log in which a text is. With nil for the new contents the file is gone.
func (c *cluster) spoil(node int32, text string, change func(data []byte, at int) []byte) {
	c.t.Helper()
	files, err := filepath.Glob(filepath.Join(c.dirs[node], "*", "*.seg"))
	if err != nil {
		c.t.Fatal(err)
	}
	for _, path := range files {
		data, err := os.ReadFile(path)
		if err != nil {
			c.t.Fatal(err)
		}
		at := bytes.Index(data, []byte(text))
		if at < 0 {
			continue
		}
		if data = change(data, at); data == nil {
			err = os.Remove(path)
		} else {
			err = os.WriteFile(path, data, 0o600)
		}
		if err != nil {
			c.t.Fatal(err)
		}
		return
	}
	c.t.Fatalf("no file of node %d has %q", node, text)
}

// TestStartWithDamage: nodes whose logs are damaged where recovery reads them start, and have everything as soon as one node gives what
// another lacks. Until then they elect nobody.
func TestStartWithDamage(t *testing.T) {
	t.Parallel()
	texts := []string{"the first record that a disk will damage", "the second record that a disk will damage"}
	const sector = 512
	damage := map[string]func(data []byte, at int) []byte{
		"a byte":         func(data []byte, at int) []byte { data[at] ^= 1; return data },
		"a sector":       func(data []byte, at int) []byte { clear(data[at/sector*sector:][:sector]); return data },
		"the header":     func(data []byte, _ int) []byte { clear(data[:sector]); return data },
		"the whole file": func([]byte, int) []byte { return nil },
	}
	for how, do := range damage {
		for _, test := range []struct {
			name    string
			damaged []int // which text, on one node after the other
			late    int   // the node that starts when the others have shown that they need it; -1: nobody
			absent  int   // does not start; -1: nobody
		}{
			{"one node", []int{0}, -1, -1},
			{"two nodes at different places, without the third", []int{0, 1}, -1, 2},
			{"two nodes at the same place", []int{0, 0}, 2, -1},
		} {
			t.Run(how+", "+test.name, func(t *testing.T) {
				t.Parallel()
				c, _ := newClusterAt(t, 3, small)
				leader := c.leader()
				keys := []partition.Key{{Topic: partition.TopicID{9}}, {Topic: partition.TopicID{10}}}
				c.fill(leader, key, 2) // of the first file nobody else tells what it held
				for i, text := range texts {
					if r := c.send(leader, keys[i], records(1, text)); r.Err != nil {
						t.Fatal(r.Err)
					}
					c.fill(leader, key, 3)
				}
				end := leader.LogEnd(key)
				c.agree(key, end)
				for _, m := range c.all() {
					eventually(t, "there is a snapshot", func() bool { return m.Storage().SnapshotIndex > 10 })
				}
				ids := []int32{leader.node}
				for id := range c.dirs {
					if id != leader.node {
						ids = append(ids, id)
					}
				}
				for i, id := range ids {
					c.kill(id)
					if i < len(test.damaged) {
						c.spoil(id, texts[test.damaged[i]], do)
						c.forgetIndex(id)
					}
				}
				for i, id := range ids {
					if i != test.late && i != test.absent {
						c.start(id, nil)
					}
				}
				if test.late >= 0 {
					c.nobodyLeads("though both lack an entry")
					for _, m := range c.all() {
						if st := m.Status(); !st.Damaged || m.Searched().Damaged != 1 || m.LogEnd(key) != 0 {
							t.Errorf("node %d: %+v, %+v, offset %d", m.node, st, m.Searched(), m.LogEnd(key))
						}
					}
					c.start(ids[test.late], nil)
				}
				c.append(c.leader(), key, 1)
				c.agree(key, end+1)
				for i, k := range keys {
					c.agree(k, 1)
					if got := contents(t, c.leader().Shard, k)[0]; !bytes.Contains(got, []byte(texts[i])) {
						t.Errorf("%q is lost", texts[i])
					}
				}
				for i := range test.damaged {
					m := c.member(ids[i])
					if found := m.Searched(); found.Mended != 1 || found.Damaged != 0 || m.Status().Incomplete() {
						t.Errorf("node %d: %+v, %+v", m.node, found, m.Status())
					}
				}
			})
		}
	}
}

// TestForsaken: others go on without a replica, or would if there were more of them, and do not give what is damaged. The replica ends, and
// gets all from them when it starts again.
func TestForsaken(t *testing.T) {
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			t.Parallel()
			const text = "a record that a disk will damage"
			c, quiet, want := searched(t, nodes, text)
			damaged := c.follower(c.leader()).node
			c.kill(damaged)
			c.rot(damaged, text, 3)
			c.forgetIndex(damaged)
			for _, m := range c.all() {
				m.mux.Replace(rafttransport.ServiceEntry, nil)
				eventually(t, "one of two does not lead alone", func() bool { return nodes > 2 || m.Leadership() == 0 })
			}
			c.patience = 300 * time.Millisecond
			c.start(damaged, nil)
			aside := filepath.Join(c.dirs[damaged], "5.damaged")
			eventually(t, "the damaged log is set aside", func() bool {
				_, err := os.Stat(aside)
				return err == nil
			})
			c.kill(damaged)
			c.patience = 0
			c.start(damaged, nil)
			c.rebuilt(damaged)
			c.agree(quiet, 1)
			if got := contents(t, c.member(damaged).Shard, quiet)[0]; !bytes.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// TestSlowMend: mending takes longer than others are waited for, and once they do not give an entry. That is no reason to begin again with
// an empty log.
func TestSlowMend(t *testing.T) {
	t.Parallel()
	const text, fails = "a record that a disk will damage", 30
	c, quiet, want := searched(t, 3, text)
	damaged := c.follower(c.leader()).node
	c.kill(damaged)
	c.spoil(damaged, text, func(data []byte, _ int) []byte { clear(data[:512]); return data })
	var calls atomic.Int32
	for _, m := range c.all() {
		m.mux.Replace(rafttransport.ServiceEntry, func(_ context.Context, _ int32, request []byte) ([]byte, error) {
			time.Sleep(20 * time.Millisecond)
			if n := calls.Add(1); n == fails || n == fails+1 {
				return nil, errors.New("not now")
			}
			return m.serveEntry(binary.BigEndian.Uint64(request[4:]))
		})
	}
	c.patience = fails / 2 * 20 * time.Millisecond
	c.start(damaged, nil)
	eventually(t, "the log is mended", func() bool { return !c.member(damaged).Status().Incomplete() })
	if n := calls.Load(); n < 2*fails {
		t.Errorf("others were asked %d times: the test does not test", n)
	}
	c.agree(quiet, 1)
	c.whole(damaged, quiet, want)
}

// TestStartWithoutOldest: the oldest file is gone, and nothing that is left tells what it held but the state.
func TestStartWithoutOldest(t *testing.T) {
	t.Parallel()
	const text = "a record that a disk will lose"
	c, quiet, want := searched(t, 3, text)
	damaged := c.follower(c.leader()).node
	c.kill(damaged)
	c.spoil(damaged, text, func([]byte, int) []byte { return nil })
	c.start(damaged, nil)
	c.rebuilt(damaged)
	c.agree(quiet, 1)
	if got := contents(t, c.member(damaged).Shard, quiet)[0]; !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestStartWithoutLog: a replica that cannot open its log gets everything from the others, and keeps the damaged files. It does not tell
// another one that there is nothing.
func TestStartWithoutLog(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 3, small)
	leader := c.leader()
	c.fill(leader, key, 3)
	end := leader.LogEnd(key)
	c.agree(key, end)
	gone := false
	spoil := func(node int32) { // its votes are lost, with the file or without
		c.kill(node)
		name := filepath.Join(c.dirs[node], "5", "stable")
		err := os.WriteFile(name, make([]byte, 8192), 0o600)
		if gone = !gone; gone {
			err = os.Remove(name)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	damaged := c.follower(leader).node
	for _, aside := range []string{"5.damaged", "5.damaged2"} {
		spoil(damaged)
		c.start(damaged, nil)
		c.rebuilt(damaged)
		c.agree(key, end)
		if files, err := filepath.Glob(filepath.Join(c.dirs[damaged], aside, "*.seg")); err != nil || len(files) < 3 {
			t.Errorf("%d damaged files are kept, %v", len(files), err)
		}
	}

	spoil(damaged)
	spoil(leader.node)
	emptied := c.all()[0].node
	c.wipe(emptied)
	for id := range c.dirs {
		c.start(id, nil)
	}
	c.nobodyLeads("though no log is left that can be opened")
	for _, m := range c.all() {
		if st := m.Status(); !st.Waiting {
			t.Errorf("node %d does not wait for the others: %+v", m.node, st)
		}
	}
}
