package scenarios

import (
	"context"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/scenario"
)

const (
	// movingLevel is the cluster's level from which on leaders write old records again.
	movingLevel = 3
	// keptFor is how long the old version gets to free the files: three of its looks for what may go.
	keptFor = 3 * time.Second
)

// 6.3: under an older version, the clients' first records keep the files of a large topic that is deleted. The cluster is then upgraded
// node by node, while all clients write, and read from the follower.
//
// Must be seen:
//   - the old version keeps these files
//   - after the upgrade they go on every node, so the records in them have moved
//   - no record of an idempotent writer fails, and new readers get the moved records as they were acknowledged
func movedOver() *scenario.Scenario {
	return together(faultScenario{id: "6.3", title: "records of an older version move, and free its files, under readers and writers", limit: 8 * time.Minute,
		inAll: 240, noneFails: true,
		found: func(ctx context.Context, c *cluster.Cluster) error { return foundOlder(ctx, c, smallAndSwift) },
		happen: func(ctx context.Context, p *groupRun) error {
			level, err := p.levelOf(ctx, p.leader)
			if err != nil {
				return err
			}
			if level >= movingLevel {
				return scenario.Skipf("the old version moves records by itself")
			}
			entries, err := p.bury(ctx)
			if err != nil {
				return err
			}
			if err := hold(ctx, keptFor); err != nil {
				return err
			}
			if entries.gone(ctx) == nil {
				return scenario.Unknownf("the old version has freed all files, so no record has to move")
			}
			for _, n := range p.cluster.Members() {
				if err := p.steps(ctx, p.replacing(n, "new", cluster.Program{})); err != nil {
					return err
				}
			}
			if err := p.risesTo(ctx, newLevel); err != nil {
				return err
			}
			if err := entries.awaitGone(ctx); err != nil {
				return err
			}
			p.acks(ctx, resumeWithin, "after old records moved")
			p.each(func(m *member) error { return m.readsFirst(ctx, "read-after-moving", p.follower) })
			return nil
		}})
}
