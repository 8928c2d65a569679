package scenarios

import (
	"context"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// 7.13: every client commits one transaction, aborts one, and leaves one open. A follower's disk damages the first records. Then all
// records move, and the entries that brought them go, so that only snapshots tell of the transactions. That follower loses its disk, and
// then all nodes are killed.
//
// Must be seen: new readers get nothing of the aborted transaction, and nothing of the open one before its client has committed it.
func transactionsRestored() *scenario.Scenario {
	return transactTogether(txnScenario{id: "7.13", title: "open and aborted transactions outlive damage, snapshots and a lost disk",
		txnSetup: txnSetup{timeout: 10 * time.Minute},
		found: func(ctx context.Context, c *cluster.Cluster) error {
			if f := c.Features(); !f.Mends || !f.Replicas || !f.Processes {
				return scenario.Skipf("a node of %s does not mend its files, or they are out of reach", c.Target().Name())
			}
			return c.Refound(ctx, cluster.Program{}, smallAndSwift)
		},
		happen: func(ctx context.Context, g *txnGroup) error {
			g.everyone(func(m *txnMember) error { return m.oneOfEach(ctx) })
			if err := g.damageFirst(ctx); err != nil {
				return err
			}
			entries, err := g.bury(ctx)
			if err != nil {
				return err
			}
			if err := entries.awaitGone(ctx); err != nil {
				return err
			}
			for _, f := range []faults.Fault{faults.Wiped(g.cluster, g.follower), faults.AllKilled(g.cluster)} {
				if err := g.during(ctx, f, 0); err != nil {
					return err
				}
			}
			g.everyone(func(m *txnMember) error { return m.readAndCommit(ctx, g.follower) })
			return nil
		}})
}

// oneOfEach commits a transaction, aborts one, and leaves one open. Each has records in all partitions.
func (m *txnMember) oneOfEach(ctx context.Context) error {
	for _, commit := range []bool{true, false} {
		if err := m.w.begin(ctx, 2*txnPartitions); err != nil {
			return err
		}
		if err := m.w.end(ctx, commit); err != nil {
			return err
		}
	}
	return m.w.begin(ctx, 2*txnPartitions)
}

// damageFirst has the follower's disk damage everyone's first records while that node is down.
func (g *txnGroup) damageFirst(ctx context.Context) error {
	b, first, err := g.agedBatches(ctx)
	if err != nil {
		return err
	}
	if err := g.damageDown(ctx, faults.Killed(g.cluster, g.follower), first); err != nil {
		return err
	}
	return b.remove(ctx)
}

// readAndCommit has a new reader begin in a node's rack, and commits the open transaction when that reader has had time to get to it.
func (m *txnMember) readAndCommit(ctx context.Context, node int) error {
	const handle = "new-reader"
	ctx, cancel := context.WithTimeout(ctx, txnResumeWithin)
	defer cancel()
	o := m.wholeTopic()
	o.Rack = m.c.Cluster.Rack(node)
	if err := m.read(ctx, handle, o); err != nil {
		return err
	}
	if err := m.c.H.Until(ctx, "the committed transaction", handle, func(t history.Tally) bool { return t.Next > 0 }); err != nil {
		return err
	}
	if err := hold(ctx, openFor); err != nil {
		return err
	}
	m.w.robust = false // nothing gives a broker a reason to abort it
	defer func() { m.w.robust = true }()
	return m.w.end(ctx, true)
}

// 7.14: every client writes transactions without a pause, while a topic fills all disks. Then that topic is deleted.
//
// Must be seen: as in 7.4. Records are refused in the midst of transactions.
func transactionsOnFullDisks() *scenario.Scenario {
	return transactTogether(txnScenario{id: "7.14", title: "transactions while disks fill and are freed", found: onSmallDisks,
		happen: func(ctx context.Context, g *txnGroup) error {
			return g.writing(ctx, func() error {
				free, err := g.fillDisks(ctx, func() (committed int64) {
					for _, m := range g.all {
						committed += m.w.committed.Load()
					}
					return committed
				})
				if err != nil {
					return err
				}
				if err := g.fault(ctx, free); err != nil {
					return err
				}
				g.everyone(func(m *txnMember) error { return m.commits(ctx, "a topic was deleted from full disks") })
				return nil
			})
		}})
}
