package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
)

// TestCompactedTopics writes with each codec to a topic that is compacted soon. A consumer of each node finds the newest values, and no
// tombstone after its time.
func TestCompactedTopics(t *testing.T) {
	t.Parallel()
	c := startThree(t, func(cfg *config.Config) { cfg.RetentionCheck = 50 * time.Millisecond })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	admin := c.client()
	create := kmsg.NewPtrCreateTopicsRequest()
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = "t", 1, -1
	for name, value := range map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "1", "delete.retention.ms": "1"} {
		rt.Configs = append(rt.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: kmsg.StringPtr(value)})
	}
	create.Topics = append(create.Topics, rt)
	if resp, err := create.RequestWith(ctx, admin); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	want := []string{}
	for name, codec := range map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()} {
		cl := c.client(kgo.ProducerBatchCompression(codec), kgo.DefaultProduceTopic("t"))
		for i := range 20 {
			batch := []*kgo.Record{
				{Key: []byte(name), Value: []byte(strings.Repeat("x", 1000) + fmt.Sprint(i))},
				{Key: []byte("once " + name), Value: nil},
				{Key: []byte("all"), Value: []byte(strings.Repeat("x", 1000))},
			}
			if i > 0 {
				batch[1].Key = []byte("all") // a batch that loses some, if it is one
			}
			if err := cl.ProduceSync(ctx, batch...).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		want = append(want, name)
	}
	if err := admin.ProduceSync(ctx, &kgo.Record{Topic: "t", Key: []byte("last"), Value: []byte("1")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for i := range c.nodes {
		var got map[string]string
		records := 0
		c.until(fmt.Sprintf("node %d has one value of each key, and no tombstone", i+1), func() bool {
			cl := c.client(kgo.ConsumeTopics("t"), kgo.Rack(c.cfgs[i].Rack), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
			defer cl.Close()
			got, records = map[string]string{}, 0
			for got["last"] == "" {
				fetches := cl.PollFetches(ctx)
				if err := fetches.Err(); err != nil {
					t.Fatal(err)
				}
				fetches.EachRecord(func(r *kgo.Record) {
					records++
					got[string(r.Key)] = string(r.Value)
				})
			}
			return records == len(want)+2
		})
		for _, name := range want {
			if !strings.HasSuffix(got[name], "x19") {
				t.Errorf("node %d: %s ends with %q", i+1, name, got[name][max(0, len(got[name])-5):])
			}
		}
	}
	if v := c.replica(0); v.Cleaned == 0 || v.Cleaned >= v.HighWatermark {
		t.Errorf("/replicas says that it is compacted up to %d of %d", v.Cleaned, v.HighWatermark)
	}
	rounds := 0.0
	for i := range c.nodes {
		var metrics string
		if err := get("http://"+c.cfgs[i].HTTPListen+"/metrics", &metrics); err != nil {
			t.Fatal(err)
		}
		var n float64
		if _, after, ok := strings.Cut(metrics, "\nlockstep_compaction_rounds_total "); ok {
			fmt.Sscan(after, &n) //nolint:errcheck // it is 0 then
		}
		rounds += n
	}
	if rounds < 2 {
		t.Errorf("%v rounds are counted", rounds)
	}
}

// TestMarkersGo: the markers of old transactions go, on every node, and readers of committed ones still get what the same producer has
// written since.
func TestMarkersGo(t *testing.T) {
	c := startThree(t, func(cfg *config.Config) { cfg.RetentionCheck = 50 * time.Millisecond })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	p := c.client(kgo.TransactionalID("id"), kgo.DefaultProduceTopic("t"))
	create := kmsg.NewPtrCreateTopicsRequest()
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = "t", 1, -1
	for name, value := range map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "1", "delete.retention.ms": "1"} {
		rt.Configs = append(rt.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: kmsg.StringPtr(value)})
	}
	create.Topics = append(create.Topics, rt)
	if resp, err := create.RequestWith(ctx, p); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	for n := range 10 {
		if err := p.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := p.ProduceSync(ctx, kgo.KeySliceRecord(fmt.Append(nil, "key ", n), []byte("x"))).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := p.EndTransaction(ctx, kgo.TransactionEndTry(n%2 == 1)); err != nil {
			t.Fatal(err)
		}
	}
	for i, n := range c.nodes {
		topic := c.nodes[0].control.Topic("t")
		log := n.shards[topic.Shards[0]].Partition(partition.Key{Topic: topic.ID})
		markers := func() (count int) {
			for offset := log.LogStart(); offset < log.HighWatermark(); {
				run, err := log.Stored(offset)
				if err != nil {
					t.Fatal(err)
				}
				for rest := run.Batches; len(rest) > 0; {
					var b recordbatch.Batch
					if b, rest, err = recordbatch.Next(rest); err != nil {
						t.Fatal(err)
					}
					if b.IsControl() {
						count++
					}
				}
				offset = run.To
			}
			return count
		}
		c.until(fmt.Sprintf("node %d has only the newest marker", i+1), func() bool { return log.HighWatermark() == 20 && markers() == 1 })
		if told := log.Aborted(0, 20); len(told) > 0 {
			t.Errorf("node %d tells readers of aborted transactions whose markers are gone: %v", i+1, told)
		}
		reader := c.client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeTopics("t"), kgo.Rack(c.cfgs[i].Rack), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		for want := 1; want < 10; {
			fetches := reader.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatalf("node %d, before key %d: %v", i+1, want, err)
			}
			for _, r := range fetches.Records() {
				if string(r.Key) != fmt.Sprint("key ", want) {
					t.Fatalf("node %d: %s, want key %d", i+1, r.Key, want)
				}
				want += 2
			}
		}
	}
}
