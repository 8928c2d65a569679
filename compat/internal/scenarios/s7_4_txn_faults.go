package scenarios

import (
	"context"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/scenario"
)

// txnFaultLasts is how long each fault lasts once it bites.
const txnFaultLasts = 3 * time.Second

// 7.4: every client writes transactions without a pause. Each node in turn is killed, and then cut off from its peers. It leads one
// of the three partitions, follows in the others, and coordinates some of the transactional ids.
//
// Must be seen: each transaction is committed or aborted as a whole, and as its client was told, if it was. Writers go on after each
// fault, and in the end nothing is left open.
func transactionsUnderFaults() *scenario.Scenario {
	return transactTogether(txnScenario{id: "7.4", title: "transactions while each node is killed and cut off",
		happen: func(ctx context.Context, g *txnGroup) error {
			var list []faults.Fault
			for _, n := range cluster.Nodes() {
				list = append(list, faults.Killed(g.cluster, n))
			}
			for _, n := range cluster.Nodes() {
				list = append(list, faults.Isolated(g.cluster, n))
			}
			return g.endure(ctx, txnFaultLasts, list...)
		}})
}

// 7.11: as 7.4, with all else that can happen to a node. It happens to the one that coordinates everyone's transactions.
func transactionsUnderNodeFaults() *scenario.Scenario {
	const hit = startLeader
	return transactTogether(txnScenario{id: "7.11", title: "transactions while their coordinator is frozen, stopped and wiped, and all nodes are killed",
		txnSetup: txnSetup{coordinator: hit},
		found: func(_ context.Context, c *cluster.Cluster) error {
			if f := c.Features(); !f.Wipe || !f.Transfer {
				return scenario.Skipf("needs a node's disk taken away and leadership handed over")
			}
			return nil
		},
		happen: func(ctx context.Context, g *txnGroup) error {
			c := g.cluster
			t, err := g.all[0].c.Now(ctx, g.all[0].topic)
			if err != nil {
				return err
			}
			return g.endureSettled(ctx, faults.Transferred(c, t.Name, t.Partition, cluster.Others(t.Leader)[0]),
				faults.Paused(c, hit), faults.Stopped(c, hit), faults.Wiped(c, hit), faults.AllKilled(c))
		}})
}

// 7.12: the same with all that can happen to that node's links: first to the one from clients, then to those with its peers.
func transactionsUnderLinkFaults() *scenario.Scenario {
	const hit, narrowKBps = startLeader, 50
	return transactTogether(txnScenario{id: "7.12", title: "transactions while their coordinator's links are slow, narrow, reset and cut",
		txnSetup: txnSetup{coordinator: hit},
		happen: func(ctx context.Context, g *txnGroup) error {
			c, e := g.cluster, cluster.ClientEdge(hit)
			return g.endureSettled(ctx,
				faults.Slicer(c, e), faults.Latency(c, 100*time.Millisecond, e), faults.Bandwidth(c, narrowKBps, e), faults.Link(c, narrowKBps, e),
				faults.ResetPeer(c, e), faults.Refused(c, e), faults.BlackHole(c, e),
				faults.OneWay(c, hit, g.follower), faults.IsolatedRefused(c, hit), faults.Unacknowledged(c, hit, g.follower))
		}})
}

// endureSettled is endure for faults that are aimed at a leader. Before each, leaders go back to where they belong.
func (g *txnGroup) endureSettled(ctx context.Context, list ...faults.Fault) error {
	for _, f := range list {
		if err := g.cluster.WaitSettled(ctx); err != nil {
			return err
		}
		if err := g.endure(ctx, txnFaultLasts/2, f); err != nil {
			return err
		}
	}
	return nil
}
