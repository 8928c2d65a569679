package api

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
)

// An idempotent producer has up to five batches on their way to a partition. When one of them is
// refused, it may be in the log all the same. Its leader had lost its majority then, and the next
// one committed it. What the clients make of the answers:
//
//   - librdkafka waits for all answers after a retriable error, and sends everything again with
//     the same sequence numbers, oldest first. It takes a success for one of all that it had
//     sent before. After OUT_OF_ORDER_SEQUENCE_NUMBER it raises its epoch and numbers
//     everything from 0: a refused batch that is in the log is then stored twice. If that
//     answer comes to the oldest batch, the producer ends.
//   - The Java client sends refused batches again one by one, oldest first. It keeps the numbers
//     after OUT_OF_ORDER_SEQUENCE_NUMBER, but raises its epoch when that comes to the batch
//     after the newest acknowledged one. It may send a batch to a new leader while the old one
//     has yet to answer those before.
//   - franz-go looks only at the answer to its oldest batch. After a retriable error it sends
//     everything again, also while later answers are under way. After
//     OUT_OF_ORDER_SEQUENCE_NUMBER it numbers everything from 0, or fails.
//
// The rules that follow from that:
//
//  1. What follows a refused batch is refused with NOT_LEADER_OR_FOLLOWER too, until the log
//     has the batch before it. partition.Producers.Check decides that when the batch's turn has
//     come: only then is the end of the log known, with what is in flight.
//  2. Clients send a batch again only after all earlier ones that they still need. So a batch
//     that comes again, with none before it in between, waits for nothing. Either the log has
//     its predecessor, from another leader perhaps, or the producer has given that up. Then
//     the sequence numbers decide alone, as in Apache Kafka.
//
// Each connection remembers in which order its batches came. So rule 2 needs no clock, and
// outlasts every change of leader.

// sequel names the batches that follow each other.
type sequel struct {
	topic     string
	id        partition.TopicID
	partition int32
	producer  int64
}

// mostOpen is how many batches a client may have on their way to a partition (KIP-98).
const mostOpen = 5

// open has the first sequence numbers of the batches of a sequel that have come, and that are
// not known to be stored. They ascend: a batch takes away those after it, which come again.
type open struct {
	epoch int16
	n     int8
	first [mostOpen]int32
}

// mostSequels bounds what is remembered of a connection, some 100 bytes each.
const mostSequels = 10_000

// order is where a batch belongs among those of its producer.
type order struct {
	sequel
	epoch    int16
	sequence int32             // of its first record
	earlier  partition.Earlier // when it came
}

// orderOf returns the place of a batch of which nothing is checked yet; nil without a
// producer id.
func orderOf(t *kmsg.ProduceRequestTopic, p *kmsg.ProduceRequestTopicPartition) *order {
	if len(p.Records) < recordbatch.HeaderLen {
		return nil
	}
	b := recordbatch.Batch(p.Records)
	if b.ProducerID() < 0 {
		return nil
	}
	return &order{sequel: sequel{t.Topic, t.TopicID, p.Partition, b.ProducerID()}, epoch: b.ProducerEpoch(), sequence: b.BaseSequence()}
}

// came notes a batch, and finds out what may become of those before it. It is called in the
// order in which batches come.
func (c *Conn) came(b *order) {
	if c == nil || b == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.open[b.sequel]
	if o.epoch != b.epoch {
		o = open{epoch: b.epoch}
	}
	n := o.n
	for n > 0 && !partition.SequenceBefore(o.first[n-1], b.sequence) {
		n--
	}
	switch {
	case n < o.n && o.first[n] == b.sequence:
		b.earlier = partition.EarlierDone
	case n > 0:
		b.earlier = partition.EarlierAwaited
	default:
		b.earlier = partition.EarlierUnknown
	}
	if n == mostOpen { // the oldest went on elsewhere
		copy(o.first[:], o.first[1:])
		n--
	}
	o.first[n] = b.sequence
	o.n = n + 1
	if c.open == nil {
		c.open = map[sequel]open{}
	}
	if _, known := c.open[b.sequel]; !known && len(c.open) >= mostSequels {
		for other := range c.open { // any: it is refused once more, at worst
			delete(c.open, other)
			break
		}
	}
	c.open[b.sequel] = o
}

// stored notes that a batch is in the log, and with it all before it.
func (c *Conn) stored(b *order) {
	if c == nil || b == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	o, ok := c.open[b.sequel]
	if !ok || o.epoch != b.epoch {
		return
	}
	left := open{epoch: o.epoch}
	for _, first := range o.first[:o.n] {
		if partition.SequenceBefore(b.sequence, first) {
			left.first[left.n] = first
			left.n++
		}
	}
	if left.n == 0 {
		delete(c.open, b.sequel)
	} else {
		c.open[b.sequel] = left
	}
}

// before returns what may still become of the batches before this one.
func (b *order) before() partition.Earlier {
	if b == nil {
		return partition.EarlierDone
	}
	return b.earlier
}

// waits returns why a batch cannot be forwarded yet; nil if it can. The leader knows
// nothing of this connection, which has one request under way: what was open when the batch
// came has been refused.
func (b *order) waits() error {
	if b == nil || b.earlier != partition.EarlierAwaited {
		return nil
	}
	return fmt.Errorf("a batch before sequence number %d was refused and has to come first: %w", b.sequence, kerr.NotLeaderForPartition)
}

// line has the Produce requests of one connection that cannot start yet. They wait for a topic that
// this node has to hear of, for a leader, or for room in a shard's queue. Or they wait for a batch
// that is unpacked to be checked. What comes later waits behind them, so that batches keep their
// order in each partition. The connection reads on meanwhile, until it holds as many bytes as it
// may (package server).
type line struct {
	waits atomic.Bool // somebody is in line; only start makes it true

	mu       sync.Mutex // guards the following
	requests []*produce // the first is being started
	starting sync.WaitGroup
}

// start starts a request, now or when its turn has come. It does not wait, and is called in the
// order of the requests, by one goroutine.
func (l *line) start(p *produce) {
	if !l.waits.Load() && p.start(false) {
		return // nearly always
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests = append(l.requests, p)
	if len(l.requests) == 1 {
		l.waits.Store(true)
		l.starting.Go(l.proceed)
	}
}

// proceed starts the requests in line, one after the other, until there is none.
func (l *line) proceed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.requests) > 0 {
		p := l.requests[0]
		l.mu.Unlock()
		p.start(true)
		l.mu.Lock()
		l.requests = l.requests[1:]
	}
	l.requests = nil
	l.waits.Store(false)
}

// end gives up what is still in line.
func (l *line) end() {
	l.mu.Lock()
	for _, p := range l.requests {
		p.cancel()
	}
	l.mu.Unlock()
	l.starting.Wait()
}
