package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

const (
	// handOverWithin bounds a request to hand a shard over, which may reach a node that is frozen.
	handOverWithin = 3 * time.Second
	// stopWithin bounds an orderly stop of a node.
	stopWithin = 25 * time.Second
	// wholeWithin is how long an "empty" waits until all replicas are whole; after that it is left out.
	wholeWithin = 5 * time.Second
	// rebuiltWithin bounds how long an emptied node may take until it has everything again.
	rebuiltWithin = 60 * time.Second
)

// striker does to a cluster what a schedule says.
type striker struct {
	cluster *cluster.Cluster
	// tell adds an event to every client's history.
	tell func(history.Event)
	// fail takes complaints about the cluster, and about faults that could not be injected or healed.
	fail func(error)

	start time.Time
	// rebuilding is held for reading by faults that take a node away. It is held for writing from
	// the moment a disk is emptied until its node has everything again.
	rebuilding sync.RWMutex

	mu    sync.Mutex // guards held
	held  map[string]bool
	freed chan struct{} // closed and replaced whenever something is let go
}

// run returns when every fault has been healed.
func (x *striker) run(ctx context.Context, s Schedule) {
	x.start, x.held, x.freed = time.Now(), map[string]bool{}, make(chan struct{})
	var wg sync.WaitGroup
	for _, f := range s.Faults {
		wg.Go(func() {
			if err := x.strike(ctx, f); err != nil && ctx.Err() == nil {
				x.fail(err)
			}
		})
	}
	wg.Wait()
}

// strike waits for a fault's time, injects it, lets it last and heals it.
func (x *striker) strike(ctx context.Context, f Fault) error {
	k, a, b, err := read(f.Fault)
	if err != nil {
		return err
	}
	if err := x.until(ctx, f.At); err != nil {
		return err
	}
	switch {
	case k == handOver:
		ctx, cancel := context.WithTimeout(ctx, handOverWithin)
		defer cancel()
		err := x.cluster.Transfer(ctx, a, b)
		x.remark("%s: error %v", f.Fault, err) // a leader may refuse, or be gone
		return nil
	case k == empty:
		x.rebuilding.Lock()
		defer x.rebuilding.Unlock()
	case k.away:
		x.rebuilding.RLock()
		defer x.rebuilding.RUnlock()
	}
	needs := k.holds(a, b)
	if err := x.hold(ctx, needs); err != nil {
		return err
	}
	err = x.inflict(ctx, f, k, a, b)
	x.free(needs)
	if k == empty {
		return errors.Join(err, x.rebuilt(ctx, a))
	}
	return err
}

// inflict injects a fault that nothing stands in the way of, lets it last until its time is over, and heals it.
func (x *striker) inflict(ctx context.Context, f Fault, k *kind, a, b int) error {
	if time.Since(x.start).Seconds() >= f.end() {
		x.remark("%s is left out: what was before it took too long", f.Fault)
		return nil
	}
	if k == empty {
		if err := await(ctx, wholeWithin, x.cluster.Healthy); err != nil {
			x.remark("%s is left out: a replica lacks something: %v", f.Fault, err)
			return nil
		}
	}
	fault := k.make(x.cluster, a, b)
	begin, cancel := context.WithTimeout(ctx, stopWithin)
	err := fault.Begin(begin, x.tell)
	cancel()
	if err != nil && x.cluster.Running(a) && k.away {
		err = errors.Join(err, x.cluster.Kill(ctx, a)) // so that it can be started
	}
	feel, stop := context.WithCancel(ctx)
	felt := make(chan struct{})
	go func() {
		defer close(felt)
		if err := fault.Felt(feel, x.tell); err != nil {
			x.remark("not seen to bite: %v", err) // other faults may hide it, and short ones are over first
		}
	}()
	late := x.until(ctx, f.end())
	stop()
	<-felt
	return errors.Join(err, late, fault.End(ctx, x.tell))
}

// rebuilt waits until an emptied node has everything again.
func (x *striker) rebuilt(ctx context.Context, node int) error {
	begun := time.Now()
	if err := await(ctx, rebuiltWithin, x.cluster.Healthy); err != nil {
		return fmt.Errorf("not rebuilt: node %d, whose disk was emptied, or the cluster around it: %w", node, err)
	}
	x.remark("node %d was rebuilt within %v", node, time.Since(begun).Round(time.Millisecond))
	return nil
}

// until waits for a moment, in seconds since the start.
func (x *striker) until(ctx context.Context, seconds float64) error {
	return scenario.Hold(ctx, time.Until(x.start.Add(time.Duration(seconds*float64(time.Second)))))
}

// hold waits until nobody else holds any of these, and takes them all.
func (x *striker) hold(ctx context.Context, names []string) error {
	for {
		x.mu.Lock()
		freed := x.freed
		if !slices.ContainsFunc(names, func(n string) bool { return x.held[n] }) {
			for _, n := range names {
				x.held[n] = true
			}
			x.mu.Unlock()
			return nil
		}
		x.mu.Unlock()
		select {
		case <-freed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (x *striker) free(names []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, n := range names {
		delete(x.held, n)
	}
	close(x.freed)
	x.freed = make(chan struct{})
}

func (x *striker) remark(format string, args ...any) {
	x.tell(history.Event{Kind: history.Remark, Text: fmt.Sprintf(format, args...)})
}

// lookEvery is the pause between two looks of await.
const lookEvery = 50 * time.Millisecond

// await calls look until it finds nothing to complain of, for so long at the most.
func await(ctx context.Context, within time.Duration, look func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return scenario.Every(ctx, lookEvery, func() error { return look(ctx) })
}
