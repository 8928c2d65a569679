package rafttransport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

var (
	// errRefused marks an answer that no retry will change by itself.
	errRefused = errors.New("refused")
	// errOlder marks a peer that knows the oldest version of the protocol only.
	errOlder = errors.New("an older version of the protocol")
	// errDial marks an address that nobody answers at.
	errDial = errors.New("dialling")
)

// misfitError says why a peer refuses this node as a member of its cluster (misfit.go).
type misfitError struct{ error }

func (e misfitError) Unwrap() error { return e.error }

// connect looks for a path to the peer, and returns the first connection that is greeted on one.
// The direct path has patience to itself, if it does not fail before; when that is over already, a
// head start. Then other nodes are asked as well, and asked again for as long as the direct path
// neither works nor fails. One of them may just have lost its own path to the peer.
func (l *link) connect(ctx context.Context, patience time.Duration) (*client, error) {
	type outcome struct {
		cl     *client
		err    error
		direct bool
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make(chan outcome, 2)
	trying := 0
	try := func(path func(context.Context) (*client, error), direct bool) {
		trying++
		go func() { cl, err := path(ctx); outcomes <- outcome{cl, err, direct} }()
	}
	try(l.direct, true)
	late := time.NewTimer(max(patience, headStart))
	defer late.Stop()
	others := l.mux.cfg.Relay && len(l.mux.order) > 1 // may be asked, and are not being asked
	var straight, around error                        // why a path was not taken, the last time
	for trying > 0 {
		select {
		case <-late.C:
			if others {
				others = false
				try(l.through, false)
			}
		case o := <-outcomes:
			trying--
			switch {
			case o.err == nil:
				o.cl.instead = whyNot(straight, around)
				cancel()
				for ; trying > 0; trying-- {
					if second := <-outcomes; second.err == nil {
						second.cl.drop()
					}
				}
				return o.cl, nil
			case !o.direct:
				around = o.err
				others = true
				late.Reset(askAgain)
			default:
				straight = o.err
				if others && patience == 0 {
					others = false
					try(l.through, false)
				}
			}
		}
	}
	failed := whyNot(straight, around)
	if errors.Is(failed, errDial) && !errors.As(failed, new(misfitError)) {
		l.peer.refuses(0, nil) // who cannot be reached refuses nothing
	}
	return nil, failed
}

// direct connects to the peer's own address.
func (l *link) direct(ctx context.Context) (*client, error) { return l.greeted(ctx, nil) }

// greeting is how the nodes on a path are greeted.
type greeting struct {
	version uint16
	plain   []*peer // they speak no TLS
}

// otherwise reports whether an attempt that has failed is worth another one, and changes the greeting for that.
func (g *greeting) otherwise(err error) bool {
	var plain plainError
	switch {
	case errors.Is(err, errOlder) && g.version > oldestVersion:
		g.version = oldestVersion
	case errors.As(err, &plain) && !slices.Contains(g.plain, plain.node):
		g.plain = append(g.plain, plain.node)
	default:
		return false
	}
	return true
}

// greeted connects on one path, directly or through via, and exchanges hellos. It greets in the
// newest version, and once more in the oldest if the peer knows no other. Nodes that speak no TLS
// are dialled again without, if they may be.
func (l *link) greeted(ctx context.Context, via *peer) (*client, error) {
	how := greeting{version: protocolVersion}
	for {
		cl, err := l.attempt(ctx, via, how)
		if err == nil || !how.otherwise(err) {
			return cl, err
		}
	}
}

// attempt dials once and greets as how says.
func (l *link) attempt(ctx context.Context, via *peer, how greeting) (*client, error) {
	m, first := l.mux, l.peer
	if via != nil {
		first = via
	}
	dialCtx, cancel := context.WithTimeout(ctx, m.cfg.DialTimeout)
	defer cancel()
	dialled, err := m.cfg.Dial(dialCtx, first.address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDial, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = dialled.Close() })
	defer stop()
	nc, err := m.secure(ctx, dialled, first, how)
	if err == nil && via != nil {
		if err = l.askFor(nc, via); err == nil {
			nc, err = m.secure(ctx, nc, l.peer, how)
		}
	}
	begun := m.nanos()
	if err == nil {
		err = l.greet(nc, how.version)
	}
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	cl := &client{pending: make(map[uint64]*call), doubted: make(chan struct{}, 1), via: via}
	cl.wire.init(m, l.peer, l.lane, nc)
	cl.version = how.version
	cl.slowest.Store(m.nanos() - begun)
	return cl, nil
}

// greet says hello to the peer, and judges its answer.
func (l *link) greet(nc net.Conn, version uint16) error {
	m := l.mux
	ask := m.hello(l.lane, helloAsk, l.peer.id)
	ask.version = version
	answer, err := m.exchange(nc, ask.encode(), l.peer.id)
	if err != nil {
		return err
	}
	switch answer.status {
	case helloCluster, helloShards, helloTwin:
		err := misfitError{describe(answer.status, ask, answer)}
		l.peer.refuses(m.nanos(), err)
		if answer.status == helloTwin { // perhaps a predecessor, whose connection will soon have ended
			return err
		}
		return fmt.Errorf("%w: %w", errRefused, err)
	case helloOK:
		l.peer.refuses(0, nil)
	case helloVersion:
		return m.otherVersion(version, answer)
	default:
		return fmt.Errorf("%w: node %d %v", errRefused, answer.sender, answer.status)
	}
	return nc.SetDeadline(time.Time{})
}

// exchange sends a hello to a node and returns its answer.
func (m *Mux) exchange(nc net.Conn, ask []byte, node int32) (hello, error) {
	if err := nc.SetDeadline(time.Now().Add(m.cfg.DialTimeout)); err != nil {
		return hello{}, fmt.Errorf("saying hello: %w", err)
	}
	if _, err := nc.Write(ask); err != nil {
		return hello{}, fmt.Errorf("saying hello: %w", err)
	}
	raw := make([]byte, helloLen)
	if _, err := io.ReadFull(nc, raw); err != nil {
		return hello{}, fmt.Errorf("waiting for the hello of node %d: %w", node, err)
	}
	answer, err := decodeHello(raw)
	if err != nil {
		return hello{}, fmt.Errorf("reading the hello of node %d: %w", node, err)
	}
	if answer.sender != node {
		return hello{}, fmt.Errorf("%w: node %d expected, but node %d answers there", errRefused, node, answer.sender)
	}
	return answer, nil
}

// otherVersion returns what follows from a peer's refusal to speak the version that this
// node has greeted in.
func (m *Mux) otherVersion(version uint16, answer hello) error {
	switch {
	case version < protocolVersion && answer.version > version:
		return fmt.Errorf("node %d was upgraded between two greetings", answer.sender)
	case answer.version >= version:
		return fmt.Errorf("%w: node %d speaks version %d of the protocol, and not version %d any more: upgrade this node, %d",
			errRefused, answer.sender, answer.version, version, m.cfg.LocalID)
	case m.needsNewest():
		return fmt.Errorf("%w: %w", errRefused, outdated(answer.sender))
	}
	return errOlder
}

// needsNewest reports whether nodes that greet in the oldest version are refused: they could
// not read what this cluster writes.
func (m *Mux) needsNewest() bool { return m.cfg.Level() >= newestOnly }

// outdated says why a node is refused that speaks the oldest version only.
func outdated(node int32) error {
	return fmt.Errorf("node %d runs an older program than the cluster's level allows: upgrade that node", node)
}
