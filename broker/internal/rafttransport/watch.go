package rafttransport

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// errMoved ends a connection in whose place there is another.
var errMoved = errors.New("replaced by a connection on another path")

const (
	// relayAfter is how long the direct path must have failed before a node goes through another
	// one. A connection that was reset is mostly there again by then.
	relayAfter = 250 * time.Millisecond
	// headStart is by how much the direct path is tried sooner than others, however long it has
	// failed. A peer that was restarted is there for all at the same time.
	headStart = 50 * time.Millisecond
	// askAgain is the pause before other nodes are asked once more while the direct path is
	// still being tried.
	askAgain = 100 * time.Millisecond
	// steady is for how long a direct connection must last before the path counts as mended.
	steady = time.Minute
	// secondChance is how much longer a silent connection has when the peer answers on a new
	// one on the same path.
	secondChance = 100 * time.Millisecond
	// returnMax bounds the pause between two attempts to return to a direct path.
	returnMax = 5 * time.Second
)

// patience is how much longer to try the direct path alone.
func (l *link) patience() time.Duration {
	if !l.mux.cfg.Relay {
		return 0
	}
	return max(0, relayAfter-time.Duration(l.mux.nanos()-l.heard))
}

// watch looks for a better connection than cl. That is any when cl has fallen silent, and a direct
// one while cl goes through another node. It returns the one that has taken cl's place, or nil when
// ctx ends.
func (l *link) watch(ctx context.Context, cl *client) *client {
	pause := l.mux.cfg.RedialMax << min(l.relapses, 7)
	longest := max(pause, returnMax)
	back := time.NewTimer(pause)
	defer back.Stop()
	if cl.via == nil {
		back.Stop()
	}
	for {
		var next *client
		select {
		case <-ctx.Done():
			return nil
		case <-cl.doubted:
			next = l.replace(ctx, cl)
		case <-l.kick: // sent only to links that have no direct connection
			if cl.via != nil {
				next = l.resume(ctx, cl)
			}
		case <-back.C:
			next = l.resume(ctx, cl)
			pause = min(2*pause, longest)
			back.Reset(time.Duration(float64(pause) * (0.5 + l.mux.cfg.Jitter())))
		}
		if next != nil {
			l.begin(next)
			cl.kill(errMoved)
			return next
		}
	}
}

// resume tries the direct path once, unless cl is sending a snapshot: that would have to begin
// again.
func (l *link) resume(ctx context.Context, cl *client) *client {
	if cl.sendsSnapshot() {
		return nil
	}
	next, err := l.direct(ctx)
	if err != nil {
		if ctx.Err() == nil {
			l.log.Debug("still no direct path to peer", "err", err)
		}
		return nil
	}
	next.returned = true
	l.log.Info("the direct path to peer works again")
	return next
}

// replace looks for another connection while cl is silent. It returns nil if cl was heard
// again first, or if there is no other.
func (l *link) replace(ctx context.Context, cl *client) *client {
	const look = 10 * time.Millisecond
	heard := func() bool { return !cl.doubt(l.mux.nanos()) }
	if heard() {
		return nil
	}
	silent := fmt.Errorf("nothing heard for %v", cl.silent().Round(time.Millisecond))
	if cl.via != nil {
		l.turn++
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	found := make(chan *client, 1)
	go func() {
		next, err := l.connect(ctx, 0)
		if err != nil && ctx.Err() == nil {
			l.log.Debug("peer is silent, and there is no other path to it", "err", err)
		}
		found <- next
	}()
	tick := time.NewTicker(look)
	defer tick.Stop()
	for {
		select {
		case next := <-found:
			if next == nil {
				return nil
			}
			// Where the direct path works, the silent connection may as well, a moment later.
			for end := l.mux.nanos() + int64(secondChance); next.via == nil && !heard() && l.mux.nanos() < end; {
				<-tick.C
			}
			if heard() {
				next.drop()
				return nil
			}
			l.tell(next, silent)
			return next
		case <-tick.C:
			if heard() {
				stop() // what is found by then is dropped above
			}
		}
	}
}
