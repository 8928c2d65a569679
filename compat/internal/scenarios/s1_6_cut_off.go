package scenarios

import (
	"context"
	"fmt"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/scenario"
)

// 1.6: a follower is cut off from its peers. Where one node decides for all which nodes are alive, it is the third. The leader
// is asked from that follower's rack.
//
// Must be seen:
//   - before the cut the leader names the follower
//   - once it has not heard it for a while it names nobody, and serves the records itself
//   - when the cut is healed it names the follower again
//
// (5.4 and 5.10 have what real clients make of it.)
func cutOffPreferred() *scenario.Scenario {
	return &scenario.Scenario{ID: "1.6", Title: "nobody is sent to a follower that its leader does not hear", Limit: 3 * time.Minute, Faults: true,
		With: func(k clients.Kind) bool { return k.Name == clients.Default().Name },
		Run: func(ctx context.Context, c *scenario.Cell) error {
			const n = 500 // more than it is asked: see named
			third, err := c.Cluster.Overseer(ctx)
			if err != nil {
				return err
			}
			pair := cluster.Others(max(third, 1))
			follower, leader := pair[0], pair[1]
			g, err := startClient(ctx, c, leader)
			if err != nil {
				return err
			}
			if err := written(n, follower)(ctx, g); err != nil {
				return err
			}
			if err := g.named(ctx, n, follower, follower, "before the cut"); err != nil {
				return c.UnlessMoved(ctx, g.topic, err)
			}
			cut := faults.Isolated(c.Cluster, follower)
			if err := cut.Inject(ctx, c.H); err != nil {
				return err
			}
			if err := g.named(ctx, n, follower, -1, "with the follower cut off"); err != nil {
				return c.UnlessMoved(ctx, g.topic, err)
			}
			if err := cut.Heal(ctx, c.H); err != nil {
				return err
			}
			if err := g.named(ctx, n, follower, follower, "with the cut healed"); err != nil {
				return c.UnlessMoved(ctx, g.topic, err)
			}
			return g.leave(ctx, n)
		}}
}

// noticedWithin is how long a leader may take to know that a follower is cut off, or that it is not any more. Lockstep's
// default lease is 3 s.
const noticedWithin = 15 * time.Second

// named asks the leader from the follower's rack until it answers as it should; the partition ends
// at n. Each question is for another offset. Who comes back with the one it left with is kept by a
// leader that counts visits, whatever it knows of the follower.
func (g *clientRun) named(ctx context.Context, n int64, follower, preferred int, when string) error {
	for asked := time.Now(); ; {
		g.asked++
		a, got, err := g.c.ProbeOnce(ctx, "asks-from-the-rack", g.topic.Leader, g.c.Cluster.Direct(g.topic.Leader), raw.Fetch{Topic: g.topic.Name,
			Partition: g.topic.Partition, Offset: g.start + g.asked%(n-g.start), Rack: g.c.Cluster.Rack(follower), MaxWait: raw.NoWait, MinBytes: 1})
		if err != nil {
			return err
		}
		if a.Error == nil && a.Preferred == preferred && a.HighWatermark == n && (len(got) > 0) == (preferred == -1) {
			g.c.H.Logf("%s, the leader names node %d after %v", when, preferred, time.Since(asked).Round(time.Millisecond))
			return nil
		}
		if err := hold(ctx, 100*time.Millisecond); err != nil {
			return err
		}
		if time.Since(asked) > noticedWithin {
			return fmt.Errorf("%s, asked from the rack of node %d for %v, the leader still names node %d as preferred replica (%d records, error %v); expected %d",
				when, follower, noticedWithin, a.Preferred, len(got), a.Error, preferred)
		}
	}
}
