package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"
)

// round kills the node that leads a partition of the output, and an instance. It does so one after
// the other in the first round, and both at once in the second. In the third the instance is frozen
// instead, until it has lost its place. Then it all begins again.
func (t *trial) round(ctx context.Context, n int) error {
	node, err := t.killLeader(ctx, int32(n%partitions))
	if err != nil {
		return err
	}
	instance := n % t.app.instances()
	if n%3 == 1 {
		if err := t.killInstance(ctx, instance); err != nil {
			return err
		}
	}
	if err := errors.Join(t.cluster.StartNode(ctx, node), t.cluster.WaitReady(ctx)); err != nil {
		return err
	}
	switch n % 3 {
	case 0:
		return t.killInstance(ctx, instance)
	case 2:
		return t.freezeInstance(ctx, instance)
	}
	return nil
}

// killLeader kills the node that leads a partition of the output, and returns it when the application goes on without it.
func (t *trial) killLeader(ctx context.Context, partition int32) (node int, err error) {
	if node, err = t.leader(ctx, partition); err != nil {
		return 0, err
	}
	if err := t.cluster.Kill(ctx, node); err != nil {
		return 0, err
	}
	took, err := t.goesOn(ctx)
	if err != nil {
		return 0, fmt.Errorf("without node %d: %w", node, err)
	}
	fmt.Printf("    node %d was killed: all is there after %.1f s\n", node, took.Seconds())
	return node, nil
}

// killInstance kills an instance of the application, and starts it again.
func (t *trial) killInstance(ctx context.Context, instance int) error {
	t.programs[instance].kill()
	p, err := t.start(instance)
	if err != nil {
		return err
	}
	t.programs[instance] = p
	took, err := t.goesOn(ctx)
	if err != nil {
		return fmt.Errorf("after instance %d was killed: %w", instance, err)
	}
	fmt.Printf("    instance %d was killed: all is there after %.1f s\n", instance, took.Seconds())
	return nil
}

// freezeInstance has an instance stand still until its session has ended and others do its work, if there are some. What it still
// believes then must not come into the output.
func (t *trial) freezeInstance(ctx context.Context, instance int) error {
	p, began := t.programs[instance], time.Now()
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	if t.app.instances() > 1 {
		if _, err := t.goesOn(ctx); err != nil {
			return fmt.Errorf("while instance %d is frozen: %w", instance, err)
		}
	}
	select {
	case <-time.After(time.Until(began.Add(frozen))):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	stood := time.Since(began)
	if err := p.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		return err
	}
	took, err := t.goesOn(ctx)
	if err != nil {
		return fmt.Errorf("after instance %d was frozen: %w", instance, err)
	}
	fmt.Printf("    instance %d was frozen for %.0f s: all is there after %.1f s\n", instance, stood.Seconds(), took.Seconds())
	return nil
}
