package rafttransport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// through connects to the peer by way of another node: the first that brings it there. Only
// nodes are asked that this one reaches itself, and that know the request.
func (l *link) through(ctx context.Context) (*client, error) {
	var failed pathErrors
	for range l.mux.order {
		via := l.mux.order[l.turn%len(l.mux.order)]
		if via != l.peer && via.reached() >= relayVersion {
			cl, err := l.greeted(ctx, via)
			if err == nil {
				return cl, nil
			}
			failed = append(failed, fmt.Errorf("through node %d: %w", via.id, err))
		}
		l.turn++
	}
	if failed == nil {
		return nil, errors.New("no other node to go through")
	}
	return nil, failed
}

// askFor has the node at the other end of nc connect it to the peer.
func (l *link) askFor(nc net.Conn, via *peer) error {
	m := l.mux
	ask := relayHello{hello: m.hello(l.lane, helloRelay, via.id), target: l.peer.id}
	answer, err := m.exchange(nc, ask.encode(), via.id)
	if err == nil && answer.status != helloOK {
		err = fmt.Errorf("it %v", answer.status)
	}
	if err != nil {
		return fmt.Errorf("asking it to relay: %v", err) // not wrapped: it says nothing of the peer
	}
	return nil
}

// reached returns the protocol version of a connection of this node's own to p on which something
// was heard a moment ago. It is 0 if there is none. One that goes through another node does not
// count.
func (p *peer) reached() (version uint16) {
	for _, l := range p.links {
		if cl := l.get(); cl != nil && cl.via == nil && cl.silent() < 2*l.mux.cfg.PingInterval {
			version = max(version, cl.version)
		}
	}
	return version
}

// silent is for how long nothing has come over the connection.
func (w *wire) silent() time.Duration { return time.Duration(w.mux.nanos() - w.lastRecv.Load()) }
