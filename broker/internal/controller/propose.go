package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/shard"
)

// ProposeTimeout bounds a change when ctx does not.
const ProposeTimeout = 10 * time.Second

// proposeAgain is the pause before a change is tried again, and proposeLate the longest one
// while shard 0 is out of reach.
const (
	proposeAgain = 10 * time.Millisecond
	proposeLate  = 250 * time.Millisecond
)

// propose has a command applied and waits until this node shows it. It tries again while shard 0
// has no leader, until ctx ends. So commands that were applied without our hearing of it may be
// applied twice.
func (c *Controller) propose(ctx context.Context, cmd command) (outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, ProposeTimeout)
	defer cancel()
	out, err := c.decide(ctx, cmd)
	if out.Version == 0 {
		return outcome{}, err
	}
	// Also what stands in a command's way is to show here: it may be our own first copy.
	if late := c.await(ctx, out.Version); late != nil {
		return outcome{}, late
	}
	return out, err
}

// decide is propose without the wait. The outcome is empty when nothing is known to be
// decided.
func (c *Controller) decide(ctx context.Context, cmd command) (outcome, error) {
	for again := false; ; again = true {
		c.addTerms(cmd)
		data, err := json.Marshal(cmd)
		if err != nil {
			return outcome{}, fmt.Errorf("encode a change of metadata: %w", err)
		}
		out, err := c.proposeOnce(ctx, data)
		if err == nil {
			out.repeated = again
			return out, nil
		}
		if refused := (*refusedError)(nil); errors.As(err, &refused) {
			refused.again = again
			return out, err
		}
		c.Log.Debug("change metadata", "error", err)
		if !c.pause(ctx) {
			return outcome{}, fmt.Errorf("the controller did not take the change in time (last: %v): %w", err, kerr.RequestTimedOut)
		}
	}
}

// pause waits before a change is tried again; false when ctx ends. While shard 0 is out of
// reach it waits until the one task that looks for it has found it. Shard 0 may take a change
// before: that task also waits until this node has caught up.
func (c *Controller) pause(ctx context.Context) bool {
	found, wait := c.reach.lost(), proposeAgain
	if found != nil {
		wait = proposeLate
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-found:
	case <-timer.C:
	}
	return true
}

// refusedError is a command's own negative answer: no use to try again.
type refusedError struct {
	code    *kerr.Error
	message string
	again   bool // it was proposed before: what stands in its way may be its own first copy
}

func (e *refusedError) Error() string { return e.message }
func (e *refusedError) Unwrap() error { return e.code }

var errOutdated = errors.New("the cluster's level has risen since")

// proposeOnce returns the outcome also with a refusedError.
func (c *Controller) proposeOnce(ctx context.Context, cmd []byte) (outcome, error) {
	leader := c.ControllerID()
	if leader < 0 {
		return outcome{}, errors.New("shard 0 has no leader")
	}
	answer, err := c.Mux.Call(ctx, leader, rafttransport.ServicePropose, cmd)
	if err != nil {
		return outcome{}, err
	}
	var out outcome
	if err := json.Unmarshal(answer, &out); err != nil {
		return outcome{}, fmt.Errorf("answer of node %d cannot be read: %w", leader, err)
	}
	if out.Again {
		return out, cmp.Or(c.await(ctx, out.Version), errOutdated)
	}
	if out.Code != 0 {
		code, _ := kerr.ErrorForCode(out.Code).(*kerr.Error)
		return out, &refusedError{code: code, message: out.Message}
	}
	return out, nil
}

// servePropose answers rafttransport.ServicePropose on the leader of shard 0: request a command, answer an outcome, both
// JSON.
func (c *Controller) servePropose(ctx context.Context, from int32, cmd []byte) ([]byte, error) {
	if _, err := decodeCommand(cmd); err != nil { // committed, it would stop every node of this version
		return nil, fmt.Errorf("change of metadata proposed by node %d: %w", from, err)
	}
	if err := c.foundLevel(ctx); err != nil {
		return nil, err
	}
	result, err := c.Shard.Propose(ctx, shard.KindCluster, cmd)
	if err != nil {
		return nil, err
	}
	out, ok := result.(outcome)
	if !ok {
		return nil, fmt.Errorf("command was not applied: %v", result)
	}
	return json.Marshal(out)
}

// nextChange returns a channel that is closed after the next change of this node's state.
func (c *Controller) nextChange() <-chan struct{} {
	c.waiting.Lock()
	defer c.waiting.Unlock()
	return c.applied
}

// await returns when this node's state has reached a version.
func (c *Controller) await(ctx context.Context, version uint64) error {
	for {
		applied := c.nextChange()
		if c.Machine.now.Load().Version >= version {
			return nil
		}
		select {
		case <-applied:
		case <-ctx.Done():
			return fmt.Errorf("the change was made, but this node has not heard of it yet: %w", kerr.RequestTimedOut)
		}
	}
}
