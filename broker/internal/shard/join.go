package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/rafttransport"
)

// A node without data may be new in a cluster that forms, or its disk may have been emptied. In
// that case it has forgotten what it promised: for whom it voted, and which entries it said to
// have. Were it to vote like any other, two leaders could be elected in one term. And a majority of
// which it is one could elect a leader without entries that were acknowledged because it had them.
//
// So a replica without a log first asks all others what they have (replicaState), and
// waits until each has answered.
//
//   - If none has anything, the group forms: nothing was ever committed, as that
//     would have left traces on two of them.
//   - Else this one is rebuilt. It begins in the highest term that any of them knows, with its vote
//     in that term spent. It made its promises to the others, so none is of a higher term. It
//     neither votes nor stands for election until it has caught up with a leader: it asks the
//     leader for the end of its log, and applies everything up to there. That includes all
//     committed entries that it acknowledged before it lost its disk.
//
// In a group of two it votes at once: the other one has all that was ever committed. But it serves no readers before it has
// caught up: its log ends early, and what compaction has removed may still be there.
//
// That it is being rebuilt is noted on the disk before anything else, so that a restart in between
// changes nothing. While one of the others is away as well, a replica without data does not take
// part. The last copy of something may be on the one that is away.

const (
	askStateFirst  = 5 * time.Millisecond // and then twice as long each time
	askStateEvery  = 100 * time.Millisecond
	askStateWithin = time.Second
)

// Keys of the stable store. The first three are hashicorp/raft's.
var (
	keyCurrentTerm = []byte("CurrentTerm")
	keyVoteTerm    = []byte("LastVoteTerm")
	keyVoteFor     = []byte("LastVoteCand")
	keyRebuilding  = []byte("Rebuilding") // 1 while this replica has yet to get what the others have
)

// replicaState is what a replica has of a shard.
type replicaState struct {
	term    uint64
	last    uint64 // index; 1 is only the list of members with which the group forms
	leads   bool   // and has applied all of earlier terms
	damaged bool   // waits for what others have of its log
}

func (st replicaState) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, st.term)
	b = binary.BigEndian.AppendUint64(b, st.last)
	switch {
	case st.leads:
		return append(b, 1)
	case st.damaged:
		return append(b, 2)
	}
	return append(b, 0)
}

func decodeReplicaState(b []byte) (replicaState, error) {
	if len(b) != 17 {
		return replicaState{}, fmt.Errorf("answer of %d bytes about what a replica has", len(b))
	}
	return replicaState{term: binary.BigEndian.Uint64(b), last: binary.BigEndian.Uint64(b[8:]), leads: b[16] == 1, damaged: b[16] == 2}, nil
}

// ReplicaState answers rafttransport.ServiceReplicaState, before Raft runs too: request shard u32;
// answer term u64, last log index u64, and a byte: 1 leads, 2 damaged.
func (s *Shard) ReplicaState() ([]byte, error) {
	if s.setAside && s.waiting.Load() {
		return nil, fmt.Errorf("state of shard %d: %w", s.id, errSetAside)
	}
	term, err := storedUint(s.raftLog, keyCurrentTerm)
	if err != nil {
		return nil, fmt.Errorf("state of shard %d: %w", s.id, err)
	}
	last, err := s.raftLog.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("state of shard %d: %w", s.id, err)
	}
	st := replicaState{term: term, last: max(last, s.snapshots.Newest()), damaged: s.damagedStart.Load()}
	if l := s.leadership.Load(); l != nil {
		st.leads = l.term == term
	}
	return st.encode(), nil
}

// storedUint is a number of the stable store, 0 when it was never set.
func storedUint(store raft.StableStore, key []byte) (uint64, error) {
	n, err := store.GetUint64(key)
	if err != nil && err.Error() == "not found" { // as Raft tells it
		return 0, nil
	}
	return n, err
}

func (s *Shard) askReplicaState(ctx context.Context, node int32) (replicaState, error) {
	ctx, cancel := context.WithTimeout(ctx, askStateWithin)
	defer cancel()
	b, err := s.mux.Call(ctx, node, rafttransport.ServiceReplicaState, binary.BigEndian.AppendUint32(nil, s.id))
	if err != nil {
		return replicaState{}, err
	}
	return decodeReplicaState(b)
}

// join gives a replica without data its place: in a group that forms, which it
// reports, or as one that is rebuilt. It waits for the answers of all others, or
// the end of ctx.
func (s *Shard) join(ctx context.Context) (forms bool, err error) {
	defer s.waiting.Store(false)
	highest := replicaState{}
	for _, node := range s.replicas {
		if node == s.node {
			continue
		}
		st, err := s.awaitReplicaState(ctx, node)
		if err != nil {
			return false, err
		}
		highest.term, highest.last = max(highest.term, st.term), max(highest.last, st.last)
	}
	if highest.last <= 1 && s.setAside {
		return false, errNobodyHas
	}
	if highest.last <= 1 {
		return true, s.form(highest.term)
	}
	s.logger.Info("this replica is empty and the cluster is not: rebuilding it from the others", "term", highest.term, "last", highest.last)
	return false, s.enter(highest.term)
}

// awaitReplicaState asks a node until it answers.
func (s *Shard) awaitReplicaState(ctx context.Context, node int32) (replicaState, error) {
	pause := askStateFirst
	for tries := 0; ; tries++ {
		st, err := s.askReplicaState(ctx, node)
		if err == nil {
			return st, nil
		}
		if tries == int(10*time.Second/askStateEvery) {
			s.logger.Warn("this replica is empty: it takes no part until every other node has told what it has", "missing", node, "error", err)
		}
		select {
		case <-ctx.Done():
			return replicaState{}, ctx.Err()
		case <-time.After(pause):
		}
		pause = min(2*pause, askStateEvery)
	}
}

// form writes the list of members. Every node forms the group with the same, so
// that it does not matter which one is first.
func (s *Shard) form(term uint64) error {
	if term > 1 { // somebody has tried to be elected already, with this one's vote perhaps
		if err := s.spendVote(term); err != nil {
			return err
		}
	}
	var members raft.Configuration
	for _, node := range s.replicas {
		id := serverID(node)
		members.Servers = append(members.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
	}
	// The term comes last, as in enter: with it and without the list, the next start
	// would go on without peers. (raft.BootstrapCluster begins with the term.)
	list := raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)}
	if err := s.raftLog.StoreLog(&list); err != nil {
		return err
	}
	if err := s.raftLog.SyncTo(1); err != nil {
		return err
	}
	return s.raftLog.SetUint64(keyCurrentTerm, max(term, 1))
}

// enter begins a replica's life in a group that exists: it gets everything, the
// list of members too, from the leader. The term comes last: with it this replica
// is not without data any more.
func (s *Shard) enter(term uint64) error {
	if err := s.raftLog.SetUint64(keyRebuilding, 1); err != nil {
		return err
	}
	s.rebuilding.Store(true)
	if err := s.spendVote(term); err != nil {
		return err
	}
	return s.raftLog.SetUint64(keyCurrentTerm, term)
}

// votes reports whether this replica takes part in elections. In a group of two it always does, or nobody would ever lead again.
func (s *Shard) votes() bool { return !s.rebuilding.Load() || len(s.replicas) == 2 }

// spendVote gives this replica's vote in a term to nobody.
func (s *Shard) spendVote(term uint64) error {
	return errors.Join(s.raftLog.SetUint64(keyVoteTerm, term), s.raftLog.Set(keyVoteFor, []byte("nobody")))
}

// rebuild waits until this replica has what it may have had before, and lets it
// vote again.
func (s *Shard) rebuild(ctx context.Context) {
	if !s.rebuilding.Load() {
		return
	}
	tick := time.NewTicker(askStateEvery)
	defer tick.Stop()
	var leader int32
	var from replicaState // the leader's, when it was asked
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		st := s.Status()
		if st.Leader < 0 || st.Leader == s.node && !st.Ready {
			continue
		}
		if st.Leader != leader || uint64(st.Epoch) != from.term {
			asked, err := s.askReplicaState(ctx, st.Leader)
			if err != nil || !asked.leads {
				continue
			}
			leader, from = st.Leader, asked
		}
		if st.Applied < from.last || uint64(st.Epoch) != from.term {
			continue
		}
		// Raft counts what it has given to the state machine, which may take its time.
		command, err := s.commandUpTo(from.last)
		if err == nil && s.appliedIndex.Load() < command {
			continue
		}
		if err == nil {
			// What it may have had before: its vote will vouch for that.
			err = s.synced(st.Applied)
		}
		if err == nil {
			err = s.raftLog.SetUint64(keyRebuilding, 0)
		}
		if err != nil {
			s.diskFailed(err)
			return
		}
		s.rebuilding.Store(false)
		s.transport().SetVoting(true)
		s.logger.Info("this replica has been rebuilt: it serves and votes again", "leader", leader, "applied", st.Applied)
		return
	}
}
