package scenario

import (
	"context"
	"fmt"
	"sync"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/raw"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactionAPIs are what a client needs for transactions of either protocol.
var transactionAPIs = []kmsg.Key{kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.EndTxn, kmsg.TxnOffsetCommit}

// versionsWithin bounds the question which APIs there are.
const versionsWithin = 10 * time.Second

// transactional asks the brokers what they can do. The error is a skip where that are no transactions.
func transactional(ctx context.Context, c *cluster.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, versionsWithin)
	defer cancel()
	conn, err := raw.Dial(ctx, c.Direct(cluster.Nodes()[0]))
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, key := range transactionAPIs {
		if _, _, serves := conn.Versions(int16(key)); !serves {
			return Skipf("not there: transactions (the broker does not advertise %s, key %d)", key.Name(), key)
		}
	}
	return nil
}

// stableEvery is the pause of a reader of committed transactions after an answer.
const stableEvery = 100 * time.Millisecond

// ReadCommitted starts a raw reader of committed transactions for a partition on every node, and returns what ends them. Their
// handles are committed-1 and so on, with the partition's number. All that they are told goes into the history.
func (c *Cell) ReadCommitted(ctx context.Context, t Topic, partitions int32) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, n := range cluster.Nodes() {
		for p := range partitions {
			at := history.Event{Handle: fmt.Sprintf("committed-%d-%d", n, p), Node: n, Topic: t.Name, Partition: p}
			opened := at
			opened.Kind, opened.Name, opened.Committed = history.Opened, "consumer", true
			c.H.Append(opened)
			wg.Go(func() { c.readCommitted(ctx, at) })
		}
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

func (c *Cell) readCommitted(ctx context.Context, at history.Event) {
	var conn *raw.Conn
	defer func() {
		if conn != nil {
			conn.Close()
		}
	}()
	for next := int64(0); ctx.Err() == nil; {
		var err error
		if conn == nil {
			ctx, cancel := context.WithTimeout(ctx, stableWithin)
			conn, err = raw.Dial(ctx, c.Cluster.Direct(at.Node))
			cancel()
		}
		if err == nil {
			next, err = c.askCommitted(ctx, conn, at, next)
		}
		if err != nil && conn != nil {
			conn.Close()
			conn = nil
		}
		if Hold(ctx, stableEvery) != nil {
			return
		}
	}
}

// stableWithin bounds one question of such a reader: nodes are killed and cut off meanwhile.
const stableWithin = 3 * time.Second

// askCommitted asks once and returns where to go on.
func (c *Cell) askCommitted(ctx context.Context, conn *raw.Conn, at history.Event, next int64) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, stableWithin)
	defer cancel()
	told := at
	told.Kind, told.Offset, told.Start = history.Stable, next, c.now().UnixNano()
	a, err := conn.Fetch(ctx, raw.Fetch{Topic: at.Topic, Partition: at.Partition, Offset: next, MaxWait: 200 * time.Millisecond, MinBytes: 1, ReadCommitted: true})
	if err != nil {
		return next, err
	}
	told.At = c.now().UnixNano()
	told.Answer = answered(a)
	told.Answer.LastStable = a.LastStable
	c.H.Append(told)
	if a.Error != nil {
		return next, nil
	}
	stored, err := raw.DecodeCommitted(at.Topic, a, next)
	if err != nil {
		return next, err
	}
	for _, r := range stored {
		e := at
		e.Kind, e.At, e.Offset, e.TimestampType, e.Record = history.Read, told.At, r.Offset, r.TimestampType, r.Record
		c.H.Append(e)
	}
	if n := len(a.Batches); n > 0 {
		next = a.Batches[n-1].LastOffset + 1
	}
	return next, nil
}

// AwaitStable waits until every node says that no transaction holds anything up in the topic's
// partitions, whose writers have ended. It returns the ends of their logs.
func (c *Cell) AwaitStable(ctx context.Context, t Topic, partitions int32) ([]int64, error) {
	ends := make([]int64, partitions)
	for p := range partitions {
		err := Every(ctx, 100*time.Millisecond, func() error {
			ends[p] = 0
			for _, n := range cluster.Nodes() {
				stable, end, err := c.stableOn(ctx, n, t.Name, p)
				if err != nil {
					return err
				}
				if ends[p] = max(ends[p], end); stable != ends[p] || end != ends[p] {
					return fmt.Errorf("node %d says that %s-%d ends at %d, and is stable below %d", n, t.Name, p, end, stable)
				}
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("transactions have ended, and something of them is still open: %w", err)
		}
	}
	return ends, nil
}

func (c *Cell) stableOn(ctx context.Context, node int, topic string, partition int32) (stable, end int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, stableWithin)
	defer cancel()
	conn, err := raw.Dial(ctx, c.Cluster.Direct(node))
	if err != nil {
		return 0, 0, err
	}
	defer conn.Close()
	a, err := conn.Fetch(ctx, raw.Fetch{Topic: topic, Partition: partition, MaxWait: raw.NoWait, MaxBytes: 1, ReadCommitted: true})
	if err == nil {
		err = a.Error
	}
	if err != nil {
		return 0, 0, fmt.Errorf("node %d: %w", node, err)
	}
	return a.LastStable, a.HighWatermark, nil
}

// NoteGroup asks for the offsets of a group in the first partitions of a topic, and puts them into the history. An error says that
// the coordinator cannot tell, for instance as a transaction is about to change one.
func (c *Cell) NoteGroup(ctx context.Context, group, topic string, partitions int32) error {
	ctx, cancel := context.WithTimeout(ctx, stableWithin)
	defer cancel()
	node, err := c.Coordinator(ctx, group)
	if err != nil {
		return err
	}
	conn, err := raw.Dial(ctx, c.Cluster.Direct(node))
	if err != nil {
		return err
	}
	defer conn.Close()
	start := c.now().UnixNano()
	offsets, err := conn.StableGroupOffsets(ctx, group, topic, partitions)
	if err != nil {
		return err
	}
	for p := range partitions {
		offset, is := offsets[p]
		if !is {
			offset = -1
		}
		c.H.Append(history.Event{Kind: history.GroupAt, Start: start, Group: group, Topic: topic, Partition: p, Offset: offset})
	}
	return nil
}
