package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/node/olddata"
)

// openFor is the time-out of the transactions that test data has open.
const openFor = 30 * time.Second

// committed returns the records that a reader of committed transactions gets, and the last stable offset.
func (a asker) committed(topic string, partition int32) (all []*kgo.Record, stable int64) {
	a.t.Helper()
	id, from := a.topicID(topic), a.offset(topic, partition, -2)
	for {
		req, rt, rp := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
		rp.Partition, rp.FetchOffset, rp.PartitionMaxBytes = partition, from, 1<<20
		rt.Topic, rt.TopicID, rt.Partitions = topic, id, append(rt.Partitions, rp)
		req.MaxBytes, req.IsolationLevel, req.Topics = 1<<20, 1, append(req.Topics, rt)
		found := ask[*kmsg.FetchResponse](a, req).Topics[0].Partitions[0]
		a.good("fetch of "+topic, found.ErrorCode)
		read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
			Offset: from, IsolationLevel: kgo.ReadCommitted(), Topic: topic, Partition: partition,
		}, &found, kgo.DefaultDecompressor(), nil)
		if read.Err != nil {
			a.t.Fatalf("%s-%d at %d: %v", topic, partition, from, read.Err)
		}
		if all = append(all, read.Records...); next >= found.LastStableOffset || next == from {
			return all, found.LastStableOffset
		}
		from = next
	}
}

// newest tells what a reader of committed transactions keeps of each key.
func (a asker) newest(topic string, partition int32) (all []string) {
	a.t.Helper()
	records, stable := a.committed(topic, partition)
	if end := a.offset(topic, partition, -1); stable < end {
		all = append(all, fmt.Sprintf("newest of %s-%d: last stable offset %d", topic, partition, stable))
	}
	byKey := map[string]*kgo.Record{}
	for _, r := range records {
		if byKey[string(r.Key)] = r; r.Value == nil {
			delete(byKey, string(r.Key))
		}
	}
	for key, r := range byKey {
		all = append(all, fmt.Sprintf("newest of %s-%d: %q is %q at offset %d", topic, partition, key, r.Value, r.Offset))
	}
	return all
}

// transactionalIDs tells the state of each transactional id, as lockstep dump does.
func (a asker) transactionalIDs() (all []string) {
	a.t.Helper()
	describe := kmsg.NewPtrDescribeTransactionsRequest()
	for _, t := range ask[*kmsg.ListTransactionsResponse](a, kmsg.NewPtrListTransactionsRequest()).TransactionStates {
		describe.TransactionalIDs = append(describe.TransactionalIDs, t.TransactionalID)
	}
	if len(describe.TransactionalIDs) == 0 {
		return nil
	}
	for _, t := range ask[*kmsg.DescribeTransactionsResponse](a, describe).TransactionStates {
		a.good("transactional id "+t.TransactionalID, t.ErrorCode)
		all = append(all, fmt.Sprintf("transactional id %q: %s, producer %d/%d", t.TransactionalID, t.State, t.ProducerID, t.ProducerEpoch))
	}
	return all
}

// transactions writes to all partitions of two topics in transactions, every third of which is aborted.
func (w *writer) transactions(count int) {
	w.t.Helper()
	cl := w.client(kgo.TransactionalID("ended"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for n := range count {
		w.begin(cl, "ended", int64(n))
		if err := cl.EndTransaction(w.t.Context(), kgo.TransactionEndTry(n%3 != 1)); err != nil {
			w.t.Fatal(err)
		}
	}
}

// begin begins a transaction, in which keys get a value, the key "deleted" a tombstone, and a group an offset.
func (w *writer) begin(cl *kgo.Client, id string, offset int64) {
	w.t.Helper()
	value := fmt.Sprint("transaction ", offset)
	if err := cl.BeginTransaction(); err != nil {
		w.t.Fatal(err)
	}
	for _, topic := range []string{"exact", "balances"} {
		for p := range int32(2) {
			for _, key := range []string{"a", "b", value} {
				w.produce(cl, &kgo.Record{Topic: topic, Partition: p, Key: []byte(key), Value: []byte(value)})
			}
			w.produce(cl, &kgo.Record{Topic: topic, Partition: p, Key: []byte("deleted")})
		}
	}
	producer, epoch, err := cl.ProducerID(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	add, commit := kmsg.NewPtrAddOffsetsToTxnRequest(), kmsg.NewPtrTxnOffsetCommitRequest()
	add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = id, producer, epoch, "copier"
	commit.TransactionalID, commit.ProducerID, commit.ProducerEpoch, commit.Group, commit.Generation = id, producer, epoch, "copier", -1
	topic, p := kmsg.NewTxnOffsetCommitRequestTopic(), kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Offset, p.LeaderEpoch, p.Metadata = offset, 1, &value
	topic.Topic, topic.Partitions = "exact", append(topic.Partitions, p)
	commit.Topics = append(commit.Topics, topic)
	w.repeated("add offsets", func() (int16, error) {
		answer, err := add.RequestWith(w.t.Context(), cl)
		return answer.ErrorCode, err
	})
	w.repeated("commit an offset", func() (int16, error) {
		answer, err := commit.RequestWith(w.t.Context(), cl)
		return answer.Topics[0].Partitions[0].ErrorCode, err
	})
}

// repeated sends a request again while the coordinator asks for that, as it does on new connections.
func (w *writer) repeated(what string, send func() (code int16, err error)) {
	w.t.Helper()
	for range 100 {
		code, err := send()
		if err != nil {
			w.t.Fatal(err)
		}
		if code != kerr.CoordinatorLoadInProgress.Code && code != kerr.ConcurrentTransactions.Code {
			w.good(what, code)
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	w.t.Fatalf("%s: the coordinator wants it again and again", what)
}

// writeOpen writes test data in which a transaction is open. It has a file of its own: the node that opens it aborts the
// transaction, and then forgets the idempotent producers of long ago.
func (w *writer) writeOpen() {
	w.t.Helper()
	w.start()
	w.create("exact", 2)
	w.create("balances", 2, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01", "segment.ms", "100")
	w.transactions(3)
	cl := w.client(kgo.TransactionalID("open"), kgo.TransactionTimeout(openFor), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.begin(cl, "open", 100)
	w.pack("-open")
}

// TestEndsOldTransactions opens the data of each version that has transactions. What was open times out, nobody reads it, and the
// producer goes on with its transactional id.
func TestEndsOldTransactions(t *testing.T) {
	for _, version := range []string{"aa30b56"} {
		t.Run(version, func(t *testing.T) { endsOldTransactions(t, version) })
	}
}

func endsOldTransactions(t *testing.T, version string) {
	dir, facts := olddata.Unpack(t, "testdata", version+"-open")
	known := append(linesOf(facts, "group copier: "), linesOf(facts, "newest of ")...)
	open := slices.DeleteFunc(slices.Clone(known), func(line string) bool { return !strings.Contains(line, "last stable offset") })
	if len(open) != 4 || len(known) < 20 {
		t.Fatalf("the data has %d partitions with an open transaction, and %d facts about records", len(open), len(known))
	}
	u := upgrade(t, dir)
	u.start(controller.HighestLevel)
	committed := func() (all []string) {
		for _, topic := range []string{"exact", "balances"} {
			for p := range int32(2) {
				all = append(all, u.newest(topic, p)...)
			}
		}
		slices.Sort(all)
		return append(u.group("copier"), all...)
	}
	known = slices.DeleteFunc(known, func(line string) bool { return slices.Contains(open, line) })
	for deadline := time.Now().Add(openFor + 20*time.Second); !slices.Equal(committed(), known); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("readers of committed transactions have\n%s\nand not\n%s", strings.Join(committed(), "\n"), strings.Join(known, "\n"))
		}
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(u.addr), kgo.TransactionalID("open"), kgo.DefaultProduceTopic("exact"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(ctx, kgo.KeySliceRecord([]byte("after"), []byte("the upgrade"))).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	if now := committed(); len(now) != len(known)+1 {
		t.Errorf("a transaction after the upgrade brings %d facts, want one", len(now)-len(known))
	}
}

// linesOf returns the lines that begin with a prefix.
func linesOf(lines []string, prefix string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !strings.HasPrefix(line, prefix) })
}
