package scenarios

import (
	"context"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/scenario"
)

// faultScenario is a scenario in which all clients write, and read from the follower, while something happens.
type faultScenario struct {
	id, title string
	limit     time.Duration
	configs   map[string]string // of every topic
	settings  map[string]string // of every node, while it lasts
	perSecond int               // written by each client; 0: loadPerSecond
	inAll     int               // written in a second by all clients together, in place of perSecond
	noneFails bool              // of an idempotent writer's records: a leader is there all the time, or soon
	// can says why it cannot be run on a cluster; unset: it can.
	can func(*cluster.Cluster) error
	// found makes another cluster of it before the clients begin; unset: the settings are given to the one that is there.
	found func(context.Context, *cluster.Cluster) error
	// beside, where it is set, starts raw sessions for a member, which run until the writers have ended, or endSessions.
	beside func(*member)
	// happen injects and heals. A client's own complaints are told by its cell, what happen returns is everyone's.
	happen func(context.Context, *groupRun) error
}

// together makes the scenario of a fault scenario. Before and after what happens every reader goes
// a step forward by itself. In the end everything that was acknowledged has been read, and the
// replicas' logs agree.
func together(o faultScenario) *scenario.Scenario {
	return &scenario.Scenario{ID: o.id, Title: o.title, Limit: o.limit, Faults: true,
		RunAll: func(ctx context.Context, cells []*scenario.Cell) error {
			if err := o.begin(ctx, cells[0].Cluster); err != nil {
				return err
			}
			p, err := newGroupRun(ctx, cells, o.configs)
			if err != nil {
				return err
			}
			var sessions context.Context
			sessions, p.hush = context.WithCancel(ctx)
			defer p.endSessions()
			each := o.perSecond
			if o.inAll > 0 {
				each = (o.inAll + len(p.members) - 1) / len(p.members)
			}
			p.write(each)
			done := false
			defer func() {
				if !done {
					p.abandon()
				}
			}()
			if o.beside != nil {
				for _, m := range p.members {
					m.ctx, m.wg = sessions, &p.wg
					o.beside(m)
				}
			}
			p.read(ctx, resumeWithin, "before anything happened")
			if err := p.stillFollows(ctx); err != nil {
				return err
			}
			if err := o.happen(ctx, p); err != nil {
				return err
			}
			p.read(ctx, resumeWithin, "after everything was healed")
			done = true
			p.finish(ctx)
			if o.noneFails {
				p.noneFailed()
			}
			return nil
		}}
}

// begin sees that the cluster is one for the fault scenario.
func (o faultScenario) begin(ctx context.Context, c *cluster.Cluster) error {
	if o.can != nil {
		if err := o.can(c); err != nil {
			return err
		}
	}
	if o.found != nil {
		return o.found(ctx, c)
	}
	if len(o.settings) == 0 {
		return nil
	}
	// The cluster is put back to the plan's settings after every scenario that changed them.
	return c.Reconfigure(ctx, o.settings)
}
