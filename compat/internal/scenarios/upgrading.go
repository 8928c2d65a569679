package scenarios

import (
	"context"
	"fmt"
	"maps"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
)

// risesAfter is how long all nodes have to run the new version before the level rises.
const risesAfter = time.Second

// foundOlder founds the cluster again with the older version and these settings. Its level rises soon after the last node is upgraded.
func foundOlder(ctx context.Context, c *cluster.Cluster, settings map[string]string) error {
	old, err := c.Older()
	if err != nil {
		return err
	}
	all := map[string]string{"LOCKSTEP_LEVEL_DELAY": risesAfter.String()}
	maps.Copy(all, settings)
	return c.Refound(ctx, old, all)
}

// replacing is the step in which a node gets the new or the old version.
func (p *groupRun) replacing(node int, by string, program cluster.Program) step {
	s := step{by + " version on node " + fmt.Sprint(node), faults.Replaced(p.cluster, node, "the "+by+" version", program), loudBound, nobody}
	if node == p.follower {
		s.onlyHere = deaf
	}
	return s
}

// newLevel is the level of a cluster whose nodes all run this version.
const newLevel = 4

// levelOf returns the cluster's level as a node says it. Versions of level 1 say nothing.
func (p *groupRun) levelOf(ctx context.Context, node int) (int, error) {
	s, err := p.cluster.Status(ctx, node)
	return max(s.Level, 1), err
}

// atLevel fails if a node says that the cluster is above a level.
func (p *groupRun) atLevel(ctx context.Context, level int) error {
	for _, n := range p.cluster.Members() {
		s, err := p.cluster.Status(ctx, n)
		if err != nil {
			return err
		}
		if s.Level > level {
			return fmt.Errorf("node %d, version %s: the cluster is at level %d while a node runs the old version", n, s.Version, s.Level)
		}
	}
	return nil
}

// risesTo waits until all nodes say that the cluster is at a level.
func (p *groupRun) risesTo(ctx context.Context, level int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		last := ""
		for _, n := range p.cluster.Members() {
			if s, err := p.cluster.Status(ctx, n); err != nil || s.Level != level {
				last = fmt.Sprintf("node %d says %d, error %v", n, s.Level, err)
			}
		}
		if last == "" {
			return nil
		}
		if err := hold(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("the cluster does not rise to level %d: %s", level, last)
		}
	}
}
