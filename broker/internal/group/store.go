package group

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// store is what a group has decided and wants committed.
type store struct {
	cmd  command
	then func(err error) // called with the lock held, if the leadership is still the same
	done chan<- error    // told in any case; nil when nobody waits
}

// save proposes the group's present state, after whatever it has stored
// before. The lock is held.
func (c *Coordinator) save(g *group, then func(error)) {
	c.enqueue(g, store{cmd: command{op: opStore, epoch: c.tenure.Epoch(), group: g.id, meta: g.meta(c.Now())}, then: then})
}

// saveLost stores that members have left, or that their sessions have ended. What the others make
// of it is stored only when they have all joined again, seconds later. A coordinator that takes
// over before that must not take the lost ones for members, and wait for their sessions to end. The
// lock is held.
func (c *Coordinator) saveLost(g *group, members []string) {
	c.enqueue(g, store{cmd: command{op: opLose, epoch: c.tenure.Epoch(), group: g.id, lost: members}, then: func(error) {}})
}

func (c *Coordinator) enqueue(g *group, s store) {
	g.stores = append(g.stores, s)
	if len(g.stores) == 1 {
		epoch := c.tenure.Epoch()
		c.tenure.Tasks.Go(func() { c.drain(g, epoch) })
	}
}

// outcome waits for what a store's done is told; the error is for the client.
func outcome(ctx context.Context, done <-chan error) error {
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", kerr.CoordinatorNotAvailable, ctx.Err())
	}
}

// drain proposes a group's stores one by one until none is left.
func (c *Coordinator) drain(g *group, epoch int32) {
	for {
		c.tenure.Lock()
		next := g.stores[0]
		c.tenure.Unlock()
		err := c.propose(c.tenure.Closing(), next.cmd)
		if err != nil {
			c.Log.Warn("group's state not stored", "group", g.id, "err", err)
		}
		c.tenure.Lock()
		g.stores = g.stores[1:]
		if c.tenure.Epoch() == epoch {
			next.then(err)
		}
		if next.done != nil {
			next.done <- err
		}
		done := len(g.stores) == 0
		c.tenure.Unlock()
		if done {
			return
		}
	}
}

func earliest(a, b time.Time) time.Time {
	if b.IsZero() || a.Before(b) {
		return a
	}
	return b
}
