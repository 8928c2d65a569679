package shard

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/recordbatch"
)

// maxQueued is how many bytes may wait for the sequencer before Append makes
// its caller wait.
const maxQueued = 4 << 20

// maxBatch is the largest batch that can be replicated, whatever a topic allows.
const maxBatch = rafttransport.MaxEntry - partition.BlobHeaderLen - partition.RunHeaderLen

// queuedBatch is one batch on its way.
type queuedBatch struct {
	key      partition.Key
	batch    recordbatch.Batch
	answered atomic.Bool
	earlier  partition.Earlier
	done     func(AppendResult)
	released func()      // see release
	stop     func() bool // ends the watch over the caller's context
	base     int64       // once assigned
	head     *head       // the same

	transaction *InTransaction // AppendRequest.Transaction

	epochBase  int32 // AppendRequest.EpochBase
	appendTime bool  // AppendRequest.AppendTime
	time       int64 // AppendResult.AppendTime, once assigned
}

// answer tells the caller, once.
func (p *queuedBatch) answer(r AppendResult) {
	if p.answered.Swap(true) {
		return
	}
	if p.stop != nil {
		p.stop()
	}
	p.tell(r)
}

func (p *queuedBatch) tell(r AppendResult) {
	if p.done != nil {
		p.done(r)
	}
}

func (p *queuedBatch) fail(err error) { p.answer(AppendResult{BaseOffset: -1, LogStart: -1, Err: err}) }

// notLeader refuses batches that nothing was done with.
func notLeader(batches []*queuedBatch) {
	for _, p := range batches {
		p.release()
		p.fail(kerr.NotLeaderForPartition)
	}
}

// release says that the batch's bytes are not needed any more. Only who has p in
// hand may call it: Append before it is queued, afterwards who took it from the
// queue. Where it is left out the bytes are merely not used again.
func (p *queuedBatch) release() {
	p.batch = nil
	if p.released != nil {
		p.released()
		p.released = nil
	}
}

// queue holds batches that no blob has taken yet, in the order they came.
type queue struct {
	mu    sync.Mutex
	items []*queuedBatch
	bytes atomic.Int64  // changes with mu held
	room  chan struct{} // closed and made again when bytes shrink; nil when nobody waits

	filled chan struct{} // holds a value while there may be items
}

func newQueue() *queue { return &queue{filled: make(chan struct{}, 1)} }

// full reports whether put would wait.
func (q *queue) full() bool { return q.bytes.Load() >= maxQueued }

// put adds p. While the queue is full it waits for room or the end of ctx, unless the
// caller has just found it not to be full.
func (q *queue) put(ctx context.Context, p *queuedBatch, now bool) error {
	for {
		q.mu.Lock()
		if now || !q.full() {
			q.items = append(q.items, p)
			q.bytes.Add(int64(len(p.batch)))
			q.mu.Unlock()
			select {
			case q.filled <- struct{}{}:
			default:
			}
			return nil
		}
		if q.room == nil {
			q.room = make(chan struct{})
		}
		room := q.room
		q.mu.Unlock()
		select {
		case <-room:
		case <-ctx.Done():
			return kerr.RequestTimedOut
		}
	}
}

// waiting is how many bytes are queued.
func (q *queue) waiting() int { return int(q.bytes.Load()) }

// take removes batches from the front: as many as fit into limit bytes, at
// least one if there is any.
func (q *queue) take(limit int) []*queuedBatch {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, size := 0, 0
	for n < len(q.items) && (n == 0 || size+len(q.items[n].batch) <= limit) {
		size += len(q.items[n].batch)
		n++
	}
	taken := q.items[:n:n]
	if q.items = q.items[n:]; len(q.items) == 0 {
		q.items = nil
	} else {
		select {
		case q.filled <- struct{}{}:
		default:
		}
	}
	q.bytes.Add(-int64(size))
	if q.room != nil {
		close(q.room)
		q.room = nil
	}
	return taken
}

// Append proposes a batch. It is done when it is committed and applied or has
// failed; also when ctx ends (RequestTimedOut: it may still be committed
// later). Between two leaders Append waits for the next one, at most a second, and
// while the queue is full for room.
// Batches are ordered as Append was called. Of the request's functions any may be
// nil.
func (s *Shard) Append(ctx context.Context, r AppendRequest) { s.enqueue(ctx, r, false) }

// AppendNow is Append for callers that must not wait. It returns false where Append would
// wait, and has done nothing then.
func (s *Shard) AppendNow(ctx context.Context, r AppendRequest) bool { return s.enqueue(ctx, r, true) }

func (s *Shard) enqueue(ctx context.Context, r AppendRequest, now bool) bool {
	if now && (s.queue.full() || s.leadership.Load() == nil && s.betweenLeadersNow()) {
		return false
	}
	p := &queuedBatch{key: r.Key, batch: r.Batch, epochBase: r.EpochBase, appendTime: r.AppendTime, transaction: r.Transaction, earlier: r.Earlier, done: r.Done, released: r.Release}
	if len(r.Batch) > maxBatch {
		p.release()
		p.fail(fmt.Errorf("record batch of %d bytes, at most %d can be replicated: %w", len(r.Batch), maxBatch, kerr.MessageTooLarge))
		return true
	}
	if !now && s.leadership.Load() == nil {
		s.AwaitLeader(ctx) // it may become ready, or know to whom the client should go
	}
	if s.leadership.Load() == nil {
		p.release()
		p.fail(kerr.NotLeaderForPartition)
		return true
	}
	p.stop = context.AfterFunc(ctx, func() { // may run before p.stop is set: must not look at it
		if !p.answered.Swap(true) {
			p.tell(AppendResult{BaseOffset: -1, LogStart: -1, Err: kerr.RequestTimedOut})
		}
	})
	if err := s.queue.put(ctx, p, now); err != nil {
		p.release()
		p.fail(err)
	} else if s.leadership.Load() == nil {
		p.fail(kerr.NotLeaderForPartition) // the sequencer may be gone as well
	}
	return true
}
