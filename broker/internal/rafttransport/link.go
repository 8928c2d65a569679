package rafttransport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// link keeps one connection to a peer alive. It looks for another whenever that ends, and for
// a better one while it lasts (watch.go).
type link struct {
	mux  *Mux
	peer *peer
	lane lane
	log  *slog.Logger
	kick chan struct{} // capacity 1: the peer has just called, try now

	current atomic.Pointer[client]

	// Of run, and of what it waits for.
	failures int   // attempts since the last connection that lasted
	heard    int64 // Mux.nanos: until then the direct path carried, or nobody had tried it
	turn     int   // position in Mux.order of the node to go through next
	relapses int   // so often the direct path was taken again and failed soon after

	mu      sync.Mutex // guards the following
	changed chan struct{}
	lastErr error
}

func newLink(m *Mux, p *peer, l lane) *link {
	return &link{mux: m, peer: p, lane: l, kick: make(chan struct{}, 1), changed: make(chan struct{}),
		log: m.log.With("peer", p.id, "address", p.address, "lane", l.String()), lastErr: errors.New("not yet dialled")}
}

// get returns the usable connection, or nil.
func (l *link) get() *client { return l.current.Load() }

// set publishes a new connection, or with nil the reason why there is none.
func (l *link) set(cl *client, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.lastErr = err
	}
	l.current.Store(cl)
	close(l.changed)
	l.changed = make(chan struct{})
}

// wait returns the connection as soon as there is one, at most after d, and nil
// when stop is closed first.
func (l *link) wait(d time.Duration, stop <-chan struct{}) *client {
	if cl := l.get(); cl != nil || d <= 0 {
		return cl
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	for {
		l.mu.Lock()
		changed, cl := l.changed, l.get()
		l.mu.Unlock()
		if cl != nil {
			return cl
		}
		select {
		case <-changed:
		case <-timer.C:
			return nil
		case <-stop:
			return nil
		}
	}
}

// unreachable is the error of a request that found no connection.
func (l *link) unreachable() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Errorf("node %d at %s: %w: %w", l.peer.id, l.peer.address, ErrUnreachable, l.lastErr)
}

// run dials and redials until ctx ends.
func (l *link) run(ctx context.Context) {
	l.heard = l.mux.nanos()
	for ctx.Err() == nil {
		for cl := l.find(ctx); cl != nil; {
			cl = l.serve(ctx, cl)
		}
	}
}

// find returns a new connection; nil when an attempt has failed and its pause is over.
func (l *link) find(ctx context.Context) *client {
	cl, err := l.connect(ctx, l.patience())
	if err == nil {
		l.begin(cl)
		l.tell(cl, nil)
		return cl
	}
	l.set(nil, err)
	if l.failures > refusedPause && !errors.Is(err, errRefused) {
		l.failures = 0
	}
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, errRefused):
		l.log.Error("peer refused the connection", "err", err)
		l.failures = max(l.failures, refusedPause)
	case l.failures == 0:
		l.log.Warn("cannot connect to peer, will keep trying", "err", err)
	default:
		l.log.Debug("cannot connect to peer", "err", err, "attempt", l.failures+1)
	}
	l.pause(ctx)
	return nil
}

// tell logs the path of a new connection. lost is why the last one was given up, if that was
// not said before.
func (l *link) tell(cl *client, lost error) {
	why := cl.instead
	if lost != nil {
		why = append(pathErrors{lost}, why...)
	}
	switch {
	case cl.via != nil:
		l.log.Warn("connected to peer through another node: check the network from this node to the peer's address", "through", cl.via.id, "err", why)
	case lost != nil:
		l.log.Warn("connected to peer again", "err", lost)
	default:
		_, encrypted := cl.nc.(secured)
		l.log.Info("connected to peer", "tls", encrypted)
	}
}

// refusedPause stands for so many failures that both sides would rather not log the next one soon.
// The peer is there, but the addresses or versions do not fit.
const refusedPause = 1 << 30

// pause waits before the next attempt: doubling, capped, spread by half either
// way, and cut short when the peer calls.
func (l *link) pause(ctx context.Context) {
	cfg := &l.mux.cfg
	d := cfg.RedialMax
	switch {
	case l.failures >= refusedPause:
		d *= 20
	case l.failures < 16:
		d = min(d, cfg.RedialMin<<l.failures)
	}
	l.failures++
	d = time.Duration(float64(d) * (0.5 + cfg.Jitter()))
	if left := l.patience(); left > 0 {
		d = min(d, left) // then it is time to go through another node
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-l.kick:
	case <-ctx.Done():
	}
}

func (l *link) wake() {
	select {
	case l.kick <- struct{}{}:
	default:
	}
}

// begin makes cl the link's connection. The peer takes it for one when it has heard the ping
// (accept.go).
func (l *link) begin(cl *client) {
	cl.written = make(chan struct{})
	go func() { defer close(cl.written); cl.writeLoop() }()
	cl.began = l.mux.nanos()
	cl.ping(cl.began)
	l.peer.connects.Add(1)
	l.peer.opened()
	l.set(cl, nil)
}

// serve runs an established connection until it ends, and returns the one that has taken its
// place, if any.
func (l *link) serve(ctx context.Context, cl *client) (next *client) {
	stop := context.AfterFunc(ctx, func() { cl.kill(ErrClosed) })
	watching, enough := context.WithCancel(ctx)
	successor := make(chan *client, 1)
	go func() { successor <- l.watch(watching, cl) }()

	err := cl.readLoop()
	cl.kill(err) // keeps an earlier cause, such as the peer's silence
	stop()
	enough()
	if next = <-successor; next == nil {
		l.set(nil, cl.cause)
	}
	l.peer.ended(l.mux.cfg.Now())
	cl.failAll(fmt.Errorf("node %d at %s: %w: %w", l.peer.id, l.peer.address, ErrUnreachable, cl.cause))
	<-cl.written
	l.learn(cl)
	if next == nil && ctx.Err() == nil {
		l.log.Warn("connection to peer lost", "err", cl.cause)
		l.pause(ctx)
	}
	return next
}

// learn notes what the end of a connection says of the paths.
func (l *link) learn(cl *client) {
	lasted := time.Duration(l.mux.nanos() - cl.began)
	if lasted > l.mux.cfg.RedialMax {
		l.failures = 0
	}
	if cl.via != nil {
		l.heard = 0 // the direct path did not carry before, either
		l.turn++
		return
	}
	l.heard = cl.lastRecv.Load()
	switch {
	case lasted > steady:
		l.relapses = 0
	case cl.returned:
		l.relapses++
	}
}
