package scenarios

import (
	"context"
	"fmt"
	"strings"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/scenario"
)

// 6.1: a cluster of an older version is upgraded node by node under readers and writers. One node goes back to the old
// program and forward again. Some time after the last node the cluster's level rises; then the old program is tried once more.
//
// Must be seen:
//   - clients go on at each step, and no record of an idempotent writer fails
//   - the level stays while any node runs the old program, and then rises on all nodes
//   - nothing acknowledged is lost, doubled or changed
//   - and from then on the old program ends at its start with one line
//
// Where both versions have the same level, nothing rises, and the old program could go on.
func upgraded() *scenario.Scenario {
	var old cluster.Program
	return together(faultScenario{id: "6.1", title: "an older version is upgraded node by node, under readers and writers", limit: 10 * time.Minute, noneFails: true,
		found: func(ctx context.Context, c *cluster.Cluster) (err error) {
			if old, err = c.Older(); err != nil {
				return err
			}
			return c.Refound(ctx, old, map[string]string{"LOCKSTEP_LEVEL_DELAY": "3s"})
		},
		happen: func(ctx context.Context, p *groupRun) error {
			const first = 3
			level, err := p.levelOf(ctx, first)
			if err != nil {
				return err
			}
			for _, s := range []step{
				p.replacing(first, "new", cluster.Program{}), p.replacing(first, "old", old), p.replacing(first, "new", cluster.Program{}),
				p.replacing(p.follower, "new", cluster.Program{}), p.replacing(p.leader, "new", cluster.Program{}),
			} {
				if err := p.atLevel(ctx, level); err != nil {
					return err
				}
				if err := p.steps(ctx, s); err != nil {
					return err
				}
			}
			if err := p.risesTo(ctx, newLevel); err != nil {
				return err
			}
			p.acks(ctx, resumeWithin, "after the level rose")
			p.read(ctx, resumeWithin, "after the level rose")
			if level == newLevel {
				return nil // the old program could go on
			}
			return p.refusesTheOld(ctx, first, old)
		}})
}

// refusesTheOld starts the old program on the data of a node once more, and puts the new one back when it has ended.
func (p *groupRun) refusesTheOld(ctx context.Context, node int, old cluster.Program) error {
	if err := p.cluster.Stop(ctx, node); err != nil {
		return err
	}
	p.cluster.SetProgram(node, old)
	if err := p.cluster.StartNode(ctx, node); err != nil {
		return err
	}
	within, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	last, err := p.cluster.AwaitEnd(within, node)
	if err != nil {
		return fmt.Errorf("the old version, after the level rose: %w", err)
	}
	says := func(text string) bool { return strings.Contains(last, text) }
	if !strings.HasPrefix(last, "lockstep: ") || !says("cannot be read by this version") && !says("a newer version of lockstep wrote this data") {
		return fmt.Errorf("the old version ended after the level rose, and its last line does not say that the data is of a newer one: %s", last)
	}
	p.cluster.SetProgram(node, cluster.Program{})
	if err := p.cluster.StartNode(ctx, node); err != nil {
		return err
	}
	within, cancel = context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return p.cluster.WaitReady(within)
}
