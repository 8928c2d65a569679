package scenarios

import (
	"context"
	"fmt"
	"sync"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/scenario"
)

const (
	// impatience is how long a client waits for an answer before it asks again, over another connection.
	impatience = 2 * time.Second
	// lateFor is how long the old request is given to do harm once it has been let go.
	lateFor = time.Second
)

// 7.6: a request to commit is held up on its way to the coordinator. The client gives it up and repeats it, successfully, and begins the
// next transaction. Then the old request arrives, and the client aborts.
//
// Must be seen: nobody is given anything of the second transaction. Protocol 2 gives each transaction an epoch of its own, and so
// refuses the old request. In protocol 1 nothing tells it from a new one.
func lateCommit() *scenario.Scenario {
	return &scenario.Scenario{ID: "7.6", Title: "a request to commit arrives when the next transaction has begun", Limit: 5 * time.Minute, Transactions: true, Run: runLateCommit}
}

func runLateCommit(ctx context.Context, c *scenario.Cell) error {
	return runLate(ctx, c, txnTimeout, func(x *txnRun, w *txnWriter, coordinator int) error {
		return x.commitLate(ctx, w, cluster.ClientEdge(coordinator))
	})
}

// runLate opens a writer whose coordinator does not lead the partition, so that its requests can be held up and its records go on. The
// writer commits a transaction, and then something happens to it. Brokers abort its transactions after so long.
func runLate(ctx context.Context, c *scenario.Cell, timeout time.Duration, happen func(x *txnRun, w *txnWriter, coordinator int) error) error {
	if !c.Cluster.Features().Proxies {
		return scenario.Skipf("there is no toxiproxy before this cluster, which could hold a request up")
	}
	x, err := newTxnRun(ctx, c, 1)
	if err != nil {
		return err
	}
	defer x.hush()
	coordinator := x.topic.Followers[0]
	id, err := c.TransactionalIDAt(ctx, x.topic, coordinator)
	if err != nil {
		return err
	}
	process, err := x.another(ctx, "writer")
	if err != nil {
		return err
	}
	w := x.unopened(process, "writer")
	w.options.TransactionalID, w.options.RequestTimeout, w.options.TransactionTimeout = id, impatience, timeout
	if err := w.open(ctx); err != nil {
		return err
	}
	if err := w.transact(ctx, 4, true); err != nil {
		return err
	}
	if err := happen(x, w, coordinator); err != nil {
		return err
	}
	// Whatever the client makes of it: another one goes on.
	if err := process.CloseHandle(ctx, w.handle); err != nil {
		return err
	}
	w.options.RequestTimeout, w.options.TransactionTimeout = 0, txnTimeout
	if err := w.open(ctx); err != nil {
		return err
	}
	return x.finish(ctx, w)
}

// commitLate commits a transaction while what is said over the open connections of an edge is held, begins the next one, lets go,
// and aborts.
func (x *txnRun) commitLate(ctx context.Context, w *txnWriter, e cluster.Edge) error {
	if err := w.begin(ctx, 4); err != nil {
		return err
	}
	letGo, err := x.holdUp(e)
	if err != nil {
		return err
	}
	defer letGo()
	start := time.Now()
	if err := w.end(ctx, true); err != nil {
		return fmt.Errorf("commit over a new connection: %w", err)
	}
	if took := time.Since(start); took < impatience/2 {
		return scenario.Unknownf("the commit was answered after %v, so it was not held up", took)
	}
	if err := w.begin(ctx, 4); err != nil {
		return err
	}
	return x.abortAfter(ctx, w, letGo)
}

// abortAfter lets a held request go, gives it time to do harm, and has the writer abort its transaction.
func (x *txnRun) abortAfter(ctx context.Context, w *txnWriter, letGo func()) error {
	letGo()
	if err := scenario.Hold(ctx, lateFor); err != nil {
		return err
	}
	if err := w.end(ctx, false); err != nil {
		x.c.Fail(fmt.Errorf("the client cannot abort: %w", err)) // what is in the log says more
	}
	return nil
}

// holdUp holds what is said over the open connections of an edge, until letGo is called for the first time.
func (x *txnRun) holdUp(e cluster.Edge) (letGo func(), err error) {
	if err := x.c.Cluster.Proxies.Hold(e); err != nil {
		return nil, err
	}
	x.c.H.Logf("what is said over %s is held", e)
	return sync.OnceFunc(func() {
		x.c.H.Logf("what was held over %s is let go", e)
		x.c.Fail(x.c.Cluster.Proxies.Release(e))
	}), nil
}
