package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/rafttransport/linktest"
)

// longestStop is how long a client may stand still when one directed link breaks.
const longestStop = 2 * time.Second

// TestOneBrokenLink breaks each of the six directed links in turn, in different ways. Through
// every node new topics can be made and written at once, by producers that are new as well. The
// writer and the readers that there are go on, and no other leader is elected.
func TestOneBrokenLink(t *testing.T) {
	edges := map[[2]int32]*linktest.Proxy{}
	cut := cuttable(t, edges)
	c := startThree(t, func(cfg *config.Config) { cfg.Shards, cfg.Relay = 6, true; cut(cfg) })
	flow := c.flow()
	for i, broken := range []struct {
		from, to int32
		how      string
	}{
		{1, 2, "refused"}, {2, 3, "refused"}, {1, 3, "silent"}, {3, 2, "silent"}, {2, 1, "unanswered"}, {3, 1, "unanswered"},
	} {
		t.Run(fmt.Sprintf("%d to %d %s", broken.from, broken.to, broken.how), func(t *testing.T) {
			defer func(parent testing.TB) { c.t = parent }(c.t)
			c.t = t
			path := func() string { return c.nodes[broken.from-1].pathTo(broken.to) }
			e, terms := edges[[2]int32{broken.from, broken.to}], c.terms()
			flow.reset()
			switch broken.how {
			case "refused": // connections are reset, new ones too
				e.Sever()
			case "silent": // nothing arrives on either side, and nobody is told
				e.Silence()
			case "unanswered": // what the dialler says arrives, and the answers do not
				e.Back.Shut()
			}
			var clients sync.WaitGroup
			for at := range c.nodes {
				clients.Go(func() {
					took, err := c.newTopic(t.Context(), at, fmt.Sprintf("new-%d-%d", i, at+1))
					t.Logf("node %d: a new topic was written after %v", at+1, took.Round(time.Millisecond))
					if err != nil || took > longestStop {
						t.Errorf("node %d: it took %v (%v)", at+1, took, err)
					}
				})
			}
			clients.Wait()
			c.until("the connection goes through the third node", func() bool { return path() == "relayed" })
			written := flow.written.Load()
			c.until("everybody reads on", func() bool { return flow.read() > written })
			stops := flow.stops()
			t.Logf("longest waits of the writer, and of the reader at each node: %v", stops)
			if slices.Max(stops[:]) > longestStop {
				t.Errorf("somebody stood still for too long: %v", stops)
			}
			e.Heal()
			c.until("the direct path is taken again", func() bool { return path() == "direct" })
			if now := c.terms(); now != terms {
				t.Errorf("somebody stood for election: terms went from %v to %v", terms, now)
			}
		})
	}
}

// cuttable has every node of a cluster dial the others through edges of its own: by node that
// dials and node that is dialled.
func cuttable(t testing.TB, edges map[[2]int32]*linktest.Proxy) func(*config.Config) {
	return func(c *config.Config) {
		peers := map[int32]string{}
		for id, address := range c.Peers {
			if id != c.NodeID {
				e := linktest.New(t, address)
				edges[[2]int32{c.NodeID, id}] = e
				address = e.Addr()
			}
			peers[id] = address
		}
		c.Peers = peers
	}
}

// terms returns the newest term of each shard that any node knows.
func (c *three) terms() (all [6]int32) {
	for _, n := range c.nodes {
		for i, s := range n.shards {
			all[i] = max(all[i], s.Status().Epoch)
		}
	}
	return all
}

// pathTo returns what the node says of its path to another one.
func (n *Node) pathTo(peer int32) string {
	for _, p := range n.view().Peers {
		if p.Node == peer {
			return p.Path
		}
	}
	return ""
}

// newTopic has a new producer that knows node i only write to a topic that there is not yet.
func (c *three) newTopic(ctx context.Context, i int, name string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	begun := time.Now()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.cfgs[i].Listen), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	err = cl.ProduceSync(ctx, &kgo.Record{Topic: name, Value: []byte("x")}).FirstErr()
	return time.Since(begun), err
}

// flow is one writer, and a reader at the local-read listener of each node.
type flow struct {
	written atomic.Int64 // records
	waits   [4]atomic.Int64
	seen    [3]atomic.Int64 // the newest record's number, by node
}

func (f *flow) reset() {
	for i := range f.waits {
		f.waits[i].Store(0)
	}
}

// read is what every node's reader has got.
func (f *flow) read() int64 { return min(f.seen[0].Load(), f.seen[1].Load(), f.seen[2].Load()) }

func (f *flow) stops() (all [4]time.Duration) {
	for i := range all {
		all[i] = time.Duration(f.waits[i].Load()).Round(time.Millisecond)
	}
	return all
}

func (f *flow) waited(who int, d time.Duration) {
	if old := f.waits[who].Load(); int64(d) > old {
		f.waits[who].Store(int64(d))
	}
}

// flow starts them; they end with the test.
func (c *three) flow() *flow {
	c.t.Helper()
	f := &flow{}
	ctx, stop := context.WithCancel(context.Background())
	var all sync.WaitGroup
	c.t.Cleanup(func() { stop(); all.Wait() })
	client := func(opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(opts, kgo.MetadataMinAge(50*time.Millisecond))...)
		if err != nil {
			c.t.Fatal(err)
		}
		return cl
	}
	const topic = "steady"
	w := client(kgo.SeedBrokers(c.cfgs[0].Listen, c.cfgs[1].Listen, c.cfgs[2].Listen), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic(topic))
	if err := w.ProduceSync(ctx, &kgo.Record{Value: []byte("first")}).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
	all.Go(func() {
		defer w.Close()
		for ctx.Err() == nil {
			begun := time.Now()
			if err := w.ProduceSync(ctx, &kgo.Record{Timestamp: begun, Value: []byte("x")}).FirstErr(); err == nil {
				f.written.Add(1)
				f.waited(0, time.Since(begun))
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
	for i := range c.nodes {
		r := client(kgo.SeedBrokers(c.cfgs[i].LocalListen), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		all.Go(func() {
			defer r.Close()
			last := time.Now()
			for ctx.Err() == nil {
				r.PollFetches(ctx).EachRecord(func(rec *kgo.Record) { f.seen[i].Store(rec.Offset) })
				f.waited(i+1, time.Since(last))
				last = time.Now()
			}
		})
	}
	return f
}
