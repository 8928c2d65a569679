package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/api"
	"lockstep/broker/internal/certs"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/login"
	"lockstep/broker/internal/metrics"
)

const (
	// drainTime bounds how long answers may take to get out when the server
	// stops.
	drainTime = 5 * time.Second
	// acceptPause is how long a listener rests after a failed accept (the
	// process is out of file descriptors, mostly).
	acceptPause = 100 * time.Millisecond
	// fullPause is the time from one complaint about too many connections to the next.
	fullPause = 10 * time.Second
)

// Handler answers requests; api.API does.
type Handler interface {
	// Start begins to answer a request and returns how to wait for the answer.
	// It is called in the order of a connection's requests and does not block. The
	// request's deadline counts from req.Arrived.
	// On an error the connection is closed.
	Start(ctx context.Context, req *api.Request) (api.Wait, error)
}

// Options is what a Server works with; nothing but Certs and Users may be nil.
type Options struct {
	API     Handler
	Config  *config.Config
	Metrics *metrics.Metrics
	Log     *slog.Logger
	// Users are for listeners whose clients log in; nil when there are none.
	Users Users
	// Certs are for listeners that speak TLS; nil when there are none.
	Certs *certs.Store
	// Quotas returns what clients are limited to; nil when nobody ever is.
	Quotas func() *access.Quotas
	// MostConnections is how many there may be at once, of all listeners; 0: as many as come.
	MostConnections int
}

// Server owns the listeners and every connection accepted on them.
type Server struct {
	Options
	memory    budgets
	rates     *rates
	listeners []listener // filled by Listen
	// stalledAfter, handshakeTime and loginTime, but in tests
	patience, handshakeTime, loginTime time.Duration
	passwords                          *login.Passwords
	tokens                             *login.Tokens // nil where nobody logs in by one
	rules                              certs.Rules   // set by Listen
	strangers                          strangers

	mu      sync.Mutex           // guards the following
	conns   map[*conn]struct{}   // nil once the server stops
	full    time.Time            // when that was last logged
	hosts   map[string]int       // connections of each address, if they are limited
	crowded time.Time            // when that was last logged
	wrong   map[string]time.Time // when a host's wrong settings were last logged
	done    sync.WaitGroup       // one for each of conns
}

// listener is one of the server's, open.
type listener struct {
	net.Listener
	kind     api.Listener
	name     string
	protocol string
	tls      *tls.Config // nil: clients speak no TLS
	sasl     bool        // clients log in
}

// New returns a server that does not listen yet.
func New(o Options) *Server {
	if o.Quotas == nil {
		o.Quotas = func() *access.Quotas { return nil }
	}
	s := &Server{Options: o, memory: newBudgets(cmp.Or(o.Config.RequestMemory, int64(o.Config.MaxRequestBytes)), o.Config.Memory), patience: stalledAfter, handshakeTime: handshakeTime, loginTime: loginTime, passwords: login.NewPasswords(), conns: map[*conn]struct{}{}, rates: newRates(), hosts: map[string]int{}, wrong: map[string]time.Time{}}
	if c := o.Config; c.TokenKeys != "" {
		s.tokens = login.NewTokens(c.TokenKeys, c.TokenIssuer, c.TokenAudience)
	}
	o.Metrics.RequestMemory(s.memory.used, s.memory.all)
	for _, quota := range []access.Limit{access.ProducerRate, access.ConsumerRate, access.RequestShare} {
		o.Metrics.Throttled.WithLabelValues(quota.String()) // it is there before anybody has to wait
	}
	return s
}

// Listen opens the listeners the configuration names. Its error names the
// setting and the address.
func (s *Server) Listen() (err error) {
	if s.rules, err = certs.ParseRules(s.Config.PrincipalRules); err != nil {
		return err
	}
	normal, err := s.Config.Listeners()
	if err != nil {
		return err
	}
	local, err := s.Config.LocalListeners()
	if err != nil {
		return err
	}
	err = s.listen(api.Normal, "LOCKSTEP_LISTENERS", normal)
	if err == nil {
		err = s.listen(api.Local, "LOCKSTEP_LOCAL_LISTENERS", local)
	}
	if err != nil {
		s.closeListeners()
	}
	return err
}

func (s *Server) listen(kind api.Listener, setting string, all []config.Listener) error {
	for _, l := range all {
		ln, err := net.Listen("tcp", l.Address)
		if errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("%s: address %s is taken by another process; stop it or choose another port", setting, l.Address)
		}
		if err != nil {
			return fmt.Errorf("%s: listen on %s: %w", setting, l.Address, err)
		}
		on := listener{Listener: ln, kind: kind, name: l.Name, protocol: cmp.Or(l.Protocol, "PLAINTEXT"), sasl: l.SASL()}
		switch {
		case l.TLS() && l.SASL(): // as Kafka: who logs in needs no certificate
			on.tls = s.Certs.Server(tls.NoClientCert)
		case l.TLS():
			on.tls = s.Certs.Server(clientAuth[s.Config.ClientAuth])
		}
		s.listeners = append(s.listeners, on)
	}
	return nil
}

// Addr is the address that the first listener of a kind is bound to; nil when there is none.
func (s *Server) Addr(kind api.Listener) net.Addr {
	for _, ln := range s.listeners {
		if ln.kind == kind {
			return ln.Addr()
		}
	}
	return nil
}

// Run serves until ctx ends, then stops gracefully: see the package's comment.
// Listen comes first.
func (s *Server) Run(ctx context.Context) error {
	life := newLifetimes()
	defer life.end()
	var accepting sync.WaitGroup
	for _, ln := range s.listeners {
		accepting.Go(func() { s.accept(ctx, life, ln) })
	}
	if s.Users != nil {
		accepting.Go(func() { s.Users.WatchUsers(ctx, s.endDeleted) })
	}
	if s.tokens != nil {
		accepting.Go(func() {
			if err := s.tokens.Look(ctx); err != nil && ctx.Err() == nil {
				s.Log.Error("nobody can log in by a token now", "err", err)
			}
		})
	}
	<-ctx.Done()
	s.closeListeners()
	accepting.Wait()
	s.stop(life)
	return nil
}

// Close gives the listeners back without having served.
func (s *Server) Close() { s.closeListeners() }

func (s *Server) closeListeners() {
	for _, ln := range s.listeners {
		ln.Close()
	}
}

// accept serves connections of one listener until it is closed.
func (s *Server) accept(ctx context.Context, life *lifetimes, ln listener) {
	for {
		nc, err := ln.Accept()
		switch {
		case err == nil:
			s.serve(life, ln, nc)
		case ctx.Err() != nil || errors.Is(err, net.ErrClosed):
			return
		default:
			s.Log.Error("accept failed", "listener", ln.name, "address", ln.Addr(), "err", err)
			select {
			case <-time.After(acceptPause):
			case <-ctx.Done():
				return
			}
		}
	}
}

// serve starts the goroutines of a new connection.
func (s *Server) serve(life *lifetimes, on listener, nc net.Conn) {
	host := hostOf(nc)
	stranger, welcome := s.meet(on, host)
	if !welcome {
		nc.Close()
		return
	}
	if n := unsent(s.Config.Memory); n > 0 {
		boundUnsent(nc, n)
	}
	c := newConn(s, life, on, nc, host)
	c.stranger = stranger
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns == nil || s.refuse(nc) || !s.enter(c.host) {
		c.met(true) // it has not failed
		c.life.end()
		nc.Close()
		return
	}
	s.conns[c] = struct{}{}
	gauge := s.Metrics.Connections.WithLabelValues(on.kind.String())
	gauge.Inc()
	s.done.Go(func() {
		c.run()
		s.mu.Lock()
		delete(s.conns, c)
		s.leave(c.host)
		s.mu.Unlock()
		gauge.Dec()
	})
}

// refuse reports whether there are as many connections as there may be. Called with mu held.
func (s *Server) refuse(nc net.Conn) bool {
	if s.MostConnections == 0 || len(s.conns) < s.MostConnections {
		return false
	}
	if now := time.Now(); now.Sub(s.full) > fullPause {
		s.full = now
		s.Log.Warn("a connection was refused: there are as many as the limits of open files (ulimit -n) and of memory leave room for; raise them",
			"connections", len(s.conns), "client", nc.RemoteAddr())
	}
	return true
}

// stop ends every connection, gently until drainTime is over.
func (s *Server) stop(life *lifetimes) {
	s.mu.Lock()
	for c := range s.conns {
		c.stopReading()
	}
	s.conns = nil
	s.mu.Unlock()
	life.release()

	drained := make(chan struct{})
	go func() {
		s.done.Wait()
		close(drained)
	}()
	timer := time.NewTimer(drainTime)
	defer timer.Stop()
	select {
	case <-drained:
	case <-timer.C:
		s.Log.Warn("stopping with answers unsent", "waited", drainTime)
		life.end()
		<-drained
	}
}

// Dispatch answers a request that another node forwards, given and answered as
// header and body without length prefixes. from is who has sent it there. It blocks as long as the request
// does; the answer to a request that has none is empty.
func (s *Server) Dispatch(ctx context.Context, from api.Caller, raw []byte) ([]byte, error) {
	req, err := api.ParseRequest(raw, s.memory.largest)
	if err != nil {
		return nil, err
	}
	req.Listener, req.ListenerName, req.Gone = api.Peer, from.Listener, ctx.Done()
	req.Principal, req.Host, req.Forwarded = from.Principal, from.Host, from.Connection
	wait, err := s.API.Start(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := wait()
	if resp == nil {
		return nil, ctx.Err()
	}
	return api.AppendResponse(nil, req, resp), nil
}

// lifetimes are the two contexts of everything the server runs: parked ends
// first, to release requests that wait for something to happen; gone when
// there is no sending any more.
type lifetimes struct {
	parked, gone context.Context
	release, end context.CancelFunc
}

func newLifetimes() *lifetimes {
	l := &lifetimes{}
	l.gone, l.end = context.WithCancel(context.Background())
	l.parked, l.release = context.WithCancel(l.gone)
	return l
}

// child returns the lifetimes of one connection of l.
func (l *lifetimes) child() *lifetimes {
	c := &lifetimes{}
	var end context.CancelFunc
	c.gone, end = context.WithCancel(l.gone)
	c.parked, c.release = context.WithCancel(l.parked)
	c.end = func() { end(); c.release() }
	return c
}
