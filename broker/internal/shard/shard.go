package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/reuse"
	"lockstep/broker/internal/shardlog"
	"lockstep/broker/internal/vfs"
)

const (
	// cacheBytes is how much of the newest entries stays in memory for readers at the end.
	cacheBytes = 512 << 10
	// neededBytes is the same for Raft. What it has not applied, or not brought to followers that
	// answer, it would have to read from the file again.
	neededBytes = 8 << 20
)

// Options is what a shard needs to live.
type Options struct {
	ID       uint32
	Node     int32
	Replicas []int32 // ids of all its replicas, this node among them; the same on each
	Dir      string
	Sync     bool // fsync before acknowledging
	Mux      *rafttransport.Mux
	Machines map[byte]Machine // by kind of command, see kinds.go
	// Level returns the cluster's level, as controller.Controller does; nil: always 1.
	Level func() int
	Log   *slog.Logger
	// SegmentBytes is the size of the log's segments: what a new shard takes on disk, and how finely
	// retention can give space back. A snapshot is due after as many bytes of blobs: it is what a
	// restart has to replay, and what holds freed segments back.
	SegmentBytes int64
	FS           vfs.FS       // nil: the operating system's
	Reserve      *vfs.Reserve // of the disk; nil: there always is room
	Pace         *Pace        // shared by the node's shards; nil: its own
	Search       *Search      // shared by the node's shards; nil: nobody looks for damage
	// Lasting reports whether a partition's records stay as they are for long enough to be read back often; nil: all do.
	Lasting      func(partition.Key) bool
	diskPatience time.Duration // 0: the constant
	mendPatience time.Duration // 0: the constant
	inline       bool          // shardlog.Options.Inline, for tests
	// OnGrowth is shardlog's.
	OnGrowth func()
	// Fatal is called when this replica cannot go on: its disk is broken, or
	// the log holds what this version does not understand. The node must stop.
	Fatal func(error)
}

// Shard is one Raft group and the partitions that live in it, on this node.
type Shard struct {
	id       uint32
	node     int32
	replicas []int32
	mux      *rafttransport.Mux
	machines map[byte]Machine
	level    func() int // Options.Level
	logger   *slog.Logger
	fail     func(error)
	sync     bool          // Options.Sync
	stored   chan struct{} // capacity 1: see syncAhead
	syncing  atomic.Int32  // how many wait for the disk
	// diskPatience is the constant, but in tests.
	diskPatience time.Duration

	reserve      *vfs.Reserve // Options.Reserve
	segmentBytes int64        // Options.SegmentBytes
	fullPeers    fullPeers
	toldFull     time.Time    // when the leader was last told that this replica is full; monitor's
	toldNoRoom   atomic.Int64 // ns since 1970: when the operator was last told that the disk is full
	cut          atomic.Bool  // Raft has deleted entries, and stored none since

	raftLog   *shardlog.Log
	snapshots *shardlog.SnapshotStore
	set       *partition.Set

	raftNow      atomic.Pointer[raft.Raft]
	reset        chan struct{} // an installed snapshot wants Raft made anew
	over         chan struct{} // closed when the disk has failed
	appliedIndex atomic.Uint64 // newest command applied
	progress     signal        // appliedIndex has moved

	askedIndex     *rounds // of this replica to the leader
	confirmedIndex *rounds // of this leader to a majority

	lag      lagClock
	watchers watchers

	snapshotEvery int64 // bytes of blobs
	sinceSnapshot int64 // bytes; the state machine's goroutine only
	// brought is the newest entry that the present Raft has brought to the state machine.
	// lastCommand is the newest command above the restored snapshot that was applied, in a replay
	// or by an earlier Raft perhaps. Of the state machine's goroutine, and of recover.
	brought, lastCommand uint64
	unreadable           error // a command that could not be read; likewise
	unrecovered          error // the damage that Open has met; see finishRecovery
	snapshotDue          chan struct{}
	failed               atomic.Pointer[error]  // why this replica cannot go on
	waiting              atomic.Bool            // for what the others have: this replica is empty
	damagedStart         atomic.Bool            // waits for what the others have of a damaged log
	setAside             bool                   // was empty when it was opened, with a damaged log beside it
	leaveLog             func() (string, error) // setAside, with its options
	mendPatience         time.Duration          // the constant, but in tests
	rebuilding           atomic.Bool            // has yet to get what the others have: see votes
	snapshotNeeds        atomic.Uint64          // the newest snapshot's state needs no entry below
	peerLost             chan struct{}          // capacity 1: a peer's last connection has ended
	changed              signal                 // woken when the leader, the term or readiness changes

	damagedLog    atomic.Bool  // a snapshot could not be sent for that
	snapshotsSent atomic.Int32 // that are on their way to other replicas
	damages       damages
	search        search
	atRest        map[partition.Key]int64    // high watermarks up to which all is compacted; Compact's
	leadership    atomic.Pointer[leadership] // nil unless this node leads and is ready
	leaderships   int                        // so many have been taken; of lead
	ledUntil      atomic.Int64               // ns since 1970: when the last leadership was left
	leadAgain     chan struct{}              // the leadership was given up though this node may lead
	queue         *queue
	inFlight      chan struct{}                 // one value for each proposal
	inFlightBytes atomic.Int64                  // bytes of them
	smallInFlight int                           // see worthwhile
	proposalDone  chan struct{}                 // capacity 1: there is one value less
	sequencing    int                           // the number of the leadership in which batches were last stamped; the sequencer's
	blobs         reuse.Lender                  // memory of blobs in flight
	entriesFrom   *rafttransport.ShardTransport // of the present life of Raft, which alone stores entries
	proposals     chan *proposal
	pace          *Pace
	lasting       func(partition.Key) bool // Options.Lasting
	moveDue       chan struct{}            // capacity 1: see moveOld
	replacing     chan struct{}            // capacity 1: has a value while somebody replaces records
	proposalMu    sync.Mutex               // guards inFlight of heads, and done, err and repeats of proposals
}

// Open recovers the shard from its directory: everything that this replica knew
// to be committed is applied when it returns. Raft starts with Run. Where the log is damaged, Run
// does all of that.
func Open(o Options) (*Shard, error) {
	if err := checkKinds(o.Machines); err != nil {
		return nil, fmt.Errorf("shard %d: %w", o.ID, err)
	}
	s, err := open(o)
	if errors.Is(err, shardlog.ErrDamaged) {
		return openAgain(o, err)
	}
	return s, err
}

// logDir is where the shard's log lies.
func (o Options) logDir() string { return filepath.Join(o.Dir, strconv.Itoa(int(o.ID))) }

func open(o Options) (*Shard, error) {
	s := &Shard{
		snapshotEvery: o.SegmentBytes, segmentBytes: o.SegmentBytes, reserve: o.Reserve,
		id: o.ID, node: o.Node, replicas: inTurn(o.Replicas, o.ID), mux: o.Mux, machines: o.Machines, level: o.Level,
		logger: o.Log, fail: o.Fatal, sync: o.Sync, stored: make(chan struct{}, 1), diskPatience: cmp.Or(o.diskPatience, diskPatience),
		reset: make(chan struct{}, 1), over: make(chan struct{}), snapshotDue: make(chan struct{}, 1), peerLost: make(chan struct{}, 1), leadAgain: make(chan struct{}, 1),
		askedIndex: newRounds(readRoundTime, o.Mux.Go), confirmedIndex: newRounds(readRoundTime, o.Mux.Go),
		queue: newQueue(), inFlight: make(chan struct{}, maxInFlight), proposals: make(chan *proposal, maxInFlight), proposalDone: make(chan struct{}, 1), replacing: make(chan struct{}, 1),
		pace: cmp.Or(o.Pace, &Pace{}), lasting: o.Lasting, search: search{with: o.Search, suspects: make(chan uint64, 1)}, moveDue: make(chan struct{}, 1),
		leaveLog: func() (string, error) { return setAside(o) }, mendPatience: cmp.Or(o.mendPatience, mendPatience),
	}
	if s.smallInFlight = 1; o.Sync {
		s.smallInFlight = 2
	}
	var err error
	s.raftLog, err = shardlog.Open(shardlog.Options{
		Dir: o.logDir(), Sync: o.Sync, SyncLater: s.syncsLater(), Logger: o.Log, SegmentBytes: o.SegmentBytes, CacheBytes: cacheBytes, NeededBytes: neededBytes, FS: o.FS, Reserve: o.Reserve,
		OnReset: func() { s.reset <- struct{}{} },
		RefOf:   s.refOf, OnGrowth: o.OnGrowth, Inline: o.inline, Mends: len(o.Replicas) > 1,
	})
	if err != nil {
		return nil, fmt.Errorf("shard %d: %w", o.ID, err)
	}
	s.set = partition.NewSet(s.raftLog)
	s.set.OnSuspect(s.suspect)
	rebuilding, err := storedUint(s.raftLog, keyRebuilding)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("shard %d: %w", o.ID, err), s.raftLog.Close())
	}
	s.rebuilding.Store(rebuilding == 1)
	if s.snapshots, err = shardlog.NewSnapshotStore(s.raftLog); err == nil {
		err = s.votesLost()
	}
	if err == nil {
		err = s.postpone(s.recoverWhole())
	}
	exists := false
	if err == nil {
		exists, err = raft.HasExistingState(s.raftLog, s.raftLog, s.snapshots)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("shard %d: %w", o.ID, err), s.raftLog.Close())
	}
	if s.waiting.Store(!exists); !exists { // until join has found out more
		before, err := asides(o)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("shard %d: %w", o.ID, err), s.raftLog.Close())
		}
		s.setAside = len(before) > 0
	}
	s.mux.WatchLost(s.noticeLost)
	return s, nil
}

// recover restores the newest snapshot and replays what is known to be
// committed after it.
func (s *Shard) recover() error {
	state, err := s.newestState()
	if err != nil {
		return err
	}
	if err := s.restoreState(state); err != nil {
		return err
	}
	first, err := s.raftLog.FirstIndex()
	if err != nil {
		return err
	}
	from, to := max(s.appliedIndex.Load()+1, first), s.raftLog.Committed()
	if mutant.Is(mutant.ForgetsHW) {
		to = 0
	}
	if first == 0 || from > to {
		return nil
	}
	err = s.raftLog.Replay(from, to, func(e *raft.Log) error {
		// A machine's error is its answer to a proposer; a blob's means that the
		// log cannot be read.
		err, failed := s.apply(e).(error)
		if failed && e.Data[0] == KindBatches && !errors.Is(err, errRefused) {
			return err
		}
		if e.Type == raft.LogCommand || e.Type == raft.LogConfiguration {
			// Others never reach a state machine: as a leader's read index followers would
			// wait for them in vain.
			s.appliedIndex.Store(e.Index)
		}
		return nil
	})
	if err = cmp.Or(err, s.unreadable); err != nil {
		return fmt.Errorf("replay entries %d to %d: %w", from, to, err)
	}
	s.set.Flush()
	return nil
}

// catchUp restores an installed snapshot that Raft was shut down before giving it to the state
// machine. The next life of Raft believes that it has it.
func (s *Shard) catchUp() error {
	metas, err := s.snapshots.List()
	if err != nil || len(metas) == 0 || metas[0].Index <= s.appliedIndex.Load() {
		return err
	}
	return s.recover()
}

func (s *Shard) newestState() ([]byte, error) {
	metas, err := s.snapshots.List()
	if err != nil || len(metas) == 0 {
		return nil, err
	}
	_, rc, err := s.snapshots.Open(metas[0].ID)
	if err != nil {
		return nil, fmt.Errorf("open snapshot %s: %w", metas[0].ID, err)
	}
	defer rc.Close()
	r, err := shardlog.StateReader(rc)
	if err != nil {
		return nil, fmt.Errorf("read snapshot %s: %w", metas[0].ID, err)
	}
	return io.ReadAll(r)
}

// Run takes part in the Raft group until ctx ends, and then closes the shard.
func (s *Shard) Run(ctx context.Context) error {
	if err := s.finishRecovery(ctx); err != nil || ctx.Err() != nil {
		if errors.Is(err, errForsaken) {
			return s.forsake(err)
		}
		if err != nil {
			err = fmt.Errorf("shard %d: %w", s.id, err)
		}
		return errors.Join(err, s.raftLog.Close())
	}
	for {
		again, err := s.runRaft(ctx)
		if s.Failed() != nil {
			s.refuse(ctx) // until then its log is read
			again = false
			if s.outlived() {
				return s.forsake(s.Failed())
			}
		}
		if err != nil || !again {
			return errors.Join(err, s.raftLog.Close())
		}
		s.logger.Info("starting Raft anew on an installed snapshot")
		s.raftLog.ClearReset()
		if err := s.catchUp(); err != nil {
			return errors.Join(fmt.Errorf("shard %d: %w", s.id, err), s.raftLog.Close())
		}
	}
}

// runRaft runs one life of Raft; again is true when the next has to follow.
func (s *Shard) runRaft(ctx context.Context) (again bool, err error) {
	r, err := s.startRaft(ctx)
	if err != nil {
		if ctx.Err() != nil {
			return false, nil
		}
		return false, fmt.Errorf("shard %d: start Raft: %w", s.id, err)
	}
	living, cancel := context.WithCancel(context.WithoutCancel(ctx)) // until Raft has answered all it will
	defer cancel()
	var loops sync.WaitGroup
	for _, loop := range []func(context.Context){s.lead, s.sequence, s.syncAhead, s.watchDisk, s.finishProposals, s.balance, s.monitor, s.snapshot, s.succeed, s.endFirstTimeout, s.rebuild, s.moveOld, s.gatherLoop, s.searchDamage} {
		loops.Go(func() { loop(living) })
	}
	select {
	case <-ctx.Done():
	case <-s.reset:
		again = true
	case <-s.over: // else it would lead on, as heartbeats take no disk, and answer nobody
	}
	stopped := r.Shutdown()
	err = errors.Join(s.transport().Close(), stopped.Error())
	cancel()
	loops.Wait()
	s.failProposals(living)
	return again, err
}

// refuse answers who still comes to a replica that cannot go on, until ctx ends.
func (s *Shard) refuse(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.queue.filled:
			s.failQueued()
		}
	}
}

func (s *Shard) failQueued() { notLeader(s.queue.take(math.MaxInt)) }

// failProposals answers what was queued or in flight when Raft stopped: the latter
// may be committed or not.
func (s *Shard) failProposals(ctx context.Context) {
	s.failQueued()
	for {
		select {
		case prop := <-s.proposals:
			s.finishProposal(ctx, prop)
		default:
			return
		}
	}
}

// snapshot takes a snapshot whenever one is due.
func (s *Shard) snapshot(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.snapshotDue:
		}
		err := await(ctx, settle(s.raft().Snapshot()))
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			continue
		}
		if err == nil {
			err = s.dropUnneeded()
		}
		if err != nil && ctx.Err() == nil {
			s.logger.Warn("snapshot failed", "error", err)
		}
	}
}

// raft is the present life of Raft; nil before the first.
func (s *Shard) raft() *raft.Raft { return s.raftNow.Load() }

func (s *Shard) transport() *rafttransport.ShardTransport { return s.mux.Shard(s.id) }

// ID returns the shard's number, 0 to the number of shards less one.
func (s *Shard) ID() uint32 { return s.id }

// Level returns the cluster's level as this node knows it. What was introduced with a level may be
// written from that level on, since every node can read it then.
func (s *Shard) Level() int {
	if s.level == nil {
		return 1
	}
	return s.level()
}

// Replicas lists the node ids of the shard's replicas, in the order in which they are to lead it.
// The first is preferred, as everywhere in Kafka.
func (s *Shard) Replicas() []int32 { return s.replicas }

// Partition returns this replica's view of k, creating an empty one for a
// partition that has no records yet.
func (s *Shard) Partition(k partition.Key) *partition.Partition { return s.set.GetOrCreate(k) }

func serverID(node int32) raft.ServerID { return raft.ServerID(strconv.Itoa(int(node))) }
