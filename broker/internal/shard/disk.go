package shard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/reuse"
	"lockstep/broker/internal/shardlog"
	"lockstep/broker/internal/vfs"
)

// watchedLog is the log as Raft sees it. When the disk has failed, this replica is over. Raft would
// go on, be elected again and again by peers that do not know, or panic. Nothing is acknowledged
// that is not on the disk, as the error reaches Raft first or Raft goes no further. The node is
// told, and stops with one clear line. (A full disk is another matter: see room.go.)
type watchedLog struct {
	*shardlog.Log
	shard *Shard
}

var (
	_ raft.LogStore    = watchedLog{}
	_ raft.StableStore = watchedLog{}
)

// StoreLog implements raft.LogStore.
func (l watchedLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore.
func (l watchedLog) StoreLogs(entries []*raft.Log) error {
	err := l.Log.StoreLogs(entries)
	// After a failure Raft would still take the entries that it has just deleted for its last ones.
	if vfs.NoRoom(err) && l.Failure() == nil && !l.shard.cut.Load() {
		l.shard.noRoom(err)
		return err
	}
	if err == nil {
		l.shard.cut.Store(false)
	}
	if r := l.shard.raftNow.Load(); err == nil && l.shard.syncsLater() && r != nil && r.State() == raft.Leader {
		select {
		case l.shard.stored <- struct{}{}:
		default:
		}
	}
	return l.watch(err)
}

// syncsLater tells whether Raft goes on while entries are on their way to the disk.
// Then its transport waits for that (SyncBefore), which a group of one does without.
func (s *Shard) syncsLater() bool { return s.sync && len(s.replicas) > 1 }

// synced returns when all entries up to index are as safe as they are to be.
func (s *Shard) synced(index uint64) error {
	if !s.syncsLater() {
		return nil
	}
	s.syncing.Add(1)
	defer s.syncing.Add(-1)
	return watchedLog{s.raftLog, s}.watch(s.raftLog.SyncTo(index))
}

// syncAhead brings a leader's entries to its disk while its followers get them, so
// that nothing is left to wait for when they answer.
func (s *Shard) syncAhead(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.stored:
		}
		if last, err := s.raftLog.LastIndex(); err == nil {
			s.synced(last) //nolint:errcheck // the node is told, and everybody who asks again
		}
	}
}

// diskPatience is how long a leader's disk may take for anything.
const diskPatience = 30 * time.Second

// watchDisk ends a leader whose disk does not answer any more, not even with an error. Heartbeats
// need no disk, so it would lead on, and nothing would be committed. What counts is time in which
// this process runs: it may be that which was stopped.
func (s *Shard) watchDisk(ctx context.Context) {
	const looks = 30
	tick := time.NewTicker(s.diskPatience / looks)
	defer tick.Stop()
	silent, before := 0, uint64(0)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		durable := s.raftLog.Durable()
		if s.syncing.Load() == 0 || durable != before || s.raft().State() != raft.Leader {
			silent, before = 0, durable
			continue
		}
		if silent++; silent == looks {
			s.diskFailed(fmt.Errorf("nothing has been synced for %v", s.diskPatience))
			return
		}
	}
}

// DeleteRange implements raft.LogStore.
func (l watchedLog) DeleteRange(from, to uint64) error {
	l.shard.cut.Store(true)
	return l.watch(l.Log.DeleteRange(from, to))
}

func (l watchedLog) watch(err error) error {
	if err != nil && !errors.Is(err, shardlog.ErrClosed) && !errors.Is(err, shardlog.ErrResetPending) && !errors.Is(err, shardlog.ErrReplaced) {
		l.shard.diskFailed(err)
	}
	return err
}

// GetLog implements raft.LogStore. Raft panics when it cannot read an entry that
// it is to apply.
func (l watchedLog) GetLog(index uint64, e *raft.Log) error {
	err := l.Log.GetLog(index, e)
	if errors.Is(err, shardlog.ErrDamaged) {
		l.shard.suspect(index)
		node, given := l.shard.entryOfOthers(context.Background(), index, nil, e)
		if given == nil {
			l.shard.logger.Warn("the disk has damaged an entry of the log: another node has given it", "entry", index, "node", node)
			return nil
		}
		err = fmt.Errorf("%w (%w)", err, given)
	}
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		l.end(err)
	}
	return err
}

// Set implements raft.StableStore.
func (l watchedLog) Set(key, value []byte) error { return l.end(l.Log.Set(key, value)) }

// SetUint64 implements raft.StableStore. Raft panics when it cannot note its term.
func (l watchedLog) SetUint64(key []byte, value uint64) error {
	if t := l.shard.entriesFrom; t != nil && bytes.Equal(key, keyCurrentTerm) {
		t.EnterTerm(value)
	}
	return l.end(l.Log.SetUint64(key, value))
}

// end ends the goroutine, which is one of Raft's, if there is an error: the rest
// of the process has a node to stop.
func (l watchedLog) end(err error) error {
	if err == nil || errors.Is(err, shardlog.ErrClosed) {
		return err
	}
	l.shard.diskFailed(err)
	runtime.Goexit()
	return err
}

// diskFailed ends this replica, and has the node stop.
func (s *Shard) diskFailed(err error) {
	what := "the disk has failed, or is full; replace it or free some room, and start this node again"
	switch {
	case errors.Is(err, syscall.EMFILE):
		what = "the process has too many files open; raise its limit (ulimit -n) and start this node again"
	case errors.Is(err, shardlog.ErrDamaged):
		what = "the disk has damaged the log, and no other node gives what is missing; see to it that they run, and start this node again"
	case errors.Is(err, shardlog.ErrCommitted) && !s.sync:
		what = "the other nodes have lost committed entries that this one has, as when all lose their power without fsync; start this node again, which gets the shard from them"
	case errors.Is(err, shardlog.ErrCommitted):
		what = "committed entries differ from the leader's: this node or the leader was started with old data, or with another cluster's; start that node with its own data"
	}
	err = fmt.Errorf("shard %d: %s: %w", s.id, what, err)
	if !s.failed.CompareAndSwap(nil, &err) {
		return
	}
	s.endLeadership(s.leadership.Load())
	s.logger.Error("this replica cannot go on", "error", err)
	close(s.over)
	s.fail(err)
}

// Failed returns why this replica cannot go on, nil while it can.
func (s *Shard) Failed() error {
	if err := s.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// refOf finds the reference of an entry that Raft stores: a blob of this leader's, or what
// another one has sent.
func (s *Shard) refOf(data []byte) *reuse.Ref {
	if l := s.blobs.Of(data); l != nil || s.entriesFrom == nil {
		return l
	}
	return s.entriesFrom.RefOf(data)
}
