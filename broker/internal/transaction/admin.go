package transaction

import (
	"context"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
)

// All returns every transactional id that this node coordinates. What is in it never changes.
func (c *Coordinator) All() (map[string]*Transaction, error) {
	if !c.machine.used() {
		return nil, nil // nobody has to take over for that
	}
	if err := c.enter(); err != nil {
		return nil, err
	}
	defer c.tenure.Unlock()
	all := make(map[string]*Transaction, len(c.ids))
	for id, e := range c.ids {
		if e.t != nil {
			all[id] = e.t
		}
	}
	return all, nil
}

// Describe returns what is known of a transactional id.
func (c *Coordinator) Describe(id string) (*Transaction, error) {
	if c.machine.used() {
		if err := c.enter(); err != nil {
			return nil, err
		}
		defer c.tenure.Unlock()
		if e := c.ids[id]; e != nil && e.t != nil {
			return e.t, nil
		}
	}
	return nil, fmt.Errorf("transactional id %q: %w", id, kerr.TransactionalIDNotFound)
}

// Abort aborts a producer's open transaction, as an operator wants, and fences the producer. A commit that is decided is finished: then the
// error is kerr.InvalidProducerEpoch.
func (c *Coordinator) Abort(ctx context.Context, p Producer) error {
	if err := c.enter(); err != nil {
		return err
	}
	id, err := c.idOf(p.ID, nil)
	c.tenure.Unlock()
	if err != nil {
		return err
	}
	_, err = c.change(ctx, id, func(e *entry) (*Transaction, error) {
		if e.t == nil || e.t.ProducerID != p.ID || e.t.Epoch > p.Epoch || e.t.State != Ongoing {
			return nil, fmt.Errorf("that transaction has ended: %w", kerr.InvalidProducerEpoch)
		}
		return e.t.fence(unknown, c.Now().UnixMilli()), nil
	})
	if err == nil {
		c.awaitEnd(ctx, id)
	}
	return err
}

// Present returns the number of a producer's newest transaction, and which partitions take part until it has ended. A majority has
// confirmed that this node coordinates it, after it was asked. A producer that nobody knows never begins another one: its number is the highest.
func (c *Coordinator) Present(ctx context.Context, producer int64) (number int64, parts []Part, err error) {
	if _, err := c.shard.LocalReadIndex(ctx); err != nil {
		return 0, nil, fmt.Errorf("%w: %w", kerr.NotCoordinator, err)
	}
	if err := c.enter(); err != nil {
		return 0, nil, err
	}
	defer c.tenure.Unlock()
	if t := c.of(producer); t != nil {
		return t.Number, t.Parts, nil
	}
	return math.MaxInt64, nil, nil
}
