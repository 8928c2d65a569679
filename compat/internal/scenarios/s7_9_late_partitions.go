package scenarios

import (
	"context"
	"fmt"
	"strings"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/scenario"
)

const (
	// restingTimeout is after how long brokers abort a transaction of 7.9's client.
	restingTimeout = 5 * time.Second
	// looksWithin is how long they may take to notice that.
	looksWithin = 3 * time.Second
)

// 7.9: a request that adds a partition to a transaction is held up on its way to the coordinator. The client gives it up and repeats it,
// and commits. The old request arrives while the client rests for longer than a transaction may take.
//
// Must be seen: the client's next transaction is committed. A coordinator that takes the old
// request for the next transaction's aborts that when its time is over. Then the client is told
// that it has been replaced.
func latePartitions() *scenario.Scenario {
	return &scenario.Scenario{ID: "7.9", Title: "a partition is added to a transaction that has ended", Limit: 5 * time.Minute, Transactions: true,
		With: sharesEpochs, Run: func(ctx context.Context, c *scenario.Cell) error {
			return runLate(ctx, c, restingTimeout, func(x *txnRun, w *txnWriter, coordinator int) error {
				return x.addLate(ctx, w, coordinator)
			})
		}}
}

// addLate commits a transaction whose first request is held up, lets that go, and commits another one later.
func (x *txnRun) addLate(ctx context.Context, w *txnWriter, coordinator int) error {
	letGo, err := x.holdUp(cluster.ClientEdge(coordinator))
	if err != nil {
		return err
	}
	defer letGo()
	start := time.Now()
	if err := w.begin(ctx, 4); err != nil {
		return fmt.Errorf("add a partition over a new connection: %w", err)
	}
	if took := time.Since(start); took < impatience/2 {
		return scenario.Unknownf("the first records were stored after %v, so no request was held up", took)
	}
	if err := w.end(ctx, true); err != nil {
		return err
	}
	// Until its markers are written a coordinator refuses what would begin the next one.
	if err := x.coordinates(ctx, w, coordinator, "CompleteCommit"); err != nil {
		return err
	}
	letGo()
	if err := scenario.Hold(ctx, restingTimeout+looksWithin); err != nil {
		return err
	}
	if err := w.transact(ctx, 4, true); err != nil {
		x.c.Fail(fmt.Errorf("the client cannot go on: %w", err))
	}
	return nil
}

// sharesEpochs tells whether a client speaks protocol 1, in which it adds partitions itself, and its transactions share an epoch.
func sharesEpochs(k clients.Kind) bool {
	return k.Name == "java-3" || strings.HasPrefix(k.Name, "confluent-")
}
