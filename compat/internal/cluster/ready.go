package cluster

import (
	"context"
	"fmt"
	"time"
)

// readyEvery is how often WaitReady looks.
const readyEvery = 100 * time.Millisecond

// WaitReady waits until the target says that the cluster can be used, twice in a row. A node that has ended by
// itself ends the wait at once.
func (c *Cluster) WaitReady(ctx context.Context) error {
	return c.await(ctx, "become ready", c.Healthy)
}

// WaitSettled waits until the cluster can be used and leaders will stay where they are.
func (c *Cluster) WaitSettled(ctx context.Context) error {
	return c.await(ctx, "settle", func(ctx context.Context) error {
		if err := c.Healthy(ctx); err != nil {
			return err
		}
		return c.target.Settled(ctx, c)
	})
}

// await looks until look finds nothing to complain of, twice in a row.
func (c *Cluster) await(ctx context.Context, what string, look func(context.Context) error) error {
	tick := time.NewTicker(readyEvery)
	defer tick.Stop()
	good := 0
	for {
		err := look(ctx)
		if err == nil {
			good++
			if good == 2 {
				return nil
			}
		} else {
			good = 0
		}
		for _, n := range c.Members() {
			if !c.Running(n) {
				return fmt.Errorf("node %d does not run (see its log)", n)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("the cluster did not %s: %w (last: %v)", what, ctx.Err(), err)
		}
	}
}

// askWithin bounds one question to a node.
const askWithin = 2 * time.Second

// Healthy looks once: nil when the cluster can be used.
func (c *Cluster) Healthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	return c.target.Ready(ctx, c)
}

// Restore makes the cluster whole after a cell, whatever that left behind: proxies open, toxics gone, nodes running with
// the plan's own settings and ready. It ends within restoreWithin, also when something hangs.
func (c *Cluster) Restore(ctx context.Context) error {
	ctx, done := context.WithTimeout(ctx, restoreWithin)
	defer done()
	c.move(nil)
	if err := c.Proxies.Reset(); err != nil {
		return err
	}
	if changed := c.reconfigured(); len(changed) > 0 {
		c.logger.Info("take settings back", "nodes", changed)
		if err := c.stopChanged(ctx, changed); err != nil {
			return err
		}
	}
	for _, n := range c.Members() {
		if !c.Running(n) {
			if err := c.StartNode(ctx, n); err != nil {
				return err
			}
			continue
		}
		if err := c.rt.resume(ctx, n); err != nil {
			return fmt.Errorf("resume node %d: %w", n, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	return c.settle(ctx)
}
