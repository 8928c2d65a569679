package shard

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/shardlog"
)

// A replica that meets damage while it recovers its log does not know its state. Open leaves that empty. Run first gets the damaged entries
// from other replicas, mends the files, and recovers again. Raft starts after that. Until then the others see a node that is down: this
// replica neither votes nor takes entries. Its term, its vote and its log are what they were. So it is an ordinary restarted replica
// afterwards, and needs no rebuilding.
//
// Replicas in this state give entries to each other, so several may be damaged, each at another place.

const (
	mendAgainFirst = 10 * time.Millisecond // and then twice as long each time
	mendAgainEvery = 2 * time.Second
	mendPatience   = 30 * time.Second
)

// recoverWhole is recover, and fails as well if entries are damaged that may not be committed yet: this replica has acknowledged them,
// and its vote vouches for them.
func (s *Shard) recoverWhole() error {
	if err := s.raftLog.Lost(); err != nil {
		return err
	}
	if err := s.recover(); err != nil {
		return err
	}
	known := s.raftLog.Committed()
	for _, seg := range s.raftLog.Segments() {
		if !seg.Sealed || seg.Last <= known { // Open has read the newest segment
			continue
		}
		if err := s.raftLog.Replay(max(seg.First, known+1), seg.Last, func(*raft.Log) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

// damagedEntry returns the entry that the disk has damaged, if that is what an error says.
func damagedEntry(err error) (index uint64, ok bool) {
	var entry *shardlog.EntryError
	if errors.As(err, &entry) && (errors.Is(err, shardlog.ErrDamaged) || errors.Is(err, syscall.EIO)) {
		return entry.Index, true
	}
	return 0, false
}

// postpone leaves the state empty if other replicas can give what recovery has found damaged. Else it returns the error.
func (s *Shard) postpone(err error) error {
	if _, ok := damagedEntry(err); !ok || len(s.replicas) == 1 {
		return err
	}
	s.unrecovered = err
	s.damagedStart.Store(true)
	s.search.damaged.Store(1)
	if _, err := s.restoreSections(nil); err != nil {
		return err
	}
	s.appliedIndex.Store(0)
	s.lastCommand, s.sinceSnapshot = 0, 0
	return s.reindex(0)
}

// finishRecovery mends what has kept Open from recovering this replica, and recovers it. It waits until other replicas give all that is
// missing, or ctx ends.
func (s *Shard) finishRecovery(ctx context.Context) error {
	if s.unrecovered == nil {
		return nil
	}
	s.transport().SetVoting(false) // who asks is told at once, and need not wait for Raft
	for err := s.unrecovered; err != nil; err = s.recoverWhole() {
		index, ok := damagedEntry(err)
		if !ok && errors.Is(err, shardlog.ErrDamaged) {
			return fmt.Errorf("%w; start this node again, which gets the shard from the others", err)
		}
		if !ok {
			return err
		}
		if err := s.awaitMended(ctx, index); err != nil || ctx.Err() != nil {
			return err
		}
	}
	s.unrecovered = nil
	s.search.damaged.Store(0)
	s.damagedStart.Store(false)
	s.logger.Info("this replica has recovered from damage with what other nodes have", "applied", s.appliedIndex.Load())
	s.progress.wake()
	s.wakeAll()
	return nil
}

// awaitMended tries to mend an entry until that succeeds, or ctx ends. The error is errForsaken when others go on without this replica, and have
// not given the entry for mendPatience. Retention has taken it from them, or they run a version that gives none.
func (s *Shard) awaitMended(ctx context.Context, index uint64) error {
	pause, told := mendAgainFirst, false
	var lacks uint64    // the entry that was not given at the last try
	var since time.Time // when that began
	for {
		err := s.mendEntry(ctx, index)
		if err == nil || ctx.Err() != nil {
			return nil
		}
		var refused *notGiven
		if !errors.As(err, &refused) {
			lacks = 0
		} else if refused.index != lacks { // a try may take long, and get thousands before one
			lacks, since = refused.index, time.Now()
		} else if time.Since(since) > s.mendPatience && s.othersLead(ctx) {
			return fmt.Errorf("%w: %w", errForsaken, err)
		}
		if pause == mendAgainEvery && !told {
			told = true
			s.logger.Error("the disk has damaged the log of this replica, and it cannot be mended yet: the replica takes no part until it is; see to it that all nodes run",
				"entry", index, "error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
		pause = min(2*pause, mendAgainEvery)
	}
}

// othersLead reports whether all other replicas answer, and one of them leads. One of two cannot lead alone: it is enough that it has all that
// is known to be committed.
func (s *Shard) othersLead(ctx context.Context) (led bool) {
	for _, node := range s.replicas {
		if node == s.node {
			continue
		}
		st, err := s.askReplicaState(ctx, node)
		if err != nil {
			return false
		}
		led = led || st.leads || len(s.replicas) == 2 && !st.damaged && st.last >= s.raftLog.Committed()
	}
	return led
}

// mendEntry mends the segment with an entry.
func (s *Shard) mendEntry(ctx context.Context, index uint64) error {
	for _, seg := range s.raftLog.Segments() {
		if seg.First <= index && index <= seg.Last {
			return s.mendSegment(ctx, seg)
		}
	}
	return raft.ErrLogNotFound
}
