package routing

import (
	"slices"
	"sync"
	"time"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/shard"
)

// What it means to be behind is decided here alone, on both sides. A follower
// judges itself by what its leader last told it. A leader judges its followers
// by what they have acknowledged. Neither knows exactly what the
// other does. So a leader asks for half the lag (restored) before it sends
// readers to a follower, and a follower sends them away at the whole. Between
// the two, readers stay where they are. A follower that has begun to send them
// away goes on for a while, and until it is below half itself. Else one at the limit would send
// them to and fro.

// restored is the share of the limits below which a leader sends readers to a
// follower (again).
const restored = 0.5

// CutOff reports whether a follower has not heard its leader for a lease.
func (r *Router) CutOff(st shard.Status, now time.Time) bool {
	return st.Role != shard.Leader && now.Sub(st.LastContact) > r.Config.Lease
}

// lagging reports whether this replica is a follower too far behind its leader
// to serve readers who want the newest.
func (r *Router) lagging(s Replica, st shard.Status, now time.Time) bool {
	if st.Role == shard.Leader {
		return false
	}
	return r.lags.set(s.ID(), now, func(share float64) bool { return r.tooFar(st.LagEntries, st.LagSince, now, share) })
}

// LagRest is how long a follower at least sends readers away.
const LagRest = 2 * time.Second

// switches remember, by shard, since when it has been lagging.
type switches struct {
	mu sync.Mutex
	on map[uint32]time.Time // those that are
}

// set turns a shard's switch on when it is too far behind. It turns it off when it has been on for
// a while and is below the restored share. It returns whether it is on.
func (s *switches) set(id uint32, now time.Time, tooFar func(share float64) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	since, on := s.on[id]
	switch {
	case !on && tooFar(1):
		s.on[id] = now
		return true
	case on && now.Sub(since) >= LagRest && !tooFar(restored):
		delete(s.on, id)
		return false
	}
	return on
}

// followerLags reports whether a follower of this leader is behind by more than share of the
// limits. It also is when it has lost all its connections, or is unheard for a lease.
func (r *Router) followerLags(f shard.Progress, st shard.Status, now time.Time, share float64) bool {
	// A process that ends takes its connections along: that is known at once.
	if f.Lost > 0 || now.Sub(f.LastContact) > r.Config.Lease {
		return true
	}
	var entries uint64
	if st.Commit > f.Match {
		entries = st.Commit - f.Match
	}
	return r.tooFar(entries, f.LagSince, now, share)
}

// Behind lists the replicas of a shard that are not in sync, as far as this node knows. A leader
// knows of all, a follower only of itself.
func (r *Router) Behind(of Replica, st shard.Status) []int32 {
	now := time.Now()
	if st.Role != shard.Leader {
		if r.lagging(of, st, now) || r.CutOff(st, now) {
			return []int32{r.Config.NodeID}
		}
		return nil
	}
	var ids []int32
	for _, f := range of.Followers() {
		if r.followerLags(f, st, now, 1) {
			ids = append(ids, f.Node)
		}
	}
	return ids
}

func (r *Router) tooFar(entries uint64, since, now time.Time, share float64) bool {
	if float64(entries) > share*float64(r.Config.LagMaxEntries) {
		return true
	}
	return !since.IsZero() && now.Sub(since) > time.Duration(share*float64(r.Config.LagMaxTime))
}

// BrokersToTell are the cluster's, Alive as clients are to be told. To the controller a broker is
// dead that this node has not heard for a lease. But a leader that was lost then, and in whose
// place the others have elected nobody, is alive to them. It is this node alone that does not hear
// it.
func (r *Router) BrokersToTell() []controller.Broker {
	all := slices.Clone(r.Brokers())
	now := time.Now()
	for s := range r.Shards {
		if st := s.Status(); st.Leader < 0 && st.Heard >= 0 && r.CutOff(st, now) {
			for i := range all {
				all[i].Alive = all[i].Alive || all[i].ID == st.Heard
			}
		}
	}
	return all
}

// Leader is the leader of a shard as clients are told, -1 for none.
func (r *Router) Leader(s Replica, st shard.Status) int32 {
	if st.Leader < 0 && r.CutOff(st, time.Now()) {
		return r.guess(s.Replicas(), st)
	}
	return st.Leader
}

// guess names a leader on a node that is cut off and knows none: who led last, or
// any other replica. It may be wrong, and is then corrected there; librdkafka, told
// of no leader, goes on asking here, where nobody will ever know better.
func (r *Router) guess(replicas []int32, st shard.Status) int32 {
	if st.Heard >= 0 {
		return st.Heard
	}
	for _, id := range replicas {
		if id != r.Config.NodeID {
			return id
		}
	}
	return -1
}
