package api

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/metrics"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/recordbatch/batchtest"
	"lockstep/broker/internal/shard"
)

// node is node 1 of a cluster of three, in racks r1, r2, r3, with one shard and
// topic "t" of four partitions.
type node struct {
	t       testing.TB
	api     *API
	cluster *fakeCluster
	shard   *fakeShard
	topic   *controller.Topic
	conn    *Conn
	host    string // the client's
	on      string // the name of the listener that the client dials
	as      access.Principal
}

var (
	asLeader   = shard.Status{Role: shard.Leader, Ready: true, Leader: 1, Epoch: 5, Heard: -1}
	asFollower = shard.Status{Role: shard.Follower, Leader: 2, Epoch: 5, Heard: 2}
)

func newNode(t testing.TB, st shard.Status) *node {
	cfg := config.Default()
	cfg.NodeID, cfg.Rack = 1, "r1"
	c := &fakeCluster{acls: access.NewRules(nil), topics: []*controller.Topic{{Name: "t", ID: partition.TopicID{15: 7}, Shards: make([]uint32, 4), Configs: map[string]string{}}}}
	for i := int32(1); i <= 3; i++ {
		c.brokers = append(c.brokers, controller.Broker{
			ID: i, Rack: fmt.Sprintf("r%d", i), Alive: true,
			Client: controller.Endpoint{Host: "client", Port: 9091 + i}, Local: controller.Endpoint{Host: "local", Port: 9191 + i},
		})
	}
	s := newFakeShard(st)
	if st.Role == shard.Leader {
		s.followers = []shard.Progress{{Node: 2}, {Node: 3}}
	}
	a := newAPI(Deps{Config: cfg, Metrics: metrics.New(), Log: slog.New(slog.DiscardHandler)}, c)
	a.shards = []replica{s}
	return &node{t: t, api: a, cluster: c, shard: s, topic: c.topics[0], conn: NewConn()}
}

// configure makes a topic with other configs of n's, as a command does.
func (n *node) configure(level int, configs map[string]string) {
	t := *n.topic
	t.Level, t.Configs = level, configs
	n.topic, n.cluster.topics[0] = &t, &t
}

func (n *node) key(p int32) partition.Key { return partition.Key{Topic: n.topic.ID, Partition: p} }

// fill commits one batch of each of sizes (numbers of records) to a partition.
func (n *node) fill(p int32, sizes ...int) {
	for _, size := range sizes {
		n.shard.commit(n.key(p), batchOf(size))
	}
}

// batchOf is a batch of n records of 100 bytes.
func batchOf(n int) recordbatch.Batch {
	records := make([]batchtest.Record, n)
	for i := range records {
		records[i] = batchtest.Record{Timestamp: int64(1000 + i), Value: make([]byte, 100)}
	}
	return batchtest.Make(records...)
}

// anyMemory is for ParseRequest where its limit does not matter.
const anyMemory = 1 << 40

// ask sends a request through the wire format, both ways, and returns the
// answer and whether the connection is to be closed.
func (n *node) ask(ctx context.Context, l Listener, body kmsg.Request) (kmsg.Response, bool) {
	n.t.Helper()
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, body, 42)
	req, err := ParseRequest(frame[4:], anyMemory)
	if err != nil {
		n.t.Fatal(err)
	}
	req.Listener, req.ListenerName, req.Conn, req.Host, req.Principal = l, n.on, n.conn, n.host, n.as
	wait, err := n.api.Start(ctx, req)
	if err != nil {
		n.t.Fatal(err)
	}
	resp := wait()
	if resp == nil {
		return nil, req.HangUp
	}
	encoded := AppendResponse(nil, req, resp)
	header := 4
	if resp.IsFlexible() && resp.Key() != 18 {
		header++
	}
	decoded := kmsg.ResponseForKey(resp.Key())
	decoded.SetVersion(resp.GetVersion())
	if err := decoded.ReadFrom(encoded[header:]); err != nil {
		n.t.Fatalf("answer cannot be read: %v", err)
	}
	return decoded, req.HangUp
}

func askFor[R kmsg.Response](n *node, l Listener, body kmsg.Request) R {
	n.t.Helper()
	resp, _ := n.ask(n.t.Context(), l, body)
	return resp.(R)
}

// answer is what this node says to a request that another one forwards.
func (n *node) answer(ctx context.Context, frame []byte) ([]byte, error) {
	req, err := ParseRequest(frame, anyMemory)
	if err != nil {
		return nil, err
	}
	req.Listener = Peer
	wait, err := n.api.Start(ctx, req)
	if err != nil {
		return nil, err
	}
	return AppendResponse(nil, req, wait()), nil
}
