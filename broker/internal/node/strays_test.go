package node

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"lockstep/broker/internal/api"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/group"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/shard"
)

// TestStrayTransaction: a transaction that its coordinator does not know ends by itself. One that is open stays so.
func TestStrayTransaction(t *testing.T) {
	cfg := alone(t, t.TempDir())
	n, stop := runNode(t, cfg)
	defer stop()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	p, err := kgo.NewClient(kgo.SeedBrokers(cfg.Listen), kgo.TransactionalID("known"), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := p.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := p.ProduceSync(ctx, kgo.StringRecord("open")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	topic := n.control.Topic("t")
	s, key := n.shards[topic.Shards[0]], partition.Key{Topic: topic.ID}
	log := s.Partition(key)
	found, err := log.Read(0, 1<<20, true)
	if err != nil {
		t.Fatal(err)
	}
	stray := recordbatch.Batch(slices.Clone(found))
	binary.BigEndian.PutUint64(stray[43:], 1_000_001) // its producer id
	binary.BigEndian.PutUint32(stray[17:], crc32.Checksum(stray[21:], crc32.MakeTable(crc32.Castagnoli)))
	appended := make(chan shard.AppendResult, 1)
	s.Append(ctx, shard.AppendRequest{Key: key, Batch: stray, Transaction: &shard.InTransaction{Number: 1, Leadership: s.Leadership()}, Done: func(r shard.AppendResult) { appended <- r }})
	if r := <-appended; r.Err != nil {
		t.Fatal(r.Err)
	}
	open := func() int { return len(s.OpenTransactions(math.MaxInt64)) }
	if got := open(); got != 2 {
		t.Fatalf("%d transactions are open, want 2", got)
	}
	for open() == 2 && ctx.Err() == nil { // its batch must be older than the look
		n.api.EndStrays(ctx, 0)
	}
	if got := open(); got != 1 {
		t.Errorf("%d transactions are open after a look, want 1", got)
	}
	if err := p.EndTransaction(ctx, kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	if log.LastStable() != log.HighWatermark() {
		t.Errorf("last stable offset %d, high watermark %d", log.LastStable(), log.HighWatermark())
	}
}

// TestNextTransactionIsNoStray: a leader finds a transaction that has been open for long. That one ends before the coordinator is asked,
// and the next one begins in another partition. It comes to the first partition before the answer does, or afterwards.
func TestNextTransactionIsNoStray(t *testing.T) {
	t.Parallel()
	c := startThree(t, func(*config.Config) {})
	for protocol, versions := range map[string]*kversion.Versions{"KIP-98": kversion.V3_7_0(), "KIP-890": kversion.Stable()} {
		for _, when := range []string{"before", "after"} {
			name := protocol + "-" + when
			t.Run(name, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				create := kmsg.NewPtrCreateTopicsRequest()
				create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 2, ReplicationFactor: 3}}
				for c.nodes[0].control.Topic(name) == nil {
					if _, err := create.RequestWith(ctx, c.client()); err != nil {
						t.Fatal(err)
					}
				}
				topic := c.nodes[0].control.Topic(name)
				id, shards := name, c.nodes[0].shards
				for n := 0; shards[group.ShardOf(id, len(shards))].Replicas()[0] == shards[topic.Shards[0]].Replicas()[0]; n++ {
					id = fmt.Sprint(name, n) // until another node coordinates it
				}
				p := c.client(kgo.TransactionalID(id), kgo.MaxVersions(versions), kgo.DefaultProduceTopic(name), kgo.RecordPartitioner(kgo.ManualPartitioner()))
				write := func(partition int32) error { return p.ProduceSync(ctx, &kgo.Record{Partition: partition}).FirstErr() }
				must := func(errs ...error) {
					t.Helper()
					if err := errors.Join(errs...); err != nil {
						t.Fatal(err)
					}
				}
				must(p.BeginTransaction(), write(0))
				c.lookForStrays(ctx, func(ask func()) {
					must(p.EndTransaction(ctx, kgo.TryCommit), p.BeginTransaction(), write(1))
					if ask(); when == "before" {
						must(write(0))
					}
				})
				if when == "after" {
					must(write(0))
				}
				must(p.EndTransaction(ctx, kgo.TryCommit))
				for i, n := range c.nodes {
					if aborted := n.shards[topic.Shards[0]].Partition(partition.Key{Topic: topic.ID}).Aborted(0, math.MaxInt64); len(aborted) > 0 {
						t.Errorf("both transactions were committed, and node %d has aborted %+v", i+1, aborted)
					}
				}
			})
		}
	}
}

// lookForStrays has all nodes look until one asks another about a transaction. around gets that question, and has to ask it.
func (c *three) lookForStrays(ctx context.Context, around func(ask func())) {
	for asked := false; !asked && ctx.Err() == nil; time.Sleep(time.Millisecond) {
		for _, n := range c.nodes {
			deps := n.api.Deps
			deps.AskTransaction = func(ctx context.Context, node int32, question []byte) (answer []byte, err error) {
				ask := func() { answer, err = n.api.AskTransaction(ctx, node, question) }
				if asked {
					ask()
				} else {
					asked = true
					around(ask)
				}
				return answer, err
			}
			api.New(deps).EndStrays(ctx, 0)
		}
	}
}
