package shard

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/rafttransport"
)

// A dead leader's successor need not wait for Raft's timers. They are long, because on a machine
// with too much to do a live leader can be silent for long. But when a process ends, its
// connections end with it, and that is seen at once. A follower that has lost all connections to
// and from its leader asks the other replicas. If a majority has lost them, the leader could not
// commit anything any more, dead or not. So standing for election now takes nothing from anyone. Of
// those that agree, only the one that Raft's rule would prefer stands, so that they do not split
// the vote. Whatever goes wrong here, the timers still run.
//
// The first leader of a replica's life is found in the same way: a majority that
// knows of none has none to lose. There the replicas are given a little time to
// start, for one that is late may be the one to prefer.

const (
	// lostFor is how long the connections must have been gone: a connection
	// that was reset is there again by then.
	lostFor = 60 * time.Millisecond
	// askEvery is the pause between two looks.
	askEvery = 15 * time.Millisecond
	// askWithin bounds one question.
	askWithin = 200 * time.Millisecond
	// allStart is for how long a first leader has to be agreed on by all replicas;
	// then a majority is enough.
	allStart = 250 * time.Millisecond
	// nobody is the leader that a replica has which knows of none.
	nobody = int32(-1)
)

// logPosition is what a replica says when it is asked about its leader.
type logPosition struct {
	lost        bool
	term, index uint64 // of its newest log entry
	rank        int    // 0 is the replica that should lead, and so on; both sides know it
}

func (c logPosition) encode() []byte {
	b := make([]byte, 1, 17)
	if c.lost {
		b[0] = 1
	}
	b = binary.BigEndian.AppendUint64(b, c.term)
	return binary.BigEndian.AppendUint64(b, c.index)
}

func decodeLogPosition(rank int, b []byte) (logPosition, error) {
	if len(b) != 17 {
		return logPosition{}, fmt.Errorf("answer of %d bytes about a lost leader", len(b))
	}
	return logPosition{lost: b[0] == 1, term: binary.BigEndian.Uint64(b[1:]), index: binary.BigEndian.Uint64(b[9:]), rank: rank}, nil
}

// isSuccessor tells whether mine is to stand. So many replicas must have lost the leader, and none
// of those may have a better log, or the same and a better rank.
func isSuccessor(mine logPosition, others []logPosition, quorum int) bool {
	agree := 1
	for _, o := range others {
		if !o.lost {
			continue
		}
		agree++
		if cmp.Or(cmp.Compare(o.term, mine.term), cmp.Compare(o.index, mine.index), cmp.Compare(mine.rank, o.rank)) > 0 {
			return false
		}
	}
	return mine.lost && agree >= quorum
}

// rank is 0 for who should lead, and 1 for who comes next.
func (s *Shard) rank(node int32) int { return slices.Index(s.replicas, node) }

// succeed finds a first leader, and then watches for the end of leaders'
// processes until ctx ends.
func (s *Shard) succeed(ctx context.Context) {
	if s.votes() {
		s.succeedTo(ctx, nobody)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.peerLost:
		}
		if leader := s.Status().Leader; s.votes() && leader >= 0 && leader != s.node {
			s.succeedTo(ctx, leader)
		}
	}
}

// succeedTo looks until there is another leader, the old one is there again, or
// Raft's timers have had their time.
func (s *Shard) succeedTo(ctx context.Context, leader int32) {
	ctx, cancel := context.WithTimeout(ctx, 2*heartbeatTimeout)
	defer cancel()
	tick := time.NewTicker(askEvery)
	defer tick.Stop()
	begun := time.Now()
	for s.raft().State() == raft.Follower && s.missing(leader) {
		quorum := len(s.replicas)/2 + 1
		if leader == nobody && time.Since(begun) < allStart {
			quorum = len(s.replicas)
		}
		if mine := s.logPosition(leader); mine.lost && isSuccessor(mine, s.askOthers(ctx, leader), quorum) && s.missing(leader) {
			if leader == nobody {
				s.logger.Debug("there is no leader yet: standing for election")
			} else {
				s.logger.Info("the leader is gone: standing for election", "last", leader)
			}
			if !s.transport().Stand() {
				s.logger.Warn("Raft is too busy to stand for election")
			}
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// missing tells whether leader is the last that this replica knows, and may be
// gone.
func (s *Shard) missing(leader int32) bool {
	return s.Status().Leader == leader && (leader == nobody || s.mux.Lost(leader) > 0)
}

// logPosition is this replica's own answer about leader; nobody asks whether it knows
// of none.
func (s *Shard) logPosition(leader int32) logPosition {
	c := logPosition{rank: s.rank(s.node), lost: s.missing(leader) && (leader == nobody || s.mux.Lost(leader) >= lostFor)}
	var e raft.Log
	if s.raftLog.GetLog(s.raft().LastIndex(), &e) == nil { // of what lies in a snapshot it knows the term
		c.term, c.index = e.Term, e.Index
	}
	return c
}

// askOthers asks all replicas but this one and the leader, at the same time.
// Those that do not answer in time have no say.
func (s *Shard) askOthers(ctx context.Context, leader int32) []logPosition {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	req := binary.BigEndian.AppendUint32(nil, s.id)
	req = binary.BigEndian.AppendUint32(req, uint32(leader))
	answers := make(chan logPosition, len(s.replicas))
	asked := 0
	for _, node := range s.replicas {
		if node == s.node || node == leader {
			continue
		}
		asked++
		go func() {
			var c logPosition
			if b, err := s.mux.Call(ctx, node, rafttransport.ServiceLeaderLost, req); err == nil {
				c, _ = decodeLogPosition(s.rank(node), b) // an answer that cannot be read has no say
			}
			answers <- c
		}()
	}
	var out []logPosition
	for range asked {
		out = append(out, <-answers)
	}
	return out
}

// LeaderLost answers rafttransport.ServiceLeaderLost: whether this replica has lost leader too, or for
// -1 whether it knows of none. The request is shard u32, leader i32; the answer lost u8, last log term
// u64, last log index u64.
func (s *Shard) LeaderLost(leader int32) []byte {
	if s.raft() == nil || !s.votes() {
		return logPosition{}.encode()
	}
	return s.logPosition(leader).encode()
}

// noticeLost is called by the transport when the last connection of a peer has
// ended.
func (s *Shard) noticeLost(int32) {
	select {
	case s.peerLost <- struct{}{}:
	default:
	}
}
