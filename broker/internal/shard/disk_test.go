package shard

import (
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shardlog"
	"lockstep/broker/internal/vfs"
	"lockstep/broker/internal/vfs/vfstest"
)

// brokenDisk fails the operations that match, once it is broken.
type brokenDisk struct {
	vfs.FS
	broken atomic.Bool
}

func newBrokenDisk(matches func(vfstest.Op) bool, err error) *brokenDisk {
	d := &brokenDisk{}
	d.FS = vfstest.Faulty(vfstest.NewMem(), func(op vfstest.Op) vfstest.Fault {
		if d.broken.Load() && matches(op) {
			return vfstest.Fault{Err: err}
		}
		return vfstest.Fault{}
	})
	return d
}

// TestSilentDisk: a leader whose disk answers nothing any more, not even with an error, is succeeded.
func TestSilentDisk(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 3, small)
	c.patience = time.Second
	old := c.leader()
	var silent atomic.Bool
	answer, why := make(chan struct{}), make(chan error, 1)
	t.Cleanup(func() { close(answer) }) // or the node does not stop
	c.fs[old.node], c.mayFail[old.node] = vfstest.Faulty(vfstest.NewMem(), func(op vfstest.Op) vfstest.Fault {
		if silent.Load() && op.Kind == vfstest.KindSync {
			<-answer
		}
		return vfstest.Fault{}
	}), why
	c.kill(old.node)
	c.start(old.node, nil)
	c.rebuilt(old.node)
	old = c.handTo(old.node)
	c.append(old, key, 10)
	silent.Store(true)
	refused := old.appending(key, records(1, "never stored"))
	for told := false; !told; {
		select {
		case err := <-why:
			if told = true; !strings.Contains(err.Error(), "nothing has been synced") {
				t.Errorf("the node is told: %v", err)
			}
		case <-refused:
			if refused = nil; old.Failed() == nil { // a busy machine has made another one leader meanwhile
				c.append(c.leader(), key, 1)
			}
		case <-time.After(15 * time.Second):
			t.Fatal("nobody is told")
		}
	}
	eventually(t, "another leads", func() bool {
		return slices.ContainsFunc(c.all(), func(m *member) bool { return m != old && m.Status().Ready })
	})
}

// TestBrokenDisk: a node whose disk fails acknowledges nothing that is not on it,
// says why it stops, and its peers go on; on a sound disk it is as good as ever.
func TestBrokenDisk(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name    string
		matches func(vfstest.Op) bool
		err     error
		leads   bool // the node that it happens to
	}{
		{"a leader's write", func(op vfstest.Op) bool { return op.Kind == vfstest.KindWrite }, syscall.EIO, true},
		{"a leader's sync", func(op vfstest.Op) bool { return op.Kind == vfstest.KindSync }, syscall.EIO, true},
		{"a follower's write", func(op vfstest.Op) bool { return op.Kind == vfstest.KindWrite }, syscall.EIO, false},
		{"a follower's sync", func(op vfstest.Op) bool { return op.Kind == vfstest.KindSync }, syscall.EIO, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c := newClusterOf(t, 3, small)
			m := c.leader()
			if !test.leads {
				m = c.follower(m)
			}
			disk := newBrokenDisk(test.matches, test.err)
			why := make(chan error, 1)
			c.fs[m.node], c.mayFail[m.node] = disk, why
			c.kill(m.node) // it comes back with another disk, that is empty
			c.start(m.node, nil)
			c.rebuilt(m.node)
			m = c.member(m.node)
			if test.leads {
				c.handTo(m.node)
			}
			leader := c.leader()
			c.append(leader, key, 10)
			c.agree(key, 10)
			disk.broken.Store(true)
			answers := c.storm(leader, nil)
			var flood sync.WaitGroup // of those who do not want to know
			if test.leads {
				for range 12 {
					flood.Go(func() {
						for leader.Failed() == nil {
							leader.Append(t.Context(), AppendRequest{Key: partition.Key{Topic: partition.TopicID{8}}, Batch: records(1, strings.Repeat("x", 500<<10))})
						}
					})
				}
			} else {
				stop := make(chan struct{})
				defer close(stop)
				answers = c.storm(leader, stop)
			}
			select {
			case err := <-why:
				if !errors.Is(err, test.err) || !strings.Contains(err.Error(), "shard 5") {
					t.Errorf("the node is told: %v", err)
				}
			case <-time.After(15 * time.Second):
				t.Fatal("nobody is told")
			}
			if m.Failed() == nil || m.Status().Ready {
				t.Errorf("failed: %v, %+v", m.Failed(), m.Status())
			}
			var all []sent
			if test.leads { // nobody waits for the process to end
				flood.Wait()
				for _, a := range answers() {
					if a.Err != nil && !errors.Is(a.Err, kerr.KafkaStorageError) && !errors.Is(a.Err, kerr.NotLeaderForPartition) {
						t.Errorf("answer: %v", a.Err)
					}
					if a.Err == nil {
						all = append(all, a)
					}
				}
				eventually(t, "another leads", func() bool {
					return slices.ContainsFunc(c.all(), func(m *member) bool { return m.Status().Ready })
				})
			}
			c.kill(m.node) // as the node does
			leader = c.leader()
			c.append(leader, key, 1)
			kept(t, leader.Shard, all)
			disk.broken.Store(false)
			c.start(m.node, nil)
			c.append(c.leader(), key, 1)
			eventually(t, "it has all again", func() bool {
				return c.member(m.node).Partition(key).HighWatermark() >= c.leader().LogEnd(key)-1
			})
			kept(t, c.member(m.node).Shard, all)
		})
	}
}

// TestUnreadableLog: Raft panics when it cannot read an entry or note its term. It
// must not get as far as that.
func TestUnreadableLog(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name string
		kind vfstest.Kind
		do   func(l watchedLog) error
	}{
		{"read", vfstest.KindRead, func(l watchedLog) error { return l.GetLog(1, &raft.Log{}) }},
		{"term", vfstest.KindWrite, func(l watchedLog) error { return l.SetUint64(keyCurrentTerm, 9) }},
		{"vote", vfstest.KindWrite, func(l watchedLog) error { return l.Set(keyVoteFor, []byte("another")) }},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newClusterOf(t, 1, small)
			disk := newBrokenDisk(func(op vfstest.Op) bool { return op.Kind == test.kind }, io.ErrUnexpectedEOF)
			c.kill(1)
			c.fs[1], c.mayFail[1] = disk, make(chan error, 1)
			c.start(1, nil)
			c.append(c.leader(), key, 1)
			c.kill(1)
			s, _ := c.opened(1)
			disk.broken.Store(true)
			var ended sync.WaitGroup
			returned := false
			ended.Go(func() {
				test.do(watchedLog{s.raftLog, s}) //nolint:errcheck // it does not return
				returned = true
			})
			ended.Wait()
			disk.broken.Store(false)
			if returned || s.Failed() == nil {
				t.Errorf("returned %v, failed %v", returned, s.Failed())
			}
		})
	}
}

// TestPowerLossOfAll: what was acknowledged is there when all nodes lose their power at
// once, though Raft does not wait for their disks.
func TestPowerLossOfAll(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	c := newClusterOf(t, 3, small)
	disks := map[int32]*vfstest.Mem{}
	for id := range c.dirs {
		c.kill(id)
		disks[id] = vfstest.NewMem()
	}
	var acknowledged []sent
	for range 6 {
		for id, disk := range disks {
			c.mayFail[id] = make(chan error, 100)
			c.fs[id] = vfstest.Faulty(disk, func(op vfstest.Op) vfstest.Fault {
				if op.Kind == vfstest.KindSync {
					time.Sleep(time.Millisecond)
				}
				return vfstest.Fault{}
			})
			c.start(id, nil)
		}
		leader := c.leader()
		kept(t, leader.Shard, acknowledged)
		stop := make(chan struct{})
		answers := c.storm(leader, stop)
		enough := leader.LogEnd(key) + 25
		eventually(t, "some batches are written", func() bool { return leader.LogEnd(key) > enough })
		time.Sleep(time.Duration(rng.IntN(50)) * time.Millisecond)
		for id, disk := range disks {
			disks[id] = disk.Crash(rng)
		}
		close(stop)
		for id := range disks {
			c.kill(id)
		}
		for _, a := range answers() {
			if a.Err == nil {
				acknowledged = append(acknowledged, a)
			}
		}
	}
	if len(acknowledged) < 100 {
		t.Errorf("only %d batches were acknowledged", len(acknowledged))
	}
}

// hasAllInStep reports whether m leads, and every follower has acknowledged its whole log.
func (m *member) hasAllInStep() bool {
	st := m.Status()
	return st.Ready && !slices.ContainsFunc(m.Followers(), func(p Progress) bool { return p.Match < st.Last })
}

// TestPowerLossWithoutSync: without fsync a power loss of all nodes takes records, but no node. One that has more than the others agree on
// gets the shard from them.
func TestPowerLossWithoutSync(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	c := newClusterOf(t, 3, small)
	c.careless = true
	disks := map[int32]*vfstest.Mem{}
	for id := range c.dirs {
		c.kill(id)
		disks[id] = vfstest.NewMem()
	}
	again := 0
	for round := range 12 {
		late := int32(1 + rng.IntN(3))
		for id, disk := range disks {
			c.mayFail[id], c.fs[id] = make(chan error, 100), disk
			if id != late || round == 0 { // a group forms with all
				c.start(id, nil)
			}
		}
		c.append(c.leader(), key, 1)
		if round > 0 {
			c.start(late, nil)
		}
		// A heartbeat names the leader before any entry is compared. So a node that follows may yet find that it has more.
		eventually(t, "all nodes have the leader's log", func() bool {
			for id, failed := range c.mayFail {
				select {
				case err := <-failed:
					if !errors.Is(err, shardlog.ErrCommitted) {
						t.Fatal(err)
					}
					c.kill(id)
					c.start(id, nil)
					again++
				default:
				}
			}
			return slices.ContainsFunc(c.all(), (*member).hasAllInStep) &&
				!slices.ContainsFunc(c.all(), func(m *member) bool { return m.Status().Leader < 0 || m.Status().Rebuilding })
		})
		for range rng.IntN(40) {
			c.append(c.leader(), key, 1)
		}
		c.agree(key, c.leader().LogEnd(key))
		for id, disk := range disks {
			disks[id] = disk.Crash(rng)
		}
		for id := range disks {
			c.kill(id)
		}
	}
	if again == 0 {
		t.Error("no node had more than the others: the test does not test")
	}
}
