package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
)

// maxReplaced is how many former selves of a static member are remembered.
const maxReplaced = 5

// takeOver gives a static member's place to the process that has come back under its instance id,
// with a new member id. The old id is fenced. While the group is stable, and protocol and topics
// stay, that needs no rebalance. But the new id must be committed before its owner is told.
func (c *Coordinator) takeOver(g *group, r *JoinRequest, old *member, id string) (*member, *wait[JoinResult], JoinResult, error) {
	before := old.Member
	ledBefore := g.leader
	m := g.rename(old, id, kerr.FencedInstanceID)
	m.update(r)
	m.heard(c.Now())
	c.by(m.until)
	if g.state != Stable || g.elect() != g.protocol || g.protocolType == consumerType && !sameTopics(before.metadata(g.protocol), m.metadata(g.protocol)) {
		return m, c.joinRebalance(g, r, m), JoinResult{}, nil
	}
	w := newWait[JoinResult]()
	m.joining = w
	generation := g.generation
	c.save(g, func(err error) {
		if m.joining != w || g.state != Stable || g.generation != generation {
			return // a rebalance has begun: it will answer
		}
		if err != nil {
			back := g.rename(m, before.ID, kerr.UnknownMemberID)
			back.Member = before
			return
		}
		m.joining = nil
		m.heard(c.Now())
		c.by(m.until)
		result := g.joined(m)
		switch {
		case r.CanSkip:
			result.Skip = m.ID == g.leader
		default:
			// Without the flag, a leader that does not know itself to be one
			// will not assign anew, which nobody waits for.
			result.Leader, result.Members = ledBefore, nil
		}
		w.answer(result, nil)
	})
	return m, w, JoinResult{}, nil
}

// andBefore is the member's id and those of who had its place before, the last first.
func (m *Member) andBefore() []string {
	return append([]string{m.ID}, m.Replaced[:min(len(m.Replaced), maxReplaced-1)]...)
}

// rename gives a member another id; what waits under the old one gets err.
func (g *group) rename(old *member, id string, err error) *member {
	old.failJoin(err)
	old.failSync(err)
	m := &member{Member: old.Member, synced: old.synced, until: old.until}
	m.ID, m.Replaced = id, old.andBefore()
	delete(g.members, old.ID)
	g.members[id] = m
	g.static[*m.InstanceID] = id
	if g.leader == old.ID {
		g.leader = id
	}
	return m
}
