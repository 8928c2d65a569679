package shard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/recordbatch/batchtest"
	"lockstep/broker/internal/vfs"
	"lockstep/broker/internal/vfs/vfstest"
)

var key = partition.Key{Topic: partition.TopicID{7}, Partition: 3}

// toy is a Machine that keeps all its commands.
type toy struct {
	mu      sync.Mutex
	cmds    []byte
	onApply func() // nil, or called before each
	refuse  error  // of Restore
}

func (m *toy) Apply(cmd []byte) any {
	m.mu.Lock()
	hook := m.onApply
	m.mu.Unlock()
	if hook != nil {
		hook()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cmds = append(m.cmds, cmd...)
	return len(m.cmds)
}

func (m *toy) Snapshot() ([]byte, error) { return m.all(), nil }

func (m *toy) Restore(state []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cmds = bytes.Clone(state)
	if len(state) == 0 {
		return nil
	}
	return m.refuse
}

func (m *toy) all() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return bytes.Clone(m.cmds)
}

// member is one node while it runs.
type member struct {
	*Shard
	cluster *cluster
	toy     *toy
	stop    func()
	led     atomic.Bool // cluster.leader has returned it
}

type cluster struct {
	t     testing.TB
	dirs  map[int32]string
	addrs map[int32]string

	segmentBytes int64
	fs           map[int32]vfs.FS // of nodes whose disk is not the real one
	careless     bool             // nodes do not wait for such disks
	reserves     map[int32]*vfs.Reserve
	appended     atomic.Int64                                             // calls of append
	dial         func(ctx context.Context, addr string) (net.Conn, error) // nil: as usual
	mayFail      map[int32]chan error                                     // of nodes that may: why they did
	refuse       error                                                    // of machines' Restore, in nodes that are started now
	level        func() int                                               // Options.Level
	patience     time.Duration                                            // Options.diskPatience and mendPatience
	search       int64                                                    // bytes a second that each node reads again

	mu    sync.Mutex // guards nodes
	nodes map[int32]*member
}

// newCluster starts n nodes with one shard.
func newCluster(t testing.TB, n int) *cluster {
	t.Helper()
	return newClusterOf(t, n, 32<<20)
}

// newClusterOf starts nodes with segments of the given size.
func newClusterOf(t testing.TB, n int, segmentBytes int64) *cluster {
	t.Helper()
	c := &cluster{t: t, segmentBytes: segmentBytes, fs: map[int32]vfs.FS{}, reserves: map[int32]*vfs.Reserve{}, mayFail: map[int32]chan error{}, dirs: map[int32]string{}, addrs: map[int32]string{}, nodes: map[int32]*member{}}
	listeners, host := map[int32]net.Listener{}, ownHost()
	for id := int32(1); id <= int32(n); id++ {
		l := listen(t, host)
		listeners[id], c.dirs[id], c.addrs[id] = l, t.TempDir(), l.Addr().String()
	}
	for id, l := range listeners {
		c.start(id, l)
	}
	t.Cleanup(func() {
		for _, m := range c.all() {
			c.kill(m.node)
		}
	})
	return c
}

var clusters atomic.Int32 // that this process has started

// ownHost returns a loopback address for one cluster alone: no other test takes the port of a node that is down.
func ownHost() string {
	n := clusters.Add(1)
	return fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()%250, n>>8, n&0xff)
}

// listen takes a free port of a loopback address, or of the usual one where the system has no other.
func listen(t testing.TB, host string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", host+":0")
	if err != nil {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (c *cluster) all() (all []*member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.nodes {
		all = append(all, m)
	}
	return all
}

// open recovers a node's shard, without running it.
func (c *cluster) open(id int32, mux *rafttransport.Mux, machine *toy) *Shard {
	c.t.Helper()
	log := slog.New(slog.DiscardHandler)
	if os.Getenv("SHARD_LOG") != "" { // for whoever looks into a failure
		log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", id)
	}
	var replicas []int32
	for other := int32(1); other <= int32(len(c.addrs)); other++ {
		replicas = append(replicas, other)
	}
	search := NewSearch(c.search)
	if search != nil {
		search.every = 10 * time.Millisecond
	}
	s, err := Open(Options{
		ID: 5, Node: id, Replicas: replicas, Dir: c.dirs[id], Mux: mux, Machines: map[byte]Machine{KindGroups: machine}, Log: log,
		SegmentBytes: c.segmentBytes, FS: c.fs[id], Reserve: c.reserves[id], Sync: c.fs[id] != nil && !c.careless, diskPatience: c.patience, mendPatience: c.patience, Level: c.level, Search: search,
		Fatal: func(err error) {
			if why := c.mayFail[id]; why != nil {
				why <- err
				return
			}
			c.t.Errorf("node %d: %v", id, err)
		},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

// start runs a node, on l or its former address.
func (c *cluster) start(id int32, l net.Listener) *member {
	c.t.Helper()
	if l == nil {
		eventually(c.t, "nobody else holds "+c.addrs[id], func() bool {
			var err error
			l, err = net.Listen("tcp", c.addrs[id])
			return err == nil
		})
	}
	mux := rafttransport.New(rafttransport.Config{LocalID: id, Listener: l, Peers: c.addrs, Dial: c.dial})
	m := &member{cluster: c, toy: &toy{refuse: c.refuse}}
	m.Shard = c.open(id, mux, m.toy)
	Serve(mux, func(id uint32) *Shard {
		if id != 5 {
			return nil
		}
		return m.Shard
	})
	ctx, cancel := context.WithCancel(context.Background())
	under, cancelUnder := context.WithCancel(context.Background())
	var ran sync.WaitGroup
	done := make(chan struct{})
	ran.Go(func() {
		if err := mux.Run(under); err != nil {
			c.t.Errorf("mux of node %d: %v", id, err)
		}
	})
	go func() {
		defer close(done)
		if err := m.Run(ctx); err != nil && m.Failed() == nil && !errors.Is(err, vfstest.ErrCrashed) && !errors.Is(err, errForsaken) {
			c.t.Errorf("node %d: %v", id, err)
		}
	}()
	m.stop = func() {
		cancel()
		select {
		case <-done:
		case <-time.After(10 * time.Second):
			c.t.Errorf("node %d does not stop", id)
		}
		cancelUnder()
		ran.Wait()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[id] = m
	return m
}

// kill ends a node without handing over what it leads.
func (c *cluster) kill(id int32) {
	c.mu.Lock()
	m := c.nodes[id]
	delete(c.nodes, id)
	c.mu.Unlock()
	m.stop()
}

// leader waits for a leader that takes writes and that all nodes follow: one
// whose election others still contest may be gone at once.
func (c *cluster) leader() *member {
	c.t.Helper()
	var found *member
	eventually(c.t, "there is a leader", func() bool {
		found = nil
		all := c.all()
		for _, m := range all {
			if m.Status().Ready {
				found = m
			}
		}
		return found != nil && !slices.ContainsFunc(all, func(m *member) bool {
			a, b := m.Status(), found.Status()
			return a.Leader != found.node || a.Epoch != b.Epoch
		})
	})
	found.led.Store(true)
	return found
}

// handTo has a node lead, which may have lost its leadership to a busy machine.
func (c *cluster) handTo(node int32) *member {
	c.t.Helper()
	var leader *member
	eventually(c.t, fmt.Sprintf("node %d leads", node), func() bool {
		if leader = c.leader(); leader.node == node {
			return true
		}
		leader.Transfer(node) //nolint:errcheck // until it succeeds
		return false
	})
	return leader
}

// follower waits for a node that follows the leader.
func (c *cluster) follower(leader *member) *member {
	c.t.Helper()
	var found *member
	eventually(c.t, "there is a follower", func() bool {
		for _, m := range c.all() {
			if m != leader && m.Status().Leader == leader.node {
				found = m
				return true
			}
		}
		return false
	})
	return found
}

func eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(15 * time.Second); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("it did not come true that %s", what)
		}
	}
}

// records is a batch of n records with the given text.
func records(n int, text string) recordbatch.Batch {
	all := make([]batchtest.Record, n)
	for i := range all {
		all[i] = batchtest.Record{Timestamp: 1, Value: fmt.Appendf(nil, "%s %d", text, i)}
	}
	return batchtest.Make(all...)
}

func idempotent(n int, id int64, sequence int32) recordbatch.Batch {
	b := records(n, fmt.Sprint("sequence ", sequence))
	batchtest.SetProducer(b, id, 0, sequence)
	return b
}

// appending appends without waiting. The batch is overwritten as soon as the shard
// lets it go, as the next request would.
func (m *member) appending(k partition.Key, b recordbatch.Batch) <-chan AppendResult {
	result := make(chan AppendResult, 2) // a second answer would be a mistake, but is not to block
	b = slices.Clone(b)
	m.Append(context.Background(), AppendRequest{Key: k, Batch: b, Done: func(r AppendResult) { result <- r }, Release: func() {
		if len(b) == 0 {
			panic("a batch was let go twice")
		}
		clear(b)
		b = nil
	}})
	return result
}

func (c *cluster) wait(result <-chan AppendResult) AppendResult {
	c.t.Helper()
	select {
	case r := <-result:
		return r
	case <-time.After(15 * time.Second):
		c.t.Fatal("no answer to an append")
	}
	return AppendResult{}
}

// append appends n records at m, which leads, and returns their base offset. Each batch has its own producer: one that is
// refused may have been written all the same.
func (c *cluster) append(m *member, k partition.Key, n int) int64 {
	c.t.Helper()
	b := records(n, "x")
	batchtest.SetProducer(b, 1000+c.appended.Add(1), 0, 0)
	r := c.send(m, k, b)
	if r.Err != nil {
		c.t.Fatalf("append: %v", r.Err)
	}
	return r.BaseOffset
}

// send appends a batch at m, which leads, and waits for the answer.
func (c *cluster) send(m *member, k partition.Key, b recordbatch.Batch) AppendResult {
	c.t.Helper()
	epoch := m.Status().Epoch
	return c.answer(m, k, b, epoch, m.appending(k, b))
}

// answer waits for the answer to a batch that m got in an epoch. If a busy machine has made another one leader meanwhile, m takes
// over again and gets it once more.
func (c *cluster) answer(m *member, k partition.Key, b recordbatch.Batch, epoch int32, first <-chan AppendResult) AppendResult {
	c.t.Helper()
	r := c.wait(first)
	if errors.Is(r.Err, kerr.NotLeaderForPartition) && c.handTo(m.node).Status().Epoch > epoch {
		r = c.wait(m.appending(k, b))
	}
	return r
}

// again does something at m, which leads. If a busy machine has made another one leader meanwhile, m takes over again and does it once more.
func again[T any](m *member, do func() (T, error)) (T, error) {
	epoch := m.Status().Epoch
	done, err := do()
	if errors.Is(err, kerr.NotLeaderForPartition) && m.led.Load() && m.cluster.handTo(m.node).Status().Epoch > epoch {
		return do()
	}
	return done, err
}

// Propose and DeleteRecords are Shard's, for a member that a test has found to lead.
func (m *member) Propose(ctx context.Context, kind byte, cmd []byte) (any, error) {
	return again(m, func() (any, error) { return m.Shard.Propose(ctx, kind, cmd) })
}

func (m *member) DeleteRecords(ctx context.Context, k partition.Key, to int64) (int64, error) {
	return again(m, func() (int64, error) { return m.Shard.DeleteRecords(ctx, k, to) })
}

// contents are the batches of a partition, as one replica reads them.
func contents(t testing.TB, s *Shard, k partition.Key) (all []recordbatch.Batch) {
	t.Helper()
	p := s.Partition(k)
	for offset := p.LogStart(); offset < p.HighWatermark(); {
		data, err := p.Read(offset, 1<<20, true)
		if err != nil || len(data) == 0 {
			t.Fatalf("read at %d: %d bytes, %v", offset, len(data), err)
		}
		for len(data) > 0 {
			b, rest, err := recordbatch.Next(data)
			if err != nil {
				t.Fatal(err)
			}
			all, data, offset = append(all, b), rest, b.NextOffset()
		}
	}
	return all
}

// agree waits until all nodes have the high watermark, and fails unless their
// bytes are the same.
func (c *cluster) agree(k partition.Key, hw int64) {
	c.t.Helper()
	var want [][]byte
	for _, m := range c.all() {
		eventually(c.t, fmt.Sprintf("node %d has %d records", m.node, hw), func() bool {
			p := m.Partition(k)
			_, err := p.Read(p.LogStart(), 1, true) // fails while a snapshot is being installed
			return err == nil && p.HighWatermark() == hw
		})
		var got [][]byte
		for _, b := range contents(c.t, m.Shard, k) {
			if b.Damaged() {
				c.t.Errorf("node %d, offset %d: the batch is damaged", m.node, b.BaseOffset())
			}
			got = append(got, b)
		}
		if want == nil {
			want = got
		}
		if !bytes.Equal(bytes.Join(got, nil), bytes.Join(want, nil)) {
			c.t.Errorf("node %d holds other bytes than another", m.node)
		}
	}
}
