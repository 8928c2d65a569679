package routing

import (
	"math"
	"slices"
	"sync"
	"time"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/mutant"
)

// hasFollowerIn reports whether a follower lives that follower may return sooner or later.
func (r *Router) hasFollowerIn(rack string) bool {
	return r.mayRedirect(rack) && slices.ContainsFunc(r.Brokers(), func(b controller.Broker) bool { return b.Alive && b.Rack == rack })
}

// follower returns the follower that should serve a client instead of this leader, or -1. It looks
// once for each request and partition.
func (r *Router) follower(q *Request, p *Read, now time.Time) int32 {
	if !p.Choice.made {
		*p.Choice = Choice{made: true, node: r.choose(q, p, now)}
	}
	return p.Choice.node
}

// choose returns a follower that is alive, in the client's rack, close behind, and holds the offset
// or is about to; -1 for none. A client that got on at the follower it was sent to before is sent
// there again, for it would start again elsewhere. Else it is the one with the least load, and one
// that has just been no good only if there is no other.
func (r *Router) choose(q *Request, p *Read, now time.Time) int32 {
	q.Visits.comesBack(&q.Client, &r.closed, p.Key, p.Offset, now)
	ok, last, good := q.Visits.mayLeave(p.Key, p.Offset, p.HighWatermark, now)
	if !ok {
		return -1
	}
	brokers := r.Brokers()
	var eligible []int32
	for _, f := range p.Replica.Followers() {
		fit := inRack(brokers, f.Node, &q.Client) && !r.followerLags(f, p.Status, now, restored) &&
			(p.Replica.FollowerEnd(f.Node, p.Key) >= p.Offset || f.LagSince.IsZero() || now.Sub(f.LagSince) < OnItsWay)
		if mutant.Is(mutant.StalePreferred) {
			fit = slices.ContainsFunc(brokers, func(b controller.Broker) bool { return b.ID == f.Node && b.Rack == q.Rack })
		}
		if fit {
			eligible = append(eligible, f.Node)
		}
	}
	best := last
	if !good || !slices.Contains(eligible, last) {
		if others := slices.DeleteFunc(slices.Clone(eligible), func(node int32) bool { return node == last }); len(others) > 0 {
			eligible = others
		}
		best = r.load.least(eligible, now)
	}
	if best >= 0 {
		r.load.add(best, now)
		q.Visits.left(p.Key, best, p.Offset, now)
	}
	return best
}

// inRack reports whether a node is an alive broker of the client's rack, which the client can dial.
func inRack(brokers []controller.Broker, node int32, c *Client) bool {
	return slices.ContainsFunc(brokers, func(b controller.Broker) bool {
		_, ok := b.At(c.Listener, c.Local)
		return ok && b.ID == node && b.Alive && b.Rack == c.Rack
	})
}

// loadHalfLife is after how long a consumer that was sent to a follower counts half. Most clients
// ask again where to read after five minutes.
const loadHalfLife = 5 * time.Minute

// load is how much this leader has lately given each follower to do. Old
// choices fade, or a node that was away would be given everything until it has
// caught up with what others have served since.
type load struct {
	mu     sync.Mutex // guards byNode
	byNode map[int32]fading
}

// fading is a number that halves every loadHalfLife.
type fading struct {
	value float64
	at    time.Time
}

func (f fading) now(now time.Time) float64 {
	return f.value * math.Exp2(-float64(now.Sub(f.at))/float64(loadHalfLife))
}

func newLoad() *load { return &load{byNode: map[int32]fading{}} }

// add counts one more consumer for node.
func (l *load) add(node int32, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byNode[node] = fading{l.byNode[node].now(now) + 1, now}
}

// least returns the node with the least load, the first of equals; -1 if there
// are none.
func (l *load) least(nodes []int32, now time.Time) int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	best := int32(-1)
	for _, n := range nodes {
		if best < 0 || l.byNode[n].now(now) < l.byNode[best].now(now) {
			best = n
		}
	}
	return best
}
