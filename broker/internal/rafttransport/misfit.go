package rafttransport

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"lockstep/broker/internal/checksum"
)

// Each misfit does harm. With another cluster's data a node would bring entries of the same index
// and term that are not the same. With another number of shards it would be missed in some, or look
// for groups elsewhere. And of two processes with one id each could vote. So these are refused.
// Which side is the wrong one a single refusal does not tell: a node ends when a majority of all
// nodes has refused it.

// hello is what this node says to node to.
func (m *Mux) hello(l lane, status helloStatus, to int32) hello {
	h := hello{version: protocolVersion, lane: l, status: status, sender: m.cfg.LocalID, receiver: to, shards: uint16(m.cfg.Shards), process: m.process}
	if id := m.cfg.Cluster(); id != "" {
		h.cluster = checksum.Of([]byte(id))
	}
	return h
}

// misfit judges a hello of peer p: helloOK, or what does not fit.
func (m *Mux) misfit(p *peer, ask hello) helloStatus {
	own := m.hello(ask.lane, helloOK, p.id)
	switch {
	case own.cluster != 0 && ask.cluster != 0 && own.cluster != ask.cluster:
		return helloCluster
	case own.shards != 0 && ask.shards != 0 && own.shards != ask.shards:
		return helloShards
	}
	for i := range p.accepted {
		// One that ended without a word is silent by the time its successor comes; one that lives has pinged.
		if s := p.accepted[i].Load(); s != nil && s.process != ask.process && time.Duration(m.nanos()-s.lastRecv.Load()) < 2*m.cfg.PingInterval {
			return helloTwin
		}
	}
	return helloOK
}

// describe says what does not fit between this node and another, by their hellos.
func describe(status helloStatus, own, other hello) error {
	switch {
	case status == helloCluster:
		return fmt.Errorf("node %d has the data of another cluster than this node, %d: check --peers, and that --data-dir is this node's", other.sender, own.sender)
	case status == helloShards:
		return fmt.Errorf("node %d has %d shards, and this node, %d, has %d: give all the same --shards", other.sender, other.shards, own.sender, own.shards)
	case own.status == helloAsk:
		return fmt.Errorf("node %d hears another process that calls itself node %d: stop one of them, or give it a --node-id of its own", other.sender, own.sender)
	}
	return fmt.Errorf("another process than the one that is heard calls itself node %d: stop one of them, or give it a --node-id of its own", other.sender)
}

// refusal is what a peer has against this node, if anything.
type refusal struct {
	mu    sync.Mutex // guards the following
	since int64      // Mux.nanos of the first refusal
	err   error      // the last one's reason
}

// refuses notes that the peer has refused this node, or with a nil error that it
// has not.
func (p *peer) refuses(now int64, err error) {
	r := &p.refusal
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.since = now
	}
	r.err = err
}

// outvoted is why this node cannot be part of the cluster: a majority of all
// nodes has refused it for long enough.
func (m *Mux) outvoted(now int64) error {
	var reasons []error
	for _, p := range m.order {
		p.refusal.mu.Lock()
		if p.refusal.err != nil && time.Duration(now-p.refusal.since) >= m.cfg.MisfitPatience {
			reasons = append(reasons, p.refusal.err)
		}
		p.refusal.mu.Unlock()
	}
	if all := len(m.order) + 1; len(reasons) <= all/2 {
		return nil
	}
	return fmt.Errorf("the other nodes refuse this one: %w", errors.Join(reasons...))
}
