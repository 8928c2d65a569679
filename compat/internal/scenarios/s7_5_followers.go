package scenarios

import (
	"context"
	"fmt"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// openFor is how long a transaction holds up readers.
const openFor = 2 * time.Second

// 7.5: a reader of committed transactions reads from a follower. One transaction stays open while 50 more records are written
// behind it; then it is committed, and the next one is aborted.
//
// Must be seen:
//   - the reader is given nothing from the open transaction's first record on, and all of it that
//     is committed soon after the end
//
// What it read came from the follower.
func committedFromFollowers() *scenario.Scenario {
	return &scenario.Scenario{ID: "7.5", Title: "committed transactions from a follower", Limit: 5 * time.Minute, Transactions: true, Run: runCommittedFromFollower}
}

func runCommittedFromFollower(ctx context.Context, c *scenario.Cell) error {
	window, err := c.OpenWindow(ctx)
	if err != nil {
		return err
	}
	x, err := newTxnRun(ctx, c, 1)
	if err != nil {
		return err
	}
	defer x.hush()
	x.bound()
	const near = "reader-from-follower"
	follower := x.topic.Followers[0]
	o := c.FromFollower(x.topic, follower)
	if err := x.read(ctx, near, o); err != nil {
		return err
	}
	w, err := x.writer(ctx, x.client, "writer")
	if err != nil {
		return err
	}
	plain, err := c.OpenLoad(ctx, x.client, "plain-writer", x.topic)
	if err != nil {
		return err
	}
	for _, commit := range []bool{true, false} {
		if err := x.stayOpen(ctx, w, plain, near, commit); err != nil {
			return err
		}
	}
	if err := x.finish(ctx, w); err != nil {
		return err
	}
	// Its connections have ended, so that they were counted.
	var size, records int64
	for _, e := range c.H.Events() {
		if e.Kind == history.Read && e.Handle == near {
			size += e.Record.Size()
			records++
		}
	}
	if err := c.AwaitServed(ctx, window, records); err != nil {
		return err
	}
	down := map[cluster.Edge]int64{c.FollowerEdge(follower): size}
	if _, err := c.AwaitTraffic(ctx, window, down); err != nil {
		return c.UnlessMoved(ctx, x.topic, fmt.Errorf("the follower did not serve what was read: %w", err))
	}
	return nil
}

// stayOpen has one transaction stay open while others write, and looks at what a reader is given before and after its end.
func (x *txnRun) stayOpen(ctx context.Context, w *txnWriter, plain *scenario.Load, reader string, commit bool) error {
	ctx, cancel := context.WithTimeout(ctx, resumeWithin)
	defer cancel()
	if err := w.begin(ctx, 5); err != nil {
		return err
	}
	first := x.c.H.Tally(w.handle).Next - 5
	if err := plain.Send(ctx, progress); err != nil {
		return err
	}
	if err := scenario.Hold(ctx, openFor); err != nil {
		return err
	}
	if given := x.c.H.Tally(reader).Next; given > first {
		return fmt.Errorf("%s was given offset %d, although a transaction that begins at %d was open", reader, given-1, first)
	}
	if err := w.end(ctx, commit); err != nil {
		return err
	}
	end := x.c.H.Tally(plain.Handle).Next
	return x.c.H.Until(ctx, fmt.Sprintf("offset %d, after the open transaction has ended", end-1), reader, func(t history.Tally) bool { return t.Next >= end })
}
