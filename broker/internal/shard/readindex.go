package shard

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/rafttransport"
)

// A round of questions for the read index takes a round trip to the leader and
// one from there to a majority. Rounds that fail are repeated after a pause, or
// when there is another leader.
const (
	readRoundTime  = heartbeatTimeout
	readRoundPause = 25 * time.Millisecond
)

// ReadIndex returns once this replica has applied everything that was acknowledged anywhere when it
// was called. The leader verifies that with a majority (Raft dissertation, section 6.4). It tries
// until ctx ends, also across changes of leader; the error is then kerr.NotLeaderForPartition.
// Concurrent calls share their questions.
func (s *Shard) ReadIndex(ctx context.Context) error {
	for {
		changed := s.changed.next()
		index, err := s.askedIndex.ask(ctx, s.askLeader)
		if err == nil {
			return s.awaitApplied(ctx, index)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("read index of shard %d: %w: %w", s.id, kerr.NotLeaderForPartition, err)
		case <-changed:
		case <-time.After(readRoundPause):
		}
	}
}

// askLeader gets the read index from whoever leads, by rafttransport.ServiceReadIndex: request
// shard u32, answer index u64.
func (s *Shard) askLeader(ctx context.Context) (uint64, error) {
	leader := s.Status().Leader
	if leader < 0 {
		return 0, kerr.NotLeaderForPartition
	}
	answer, err := s.mux.Call(ctx, leader, rafttransport.ServiceReadIndex, binary.BigEndian.AppendUint32(nil, s.id))
	if err != nil {
		return 0, fmt.Errorf("ask node %d: %w", leader, err)
	}
	if len(answer) != 8 {
		return 0, fmt.Errorf("ask node %d: answer of %d bytes", leader, len(answer))
	}
	return binary.BigEndian.Uint64(answer), nil
}

// awaitApplied waits until this replica has applied index.
func (s *Shard) awaitApplied(ctx context.Context, index uint64) error {
	for {
		moved := s.progress.next()
		if s.appliedIndex.Load() >= index {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fmt.Errorf("read index of shard %d: apply entry %d: %w", s.id, index, kerr.NotLeaderForPartition)
		}
	}
}

// LocalReadIndex is the leader's part of ReadIndex.
func (s *Shard) LocalReadIndex(ctx context.Context) ([]byte, error) {
	index, err := s.confirmedIndex.ask(ctx, s.confirmIndex)
	if err != nil {
		return nil, err
	}
	return binary.BigEndian.AppendUint64(nil, index), nil
}

// confirmIndex returns the newest committed command, after a majority has confirmed that this node
// leads. Nothing newer was acknowledged, or shown to a reader, before the call.
//
//   - It takes the commit index, not what this leader has applied: a follower may have applied more.
//   - The leader must have applied all entries of earlier terms. Else some of them may not count as
//     committed yet.
//   - The term must be the present one, since the majority confirms that one.
func (s *Shard) confirmIndex(ctx context.Context) (uint64, error) {
	r, l := s.raft(), s.leadership.Load()
	if r == nil || l == nil || r.State() != raft.Leader || r.CurrentTerm() != l.term {
		return 0, kerr.NotLeaderForPartition
	}
	index, err := s.commandUpTo(r.CommitIndex())
	if err != nil {
		return 0, err
	}
	if mutant.Is(mutant.UnverifiedLeader) {
		return index, nil
	}
	if err := s.transport().ConfirmLeader(ctx, l.term, len(s.replicas)/2); err != nil {
		return 0, err
	}
	return index, nil
}

// commandUpTo is the newest entry up to index that reaches the state machine, if it
// has not applied that yet; else what it has applied.
func (s *Shard) commandUpTo(index uint64) (uint64, error) {
	applied := s.appliedIndex.Load()
	for ; index > applied; index-- {
		var e raft.Log
		if err := s.raftLog.GetLog(index, &e); err != nil {
			return 0, fmt.Errorf("read index of shard %d: %w", s.id, err)
		}
		if e.Type == raft.LogCommand {
			return index, nil
		}
	}
	return applied, nil
}
