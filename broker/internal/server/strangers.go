package server

import (
	"context"
	"maps"
	"sync"
	"time"

	"lockstep/broker/internal/login"
)

// Every try to log in costs the node some work, the most of it the TLS handshake. So an address
// from which logins fail again and again gets them one after the other, with pauses. It may have a
// few connections that have not logged in. More are closed at once. Clients that have logged in are
// not touched, and who tries again with the right password gets his turn.

const (
	// mostStrangers is how many connections an address may have that have not logged in, while it guesses.
	mostStrangers = 20
	// betweenStrangers is the time from one of them to the next.
	betweenStrangers = 25 * time.Millisecond
	// manyHosts is how many addresses are remembered before those go that do nothing any more.
	manyHosts = 1000
)

// strangers are connections whose clients the node does not know yet, by their address. The zero value has none.
type strangers struct {
	mu    sync.Mutex // guards the following
	hosts map[string]*strange
	swept time.Time // when idle hosts were last looked for
}

type strange struct {
	connections int
	guesses     login.Guesses
	newest      time.Time // when a connection was last let in
}

// idle reports whether nothing is to be remembered.
func (s *strange) idle(now time.Time) bool {
	return s.connections == 0 && s.guesses.Over(now)
}

// enter counts a new connection. It returns false if its address guesses, and is not to have another one yet.
func (s *strangers) enter(host string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.hosts) > manyHosts && now.Sub(s.swept) > time.Second {
		s.swept = now
		maps.DeleteFunc(s.hosts, func(_ string, h *strange) bool { return h.idle(now) })
	}
	h := s.hosts[host]
	if h == nil {
		if s.hosts == nil {
			s.hosts = map[string]*strange{}
		}
		h = &strange{}
		s.hosts[host] = h
	}
	if h.guesses.Many(now) && (h.connections >= mostStrangers || now.Sub(h.newest) < betweenStrangers) {
		return false
	}
	h.newest = now
	h.connections++
	return true
}

// leave takes back what enter has counted: the client is known now, or it has failed.
func (s *strangers) leave(host string, known bool, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.hosts[host]
	if h.connections--; !known {
		h.guesses.Add(now)
	}
	if h.idle(now) {
		delete(s.hosts, host)
	}
}

// meet reports whether a connection may go on. On listeners without TLS and logins nobody is a stranger.
func (s *Server) meet(on listener, host string) (stranger, welcome bool) {
	if on.tls == nil && !on.sasl {
		return false, true
	}
	if s.strangers.enter(host, time.Now()) {
		return true, true
	}
	err := wrongSettings{why: "connections were refused: logins from their address fail again and again"}
	s.Log.Log(context.Background(), s.levelOf(err, host), err.why, "listener", on.kind.String(), "host", host)
	return false, false
}

// met says that the node knows the client from here on, or that its login has failed. Only the first call counts.
func (c *conn) met(known bool) {
	if c.stranger {
		c.stranger = false
		c.server.strangers.leave(c.host, known, time.Now())
	}
}
