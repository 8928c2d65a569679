package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/recordbatch/batchtest"
)

// TestTransactions commits and aborts transactions over all shards while nodes are stopped and started again. Readers of committed
// transactions get the same from every replica: all of what was committed, in order, and nothing else.
func TestTransactions(t *testing.T) {
	t.Parallel()
	c := startThree(t, func(*config.Config) {})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	const partitions, transactions = 6, 30
	seeds := kgo.SeedBrokers(c.cfgs[0].Listen, c.cfgs[1].Listen, c.cfgs[2].Listen)
	p, err := kgo.NewClient(seeds, kgo.TransactionalID("copier"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: partitions, ReplicationFactor: 3}}
	if _, err := create.RequestWith(ctx, p); err != nil {
		t.Fatal(err)
	}
	var committed []string
	for n := range transactions {
		if n%10 == 5 {
			i := n / 10
			c.stop(i)
			c.start(i)
		}
		if err := p.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		value := fmt.Sprint(n)
		for partition := range int32(partitions) {
			p.Produce(ctx, &kgo.Record{Partition: partition, Value: []byte(value)}, nil)
		}
		commit := n%3 != 1
		if err := p.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		if err := p.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
			t.Fatalf("transaction %d: %v", n, err)
		}
		if commit {
			committed = append(committed, value)
		}
	}
	for i := range c.cfgs {
		r, err := kgo.NewClient(kgo.SeedBrokers(c.cfgs[i].LocalListen), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		if err != nil {
			t.Fatal(err)
		}
		got := map[int32][]string{}
		for seen := 0; seen < partitions*len(committed); {
			fetches := r.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatalf("node %d, after %d records: %v", i+1, seen, err)
			}
			fetches.EachRecord(func(r *kgo.Record) {
				got[r.Partition] = append(got[r.Partition], string(r.Value))
				seen++
			})
		}
		r.Close()
		for partition := range int32(partitions) {
			if !slices.Equal(got[partition], committed) {
				t.Errorf("node %d, partition %d: %v, want %v", i+1, partition, got[partition], committed)
			}
		}
	}
}

// TestOutsideTransaction: records and offsets that belong to no open transaction are refused with errors after which clients go on,
// where their versions have one.
func TestOutsideTransaction(t *testing.T) {
	cfg := alone(t, t.TempDir())
	_, stop := runNode(t, cfg)
	defer stop()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	const id = "x"
	topic := kmsg.NewTxnOffsetCommitRequestTopic()
	topic.Topic, topic.Partitions = "t", []kmsg.TxnOffsetCommitRequestTopicPartition{kmsg.NewTxnOffsetCommitRequestTopicPartition()}
	for name, c := range map[string]struct {
		api     kmsg.Key
		version int16
		epoch   int16  // above the producer's
		as      string // "member" of the group; "stranger", who names another transactional id
		want    error
	}{
		"records":                      {kmsg.Produce, 11, 0, "", kerr.TransactionAbortable},
		"records, older":               {kmsg.Produce, 10, 0, "", kerr.InvalidTxnState},
		"records of a later epoch":     {kmsg.Produce, 11, 1, "", kerr.InvalidProducerEpoch},
		"offsets":                      {kmsg.TxnOffsetCommit, 4, 0, "", kerr.TransactionAbortable},
		"offsets, older":               {kmsg.TxnOffsetCommit, 3, 0, "", kerr.InvalidTxnState},
		"offsets of a later epoch":     {kmsg.TxnOffsetCommit, 4, 1, "", kerr.InvalidProducerEpoch},
		"offsets that need no joining": {kmsg.TxnOffsetCommit, 5, 0, "", nil},
		"offsets of nobody's member":   {kmsg.TxnOffsetCommit, 5, 0, "member", kerr.IllegalGeneration},
		"a stranger's records":         {kmsg.Produce, 12, 0, "stranger", kerr.InvalidProducerIDMapping},
		"a stranger's records, older":  {kmsg.Produce, 10, 0, "stranger", kerr.InvalidProducerIDMapping},
		"a stranger's offsets":         {kmsg.TxnOffsetCommit, 5, 0, "stranger", kerr.InvalidProducerIDMapping},
		"a stranger's offsets, older":  {kmsg.TxnOffsetCommit, 3, 0, "stranger", kerr.InvalidProducerIDMapping},
	} {
		t.Run(name, func(t *testing.T) {
			versions := kversion.Stable()
			versions.SetMaxKeyVersion(c.api.Int16(), c.version)
			cl, err := kgo.NewClient(kgo.SeedBrokers(cfg.Listen), kgo.TransactionalID(id), kgo.MaxVersions(versions))
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			create := kmsg.NewPtrCreateTopicsRequest()
			create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}
			if _, err := create.RequestWith(ctx, cl); err != nil {
				t.Fatal(err)
			}
			producer, epoch, err := cl.ProducerID(ctx)
			if err != nil {
				t.Fatal(err)
			}
			id := id
			if c.as == "stranger" {
				id = "another"
			}
			send := func() (int16, error) {
				commit := kmsg.NewPtrTxnOffsetCommitRequest()
				commit.TransactionalID, commit.ProducerID, commit.ProducerEpoch, commit.Group, commit.Generation = id, producer, epoch+c.epoch, name, -1
				if c.as == "member" {
					commit.MemberID, commit.Generation = "m", 1
				}
				commit.Topics = append(commit.Topics, topic)
				answer, err := commit.RequestWith(ctx, cl)
				if err != nil {
					return 0, err
				}
				return answer.Topics[0].Partitions[0].ErrorCode, nil
			}
			if c.api == kmsg.Produce {
				b := batchtest.Make(batchtest.Record{Value: []byte("v")})
				batchtest.SetProducer(b, producer, epoch+c.epoch, 0)
				batchtest.SetAttributes(b, 0x10)
				send = func() (int16, error) { return produceRaw(ctx, cl, id, b) }
			}
			code, err := send()
			for err == nil && kerr.IsRetriable(kerr.ErrorForCode(code)) { // a new coordinator, or a new topic
				code, err = send()
			}
			if err != nil || !errors.Is(kerr.ErrorForCode(code), c.want) {
				t.Errorf("%v, %v; want %v", kerr.ErrorForCode(code), err, c.want)
			}
		})
	}
}

// produceRaw writes a batch to partition 0 of topic t.
func produceRaw(ctx context.Context, cl *kgo.Client, id string, b recordbatch.Batch) (int16, error) {
	req, topic, p := kmsg.NewPtrProduceRequest(), kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	req.Acks, req.TimeoutMillis, req.TransactionID = -1, 5000, &id
	p.Records = b
	topic.Topic, topic.Partitions = "t", append(topic.Partitions, p)
	req.Topics = append(req.Topics, topic)
	answer, err := req.RequestWith(ctx, cl)
	if err != nil {
		return 0, err
	}
	return answer.Topics[0].Partitions[0].ErrorCode, nil
}

// TestTransactionBeginsAtZero: a producer that has an epoch for each transaction gives up its first batch, and sends the next one.
func TestTransactionBeginsAtZero(t *testing.T) {
	t.Parallel()
	cfg := alone(t, t.TempDir())
	_, stop := runNode(t, cfg)
	t.Cleanup(stop)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12) // which has names of topics
	cl, err := kgo.NewClient(kgo.SeedBrokers(cfg.Listen), kgo.TransactionalID("x"), kgo.MaxVersions(versions))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}
	if _, err := create.RequestWith(ctx, cl); err != nil {
		t.Fatal(err)
	}
	producer, epoch, err := cl.ProducerID(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		sequence int32
		want     error
	}{{1, kerr.OutOfOrderSequenceNumber}, {0, nil}, {1, nil}} {
		b := batchtest.Make(batchtest.Record{Value: []byte("v")})
		batchtest.SetProducer(b, producer, epoch, c.sequence)
		batchtest.SetAttributes(b, 0x10)
		code, err := produceRaw(ctx, cl, "x", b)
		for err == nil && errors.Is(kerr.ErrorForCode(code), kerr.NotLeaderForPartition) {
			code, err = produceRaw(ctx, cl, "x", b)
		}
		if err != nil || !errors.Is(kerr.ErrorForCode(code), c.want) {
			t.Errorf("sequence number %d: %v, %v; want %v", c.sequence, kerr.ErrorForCode(code), err, c.want)
		}
	}
}
