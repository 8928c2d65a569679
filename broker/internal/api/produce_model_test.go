package api

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch/batchtest"
	"lockstep/broker/internal/shard"
)

// modelShard is a partition with two replicas that take turns as leader. An election decides
// which of the old leader's batches in flight are committed. The old leader hears of it later,
// and then refuses them all.
type modelShard struct {
	t       *testing.T
	rng     *rand.Rand
	log     []int64 // numbers of the committed batches
	applied partition.Producers
	nodes   [2]*modelReplica
	leader  int
}

type modelReplica struct {
	api      *node
	leads    bool // as far as it knows
	known    partition.Producers
	queued   []*modelAppend
	inFlight []*modelAppend
}

type modelAppend struct {
	shard.AppendRequest
	answered bool
	copies   []*modelAppend // that came while this one was in flight
}

func (a *modelAppend) answer(err error) {
	for _, each := range append(a.copies, a) {
		if !each.answered {
			each.answered = true
			each.Done(shard.AppendResult{Err: err})
		}
	}
}

func newModelShard(t *testing.T, seed uint64) *modelShard {
	m := &modelShard{t: t, rng: rand.New(rand.NewPCG(seed, 0)), applied: partition.Producers{}}
	for i := range m.nodes {
		r := &modelReplica{api: newNode(t, asFollower)}
		r.api.shard.onAppend = func(_ context.Context, request shard.AppendRequest) {
			r.queued = append(r.queued, &modelAppend{AppendRequest: request})
		}
		m.nodes[i] = r
	}
	m.elect(0)
	return m
}

func (r *modelReplica) lead(leads bool) {
	r.leads = leads
	r.api.shard.become(func(st *shard.Status) {
		if *st = asFollower; leads {
			*st = asLeader
		}
	})
}

// elect makes a node the leader, perhaps the same one again.
func (m *modelShard) elect(next int) {
	old := m.nodes[m.leader]
	for _, a := range old.inFlight[:m.rng.IntN(len(old.inFlight)+1)] {
		m.commit(a)
	}
	m.leader = next
	m.nodes[next].hear()
	m.nodes[next].lead(true)
	m.nodes[next].known = m.applied.Copy()
}

// hear has a node know that its leadership is over.
func (r *modelReplica) hear() {
	r.lead(false)
	for _, a := range append(r.inFlight, r.queued...) {
		a.answer(kerr.NotLeaderForPartition)
	}
	r.inFlight, r.queued = nil, nil
}

func (m *modelShard) commit(a *modelAppend) {
	a.Batch.SetBaseOffset(int64(len(m.log)))
	m.applied.Add(a.Batch, 0)
	m.log = append(m.log, a.Batch.MaxTimestamp())
}

// sequence judges the batch whose turn it is, as the shard's sequencer does.
func (r *modelReplica) sequence() {
	if len(r.queued) == 0 {
		return
	}
	a := r.queued[0]
	r.queued = r.queued[1:]
	switch v := r.known.Check(a.Batch, a.Earlier); {
	case v.Err != nil:
		a.answer(v.Err)
	case v.Duplicate:
		first := slices.IndexFunc(r.inFlight, func(f *modelAppend) bool { return f.Batch.MaxTimestamp() == a.Batch.MaxTimestamp() })
		if first < 0 {
			a.answer(nil)
		} else {
			r.inFlight[first].copies = append(r.inFlight[first].copies, a)
		}
	default:
		r.known.Add(a.Batch, 0)
		r.inFlight = append(r.inFlight, a)
	}
}

// step lets something happen to the nodes.
func (m *modelShard) step() {
	i := m.rng.IntN(2)
	r := m.nodes[i]
	switch m.rng.IntN(12) {
	case 0:
		if m.rng.IntN(4) == 0 {
			m.elect(i)
		}
	case 1:
		if i != m.leader {
			r.hear()
		}
	case 2:
		if all := append(slices.Clone(r.inFlight), r.queued...); len(all) > 0 && m.rng.IntN(4) == 0 {
			all[m.rng.IntN(len(all))].answer(kerr.RequestTimedOut)
		}
	case 3, 4, 5, 6:
		if i == m.leader && len(r.inFlight) > 0 {
			m.commit(r.inFlight[0])
			r.inFlight[0].answer(nil)
			r.inFlight = r.inFlight[1:]
		}
	default:
		r.sequence()
	}
}

// modelClient is what a client makes of the answers: see produce_order.go.
type modelClient interface {
	// next returns the number of the batch to be sent now, below end; ok is false when there is none.
	next(end int) (number int, ok bool)
	// answer takes the answer to a batch; the error means that the client numbers its batches
	// from 0 again, or ends.
	answer(number int, err error) error
	// moved is called when the client sends to another node from now on.
	moved()
	done() int // batches that it takes for stored
}

// modelRequest is a request that the client has on its way.
type modelRequest struct {
	number int
	append *modelAppend // nil: it was refused at once
	wait   Wait
}

// TestEachBatchOnce sends batches to a shard whose leader changes all the time. No client may
// have to number its batches from 0 again, and the log has each batch once, in order.
func TestEachBatchOnce(t *testing.T) {
	const batches = 40
	seeds := 300
	if testing.Short() {
		seeds = 30
	}
	for name, client := range map[string]func() modelClient{
		"librdkafka": func() modelClient { return &modelRdkafka{} },
		"java":       func() modelClient { return &modelJava{inFlight: map[int]bool{}} },
		"franz-go":   func() modelClient { return &modelFranz{} },
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(seeds) {
				if err := newModelShard(t, seed).serve(client(), batches); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		})
	}
}

// serve has a client write its batches.
func (m *modelShard) serve(c modelClient, batches int) error {
	var under [2][]modelRequest // on the connection to each node
	to := 0
	for steps := 0; c.done() < batches; steps++ {
		if steps > 200_000 {
			return fmt.Errorf("the client stands still after %d batches", c.done())
		}
		m.step()
		if at := m.rng.IntN(2); len(under[at]) > 0 && (under[at][0].append == nil || under[at][0].append.answered) {
			r := under[at][0]
			under[at] = under[at][1:]
			code := r.wait().(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
			if err := c.answer(r.number, kerr.ErrorForCode(code)); err != nil {
				return fmt.Errorf("batch %d: %w", r.number, err)
			}
		}
		switch m.rng.IntN(40) {
		case 0: // a connection ends: nobody knows what became of its requests
			at := m.rng.IntN(2)
			m.nodes[at].api.conn = NewConn()
			lost := under[at]
			under[at] = nil
			for _, r := range lost {
				if err := c.answer(r.number, kerr.NetworkException); err != nil {
					return fmt.Errorf("batch %d: %w", r.number, err)
				}
			}
		case 1, 2:
			if to != m.leader {
				to = m.leader
				c.moved()
			}
		}
		if number, ok := c.next(batches); ok {
			under[to] = append(under[to], m.nodes[to].send(number))
		}
	}
	for i, number := range m.log {
		if number != int64(i) {
			return fmt.Errorf("the log holds %v", m.log)
		}
	}
	return nil
}

// send begins a request with one batch, whose timestamp is its number.
func (r *modelReplica) send(number int) modelRequest {
	b := batchtest.Make(batchtest.Record{Timestamp: int64(number), Value: []byte("x")})
	batchtest.SetProducer(b, 7, 0, int32(number))
	before := len(r.queued)
	request := modelRequest{number: number, wait: r.api.start(context.Background(), Normal, produceOf(r.api, 12, b), nil)}
	if len(r.queued) > before {
		request.append = r.queued[before]
	}
	return request
}

var errFromZero = errors.New("the client numbers its batches from 0 again: what is in the log already is stored twice")

// modelRdkafka is librdkafka.
type modelRdkafka struct {
	fresh    int   // the next batch that was never sent
	again    []int // to be sent again, ascending
	inFlight int
	drain    bool // wait for all answers before anything is sent
	acked    int  // batches that are stored, from 0 on
}

func (c *modelRdkafka) done() int { return c.acked }
func (c *modelRdkafka) moved()    { c.drain = true }

func (c *modelRdkafka) next(end int) (number int, ok bool) {
	if c.drain = c.drain && c.inFlight > 0; c.drain || c.inFlight == mostOpen {
		return 0, false
	}
	if len(c.again) > 0 {
		number, c.again = c.again[0], c.again[1:]
	} else if c.fresh == end {
		return 0, false
	} else {
		number = c.fresh
		c.fresh++
	}
	c.inFlight++
	return number, true
}

func (c *modelRdkafka) answer(number int, err error) error {
	c.inFlight--
	switch {
	case err == nil:
		c.acked = max(c.acked, number+1)
		c.again = slices.DeleteFunc(c.again, func(other int) bool { return other <= number })
	case errors.Is(err, kerr.DuplicateSequenceNumber):
		c.acked = max(c.acked, number+1)
	case !kerr.IsRetriable(err) || errors.Is(err, kerr.OutOfOrderSequenceNumber):
		return errors.Join(errFromZero, err)
	default:
		c.drain = true
		c.again = append(c.again, number)
		slices.Sort(c.again)
	}
	return nil
}

// modelJava is the Java client.
type modelJava struct {
	fresh    int
	again    []int // ascending
	inFlight map[int]bool
	stored   []bool
	newest   int // number after the newest one that was acknowledged
}

func (c *modelJava) moved() {}
func (c *modelJava) done() (n int) {
	for n < len(c.stored) && c.stored[n] {
		n++
	}
	return n
}

func (c *modelJava) next(end int) (number int, ok bool) {
	if len(c.again) > 0 { // one by one, each when all before it are through
		number = c.again[0]
		if number != c.done() || c.inFlight[number] {
			return 0, false
		}
		c.again = c.again[1:]
	} else if len(c.inFlight) < mostOpen && c.fresh < end {
		number = c.fresh
		c.fresh++
		c.stored = append(c.stored, false)
	} else {
		return 0, false
	}
	c.inFlight[number] = true
	return number, true
}

func (c *modelJava) answer(number int, err error) error {
	delete(c.inFlight, number)
	switch {
	case err == nil, errors.Is(err, kerr.DuplicateSequenceNumber):
		c.stored[number], c.newest = true, max(c.newest, number+1)
	case errors.Is(err, kerr.OutOfOrderSequenceNumber) && number != c.newest:
		c.again = append(c.again, number)
		slices.Sort(c.again)
	case !kerr.IsRetriable(err):
		return errors.Join(errFromZero, err)
	default:
		c.again = append(c.again, number)
		slices.Sort(c.again)
	}
	return nil
}

// modelFranz is franz-go.
type modelFranz struct {
	first    int // the oldest batch that is not known to be stored
	at       int // the next one to send
	inFlight int
	left     bool // for another node: it waits until the old one has answered
}

func (c *modelFranz) done() int { return c.first }
func (c *modelFranz) moved()    { c.left = true }

func (c *modelFranz) next(end int) (number int, ok bool) {
	if c.left = c.left && c.inFlight > 0; c.left || c.inFlight == mostOpen || c.at == end {
		return 0, false
	}
	c.inFlight++
	c.at++
	return c.at - 1, true
}

func (c *modelFranz) answer(number int, err error) error {
	c.inFlight--
	switch {
	case number != c.first: // it only looks at the answer to the oldest
	case err == nil, errors.Is(err, kerr.DuplicateSequenceNumber):
		c.first++
		c.at = max(c.at, c.first)
	case errors.Is(err, kerr.OutOfOrderSequenceNumber), !kerr.IsRetriable(err):
		return errors.Join(errFromZero, err)
	default:
		c.at = c.first
	}
	return nil
}
