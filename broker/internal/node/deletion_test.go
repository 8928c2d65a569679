package node

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/recordbatch/batchtest"
	"lockstep/broker/internal/shard"
)

// byName returns a client that names topics when it writes, and knows only one node at first.
func byName(t testing.TB, address string) *kgo.Client {
	t.Helper()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.MaxVersions(versions), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(20*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// write has n records of partition 1 of "t" acknowledged.
func write(t testing.TB, cl *kgo.Client, text string, n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for i := range n {
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: 1, Value: fmt.Append(nil, text, i)}).FirstErr(); err != nil {
			t.Fatalf("%s %d: %v", text, i, err)
		}
	}
}

// startGated starts three nodes, of which the first two reach each other only through gates.
func startGated(t *testing.T) (*three, []*gate) {
	var gates []*gate
	c := startThree(t, func(cfg *config.Config) {
		cfg.Relay = false // or node 2 hears of everything through node 3
		if other := 3 - cfg.NodeID; other > 0 {
			g := newGate(t, cfg.Peers[other])
			gates = append(gates, g)
			cfg.Peers = maps.Clone(cfg.Peers)
			cfg.Peers[other] = g.address
		}
	})
	return c, gates
}

// TestNobodyWritesToADeletedTopic: node 2 leads shard 1 and hears nothing of shard 0, where the topic is
// deleted and made again. It takes no records by name until it knows the new topic.
func TestNobodyWritesToADeletedTopic(t *testing.T) {
	t.Parallel()
	c, gates := startGated(t)
	lead := func(node int32) {
		t.Helper()
		c.until(fmt.Sprintf("node %d leads shard 1", node), func() bool {
			for _, n := range c.nodes {
				if st := n.shards[1].Status(); st.Role == shard.Leader && st.Leader != node {
					n.shards[1].Transfer(node) //nolint:errcheck // until it succeeds
				}
			}
			return c.nodes[node-1].shards[1].Status().Ready
		})
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	admin := newSession(t, "admin", c.cfgs[2].Listen)
	change := func(req kmsg.Request, code func(kmsg.Response) int16) {
		t.Helper()
		if resp, err := admin.cl.Request(ctx, req); err != nil || code(resp) != 0 {
			t.Fatalf("%T: %v, %+v", req, err, resp)
		}
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "t", 2, -1
	create.Topics, create.TimeoutMillis = append(create.Topics, topic), 10_000
	created := func(r kmsg.Response) int16 { return r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode }
	deletion := kmsg.NewPtrDeleteTopicsRequest()
	deletion.TopicNames, deletion.Topics, deletion.TimeoutMillis = []string{"t"}, []kmsg.DeleteTopicsRequestTopic{{Topic: kmsg.StringPtr("t")}}, 10_000

	change(create, created)
	write(t, byName(t, c.cfgs[1].Listen), "old", 3)
	old := c.nodes[1].control.Topic("t")
	lead(3)
	for _, g := range gates {
		g.cut()
	}
	change(deletion, func(r kmsg.Response) int16 { return r.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode })
	change(create, created)
	lead(2)
	if c.nodes[1].control.Deleted(old.ID) {
		t.Fatal("node 2 has heard of the deletion: this test does not test")
	}

	cl := byName(t, c.cfgs[1].Listen)
	lost := produceTo("t", batchtest.Make(batchtest.Record{Timestamp: time.Now().UnixMilli(), Value: []byte("lost")}))
	lost.Topics[0].Partitions[0].Partition = 1
	for range 3 {
		resp, err := cl.SeedBrokers()[0].Request(ctx, lost)
		if err != nil {
			t.Fatal(err)
		}
		if p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code {
			t.Fatalf("while node 2 knows the old topic only it answers %+v", p)
		}
	}
	for _, g := range gates {
		g.heal()
	}
	write(t, cl, "new", 20)
	reader, err := kgo.NewClient(kgo.SeedBrokers(c.cfgs[2].Listen), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {1: kgo.NewOffset().AtStart()}}))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	for next := 0; next < 20; {
		fetches := reader.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("the new topic has %d of 20 acknowledged records", next)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if want := fmt.Sprint("new", next); string(r.Value) != want {
				t.Fatalf("offset %d is %q, want %q", r.Offset, r.Value, want)
			}
			next++
		})
	}
}

// TestDeletedByName: node 2 has not heard that the topic was deleted and made again. It is asked to delete it while it cannot reach the leader
// of shard 0, and can at the second try. Once it says that this is done, there is no topic of that name.
func TestDeletedByName(t *testing.T) {
	t.Parallel()
	c, gates := startGated(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	c.until("node 1 leads shard 0", func() bool { return c.nodes[0].shards[0].Status().Ready })
	for range 5 {
		if _, err := c.nodes[2].control.CreateTopic(ctx, controller.TopicSpec{Name: "t", Partitions: 1, ReplicationFactor: -1}); err != nil {
			t.Fatal(err)
		}
		old := c.nodes[2].control.Topic("t")
		c.until("node 2 knows the topic", func() bool { now := c.nodes[1].control.Topic("t"); return now != nil && now.ID == old.ID })
		for _, g := range gates {
			g.cut()
		}
		remove := func(node int) error {
			cl := byName(t, c.cfgs[node].Listen)
			deletion := kmsg.NewPtrDeleteTopicsRequest()
			deletion.Topics, deletion.TimeoutMillis = []kmsg.DeleteTopicsRequestTopic{{Topic: kmsg.StringPtr("t")}}, 10_000
			resp, err := cl.SeedBrokers()[0].Request(ctx, deletion)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode)
		}
		if err := remove(2); err != nil {
			t.Fatal(err)
		}
		if _, err := c.nodes[2].control.CreateTopic(ctx, controller.TopicSpec{Name: "t", Partitions: 1, ReplicationFactor: -1}); err != nil {
			t.Fatal(err)
		}
		if c.nodes[1].control.Deleted(old.ID) {
			t.Fatal("node 2 has heard of the deletion: this test does not test")
		}
		done := make(chan error, 1)
		go func() { done <- remove(1) }()
		time.Sleep(200 * time.Millisecond)
		for _, g := range gates {
			g.heal()
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if c.nodes[1].control.Topic("t") != nil {
			t.Fatal("the topic is still there")
		}
	}
}

// BenchmarkTopics creates and deletes many topics, each with one request.
func BenchmarkTopics(b *testing.B) {
	const topics = 10_000
	c := startThree(b, func(cfg *config.Config) { cfg.Shards = 6 })
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.cfgs[1].Listen))
	if err != nil {
		b.Fatal(err)
	}
	defer cl.Close()
	create, deletion := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewPtrDeleteTopicsRequest()
	create.TimeoutMillis, deletion.TimeoutMillis = 60_000, 60_000
	for i := range topics {
		name := fmt.Sprint("t", i)
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, -1
		create.Topics = append(create.Topics, topic)
		deletion.TopicNames, deletion.Topics = append(deletion.TopicNames, name), append(deletion.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	for b.Loop() {
		start := time.Now()
		created, err := create.RequestWith(b.Context(), cl)
		if err != nil || created.Topics[topics-1].ErrorCode != 0 {
			b.Fatal(err, created)
		}
		between := time.Now()
		deleted, err := deletion.RequestWith(b.Context(), cl)
		if err != nil {
			b.Fatal(err)
		}
		for _, t := range deleted.Topics {
			if t.ErrorCode != 0 {
				b.Fatalf("%+v", t)
			}
		}
		b.ReportMetric(between.Sub(start).Seconds(), "create-s")
		b.ReportMetric(time.Since(between).Seconds(), "delete-s")
	}
}
