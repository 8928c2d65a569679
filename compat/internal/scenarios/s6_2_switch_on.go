package scenarios

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/scenario"
)

// transactionsLevel is the cluster's level from which on there are transactions.
const transactionsLevel = 3

// 6.2: a cluster of a version without transactions is upgraded node by node. Clients wait for committed transactions in topics that the
// old version has made.
//
// Must be seen: every node refuses transactions while any runs the old program. After the last one clients commit and abort, though nobody
// has set anything, and the same readers get what was committed.
func transactionsSwitchOn() *scenario.Scenario {
	return transactTogether(txnScenario{id: "6.2", title: "transactions switch on when the last node is upgraded",
		txnSetup: txnSetup{unopened: true},
		found:    func(ctx context.Context, c *cluster.Cluster) error { return foundOlder(ctx, c, nil) },
		happen: func(ctx context.Context, g *txnGroup) error {
			level, err := g.levelOf(ctx, g.leader)
			if err != nil {
				return err
			}
			if level >= transactionsLevel {
				return scenario.Skipf("the old version has transactions")
			}
			for _, n := range g.cluster.Members() {
				if err := g.refusesTransactions(ctx); err != nil {
					return err
				}
				if err := g.during(ctx, faults.Replaced(g.cluster, n, "the new version", cluster.Program{}), 0); err != nil {
					return err
				}
				if err := hold(ctx, 3*risesAfter); err != nil {
					return err
				}
			}
			if err := g.risesTo(ctx, newLevel); err != nil {
				return err
			}
			g.everyone(func(m *txnMember) error {
				if err := m.w.open(ctx); err != nil {
					return err
				}
				if err := m.oneOfEach(ctx); err != nil {
					return err
				}
				return m.w.end(ctx, true)
			})
			return nil
		}})
}

// refusesTransactions asks every node for a coordinator of transactions. Each has to answer with an error that clients give up on.
func (g *txnGroup) refusesTransactions(ctx context.Context) error {
	for _, n := range g.cluster.Members() {
		coordinator, err := askAny(ctx, g.all[0].c, n, func(ctx context.Context, conn *raw.Conn) (int, error) {
			return conn.TransactionCoordinator(ctx, "too-early")
		})
		if err == nil {
			return fmt.Errorf("node %d names node %d as a coordinator of transactions, while a node runs the old version", n, coordinator)
		}
		if refusal, is := errors.AsType[*kerr.Error](err); !is || refusal.Retriable {
			return fmt.Errorf("node %d does not refuse transactions for good: %w", n, err)
		}
	}
	return nil
}
