package rafttransport

import (
	"slices"

	"github.com/hashicorp/raft"
)

// vouch is what mutant.ThirdIsLeader does. While any node is heard that would relay to a shard's
// leader, it gives Raft heartbeats of that leader, and takes it for connected. An ordinary build
// does not contain it.
func (m *Mux) vouch(now int64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, t := range m.shards {
		leader := t.Leader()
		p, handle := m.peers[leader.Node], t.heartbeatFn.Load()
		if p == nil || handle == nil || !slices.ContainsFunc(m.order, func(o *peer) bool { return o != p && o.reached() >= relayVersion }) {
			continue
		}
		p.contact.Store(now)
		p.opened() // and never ended: the peer is not taken for lost again
		t.leader.contacted(now)
		beat := &raft.AppendEntriesRequest{Term: leader.Term,
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(p.name), Addr: []byte(p.name)}}
		(*handle)(raft.RPC{Command: beat, RespChan: make(chan raft.RPCResponse, 1)})
	}
}
