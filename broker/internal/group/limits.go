package group

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Apache Kafka stores a group as one record of its offsets topic. When the record is above that topic's
// max.message.bytes, SyncGroup is answered with UNKNOWN_SERVER_ERROR, and the group rebalances again. So
// it is here (Options.MaxGroupBytes). What is kept before that moment, and of all groups together, Kafka
// does not bound; here it is, as it takes memory on every node.

const (
	// protocolsKept is how many times MaxGroupBytes the members may say before the rebalance ends.
	// Each says something for every protocol that it knows, and one of these is stored.
	protocolsKept = 4
	// groupCost, memberCost and offsetCost are about what each takes in bytes beside its strings.
	groupCost  = 1000
	memberCost = 200
	offsetCost = 120
	// sizeEvery is how often the groups are measured at most.
	sizeEvery = time.Second
)

// record is about how long the record would be that Kafka stores of the group.
func (g *group) record() (bytes int) {
	const numbers = 20 // time-outs and lengths
	for _, m := range g.members {
		bytes += numbers + len(m.ID) + len(m.ClientID) + len(m.ClientHost) + len(m.metadata(g.protocol)) + len(m.Assignment)
		if m.InstanceID != nil {
			bytes += len(*m.InstanceID)
		}
	}
	return bytes
}

// size is about how much memory a member takes, in bytes.
func (m *Member) size() int {
	bytes := memberCost + len(m.ID) + len(m.ClientID) + len(m.ClientHost) + len(m.Assignment) + said(m.Protocols)
	if m.InstanceID != nil {
		bytes += len(*m.InstanceID)
	}
	return bytes
}

func said(protocols []Protocol) (bytes int) {
	for _, p := range protocols {
		bytes += len(p.Name) + len(p.Metadata)
	}
	return bytes
}

// hasRoom returns an error if the group is too large with what a request says. The request's member
// takes the place of the one with id replaced ("" for none). The lock is held.
func (c *Coordinator) hasRoom(g *group, r *JoinRequest, replaced string) error {
	if c.MaxGroupBytes == 0 {
		return nil
	}
	bytes := said(r.Protocols) + len(r.ClientID)
	for id, m := range g.members {
		if id != replaced {
			bytes += said(m.Protocols) + len(id)
		}
	}
	for id := range g.pending {
		bytes += len(id)
	}
	if most := protocolsKept * c.MaxGroupBytes; bytes > most {
		return fmt.Errorf("the members of group %s say %d bytes of themselves, at most %d are kept: %w", g.id, bytes, most, kerr.GroupMaxSizeReached)
	}
	return nil
}

// storable returns an error if the group is too large to be stored with its assignments.
func (c *Coordinator) storable(g *group) error {
	if bytes := g.record(); c.MaxGroupBytes > 0 && bytes > c.MaxGroupBytes {
		return fmt.Errorf("group %s takes %d bytes with its members' subscriptions and assignments, at most %d can be stored (--max-message-bytes): %w", g.id, bytes, c.MaxGroupBytes, kerr.UnknownServerError)
	}
	return nil
}

// full returns an error if the groups of this shard take more memory than they may. Those that are
// known go on, and no more come. The lock is held.
func (c *Coordinator) full() error {
	if c.MaxBytes == 0 {
		return nil
	}
	if now := c.Now(); now.Sub(c.sized) >= sizeEvery {
		c.sized, c.bytes = now, c.machine.size()
		for id, g := range c.groups {
			c.bytes += groupCost + int64(len(id))
			for _, m := range g.members {
				c.bytes += int64(m.size())
			}
		}
	}
	if c.bytes <= c.MaxBytes {
		return nil
	}
	return fmt.Errorf("consumer groups take %d bytes of memory, at most %d are allowed: delete some, or give the nodes more memory: %w", c.bytes, c.MaxBytes, kerr.GroupMaxSizeReached)
}

// size is about how much memory the groups take, in bytes.
func (m *Machine) size() (bytes int64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for id, g := range m.groups {
		bytes += groupCost + int64(len(id))
		for tp, o := range g.offsets {
			bytes += offsetCost + int64(len(tp.Topic)+len(o.Metadata))
		}
		if g.meta != nil {
			for i := range g.meta.Members {
				bytes += int64(g.meta.Members[i].size())
			}
		}
	}
	return bytes
}

// adds reports whether a commit brings offsets of partitions for which the group has none.
func (m *Machine) adds(r *CommitRequest) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	g := m.groups[r.Group]
	if g == nil {
		return true
	}
	for tp := range r.Offsets {
		if _, known := g.offsets[tp]; !known {
			return true
		}
	}
	return false
}
