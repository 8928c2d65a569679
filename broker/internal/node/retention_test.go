package node

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

// TestRetentionKeepsUpWithWriters writes much more than may stay, sooner than the next regular look
// at it. Then it starts the node again with less that may stay.
func TestRetentionKeepsUpWithWriters(t *testing.T) {
	t.Parallel()
	const segment = 64 << 10
	cfg := alone(t, t.TempDir())
	cfg.Shards, cfg.SegmentBytes, cfg.RetentionBytes, cfg.RetentionCheck = 1, segment, 8*segment, time.Hour
	c := &three{t: t, logs: silent, cfgs: [3]*config.Config{cfg}}
	defer c.stop(0)
	c.start(0)
	cl, err := kgo.NewClient(kgo.SeedBrokers(cfg.Listen), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for range 100 {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: make([]byte, segment/2)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	stored := func() int64 { return c.nodes[0].shards[0].Storage().LogBytes }
	c.until("what may go is freed although nobody looks for an hour", func() bool { return stored() <= 9*segment })
	c.stop(0)
	cfg.RetentionBytes = 2 * segment
	c.start(0)
	c.until("a node that starts looks first", func() bool { return stored() <= 3*segment })
}

// TestRetentionByTheNewestSettings cuts a partition's leader off from the leader of shard 0 alone.
// Through that one the topic is then told to keep everything. What is written from then on must
// stay, although the partition's leader does not hear of it.
func TestRetentionByTheNewestSettings(t *testing.T) {
	t.Parallel()
	const segment = 64 << 10
	var gates []*gate // between nodes 1 and 2
	c := startThree(t, func(cfg *config.Config) {
		cfg.SegmentBytes, cfg.RetentionBytes, cfg.RetentionCheck = segment, 2*segment, 100*time.Millisecond
		cfg.Relay = false // or node 2 hears of everything through node 3
		if cfg.NodeID < 3 {
			other := 3 - cfg.NodeID
			g := newGate(t, cfg.Peers[other])
			gates = append(gates, g)
			cfg.Peers = maps.Clone(cfg.Peers)
			cfg.Peers[other] = g.address
		}
	})
	c.until("nodes 1 and 2 lead a shard each", func() bool {
		return c.nodes[0].shards[0].Status().Ready && c.nodes[1].shards[1].Status().Ready
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.cfgs[0].Listen), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	create := kmsg.NewPtrCreateTopicsRequest()
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = "t", 2, -1
	create.Topics = append(create.Topics, rt)
	if _, err := create.RequestWith(ctx, cl); err != nil {
		t.Fatal(err)
	}
	var at partition.Key
	c.until("node 2 knows the topic", func() bool {
		topic := c.nodes[1].control.Topic("t")
		if topic != nil {
			at = partition.Key{Topic: topic.ID, Partition: int32(slices.Index(topic.Shards, 1))}
		}
		return topic != nil
	})
	write := func(n int) {
		t.Helper()
		for range n {
			if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: at.Partition, Value: make([]byte, segment/2)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	start := func() int64 { return c.nodes[1].shards[1].Partition(at).LogStart() }
	write(20)
	c.until("old records go", func() bool { return start() > 0 })

	for _, g := range gates {
		g.cut()
	}
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	rr := kmsg.NewIncrementalAlterConfigsRequestResource()
	rr.ResourceType, rr.ResourceName = kmsg.ConfigResourceTypeTopic, "t"
	rc := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	rc.Name, rc.Value = "retention.bytes", kmsg.StringPtr("-1")
	rr.Configs = append(rr.Configs, rc)
	alter.Resources = append(alter.Resources, rr)
	resp, err := cl.SeedBrokers()[0].Request(ctx, alter)
	if err != nil {
		t.Fatal(err)
	}
	if r := resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; r.ErrorCode != 0 {
		t.Fatalf("alter configs: %d %v", r.ErrorCode, r.ErrorMessage)
	}
	kept := start()
	write(20)
	time.Sleep(settingsTime + 5*c.cfgs[1].RetentionCheck) // some looks
	if now := start(); now != kept {
		t.Errorf("records %d to %d went by settings that had been changed", kept, now-1)
	}
	if !c.nodes[1].shards[1].Status().Ready || c.nodes[0].shards[0].Status().Role != shard.Leader {
		t.Error("leaders moved, which the test did not mean")
	}
}

// TestQuietTopic: a topic with a few records does not keep what a busy one has written since, and loses nothing.
func TestQuietTopic(t *testing.T) {
	t.Parallel()
	const segment = 64 << 10
	cfg := alone(t, t.TempDir())
	cfg.Shards, cfg.SegmentBytes, cfg.RetentionCheck = 1, segment, 100*time.Millisecond
	c := &three{t: t, logs: silent, cfgs: [3]*config.Config{cfg}}
	defer func() { c.stop(0) }()
	c.start(0)
	plain := kgo.ProducerBatchCompression(kgo.NoCompression())
	writer := c.client(plain)
	write := func(topic string, n, size int) {
		t.Helper()
		for i := range n {
			value := make([]byte, size)
			value[0] = byte(i)
			if err := writer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	write("quiet", 10, 100)
	write("busy", 100, segment/2)
	resize := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resize.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "busy",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.bytes", Value: kmsg.StringPtr("65536")}}}}
	if resp, err := resize.RequestWith(t.Context(), writer); err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
	c.until("the busy topic's records are gone from the disk", func() bool { return c.nodes[0].shards[0].Storage().LogBytes <= 4*segment })
	for range 2 {
		reader := c.client(kgo.ConsumeTopics("quiet"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		for n := 0; n < 10; {
			for _, r := range reader.PollFetches(t.Context()).Records() {
				if r.Offset != int64(n) || r.Value[0] != byte(n) {
					t.Fatalf("record %d: offset %d, value %d", n, r.Offset, r.Value[0])
				}
				n++
			}
		}
		c.stop(0)
		c.start(0)
	}
}

// TestLasting: records that are compacted or gone soon are not worth being written again in order.
func TestLasting(t *testing.T) {
	c := &three{t: t, logs: silent, cfgs: [3]*config.Config{alone(t, t.TempDir())}}
	defer func() { c.stop(0) }()
	c.start(0)
	client := c.client()
	for name, test := range map[string]struct {
		configs map[string]string
		want    bool
	}{
		"plain":     {nil, true},
		"days":      {map[string]string{"retention.ms": "86400000"}, true},
		"minute":    {map[string]string{"retention.ms": "60000"}, false},
		"little":    {map[string]string{"retention.bytes": "1000000"}, false},
		"compacted": {map[string]string{"cleanup.policy": "compact"}, false},
		"both":      {map[string]string{"cleanup.policy": "compact,delete"}, false},
	} {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
		for key, value := range test.configs {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
		}
		create := kmsg.NewPtrCreateTopicsRequest()
		create.Topics = append(create.Topics, topic)
		resp, err := create.RequestWith(t.Context(), client)
		if err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Fatalf("%+v, %v", resp, err)
		}
		if got := c.nodes[0].lasting(partition.Key{Topic: resp.Topics[0].TopicID}); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
	if c.nodes[0].lasting(partition.Key{Topic: partition.TopicID{1}}) {
		t.Error("a topic that does not exist")
	}
}
