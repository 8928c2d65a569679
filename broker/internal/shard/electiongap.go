package shard

import (
	"context"
	"errors"
	"time"

	"lockstep/broker/internal/rafttransport"
)

// Between two leaders a replica has nothing true to say about who leads: it names one that is dead,
// or none. A client that is told either waits before it asks again, and by much longer than an
// election takes. librdkafka waits for a quarter of a second, franz-go for five seconds. So whoever
// would be told waits here, for the next leader is a matter of milliseconds.

// electionGap bounds for how long after a leader was last heard the next one is
// waited for. A follower that has been cut off will not know it sooner for
// waiting, and its clients should go elsewhere.
const electionGap = time.Second

// lookAgain is the pause between two looks while nothing is told: a lost
// connection that is there again, for one.
const lookAgain = 10 * time.Millisecond

// AwaitLeader returns when this replica is not between two leaders, as far as it
// knows: at once, nearly always. It waits at most until ctx ends, or for a second.
func (s *Shard) AwaitLeader(ctx context.Context) {
	if !s.betweenLeadersNow() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, electionGap)
	defer cancel()
	s.lookUntil(ctx, func() bool { return !s.betweenLeadersNow() })
}

// signOfLife bounds the question to a leader whether it lives, and then how long this
// node takes to hear that it does not.
const signOfLife = 50 * time.Millisecond

// AwaitLivingLeader is AwaitLeader for who may have lost the leader this very moment. A client can
// be here before this node has heard of a death. So the leader is asked first.
func (s *Shard) AwaitLivingLeader(ctx context.Context) {
	if leader := s.Status().Leader; leader >= 0 && leader != s.node {
		asking, cancel := context.WithTimeout(ctx, signOfLife)
		err := s.mux.Greet(asking, leader)
		cancel()
		if errors.Is(err, rafttransport.ErrUnreachable) {
			hearing, cancel := context.WithTimeout(ctx, signOfLife)
			s.lookUntil(hearing, func() bool { return s.Status().Leader != leader || s.mux.Lost(leader) > 0 })
			cancel()
		}
	}
	s.AwaitLeader(ctx)
}

// lookUntil looks whenever something changes, and every now and then, until done says
// so or ctx ends.
func (s *Shard) lookUntil(ctx context.Context, done func() bool) {
	tick := time.NewTicker(lookAgain)
	defer tick.Stop()
	for {
		changed := s.changed.next()
		if done() {
			return
		}
		select {
		case <-changed:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (s *Shard) betweenLeadersNow() bool {
	st := s.Status()
	var lost time.Duration
	if st.Leader >= 0 && st.Leader != s.node {
		lost = s.mux.Lost(st.Leader)
	}
	if st.Role != Leader {
		if s.leadership.Load() != nil {
			return true // deposed this very moment
		}
		// Who led until now has heard of no leader for as long.
		if led := time.Unix(0, s.ledUntil.Load()); led.After(st.LastContact) {
			st.LastContact = led
		}
	}
	return betweenLeaders(st, lost, time.Now())
}

// betweenLeaders tells whether a replica is between two leaders. Then it knows none, or one whose
// connections have been gone for a time. Or it is one itself that is not ready yet, or is about to
// hand over. (A new one has not been answered by anybody: when it last heard a majority says
// nothing. Raft does not let it stay without one for long.)
func betweenLeaders(st Status, lost time.Duration, now time.Time) bool {
	switch {
	case st.Incomplete():
		return false
	case st.Role == Leader:
		return !st.Ready
	default:
		return (st.Leader < 0 || lost > 0) && now.Sub(st.LastContact) < electionGap
	}
}
