package shard

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/shardlog"
	"lockstep/broker/internal/vfs"
	"lockstep/broker/internal/vfs/vfstest"
)

// TestRetentionAcrossCrashes loses power, and kills, at any step of writing,
// moving the log start, writing old records again, taking a snapshot and dropping segments. Whatever was
// acknowledged above a log start that was acknowledged must be there when the node
// comes back, and nothing may keep it from starting. Without fsync a power loss may
// take records, but not the node.
func TestRetentionAcrossCrashes(t *testing.T) {
	t.Parallel()
	for _, sync := range []bool{true, false} {
		t.Run(fmt.Sprintf("sync=%v", sync), func(t *testing.T) { retentionAcrossCrashes(t, sync) })
	}
}

func retentionAcrossCrashes(t *testing.T, sync bool) {
	t.Parallel()
	crashes, dropped, rewritten := 0, 0, 0
	seeds := uint64(25)
	if testing.Short() {
		seeds = 5 // one goroutine does it all: the race detector has nothing to find in more
	}
	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 5))
		mem := vfstest.NewMem()
		var acked, start, old int64 // old is how many records a quiet partition has
		for round := range 4 {
			var disk fuse
			disk.FS = vfstest.Faulty(mem, disk.burn)
			s := crashable(t, disk.FS, sync, fmt.Sprintf("seed %d, round %d", seed, round))
			if hw, from := s.set.GetOrCreate(key).HighWatermark(), s.set.GetOrCreate(key).LogStart(); hw < acked || from < start {
				t.Fatalf("seed %d, round %d: offsets %d to %d, acknowledged were %d to %d", seed, round, from, hw, start, acked)
			}
			contents(t, s, key) // or the test ends
			if got := s.set.GetOrCreate(quietKey).HighWatermark(); got < old {
				t.Fatalf("seed %d, round %d: %d old records, acknowledged were %d", seed, round, got, old)
			}
			contents(t, s, quietKey)
			old = s.set.GetOrCreate(quietKey).HighWatermark()
			acked, start = s.set.GetOrCreate(key).HighWatermark(), s.set.GetOrCreate(key).LogStart()
			first := s.Storage().FirstIndex
			w := &writer{s: s, next: s.appliedIndex.Load() + 1}
			disk.light(100 + rng.IntN(600))
			for w.err == nil && !disk.burnt() {
				w.batch(key, &acked)
				if rng.IntN(100) == 0 {
					w.batch(quietKey, &old)
				}
				if rng.IntN(12) == 0 && w.rewrite() {
					rewritten++
				}
				if to := acked - int64(rng.IntN(100)); rng.IntN(8) == 0 && to > start {
					w.advance(&start, to)
				}
				if rng.IntN(10) == 0 {
					w.snapshot()
				}
			}
			crashes++
			if s.Storage().FirstIndex > first {
				dropped++
			}
			disk.light(-1)
			s.raftLog.Close() //nolint:errcheck // it may have failed
			if rng.IntN(3) == 0 {
				mem = mem.Kill()
			} else {
				if mem = mem.Crash(rng); !sync {
					acked, start, old = 0, 0, 0
				}
			}
		}
	}
	t.Logf("%d crash points; segments were dropped in %d rounds, old records written again %d times", crashes, dropped, rewritten)
	if dropped < crashes/4 {
		t.Errorf("segments were dropped in %d of %d rounds: the test does not test", dropped, crashes)
	}
	if rewritten < crashes/2 {
		t.Errorf("old records were written again %d times in %d rounds: the test does not test", rewritten, crashes)
	}
}

// fuse is a disk that loses power after so many operations, from whatever
// goroutine they come: the log has one of its own.
type fuse struct {
	vfs.FS
	mu   sync.Mutex
	lit  bool
	left int // operations until it is out
}

func (f *fuse) light(operations int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.left, f.lit = operations, operations >= 0
}

func (f *fuse) burnt() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lit && f.left == 0
}

func (f *fuse) burn(vfstest.Op) vfstest.Fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !f.lit:
	case f.left == 0:
		return vfstest.Fault{Err: errors.New("power loss")}
	default:
		f.left--
	}
	return vfstest.Fault{}
}

// crashable opens a shard on a disk, without Raft, and brings to its state machine what Raft would: all that is in the log. The other
// replicas never run. Nothing that a power loss does may be taken for damage.
func crashable(t *testing.T, disk vfs.FS, sync bool, what string) *Shard {
	t.Helper()
	var told bytes.Buffer
	s, err := openOn(t, disk, sync, what, &told)
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	if s.unrecovered != nil || s.setAside {
		t.Fatalf("%s: the log is taken for damaged: %v %s", what, s.unrecovered, &told)
	}
	last, err := s.raftLog.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	for i := s.appliedIndex.Load() + 1; i <= last; i++ {
		var e raft.Log
		if err := s.raftLog.GetLog(i, &e); err != nil {
			t.Fatalf("%s: entry %d: %v", what, i, err)
		}
		fsm{s}.Apply(&e)
	}
	return s
}

func openOn(t *testing.T, disk vfs.FS, sync bool, what string, errors io.Writer) (*Shard, error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	mux := rafttransport.New(rafttransport.Config{LocalID: 1, Listener: l})
	t.Cleanup(func() { mux.Close() }) //nolint:errcheck // it never ran
	return Open(Options{
		ID: 5, Node: 1, Replicas: []int32{1, 2, 3}, Dir: "data", FS: disk, Sync: sync, SegmentBytes: 4 << 10, inline: true,
		Mux: mux, Log: slog.New(slog.NewTextHandler(errors, &slog.HandlerOptions{Level: slog.LevelError})), Fatal: func(err error) { t.Errorf("%s: %v", what, err) },
	})
}

// writer does what Raft does with a shard, until something fails.
type writer struct {
	s    *Shard
	next uint64
	err  error
}

func (w *writer) command(data []byte) any {
	if w.err != nil {
		return w.err
	}
	e := &raft.Log{Index: w.next, Term: 1, Type: raft.LogCommand, Data: data}
	if w.err = w.s.raftLog.SetUint64(keyCurrentTerm, 1); w.err == nil {
		w.err = w.s.raftLog.StoreLog(e)
	}
	if w.err == nil && w.s.syncsLater() {
		w.err = w.s.raftLog.SyncTo(e.Index)
	}
	if w.err != nil {
		return w.err
	}
	w.next++
	return fsm{w.s}.Apply(e)
}

// quietKey is a partition that hardly anybody writes to.
var quietKey = partition.Key{Topic: partition.TopicID{8}}

// rewrite writes old records again where that is worth it.
func (w *writer) rewrite() bool {
	old := w.s.toRewrite(plenty)
	if len(old) == 0 || w.err != nil {
		return false
	}
	for m := w.s.moverOf(old); len(m.spans) > 0; {
		if !w.replace(m.choose) {
			return false
		}
	}
	return true
}

// replace does what Shard.Replace does.
func (w *writer) replace(choose func() ([]partition.Replacement, error)) bool {
	all, err := choose()
	blob := partition.AppendReplacingHeader(nil, 1, 1)
	for _, r := range all {
		if err == nil {
			err = w.s.set.CheckReplacement(r)
		}
		blob = partition.AppendReplacement(blob, r)
	}
	if w.err = err; err == nil && len(all) > 0 {
		w.command(blob)
	}
	return w.err == nil
}

// batch writes ten records.
func (w *writer) batch(k partition.Key, acked *int64) {
	b := records(10, "some text")
	b.SetBaseOffset(w.s.set.GetOrCreate(k).HighWatermark())
	b.SetPartitionLeaderEpoch(1)
	blob := partition.AppendRunHeader(partition.AppendBlobHeader(nil, 1, 1), k, len(b))
	if w.command(append(blob, b...)); w.err == nil {
		*acked = b.NextOffset()
	}
}

func (w *writer) advance(start *int64, to int64) {
	if told, ok := w.command(append([]byte{KindShard}, ownCommand(cmdAdvance, key, to)...)).(int64); ok {
		*start = told
	}
}

// snapshot takes one and frees what it spares.
func (w *writer) snapshot() {
	state, err := fsm{w.s}.Snapshot()
	if err != nil {
		w.err = err
		return
	}
	sink, err := w.s.snapshots.Create(1, w.next-1, 1, raft.Configuration{}, 0, nil)
	if err == nil {
		err = state.Persist(sink)
	}
	if err == nil {
		err = w.s.dropUnneeded()
	}
	w.err = err
}

// TestFormingIsInterrupted: a disk that is full when a group forms must not leave a
// replica that has a term and no peers.
func TestFormingIsInterrupted(t *testing.T) {
	full := true
	disk := vfstest.Faulty(vfstest.NewMem(), func(op vfstest.Op) vfstest.Fault {
		if full && op.Kind == vfstest.KindAllocate {
			return vfstest.Fault{Err: syscall.ENOSPC}
		}
		return vfstest.Fault{}
	})
	s := crashable(t, disk, true, "first start")
	if err := s.form(1); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("form: %v", err)
	}
	s.raftLog.Close()
	full = false
	s = crashable(t, disk, true, "second start")
	defer s.raftLog.Close()
	if exists, err := raft.HasExistingState(s.raftLog, s.raftLog, s.snapshots); exists || err != nil {
		t.Errorf("taken for a replica that has formed its group: %v, %v", exists, err)
	}
}

// TestWholeEntries: Raft's goroutines, which begin while NewRaft has not returned yet,
// read whole entries.
func TestWholeEntries(t *testing.T) {
	s := crashable(t, vfstest.NewMem(), true, "start")
	defer s.raftLog.Close()
	s.raftLog.HeadersOnly(true)
	store := &askedLog{watchedLog: watchedLog{s.raftLog, s}}
	for i := range uint64(3) {
		if err := s.raftLog.StoreLog(&raft.Log{Index: i + 1, Term: 1, Type: raft.LogNoop, Data: []byte("x")}); err != nil {
			t.Fatal(err)
		}
	}
	handled := &handledTransport{scanning: scanning{s.transport(), s.raftLog}, asked: &store.asked}
	r, err := raft.NewRaft(s.config(), fsm{s}, store, store, s.snapshots, handled)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Shutdown()
	if handled.scanned < 3 {
		t.Errorf("when NewRaft set the heartbeat handler it had looked at %d entries of 3", handled.scanned)
	}
	var e raft.Log
	if err := s.raftLog.GetLog(2, &e); err != nil || len(e.Data) == 0 {
		t.Errorf("entry 2 has %d bytes, %v", len(e.Data), err)
	}
}

type askedLog struct {
	watchedLog
	asked atomic.Int64
}

func (l *askedLog) GetLog(index uint64, e *raft.Log) error {
	l.asked.Add(1)
	return l.watchedLog.GetLog(index, e)
}

type handledTransport struct {
	scanning
	asked   *atomic.Int64
	scanned int64
}

func (t *handledTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.scanned = t.asked.Load()
	t.scanning.SetHeartbeatHandler(handle)
}

// TestPoorStart: a start that lacks file handles, memory or rights fails. It takes no log for damaged that is whole.
func TestPoorStart(t *testing.T) {
	mem := vfstest.NewMem()
	w := &writer{s: crashable(t, mem, true, "first start"), next: 1}
	for acked := int64(0); acked < 400; {
		w.batch(key, &acked)
	}
	w.advance(new(int64), 300)
	w.snapshot()
	if w.err != nil || w.s.Storage().FirstIndex == 1 {
		t.Fatalf("%v, %+v: the test does not test", w.err, w.s.Storage())
	}
	w.s.raftLog.Close()
	for _, kind := range []vfstest.Kind{vfstest.KindOpen, vfstest.KindRead, vfstest.KindReadDir} {
		for n, failed := 1, true; failed; n++ {
			failed = false
			s, err := openOn(t, vfstest.Faulty(mem, func(op vfstest.Op) vfstest.Fault {
				if op.Kind != kind || op.N != n {
					return vfstest.Fault{}
				}
				failed = true
				return vfstest.Fault{Err: &fs.PathError{Op: string(kind), Path: op.Name, Err: syscall.EMFILE}}
			}), true, "poor start", io.Discard)
			if err == nil {
				s.raftLog.Close()
			}
			if aside, _ := asides(Options{FS: mem, Dir: "data", ID: 5}); len(aside) > 0 || err == nil && s.unrecovered != nil || errors.Is(err, shardlog.ErrDamaged) {
				t.Fatalf("%s %d fails, and the log is taken for damaged: %v, aside: %v", kind, n, err, aside)
			}
		}
	}
}
