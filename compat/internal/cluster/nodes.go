package cluster

import (
	"context"
	"errors"
	"fmt"
	"syscall"
)

// Running tells whether the node's program runs.
func (c *Cluster) Running(node int) bool { return c.rt.running(node) }

func (c *Cluster) setUp(node int, up bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.up[node] = up
}

// Died tells of nodes that have ended by themselves, also if they were started again since; nil: none has. Each end is told once.
func (c *Cluster) Died() error {
	for _, n := range c.Members() {
		c.noteEnd(n)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	err := errors.Join(c.died...)
	c.died = nil
	return err
}

// noteEnd notes whether a node has ended by itself.
func (c *Cluster) noteEnd(node int) {
	running := c.Running(node)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.up[node] && !running {
		c.up[node] = false
		c.died = append(c.died, fmt.Errorf("node %d ended by itself: its log says why", node))
	}
}

// StartNode starts a node that does not run; WaitReady tells when it is of use.
func (c *Cluster) StartNode(ctx context.Context, node int) error {
	c.noteEnd(node)
	c.logger.Info("start node", "node", node)
	if err := c.rt.startNode(ctx, c.nodePlan(node)); err != nil {
		return fmt.Errorf("start node %d: %w", node, err)
	}
	c.setUp(node, true)
	return c.openTo(node)
}

// Kill is kill -9.
func (c *Cluster) Kill(ctx context.Context, node int) error {
	c.setUp(node, false)
	if err := c.act("kill", node, c.rt.kill(ctx, node)); err != nil {
		return err
	}
	return c.closeTo(node)
}

// Stop is a graceful stop.
func (c *Cluster) Stop(ctx context.Context, node int) error {
	c.setUp(node, false)
	if err := c.act("stop", node, c.rt.stop(ctx, node)); err != nil {
		return err
	}
	return c.closeTo(node)
}

// stoppedWell judges the exit status of a node that was asked to end: 0, or that it was the signal
// that ended it, which is what Java programs say.
func stoppedWell(status int) error {
	if status == 0 || status == 128+int(syscall.SIGTERM) {
		return nil
	}
	return fmt.Errorf("it ended with exit status %d", status)
}

// Pause freezes a node: its connections stay, nothing answers.
func (c *Cluster) Pause(ctx context.Context, node int) error {
	return c.act("pause", node, c.rt.pause(ctx, node))
}

// Resume ends a Pause.
func (c *Cluster) Resume(ctx context.Context, node int) error {
	return c.act("resume", node, c.rt.resume(ctx, node))
}

func (c *Cluster) act(what string, node int, err error) error {
	c.logger.Info(what+" node", "node", node)
	if err != nil {
		return fmt.Errorf("%s node %d: %w", what, node, err)
	}
	return nil
}
