package shard

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
)

// leadership is what a leader knows in one term: what comes next in each partition,
// counting what is in flight. Only the sequencer looks inside.
type leadership struct {
	number int // of this replica's, from 1 on
	term   uint64
	heads  map[partition.Key]*head
	noted  map[int64]noted // transactions by their producers, see transactions.go
	tidy   int64           // clock (milliseconds) when what nobody needs was last forgotten
}

func (l *leadership) head(k partition.Key, p *partition.Partition) *head {
	h := l.heads[k]
	if h == nil {
		h = newHead(p)
		l.heads[k] = h
	}
	return h
}

// forget lets go, once an hour, of partitions that are there no more, or where nothing is in flight. A leadership may last
// for months.
func (l *leadership) forget(clock int64, exists func(partition.Key) bool) {
	if clock-l.tidy < time.Hour.Milliseconds() {
		return
	}
	l.tidy = clock
	l.forgetNoted(clock)
	for k, h := range l.heads {
		if !exists(k) || h.idle() {
			delete(l.heads, k)
			continue
		}
		applied := h.applied.HighWatermark()
		maps.DeleteFunc(h.markers, func(_, offset int64) bool { return offset < applied })
	}
}

// lead follows Raft's leadership. It begins a leadership when this node is elected and everything
// earlier is applied, and leaves it when it is not leader any more.
func (s *Shard) lead(ctx context.Context) {
	r := s.raft()
	for {
		select {
		case <-ctx.Done():
			s.endLeadership(s.leadership.Load())
			return
		case elected := <-r.LeaderCh():
			s.endLeadership(s.leadership.Load())
			if elected {
				s.beginLeadership(ctx, r)
			}
		case <-s.leadAgain:
			if s.leadership.Load() == nil && r.State() == raft.Leader {
				s.beginLeadership(ctx, r)
			}
		}
		s.wakeAll()
	}
}

// leadAgainAfter is the pause before a leadership that could not be taken is tried
// for again.
const leadAgainAfter = 20 * time.Millisecond

// wantLeadership has lead look whether this node should take over.
func (s *Shard) wantLeadership() {
	select {
	case s.leadAgain <- struct{}{}:
	default:
	}
}

// endLeadership ends a leadership, unless it has ended.
func (s *Shard) endLeadership(l *leadership) {
	if l != nil && s.leadership.Load() == l {
		s.ledUntil.Store(time.Now().UnixNano()) // first: see betweenLeadersNow
		s.raftLog.HoldNewest()                  // followers' progress is not looked at any more
		s.leadership.CompareAndSwap(l, nil)
	}
}

// beginLeadership waits until all entries of earlier terms are applied. Raft may
// have lost the leadership again by then; the term tells. While it is handing its
// leadership over Raft takes no barrier, but that can fail and leave it leader:
// so it is tried again.
func (s *Shard) beginLeadership(ctx context.Context, r *raft.Raft) {
	term := r.CurrentTerm()
	if err := await(ctx, settle(r.Barrier(0))); err != nil || r.State() != raft.Leader || r.CurrentTerm() != term {
		time.AfterFunc(leadAgainAfter, s.wantLeadership)
		return
	}
	s.failQueued() // something before it may have failed with an earlier leadership
	s.leaderships++
	s.leadership.Store(&leadership{number: s.leaderships, term: term, heads: map[partition.Key]*head{}, noted: map[int64]noted{}})
	s.logger.Info("leading", "term", term)
}

// balance hands leadership to the shard's preferred node. It does so only when that node has been
// in step for a while, and not soon after this one was elected. So a flapping node is left alone.
// Nor does it hand over while it sends a snapshot. A leader whose disk is full hands over to one
// whose disk is not. So does one that cannot send a snapshot as its log is damaged.
func (s *Shard) balance(ctx context.Context) {
	const every, settled = time.Second, 5
	preferred := s.preferred()
	steady := 0
	tick := rafttransport.NewBeat(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			tick.Next()
		}
		if s.leadership.Load() != nil && (s.damagedLog.Swap(false) || s.Full()) {
			s.makeWay()
		}
		if preferred == s.node || s.leadership.Load() == nil || !s.inStep(preferred) || s.fullPeers.has(preferred) || s.snapshotsSent.Load() > 0 {
			steady = 0
			continue
		}
		if steady++; steady >= settled {
			steady = 0
			if err := await(ctx, settle(s.transfer(preferred))); err != nil {
				s.logger.Debug("hand over", "to", preferred, "error", err)
			}
		}
	}
}

// inStep reports whether a follower answers and has everything committed.
func (s *Shard) inStep(node int32) bool {
	match, contact := s.transport().Follower(node)
	return time.Since(contact) < time.Second && match >= s.raft().CommitIndex()
}

// canTakeOver reports whether a follower may be handed the leadership: it answers, and has what was
// committed but a moment ago. Raft takes no writes while it tries. A second transfer to a node that
// is dead, or is being sent a long log, can have it try until that node has it all.
func canTakeOver(p Progress) bool {
	return p.Lost == 0 && time.Since(p.LastContact) < heartbeatTimeout &&
		(p.LagSince.IsZero() || time.Since(p.LagSince) < heartbeatTimeout)
}

// Transfer hands leadership to node; it fails unless this node leads and the other one
// can take over at once.
func (s *Shard) Transfer(node int32) error {
	if r := s.raft(); r == nil || r.State() != raft.Leader {
		return raft.ErrNotLeader
	}
	for _, p := range s.Followers() {
		if p.Node == node && canTakeOver(p) {
			return s.transfer(node).Error()
		}
	}
	return fmt.Errorf("node %d does not answer, has yet to catch up, or is no other replica", node)
}

func (s *Shard) transfer(node int32) raft.Future {
	return s.raft().LeadershipTransferToServer(serverID(node), raft.ServerAddress(serverID(node)))
}

// StepDown hands leadership to the replica that is closest behind, if this node has it.
func (s *Shard) StepDown() { s.handOver(func(int32) bool { return true }) }

// makeWay hands leadership to the closest replica whose disk is not full, if there is one.
func (s *Shard) makeWay() { s.handOver(func(node int32) bool { return !s.fullPeers.has(node) }) }

func (s *Shard) handOver(may func(node int32) bool) {
	var next Progress
	for _, p := range s.Followers() {
		if canTakeOver(p) && may(p.Node) && (next.Node == 0 || p.Match > next.Match) {
			next = p
		}
	}
	if next.Node == 0 {
		return
	}
	if err := s.transfer(next.Node).Error(); err != nil {
		s.logger.Debug("step down", "error", err)
	}
}
