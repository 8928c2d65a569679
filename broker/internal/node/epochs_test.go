package node

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
)

// TestEpochsOfATopicMadeAgain makes a topic again in a shard of a lower term. No node tells clients a
// lower leader epoch than before, and records carry the epoch that metadata names.
func TestEpochsOfATopicMadeAgain(t *testing.T) {
	t.Parallel()
	c := startThree(t, func(*config.Config) {})
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	term := func(shard int) int32 { return c.nodes[0].shards[shard].Status().Epoch }
	for term(0) < term(1)+3 { // elections in the first shard
		leader := c.nodes[0].shards[0].Status().Leader
		if leader > 0 {
			c.nodes[leader-1].shards[0].Transfer(leader%3 + 1) //nolint:errcheck // until it succeeds
		}
		time.Sleep(5 * time.Millisecond)
		if ctx.Err() != nil {
			t.Fatal("no elections")
		}
	}
	var before int32
	for round := range 3 {
		topic, err := c.nodes[round].control.CreateTopic(ctx, controller.TopicSpec{Name: "t", Partitions: 1, ReplicationFactor: -1})
		if err != nil {
			t.Fatal(err)
		}
		if want := uint32(round % 2); topic.Shards[0] != want {
			t.Fatalf("round %d: the partition is in shard %d, not %d: the test does not test", round, topic.Shards[0], want)
		}
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.cfgs[round].Listen), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		cl.Close()
		lowest := int32(1 << 30)
		for i := range c.nodes {
			epoch := c.epochTold(ctx, i)
			lowest = min(lowest, epoch)
			c.until("the node has the record", func() bool { return c.replica(i).HighWatermark == 1 })
			if v := c.replica(i); v.Epoch < epoch {
				t.Errorf("round %d, node %d: epoch %d in its view, and %d in metadata before", round, i+1, v.Epoch, epoch)
			}
		}
		data, err := c.nodes[0].shards[topic.Shards[0]].Partition(partition.Key{Topic: topic.ID}).Read(0, 1, true)
		if err != nil {
			t.Fatal(err)
		}
		if stored := recordbatch.Batch(data).PartitionLeaderEpoch(); stored <= before || lowest <= before {
			t.Errorf("round %d: the record is of epoch %d, nodes tell %d and more, and %d was told before", round, stored, lowest, before)
		}
		for i := range c.nodes {
			before = max(before, c.epochTold(ctx, i))
		}
		if err := errors.Join(errors.Join(c.nodes[0].control.DeleteTopics(ctx, []partition.TopicID{topic.ID})...), c.nodes[0].control.AwaitDeleted(ctx, topic.ID)); err != nil {
			t.Fatal(err)
		}
		c.until("all nodes know that the topic is gone", func() bool {
			for _, n := range c.nodes {
				if n.control.Topic("t") != nil {
					return false
				}
			}
			return true
		})
	}
}

// epochTold is the leader epoch that a node tells clients of the one partition.
func (c *three) epochTold(ctx context.Context, i int) (epoch int32) {
	c.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.cfgs[i].Listen))
	if err != nil {
		c.t.Fatal(err)
	}
	defer cl.Close()
	req := kmsg.NewPtrMetadataRequest()
	rt := kmsg.NewMetadataRequestTopic()
	rt.Topic = kmsg.StringPtr("t")
	req.Topics = append(req.Topics, rt)
	c.until(fmt.Sprintf("node %d names a leader", i+1), func() bool {
		resp, err := cl.SeedBrokers()[0].Request(ctx, req)
		if err != nil {
			return false
		}
		parts := resp.(*kmsg.MetadataResponse).Topics[0].Partitions
		if len(parts) != 1 || parts[0].ErrorCode != 0 {
			return false
		}
		epoch = parts[0].LeaderEpoch
		return true
	})
	return epoch
}
