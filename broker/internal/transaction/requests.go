package transaction

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/group"
)

// errNoID says that a new producer id is needed first.
var errNoID = errors.New("no producer id")

// Begin is InitProducerId. by is the connection that it came on, by a name that no other one has; so it is in all requests. Begin gives a transactional id's producer its id and epoch. What an earlier producer has begun is
// aborted, and whatever that still sends has an old epoch. had is what the producer has already, or Unknown().
func (c *Coordinator) Begin(ctx context.Context, by string, id string, had Producer, timeout time.Duration) (Producer, error) {
	if timeout <= 0 || timeout > c.MaxTimeout {
		return unknown, fmt.Errorf("a time-out of %v, and the longest is %v: %w", timeout, c.MaxTimeout, kerr.InvalidTransactionTimeout)
	}
	fresh := int64(none)
	for {
		t, err := c.change(ctx, id, func(e *entry) (*Transaction, error) {
			now := c.Now().UnixMilli()
			if e.t == nil {
				if err := c.crowd.full(len(c.ids)); err != nil {
					return nil, err
				}
			}
			if e.t == nil || e.t.State != Ongoing {
				if fresh == none && (e.t == nil || e.t.Epoch >= lastEpoch) {
					return nil, errNoID
				}
				next, err := renew(e.t, had, int32(timeout.Milliseconds()), fresh, now)
				if err == nil {
					e.speaker = group.NewSpeaker(by)
					e.groups.begin(e.t == nil || next.producer() != e.t.producer())
				}
				return next, err
			}
			if had != unknown && had != e.t.producer() {
				return nil, fmt.Errorf("producer %d with epoch %d, now it is %d with %d: %w", had.ID, had.Epoch, e.t.ProducerID, e.t.Epoch, kerr.ProducerFenced)
			}
			return e.t.fence(had, now), nil
		})
		if errors.Is(err, errNoID) {
			if fresh, err = c.NewProducerID(ctx); err == nil {
				continue
			}
		}
		if err != nil {
			return unknown, err
		}
		if !t.State.Decided() {
			return t.producer(), nil
		}
	}
}

// Add is AddPartitionsToTxn and AddOffsetsToTxn: a producer may write to partitions, and commit offsets for groups, as parts of
// its transaction from now on.
func (c *Coordinator) Add(ctx context.Context, by string, id string, p Producer, parts []Part, groups []string) error {
	_, err := c.change(ctx, id, func(e *entry) (*Transaction, error) {
		if err := e.t.check(p); err != nil {
			return nil, err
		}
		if err := e.speaker.Hears(by, func() string { return named(parts, groups) }); err != nil {
			return nil, err
		}
		next := e.t.add(parts, groups, c.Now().UnixMilli())
		e.groups.add(groups, next.Number)
		return next, nil
	})
	return err
}

// End is EndTxn: it commits or aborts a producer's transaction. It returns when no shard has anything of it open any more, or after a
// while: the decision stands, and the rest follows by itself.
func (c *Coordinator) End(ctx context.Context, by string, id string, p Producer, commit bool) error {
	_, err := c.change(ctx, id, func(e *entry) (*Transaction, error) {
		if err := e.t.check(p); err != nil {
			return nil, err
		}
		done := CompleteAbort
		if commit {
			done = CompleteCommit
		}
		if e.t.State == done {
			return e.t, nil // the client has not heard the first answer
		}
		if err := e.speaker.Hears(by, func() string { return fmt.Sprint("end ", commit) }); err != nil {
			return nil, err
		}
		if e.t.State != Ongoing {
			return nil, fmt.Errorf("its transaction is %v: %w", e.t.State, kerr.InvalidTxnState)
		}
		return e.t.decide(commit, c.Now().UnixMilli()), nil
	})
	if err == nil {
		c.awaitEnd(ctx, id)
	}
	return err
}

// EndBumping is End for a producer that has an epoch for each transaction (KIP-890), and returns what it has for the next one. A late copy has an
// old epoch, so it does not matter on which connection a request comes. To abort nothing is no error: only the epoch changes.
func (c *Coordinator) EndBumping(ctx context.Context, id string, p Producer, commit bool) (Producer, error) {
	fresh := int64(none)
	for {
		t, err := c.change(ctx, id, func(e *entry) (*Transaction, error) {
			done := CompleteAbort
			if commit {
				done = CompleteCommit
			}
			if e.t != nil && p == (Producer{e.t.LastProducerID, e.t.LastEpoch}) && e.t.State == done {
				return e.t, nil // the client has not heard the first answer
			}
			if err := e.t.check(p); err != nil {
				return nil, err
			}
			if e.t.State != Ongoing && commit {
				return nil, fmt.Errorf("its transaction is %v: %w", e.t.State, kerr.InvalidTxnState)
			}
			if e.t.Epoch >= lastEpoch && fresh == none {
				return nil, errNoID
			}
			return e.t.decideBumping(commit, fresh, c.Now().UnixMilli()), nil
		})
		if errors.Is(err, errNoID) {
			if fresh, err = c.NewProducerID(ctx); err == nil {
				continue
			}
		}
		if err != nil {
			return unknown, err
		}
		c.awaitEnd(ctx, id)
		if t.NextProducerID != none {
			return Producer{t.NextProducerID, 0}, nil
		}
		return t.producer(), nil
	}
}

// Join has partitions and groups take part in a producer's transaction, which begins if there is none, and returns its number. Producers that have
// an epoch for each transaction do not name them beforehand. claimed is as for idOf.
func (c *Coordinator) Join(ctx context.Context, claimed *string, p Producer, parts []Part, groups []string) (number int64, err error) {
	if err := c.enter(); err != nil {
		return 0, err
	}
	id, err := c.idOf(p.ID, claimed)
	epoch := c.tenure.Epoch()
	c.tenure.Unlock()
	if err != nil {
		return 0, c.confirmed(ctx, epoch, err)
	}
	t, err := c.change(ctx, id, func(e *entry) (*Transaction, error) {
		if err := e.t.check(p); err != nil {
			return nil, err
		}
		return e.t.add(parts, groups, c.Now().UnixMilli()), nil
	})
	if err != nil {
		return 0, err
	}
	return t.Number, nil
}

// awaitEnd waits for a decided transaction to end, for a while.
func (c *Coordinator) awaitEnd(ctx context.Context, id string) {
	var busy chan struct{}
	c.tenure.Lock()
	if e := c.ids[id]; e != nil {
		busy = e.busy
	}
	c.tenure.Unlock()
	if busy == nil {
		return
	}
	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case <-busy:
	case <-late.C:
	case <-ctx.Done():
	}
}

// Verify returns the number of a producer's transaction if partitions, and groups that get offsets with it, take part now. A
// majority has confirmed that this node coordinates it, after it was asked. first says that the producer has certainly never had a
// transaction with any of the groups before. claimed is as for idOf.
func (c *Coordinator) Verify(ctx context.Context, claimed *string, p Producer, parts []Part, groups []string) (number int64, first bool, err error) {
	if _, err := c.shard.LocalReadIndex(ctx); err != nil {
		return 0, false, fmt.Errorf("%w: %w", kerr.NotCoordinator, err)
	}
	if err := c.enter(); err != nil {
		return 0, false, err
	}
	defer c.tenure.Unlock()
	id, err := c.idOf(p.ID, claimed)
	if err != nil {
		return 0, false, err
	}
	t := c.of(p.ID)
	if err := t.check(p); err != nil {
		return 0, false, err
	}
	if t.State != Ongoing || t.add(parts, groups, 0) != t {
		return 0, false, fmt.Errorf("not all of it takes part in the producer's transaction: %w", kerr.InvalidTxnState)
	}
	return t.Number, c.ids[id].groups.in(groups, t.Number), nil
}

// idOf returns a producer's transactional id. claimed is the one that its client has named, and has the right to. Operators name none, and
// nodes of level 3 do not tell it. The lock is held.
func (c *Coordinator) idOf(producer int64, claimed *string) (string, error) {
	id, known := c.producers[producer]
	switch {
	case claimed != nil && (!known || *claimed != id):
		return "", fmt.Errorf("the transactional id does not have producer id %d: %w", producer, kerr.InvalidProducerIDMapping)
	case !known:
		return "", fmt.Errorf("no transactional id has producer id %d: %w", producer, kerr.InvalidProducerIDMapping)
	}
	return id, nil
}

// of returns what is known of a producer's transactional id; nil for no such producer. The lock is held.
func (c *Coordinator) of(producer int64) *Transaction {
	if e := c.ids[c.producers[producer]]; e != nil && e.t.ProducerID == producer {
		return e.t
	}
	return nil
}

// named is the same for the same partitions and groups in another order: clients may not keep it when they repeat a request.
func named(parts []Part, groups []string) string {
	names := slices.Clone(groups)
	for _, p := range parts {
		names = append(names, p.Key.String())
	}
	slices.Sort(names)
	return fmt.Sprintf("add %q", names)
}
