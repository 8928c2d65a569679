package scenarios

import (
	"context"
	"fmt"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// txnPartitions are the partitions of a topic that transactions are written to. Each node leads one.
const txnPartitions = 3

// How long a transaction may hold up readers after its end was answered, in a healthy cluster.
const (
	passWithin    = 5 * time.Second
	readWithin    = time.Minute // all that is committed. The oracles judge also when a reader does not get there
	visibleWithin = time.Second // where it is to be visible with the answer
)

// txnRun is a topic that transactions are written to, with readers of committed transactions: the client's own, and raw ones on
// every node.
type txnRun struct {
	c       *scenario.Cell
	client  clients.Transactor
	topic   scenario.Topic
	readers []string
	hush    func() // ends the raw readers
	// partitions of the topic.
	partitions int32
	names      []string // of its writers
}

// newTxnRun makes the topic and starts the cell's client with three readers. They are one of
// committed transactions for anywhere, one from a node's rack, and one of everything.
func newTxnRun(ctx context.Context, c *scenario.Cell, partitions int32) (*txnRun, error) {
	t, err := c.Topic(ctx, partitions, nil)
	if err != nil {
		return nil, err
	}
	started, err := c.StartUnderTest(ctx)
	if err != nil {
		return nil, err
	}
	x := &txnRun{c: c, client: started.(clients.Transactor), topic: t, partitions: partitions}
	o := x.wholeTopic()
	if err := x.client.OpenConsumer(ctx, "reader-of-all", o); err != nil {
		return nil, err
	}
	if err := x.read(ctx, "reader", o); err != nil {
		return nil, err
	}
	o.Rack = c.Cluster.Rack(startFollower)
	if err := x.read(ctx, "reader-in-rack", o); err != nil {
		return nil, err
	}
	x.hush = c.ReadCommitted(ctx, t, partitions)
	return x, nil
}

// wholeTopic are the options of a reader of all partitions.
func (x *txnRun) wholeTopic() clients.ConsumerOptions {
	o := clients.ConsumerOptions{Bootstrap: x.c.Cluster.Bootstrap(), Topic: x.topic.Name}
	for p := range x.partitions {
		o.Partitions = append(o.Partitions, p)
	}
	return o
}

// read opens a reader of committed transactions.
func (x *txnRun) read(ctx context.Context, handle string, o clients.ConsumerOptions) error {
	o.Committed = true
	x.readers = append(x.readers, handle)
	return x.client.OpenConsumer(ctx, handle, o)
}

// another starts another process of the cell's client.
func (x *txnRun) another(ctx context.Context, name string) (clients.Transactor, error) {
	client, err := x.c.Start(ctx, x.c.Kind, name)
	if err != nil {
		return nil, err
	}
	return client.(clients.Transactor), nil
}

// bound notes that from here on no transaction that has ended holds up a reader for long.
func (x *txnRun) bound() {
	within := passWithin
	if x.c.Cluster.Features().Visible {
		within = visibleWithin
	}
	x.c.H.Append(history.Event{Kind: history.MustPass, Within: within.Nanoseconds()})
}

// finish has the writer write what comes last, the readers read that far, and copies every replica for the oracles.
func (x *txnRun) finish(ctx context.Context, w *txnWriter) error {
	last, err := w.last(ctx)
	if err != nil {
		return fmt.Errorf("the last transaction: %w", err)
	}
	awaiting, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	ends, err := x.c.AwaitStable(awaiting, x.topic, x.partitions)
	if err != nil {
		return err
	}
	var late error
	for _, r := range x.readers {
		late = x.await(awaiting, r, last)
		if late != nil {
			break
		}
	}
	for _, n := range cluster.Nodes() {
		for p, end := range ends {
			if late != nil {
				break
			}
			late = x.c.H.Wait(awaiting, fmt.Sprintf("node %d to give everything below offset %d of partition %d", n, end, p), func(e history.Event) bool {
				return e.Kind == history.Stable && e.Node == n && int(e.Partition) == p && e.Offset >= end
			})
		}
	}
	x.hush()
	if err := x.client.Close(ctx); err != nil {
		return err
	}
	for p, end := range ends {
		of := x.topic
		of.Partition = int32(p)
		if _, err := x.c.CompareReplicas(ctx, of, 0, end); err != nil {
			return err
		}
		all := history.Event{Kind: history.ReadAll, Topic: of.Name, Partition: of.Partition, To: end}
		for _, r := range x.readers {
			all.Handle = r
			x.c.H.Append(all)
		}
		for _, n := range cluster.Nodes() {
			all.Handle = fmt.Sprintf("committed-%d-%d", n, p)
			x.c.H.Append(all)
		}
	}
	return late
}

// await waits until a reader has been given the last record of every partition.
func (x *txnRun) await(ctx context.Context, reader string, last []int64) error {
	left := map[int32]bool{}
	for p := range last {
		left[int32(p)] = true
	}
	return x.c.H.Wait(ctx, fmt.Sprintf("%s to read to the end, at offsets %v", reader, last), func(e history.Event) bool {
		if e.Kind == history.Read && e.Handle == reader && e.Offset >= last[e.Partition] {
			delete(left, e.Partition)
		}
		return len(left) == 0
	})
}
