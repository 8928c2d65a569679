package shard

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kbin"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shardlog"
	"lockstep/broker/internal/vfs"
)

// errRefused is the result of a blob that came too late for its offsets. Its batches are not in the
// log as far as readers are concerned.
var errRefused = errors.New("blob was stored in another term than it was stamped for")

// fsm is the shard as Raft's state machine. Raft calls it from one goroutine. An error in Apply
// means that the log says something that this version does not understand, or that the disk is
// broken. The node stops rather than go on with a state that others do not have.
type fsm struct{ s *Shard }

// ApplyBatch implements raft.BatchingFSM: readers are woken once for many
// entries.
func (f fsm) ApplyBatch(entries []*raft.Log) []any {
	// First: what is shown to anybody is shown again after a kill.
	f.s.raftLog.NoteCommitted(entries[len(entries)-1].Index)
	results := make([]any, len(entries))
	for i, e := range entries {
		results[i] = f.s.apply(e)
	}
	f.s.brought = entries[len(entries)-1].Index
	f.s.applied(entries[len(entries)-1])
	return results
}

// Apply implements raft.FSM.
func (f fsm) Apply(e *raft.Log) any { return f.ApplyBatch([]*raft.Log{e})[0] }

// apply executes one entry, unless a replay has done so before.
func (s *Shard) apply(e *raft.Log) any {
	if e.Index <= s.appliedIndex.Load() || e.Type != raft.LogCommand || len(e.Data) == 0 {
		return nil
	}
	s.lastCommand = e.Index
	s.set.Enter(e.Index)
	switch kind := e.Data[0]; kind {
	case KindBatches:
		done, err := s.set.Apply(e.Index, e.Term, e.Data)
		if err != nil {
			s.unreadable = err
			s.fail(err)
			return err
		}
		s.sinceSnapshot += int64(len(e.Data))
		if done.Refused > 0 {
			s.logger.Warn("refused a blob that was stamped in another term", "index", e.Index, "term", e.Term)
			return errRefused
		}
		return nil
	case KindShard:
		return s.readable(e, s.applyOwn(e.Data[1:])) // which keeps nothing, as Set.Apply does not
	default:
		m := s.machines[kind]
		if m == nil {
			return s.readable(e, fmt.Errorf("%w: command of kind %d", ErrUnreadable, kind))
		}
		return s.readable(e, m.Apply(bytes.Clone(e.Data[1:]))) // it may keep it, and the entry's memory is used again
	}
}

// readable ends the node if the result of e is that it could not be read. It also sees to it that
// no snapshot says of this replica that it has applied e.
func (s *Shard) readable(e *raft.Log, result any) any {
	if err, _ := result.(error); errors.Is(err, ErrUnreadable) {
		s.unreadable = fmt.Errorf("entry %d: %w", e.Index, err)
		s.fail(s.unreadable)
	}
	return result
}

// applied makes visible that everything up to e has been applied.
func (s *Shard) applied(e *raft.Log) {
	if e.Index <= s.appliedIndex.Load() {
		return
	}
	s.appliedIndex.Store(e.Index)
	s.raftLog.NoteCommitted(e.Index)
	s.raftLog.Need(s.unread(e.Index))
	s.set.Flush()
	s.progress.wake()
	s.pushCommit(e)
	if s.sinceSnapshot > s.snapshotEvery {
		s.sinceSnapshot = 0
		s.wantSnapshot()
	}
}

// pushCommit tells the followers of a leader at once that e is committed,
// instead of with the next entries or after Raft's CommitTimeout.
func (s *Shard) pushCommit(e *raft.Log) {
	r := s.raftNow.Load()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != e.Term {
		return
	}
	t := s.transport()
	for _, node := range s.replicas {
		if node != s.node {
			t.PushCommit(node, e.Term, e.Index, e.Term, e.Index)
		}
	}
}

// The shard's own commands, of KindShard.
const (
	cmdAdvance = 1 // topic id 16, partition i32, offset i64
	cmdDrop    = 2 // topic id 16, partition i32
	cmdEnd     = 3 // any number of topic ids, 16 each; from the cluster's level 2 on
	cmdCleaned = 4 // topic id 16, partition i32, offset i64; from level 3 on
	cmdShown   = 5 // topic id 16, partition i32, offset i64, clock i64; from level 3 on
	cmdForget  = 6 // clock i64; from level 4 on
)

func ownCommand(cmd int8, k partition.Key, offset int64) []byte {
	out := kbin.AppendInt8(nil, cmd)
	out = append(out, k.Topic[:]...)
	out = kbin.AppendInt32(out, k.Partition)
	return kbin.AppendInt64(out, offset)
}

// applyOwn executes one of the shard's own commands.
func (s *Shard) applyOwn(data []byte) any {
	r := kbin.Reader{Src: data}
	cmd := r.Int8()
	switch cmd {
	case cmdEnd:
		return s.applyEnd(r.Src)
	case cmdForget:
		return s.applyForget(r.Src)
	}
	var k partition.Key
	copy(k.Topic[:], r.Span(16))
	k.Partition = r.Int32()
	offset, clock := r.Int64(), int64(0)
	if cmd == cmdShown {
		clock = r.Int64()
	}
	if !r.Ok() || len(r.Src) > 0 {
		return fmt.Errorf("%w: a command of the shard with %d bytes", ErrUnreadable, len(data))
	}
	switch cmd {
	case cmdAdvance:
		return s.set.AdvanceLogStart(k, offset)
	case cmdDrop:
		s.set.Drop(k)
		return nil
	case cmdCleaned:
		s.set.SetCleaned(k, offset)
		return nil
	case cmdShown:
		s.set.SetShown(k, partition.Shown{Offset: offset, Clock: clock})
		return nil
	}
	return fmt.Errorf("%w: command %d of the shard", ErrUnreadable, cmd)
}

// state is what a snapshot holds: the partitions' state and each machine's,
// all as of one index.
func (s *Shard) state() ([]byte, error) {
	s.set.SetLevel(s.Level())
	sections := map[byte][]byte{KindBatches: s.set.Snapshot()}
	for kind, m := range s.machines {
		state, err := m.Snapshot()
		if err != nil {
			return nil, fmt.Errorf("snapshot of machine %d: %w", kind, err)
		}
		if state != nil {
			sections[kind] = state
		}
	}
	out := kbin.AppendInt64(nil, int64(s.appliedIndex.Load()))
	out = kbin.AppendInt32(out, int32(len(sections)))
	for kind, state := range sections {
		out = kbin.AppendInt8(out, int8(kind))
		out = kbin.AppendBytes(out, state)
	}
	return out, nil
}

// stateIndex is the entry up to which a state goes.
func stateIndex(state []byte) uint64 {
	r := kbin.Reader{Src: state}
	return uint64(r.Int64())
}

// restoreState puts everything into the state of a snapshot (nil: empty).
func (s *Shard) restoreState(state []byte) error {
	index, err := s.restoreSections(state)
	if err != nil {
		return err
	}
	if err := s.reindex(index); err != nil {
		return err
	}
	s.appliedIndex.Store(index)
	s.lastCommand = 0
	s.noteSnapshotNeeds(s.needed())
	return nil
}

// restoreSections puts the partitions and the machines into the state of a snapshot (nil: empty), and
// returns the entry up to which that goes.
func (s *Shard) restoreSections(state []byte) (index uint64, err error) {
	sections := map[byte][]byte{}
	if len(state) > 0 {
		r := kbin.Reader{Src: state}
		index = uint64(r.Int64())
		for n := r.Int32(); n > 0 && r.Ok(); n-- {
			kind := byte(r.Int8())
			sections[kind] = r.Bytes()
			if kind != KindBatches && s.machines[kind] == nil {
				return 0, fmt.Errorf("%w: snapshot with a section of kind %d", ErrUnreadable, kind)
			}
		}
		if err := r.Complete(); err != nil {
			return 0, fmt.Errorf("snapshot cannot be read: %w", err)
		}
		if len(r.Src) > 0 {
			return 0, fmt.Errorf("%w: snapshot with %d bytes more than this version reads", ErrUnreadable, len(r.Src))
		}
	}
	if err := s.set.Restore(sections[KindBatches]); err != nil {
		return 0, err
	}
	for kind, m := range s.machines {
		if err := m.Restore(sections[kind]); err != nil {
			return 0, fmt.Errorf("restore machine %d: %w", kind, err)
		}
	}
	return index, nil
}

func (s *Shard) reindex(upTo uint64) error {
	var ranges []partition.SegmentRange
	for _, seg := range s.raftLog.Segments() {
		ranges = append(ranges, partition.SegmentRange{ID: seg.ID, First: seg.First, Last: seg.Last, Sealed: seg.Sealed})
	}
	return s.set.Reindex(ranges, upTo, replayBlobs(s.raftLog.Replay))
}

// replayBlobs passes over entries that are no blobs.
func replayBlobs(replay func(from, to uint64, fn func(*raft.Log) error) error) partition.Replay {
	return func(from, to uint64, fn func(index, term uint64, payload []byte) error) error {
		return replay(from, to, func(e *raft.Log) error {
			if e.Type != raft.LogCommand || len(e.Data) == 0 || e.Data[0] != KindBatches {
				return nil
			}
			return fn(e.Index, e.Term, e.Data)
		})
	}
}

// Restore implements raft.FSM: a snapshot from the leader takes the place of everything. The log is
// the leader's by now, so a replica that cannot restore the state that goes with it cannot go on.
// Raft would try, and panic later.
func (f fsm) Restore(rc io.ReadCloser) error {
	defer rc.Close()
	err := f.restore(rc)
	if err != nil && !errors.Is(err, shardlog.ErrClosed) {
		err = fmt.Errorf("shard %d: restore the leader's snapshot: %w", f.s.id, err)
		f.s.fail(err)
	}
	return err
}

func (f fsm) restore(rc io.Reader) error {
	r, err := shardlog.StateReader(rc)
	if err != nil {
		return err
	}
	state, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if index := stateIndex(state); index < f.s.appliedIndex.Load() {
		// The leader did not know how much there is here, and the log has kept it (see
		// shardlog's sink). Nobody may see it go back: Raft brings again what is above the
		// snapshot, and knows nothing of it until then.
		f.s.brought = index
		return nil
	}
	if err := f.s.restoreState(state); err != nil {
		return err
	}
	f.s.set.Flush()
	f.s.progress.wake()
	return nil
}

// errAhead says that the state is newer than what Raft would call it.
var errAhead = errors.New("what was replayed has not been brought again yet")

// Snapshot implements raft.FSM. Raft names the snapshot by the newest entry that it has brought.
// Another replica is sent the snapshot with the entries up to there. If the state knew later ones,
// that replica would miss their records.
func (f fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.s.unreadable != nil {
		return nil, f.s.unreadable
	}
	if f.s.brought < f.s.lastCommand {
		return nil, fmt.Errorf("entry %d, replayed %d: %w", f.s.brought, f.s.lastCommand, errAhead)
	}
	start := time.Now()
	state, err := f.s.state()
	if err != nil {
		return nil, err
	}
	f.s.logger.Debug("took a snapshot", "bytes", len(state), "took", time.Since(start))
	return &snapshot{shard: f.s, state: state, needed: f.s.needed()}, nil
}

// snapshot is a state that is ready to be stored, and the oldest entry that it
// needs.
type snapshot struct {
	shard  *Shard
	state  []byte
	needed uint64
}

// Persist implements raft.FSMSnapshot. A full disk must not keep a snapshot from freeing it.
func (p *snapshot) Persist(sink raft.SnapshotSink) error {
	err := p.persist(sink)
	if vfs.NoRoom(err) && p.shard.reserve.GiveUp() {
		p.shard.wantSnapshot()
	}
	return err
}

func (p *snapshot) persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(p.state); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	p.shard.noteSnapshotNeeds(p.needed)
	return nil
}

// Release implements raft.FSMSnapshot.
func (*snapshot) Release() {}
