// Package linktest has links for tests that can be cut, silenced and slowed down.
package linktest

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Proxy forwards TCP connections to an address. Each direction has a Gate.
type Proxy struct {
	Forth Gate // from the dialler to the target
	Back  Gate

	target   string
	listener net.Listener
	all      sync.WaitGroup
	cut      atomic.Bool // new connections are reset

	mu    sync.Mutex // guards conns
	conns map[net.Conn]bool
}

// Gate lets bytes pass in one direction.
type Gate struct {
	mu   sync.Mutex // guards the following
	cond *sync.Cond
	shut bool
	slow time.Duration
}

// New returns a proxy for target that ends with the test.
func New(t testing.TB, target string) *Proxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{target: target, listener: l, conns: map[net.Conn]bool{}}
	p.Forth.cond, p.Back.cond = sync.NewCond(&p.Forth.mu), sync.NewCond(&p.Back.mu)
	p.all.Go(p.accept)
	t.Cleanup(func() {
		_ = l.Close()
		p.Heal()
		p.Sever()
		p.all.Wait()
	})
	return p
}

// Addr is where the proxy listens.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// Connections is how many connections the proxy forwards.
func (p *Proxy) Connections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns) / 2
}

// Silence shuts both directions. Connections stay, and nobody is told.
func (p *Proxy) Silence() { p.Forth.Shut(); p.Back.Shut() }

// Sever breaks the connections there are, and all that come until Heal.
func (p *Proxy) Sever() { p.cut.Store(true); p.Reset() }

// Heal takes everything back but the slowness of a gate.
func (p *Proxy) Heal() { p.cut.Store(false); p.Forth.set(false); p.Back.set(false) }

// Reset breaks the connections there are.
func (p *Proxy) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		_ = c.Close()
	}
}

// Shut holds bytes where they are, as on a link that loses every packet, until Heal.
func (g *Gate) Shut() { g.set(true) }

// Slow has every 64 KiB or less wait for a time.
func (g *Gate) Slow(by time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.slow = by
}

func (g *Gate) set(shut bool) {
	g.mu.Lock()
	g.shut = shut
	g.mu.Unlock()
	g.cond.Broadcast()
}

func (g *Gate) pass() {
	g.mu.Lock()
	for g.shut {
		g.cond.Wait()
	}
	slow := g.slow
	g.mu.Unlock()
	time.Sleep(slow)
}

func (p *Proxy) accept() {
	for {
		near, err := p.listener.Accept()
		if err != nil {
			return
		}
		far, err := net.Dial("tcp", p.target)
		if err != nil {
			_ = near.Close()
			continue
		}
		p.mu.Lock()
		p.conns[near], p.conns[far] = true, true
		p.mu.Unlock()
		if p.cut.Load() {
			p.Reset()
		}
		p.all.Go(func() { p.copy(far, near, &p.Forth) })
		p.all.Go(func() { p.copy(near, far, &p.Back) })
	}
}

func (p *Proxy) copy(to, from net.Conn, g *Gate) {
	defer func() {
		_, _ = to.Close(), from.Close()
		p.mu.Lock()
		delete(p.conns, to)
		delete(p.conns, from)
		p.mu.Unlock()
	}()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		g.pass()
		if n > 0 {
			if _, err := to.Write(buf[:n]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}
