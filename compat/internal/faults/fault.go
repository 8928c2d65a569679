package faults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"lockstep/compat/internal/history"
)

// Fault is one fault and the probe that shows it. Make one with the functions of this package.
type Fault struct {
	Name string
	// inject and heal change the cluster.
	inject, heal func(ctx context.Context) error
	probe        probe
	// wiped is the node that loses its data; 0: none does.
	wiped int
	// within bounds how long it may take until the probe agrees.
	within time.Duration
}

// probeEvery is the pause between two looks.
const probeEvery = 50 * time.Millisecond

// ErrUnfelt is wrapped by errors of Inject: the fault could not be injected, or nobody felt it, so that what clients did
// meanwhile shows nothing.
var ErrUnfelt = errors.New("without the fault nothing is shown")

// Inject injects the fault and returns when it bites. An error wraps ErrUnfelt.
func (f Fault) Inject(ctx context.Context, h *history.Cell) error {
	if err := f.mustBite(ctx, h); err != nil {
		return fmt.Errorf("%w: %w", ErrUnfelt, err)
	}
	return nil
}

func (f Fault) mustBite(ctx context.Context, h *history.Cell) error {
	if err := f.Begin(ctx, h.Append); err != nil {
		return err
	}
	return f.Felt(ctx, h.Append)
}

// Begin injects the fault and does not wait until it bites: for faults that run beside others, whose probes see those as
// well. tell gets the events of the history.
func (f Fault) Begin(ctx context.Context, tell func(history.Event)) error {
	tell(history.Event{Kind: history.Fault, Name: f.Name})
	if err := f.inject(ctx); err != nil {
		return fmt.Errorf("inject %s: %w", f.Name, err)
	}
	if f.wiped != 0 {
		// What it has said of itself binds it no longer.
		tell(history.Event{Kind: history.Wiped, Node: f.wiped})
	}
	return nil
}

// Felt waits until the fault is seen to bite.
func (f Fault) Felt(ctx context.Context, tell func(history.Event)) error {
	saw, err := f.await(ctx, bites)
	if err != nil {
		return fmt.Errorf("%s does not bite: %w", f.Name, err)
	}
	tell(history.Event{Kind: history.Bitten, Name: f.Name, Text: saw})
	return nil
}

// End takes the fault back and does not wait until it is gone.
func (f Fault) End(ctx context.Context, tell func(history.Event)) error {
	tell(history.Event{Kind: history.Healed, Name: f.Name})
	if err := f.heal(ctx); err != nil {
		return fmt.Errorf("heal %s: %w", f.Name, err)
	}
	return nil
}

// Then returns the fault with something to be done as soon as it is injected, before anybody looks
// whether it bites. That is for what has to happen in the moment before nodes have noticed it.
func (f Fault) Then(do func()) Fault {
	inject := f.inject
	f.inject = func(ctx context.Context) error {
		err := inject(ctx)
		if err == nil {
			do()
		}
		return err
	}
	return f
}

// Heal takes the fault back and returns when it is gone.
func (f Fault) Heal(ctx context.Context, h *history.Cell) error {
	if err := f.End(ctx, h.Append); err != nil {
		return err
	}
	saw, err := f.await(ctx, gone)
	if err != nil {
		return fmt.Errorf("%s does not go away: %w", f.Name, err)
	}
	h.Append(history.Event{Kind: history.Gone, Name: f.Name, Text: saw})
	return nil
}

// await looks until the probe says want.
func (f Fault) await(ctx context.Context, want feel) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, f.within)
	defer cancel()
	tick := time.NewTicker(probeEvery)
	defer tick.Stop()
	saw := "nothing"
	for {
		felt, now := f.probe(ctx)
		if felt == want && ctx.Err() == nil {
			return now, nil
		}
		if ctx.Err() == nil {
			saw = now // and not what the context's end looks like
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return "", fmt.Errorf("%w (last seen: %s)", ctx.Err(), saw)
		}
	}
}
