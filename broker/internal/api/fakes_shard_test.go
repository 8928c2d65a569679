package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/reuse"
	"lockstep/broker/internal/shard"
	"lockstep/broker/internal/shardlog"
)

// memoryLog is a shard's log for partition.Set: payloads by index.
type memoryLog struct {
	mu       sync.Mutex
	payloads map[uint64][]byte
	broken   bool // every read fails
}

func (l *memoryLog) AppendPayload(dst []byte, index uint64, off, n int) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broken {
		return nil, fmt.Errorf("disk error")
	}
	data := l.payloads[index][off : off+n : off+n]
	if len(dst) == 0 {
		return data, nil
	}
	return append(dst, data...), nil
}
func (l *memoryLog) Cached(index uint64, off, n int) ([]byte, *reuse.Ref) {
	data, _ := l.AppendPayload(nil, index, off, n)
	return data, nil
}
func (l *memoryLog) Hold(uint64) (*shardlog.Held, error) {
	return nil, fmt.Errorf("all is in memory")
}
func (l *memoryLog) SegmentOf(uint64) (uint64, bool) { return 0, false }
func (l *memoryLog) ReadSidecar(uint64, string, int64, int) ([]byte, error) {
	return nil, fs.ErrNotExist
}
func (l *memoryLog) WriteSidecar(uint64, string, []byte) error { return nil }

// fakeShard is a replica without Raft: tests say what its status is, and what
// is committed.
type fakeShard struct {
	id       uint32
	replicas []int32
	log      *memoryLog
	set      *partition.Set
	busy     atomic.Bool // who appends has to wait

	mu          sync.Mutex // guards what follows
	index       uint64
	st          shard.Status
	uncommitted int64 // records appended beyond the high watermark
	followers   []shard.Progress
	ends        map[int32]int64 // FollowerEnd by node; absent: the high watermark
	readIndex   func(context.Context) error
	awaitLeader func()
	onLogEnd    func()
	onAppend    func(ctx context.Context, r shard.AppendRequest)
}

func newFakeShard(st shard.Status) *fakeShard {
	log := &memoryLog{payloads: map[uint64][]byte{}}
	return &fakeShard{replicas: []int32{1, 2, 3}, log: log, set: partition.NewSet(log), st: st, ends: map[int32]int64{}}
}

func (s *fakeShard) ID() uint32 { return s.id }

func (s *fakeShard) Status() shard.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.st
	if st.LastContact.IsZero() {
		st.LastContact = time.Now() // heard just now, whenever that is
	}
	return st
}

// become changes the status and tells the watchers.
func (s *fakeShard) become(change func(*shard.Status)) {
	s.mu.Lock()
	change(&s.st)
	s.mu.Unlock()
	s.set.WakeAll()
}

func (s *fakeShard) Replicas() []int32 { return s.replicas }

func (s *fakeShard) Followers() []shard.Progress {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]shard.Progress, len(s.followers))
	for i, f := range s.followers {
		if f.LastContact.IsZero() {
			f.LastContact = time.Now()
		}
		all[i] = f
	}
	return all
}

func (s *fakeShard) FollowerEnd(node int32, k partition.Key) int64 {
	s.mu.Lock()
	end, ok := s.ends[node]
	s.mu.Unlock()
	if ok {
		return end
	}
	return s.set.GetOrCreate(k).HighWatermark()
}

func (s *fakeShard) LogEnd(k partition.Key) int64 {
	if s.onLogEnd != nil {
		s.onLogEnd()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.set.GetOrCreate(k).HighWatermark() + s.uncommitted
}

func (s *fakeShard) AwaitLivingLeader(ctx context.Context) { s.AwaitLeader(ctx) }

func (s *fakeShard) AwaitLeader(context.Context) {
	if s.awaitLeader != nil {
		s.awaitLeader()
	}
}

func (s *fakeShard) ReadIndex(ctx context.Context) error {
	if s.readIndex == nil {
		return nil
	}
	return s.readIndex(ctx)
}

// fakeAppendTime is the leader's clock where it takes the place of producers' timestamps.
const fakeAppendTime = 777_000

func (s *fakeShard) AppendNow(ctx context.Context, r shard.AppendRequest) bool {
	if s.busy.Load() {
		return false
	}
	s.Append(ctx, r)
	return true
}

func (s *fakeShard) Append(ctx context.Context, r shard.AppendRequest) {
	if s.onAppend != nil {
		s.onAppend(ctx, r)
		return
	}
	result := shard.AppendResult{BaseOffset: -1}
	if v := s.set.GetOrCreate(r.Key).Producers().Check(r.Batch, r.Earlier); v.Err != nil {
		result.Err = v.Err
	} else if v.Duplicate {
		result.BaseOffset = v.Base
	} else {
		if r.AppendTime {
			result.AppendTime = fakeAppendTime
			r.Batch.SetLogAppendTime(fakeAppendTime)
		}
		result.BaseOffset = s.commitAbove(r.EpochBase, r.Key, r.Batch)
	}
	if r.Release != nil {
		clear(r.Batch) // as if the next request were in its memory
		r.Release()
	}
	if r.Done != nil {
		r.Done(result)
	}
}

func (s *fakeShard) Leadership() int { return 1 }

func (s *fakeShard) OpenTransactions(int64) []partition.OpenTransaction { return nil }

func (s *fakeShard) AbortStray(context.Context, partition.OpenTransaction, int64, int32) (bool, error) {
	return false, errors.New("the fake knows no transactions")
}

func (s *fakeShard) EndTransaction(context.Context, shard.TransactionEnd, []shard.TransactionPart) error {
	return errors.New("the fake knows no transactions")
}

func (s *fakeShard) Log(k partition.Key) partitionLog { return s.set.GetOrCreate(k) }
func (s *fakeShard) Watch(*partition.Watcher)         {}
func (s *fakeShard) Unwatch(*partition.Watcher)       {}

// commit stamps batches and applies them as one entry, and returns the first
// offset.
func (s *fakeShard) commit(k partition.Key, batches ...recordbatch.Batch) int64 {
	return s.commitAbove(0, k, batches...)
}

// commitAbove does so with an epoch base.
func (s *fakeShard) commitAbove(epochBase int32, k partition.Key, batches ...recordbatch.Batch) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	base := s.set.GetOrCreate(k).HighWatermark()
	var run []byte
	next := base
	for _, b := range batches {
		b = append(recordbatch.Batch(nil), b...)
		b.SetBaseOffset(next)
		b.SetPartitionLeaderEpoch(epochBase + s.st.Epoch)
		next = b.NextOffset()
		run = append(run, b...)
	}
	payload := partition.AppendBlobHeader(nil, s.st.Epoch, 0)
	payload = append(partition.AppendRunHeader(payload, k, len(run)), run...)
	s.index++
	s.log.mu.Lock()
	s.log.payloads[s.index] = payload
	s.log.mu.Unlock()
	if _, err := s.set.Apply(s.index, uint64(s.st.Epoch), payload); err != nil {
		panic(err)
	}
	s.set.Flush()
	return base
}
