package shard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
)

// A transaction's coordinator decides, and the leaders of shards write what it has decided: a marker into each partition. For the first
// batch of a transaction in a partition the coordinator is asked whether the partition takes part. What comes late must not open a
// transaction that has ended: nobody would end it again, and readers of committed transactions would wait for ever. So a leader
// notes which transaction of a producer it heard of last, and whether that has ended. The next leader does not know that, and takes no
// answer of the coordinator from before its own time.

// noted is what a leader knows of a producer's transactions.
type noted struct {
	number int64 // of the newest that it has heard of; 0: none
	ended  bool
	// vouched: the coordinator has named the producer's newest transaction to this leadership. So no earlier leader took
	// batches of one above number. An end alone does not tell that, as it may be a late copy.
	vouched bool
	clock   int64 // when it heard of it
}

// Leadership returns the number of this node's present leadership of the shard; 0 if there is none. Ask for it before the
// coordinator is asked (InTransaction).
func (s *Shard) Leadership() int {
	if l := s.leadership.Load(); l != nil {
		return l.number
	}
	return 0
}

// belongs returns an error unless a batch is of no transaction, or of one that is open.
func (l *leadership) belongs(h *head, p *queuedBatch, clock int64) error {
	b := p.batch
	switch {
	case b.ProducerID() < 0:
		return nil
	case h.producers.Blocks(b):
		return fmt.Errorf("producer %d has a transaction on this partition, and the batch is not part of it: %w", b.ProducerID(), kerr.InvalidTxnState)
	case !b.IsTransactional() || h.producers.InTransaction(b):
		return nil
	case p.transaction == nil || p.transaction.Leadership != l.number:
		return fmt.Errorf("the coordinator has to be asked again whether the partition takes part: %w", kerr.NotLeaderForPartition)
	}
	if p.transaction.FromZero && b.BaseSequence() != 0 && h.producers[b.ProducerID()] == nil { // as Apache Kafka does
		return fmt.Errorf("the transaction's first batch here has sequence number %d, so earlier ones are missing: %w", b.BaseSequence(), kerr.OutOfOrderSequenceNumber)
	}
	number, known := p.transaction.Number, l.noted[b.ProducerID()]
	if number < known.number || number == known.number && known.ended {
		return fmt.Errorf("transaction %d of producer %d has ended: %w", number, b.ProducerID(), kerr.InvalidTxnState)
	}
	l.noted[b.ProducerID()] = noted{number: number, vouched: true, clock: clock}
	return nil
}

// errUnconfirmed says that a marker may be a late one: an earlier leader took the transaction's batches.
var errUnconfirmed = errors.New("the coordinator has to be asked whether the transaction is ending now")

// errLedByOthers says that what was found out about a transaction's end is of an earlier leadership.
var errLedByOthers = fmt.Errorf("another node may have led meanwhile: %w", kerr.NotLeaderForPartition)

// ends reports whether a marker has anything to end on its partition.
func (l *leadership) ends(h *head, p *queuedBatch, clock int64) (write bool, err error) {
	id, end := p.batch.ProducerID(), p.transaction
	if end.Leadership != l.number {
		return false, errLedByOthers
	}
	known := l.noted[id]
	if end.Number < known.number {
		return false, nil // a later transaction has begun: this one ended long ago
	}
	write = h.producers.Ends(id, p.batch.ProducerEpoch())
	vouched := known.vouched || end.Confirmed
	if write && !vouched {
		return false, errUnconfirmed
	}
	l.noted[id] = noted{number: end.Number, ended: true, vouched: vouched, clock: clock}
	return write, nil
}

// stampMarker is stamp for a marker. One that has nothing to end may be a copy of one that is in flight, and is answered with
// it then.
func (s *Shard) stampMarker(l *leadership, prop *proposal, h *head, p *queuedBatch, clock int64) bool {
	write, err := l.ends(h, p, clock)
	if err != nil {
		p.fail(err)
		return false
	}
	id := p.batch.ProducerID()
	if !write {
		base, known := h.markers[id]
		s.proposalMu.Lock()
		inFlight := known && h.inFlight[base] != nil
		s.proposalMu.Unlock()
		if inFlight {
			s.repeat(h, p, base)
		} else {
			p.answer(AppendResult{BaseOffset: -1, LogStart: -1})
		}
		return false
	}
	s.place(l, prop, h, p, clock)
	if h.markers == nil {
		h.markers = map[int64]int64{}
	}
	h.markers[id] = p.base
	return true
}

// forgetNoted forgets what is older than any answer of a coordinator that may still be on its way.
func (l *leadership) forgetNoted(clock int64) {
	for id, n := range l.noted {
		if clock-n.clock > time.Hour.Milliseconds() {
			delete(l.noted, id)
		}
	}
}

// TransactionEnd is how a transaction ends.
type TransactionEnd struct {
	Producer int64
	Epoch    int16 // of the producer; one more than its batches have if it is fenced
	Number   int64
	Commit   bool
	// Ending asks the coordinator whether this transaction is ending now.
	Ending func(ctx context.Context) (bool, error)
}

// TransactionPart is a partition that a transaction may have records in.
type TransactionPart struct {
	Key       partition.Key
	EpochBase int32 // as in AppendRequest
}

// EndTransaction ends a transaction on partitions of the shard. When it returns nil, nothing of the transaction is open there, and
// nothing of it will be. Only the leader can: otherwise the error is kerr.NotLeaderForPartition.
func (s *Shard) EndTransaction(ctx context.Context, end TransactionEnd, parts []TransactionPart) error {
	l := s.leadership.Load()
	if l == nil {
		return kerr.NotLeaderForPartition
	}
	for confirmed := false; ; confirmed = true {
		written, err := s.appendMarkers(ctx, l, end, parts, confirmed)
		switch {
		case errors.Is(err, errUnconfirmed) && !confirmed:
			if ending, err := end.Ending(ctx); err != nil {
				return fmt.Errorf("ask the coordinator of producer %d: %w", end.Producer, err)
			} else if !ending {
				return nil
			}
		case err != nil || written == len(parts) || mutant.Is(mutant.NothingOpen):
			return err
		default: // a deposed leader may not know what is open
			if _, err := s.LocalReadIndex(ctx); err != nil {
				return fmt.Errorf("%w: %w", kerr.NotLeaderForPartition, err)
			}
			if s.leadership.Load() != l {
				return errLedByOthers
			}
			return nil
		}
	}
}

// AbortStray aborts a transaction that OpenTransactions has listed, and that its coordinator has disowned since. number is the newest that
// the coordinator knows of the producer. The coordinator also disowns what has just ended. So nothing happens unless the very same
// transaction is still open.
func (s *Shard) AbortStray(ctx context.Context, stray partition.OpenTransaction, number int64, epochBase int32) (aborted bool, err error) {
	l := s.leadership.Load()
	if l == nil || !s.set.IsOpen(stray) {
		return false, nil
	}
	end := TransactionEnd{Producer: stray.Producer, Epoch: stray.Epoch, Number: number}
	written, err := s.appendMarkers(ctx, l, end, []TransactionPart{{Key: stray.Key, EpochBase: epochBase}}, true)
	return written > 0, err
}

// appendMarkers appends a marker to each partition where there is something to end, and returns to how many.
func (s *Shard) appendMarkers(ctx context.Context, l *leadership, end TransactionEnd, parts []TransactionPart, confirmed bool) (written int, err error) {
	if mutant.Is(mutant.MarkerLeftOut) && !end.Commit {
		parts = slices.DeleteFunc(slices.Clone(parts), func(p TransactionPart) bool { return p.Key.Partition == 0 })
	}
	results := make(chan AppendResult, len(parts))
	for _, part := range parts {
		commit := end.Commit && !(mutant.Is(mutant.TearsApart) && part.Key.Partition == 0)
		s.Append(ctx, AppendRequest{
			Key: part.Key, EpochBase: part.EpochBase, Done: func(r AppendResult) { results <- r },
			Batch:       recordbatch.NewMarker(end.Producer, end.Epoch, commit, int32(l.term), time.Now().UnixMilli()),
			Transaction: &InTransaction{Number: end.Number, Leadership: l.number, Confirmed: confirmed},
		})
	}
	for range parts {
		r := <-results
		if r.BaseOffset >= 0 {
			written++
		}
		if err == nil || errors.Is(r.Err, errUnconfirmed) {
			err = r.Err
		}
	}
	return written, err
}

// OpenTransactions is partition.Set.OpenSince on the leader; others know of none.
func (s *Shard) OpenTransactions(before int64) []partition.OpenTransaction {
	if s.leadership.Load() == nil || s.Level() < ReplaceLevel {
		return nil
	}
	return s.set.OpenSince(before)
}
