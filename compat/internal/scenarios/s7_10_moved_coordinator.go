package scenarios

import (
	"context"
	"errors"
	"fmt"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/scenario"
)

// 7.10: as 7.6, but the coordinator changes while the request to commit is held up. The client
// repeats the request at the successor, and begins its next transaction there. Then the first
// coordinator is back in office, and the old request arrives.
//
// Must be seen: nobody is given anything of the second transaction. What the first coordinator knew of its clients' connections does
// not help it any more.
func lateCommitMoved() *scenario.Scenario {
	return &scenario.Scenario{ID: "7.10", Title: "a request to commit arrives when the coordinator has changed twice", Limit: 5 * time.Minute, Transactions: true,
		Run: func(ctx context.Context, c *scenario.Cell) error {
			return runLate(ctx, c, 2*movedWithin, func(x *txnRun, w *txnWriter, coordinator int) error {
				return x.commitMoved(ctx, w, coordinator)
			})
		}}
}

// movedWithin bounds the wait for a coordinator to be in office. Transactions may take longer.
const movedWithin = 30 * time.Second

// commitMoved is commitLate with a successor for the coordinator meanwhile.
func (x *txnRun) commitMoved(ctx context.Context, w *txnWriter, first int) error {
	if err := w.begin(ctx, 4); err != nil {
		return err
	}
	letGo, err := x.holdUp(cluster.ClientEdge(first))
	if err != nil {
		return err
	}
	defer letGo()
	done := make(chan error, 1)
	go func() { done <- w.end(ctx, true) }()
	if err := scenario.Hold(ctx, impatience/2); err != nil {
		return err
	}
	if len(done) > 0 {
		return errors.Join(scenario.Unknownf("the commit was answered at once, so it was not held up"), <-done)
	}
	successor := x.topic.Followers[1]
	back, err := x.c.Cluster.MoveTransactions(ctx, first, successor)
	if err == nil {
		err = x.coordinates(ctx, w, successor, "")
	}
	if err != nil {
		letGo()
	}
	if err := errors.Join(err, <-done); err != nil {
		return fmt.Errorf("commit while node %d takes the place of node %d: %w", successor, first, err)
	}
	if err := w.begin(ctx, 4); err != nil {
		return err
	}
	if err := back(ctx); err != nil {
		return err
	}
	if err := x.coordinates(ctx, w, first, ""); err != nil {
		return err
	}
	return x.abortAfter(ctx, w, letGo)
}

// coordinates waits until a node answers for the writer's transactions, and says that they are in a state ("": any). A coordinator that is
// new in office refuses whoever comes first, and the late request would do no harm for that reason alone.
func (x *txnRun) coordinates(ctx context.Context, w *txnWriter, node int, want string) error {
	ctx, cancel := context.WithTimeout(ctx, movedWithin)
	defer cancel()
	return scenario.Every(ctx, 50*time.Millisecond, func() error {
		conn, err := raw.Dial(ctx, x.c.Cluster.Direct(node))
		if err != nil {
			return err
		}
		defer conn.Close()
		state, err := conn.TransactionState(ctx, w.options.TransactionalID)
		if err != nil {
			return fmt.Errorf("node %d does not coordinate the transactions: %w", node, err)
		}
		if want != "" && state != want {
			return fmt.Errorf("node %d says that the writer's transaction is %s, not %s", node, state, want)
		}
		x.c.H.Logf("node %d coordinates the transactions; the writer's is %s", node, state)
		return nil
	})
}
