package shard

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/shardlog"
)

// Each replica reads the sealed segments of its log again, slowly, one after the other. So it finds what the disk has damaged before
// somebody needs it. Where Raft meets damage, or a consumer reads the same from the disk time after time, it looks at once. It writes a
// damaged segment again, with the entries of other replicas (shardlog/mend.go). That changes nothing but this replica's file, so it
// needs neither the leader nor a level.

// searchEvery is the time from the beginning of one round through a log to the next, at least.
const searchEvery = 10 * time.Minute

// Search has the shards of a node take turns in looking for damage.
type Search struct {
	rate  int64         // bytes a second
	every time.Duration // searchEvery, but in tests
	turn  chan struct{} // capacity 1: has a value while a shard reads its log

	mu   sync.Mutex
	next time.Time // when more may be read
}

// spent notes what was read, and returns how long to wait before more is.
func (w *Search) spent(bytes int64) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if w.next.Before(now) {
		w.next = now
	}
	w.next = w.next.Add(time.Duration(bytes) * time.Second / time.Duration(w.rate))
	return w.next.Sub(now)
}

// NewSearch has shards read so many bytes a second together; nil, which is none, for 0.
func NewSearch(rate int64) *Search {
	if rate <= 0 {
		return nil
	}
	return &Search{rate: rate, every: searchEvery, turn: make(chan struct{}, 1)}
}

// search is what a shard knows of looking for damage: see Searched.
type search struct {
	with                   *Search     // Options.Search
	suspects               chan uint64 // capacity 1: an entry to be looked at soon
	bytes, mended, damaged atomic.Int64

	left map[uint64]bool // IDs of segments that cannot be mended yet; searchDamage's
}

// Searched is what looking for damage has come to.
type Searched struct {
	Bytes   int64 // that were read
	Mended  int64 // segments that were written again
	Damaged int64 // segments that are damaged, and of which no other replica gives all that is missing
}

// Searched returns what looking for damage has come to since the start.
func (s *Shard) Searched() Searched {
	return Searched{Bytes: s.search.bytes.Load(), Mended: s.search.mended.Load(), Damaged: s.search.damaged.Load()}
}

// suspect has an entry looked at soon.
func (s *Shard) suspect(index uint64) {
	select {
	case s.search.suspects <- index:
	default:
	}
}

// searchDamage looks for damage until ctx ends.
func (s *Shard) searchDamage(ctx context.Context) {
	if s.search.with == nil {
		return
	}
	s.search.left = map[uint64]bool{}
	for ctx.Err() == nil {
		select {
		case s.search.with.turn <- struct{}{}:
			begun := time.Now()
			s.searchLog(ctx)
			<-s.search.with.turn
			s.searchPause(ctx, s.search.with.every-time.Since(begun))
		case index := <-s.search.suspects:
			s.searchEntry(ctx, index)
		case <-ctx.Done():
		}
	}
}

// searchPause waits for d, or the end of ctx. Meanwhile it looks at what is suspected.
func (s *Shard) searchPause(ctx context.Context, d time.Duration) {
	for over := time.After(d); ; {
		select {
		case <-over:
			return
		case <-ctx.Done():
			return
		case index := <-s.search.suspects:
			s.searchEntry(ctx, index)
		}
	}
}

// searchLog reads the log's sealed segments.
func (s *Shard) searchLog(ctx context.Context) {
	all := s.finished()
	maps.DeleteFunc(s.search.left, func(id uint64, _ bool) bool {
		return !slices.ContainsFunc(all, func(seg shardlog.Segment) bool { return seg.ID == id })
	})
	s.search.damaged.Store(int64(len(s.search.left)))
	for _, seg := range all {
		next, read, damaged := seg.First, int64(0), false
		for next <= seg.Last && !damaged {
			next, read, damaged = s.readAgain(next)
			if wait := s.search.with.spent(read); !damaged {
				s.searchPause(ctx, wait)
			}
			if ctx.Err() != nil {
				return
			}
		}
		s.judge(ctx, seg, next, damaged)
	}
}

// searchEntry looks at an entry and those after it in its segment: a consumer got them together. If another one is suspected
// meanwhile, it goes on with that.
func (s *Shard) searchEntry(ctx context.Context, index uint64) {
	for {
		all := s.finished()
		at := slices.IndexFunc(all, func(seg shardlog.Segment) bool { return seg.First <= index && index <= seg.Last })
		if at < 0 {
			return
		}
		next, read, damaged := s.readAgain(index)
		if damaged {
			s.judge(ctx, all[at], next, true)
		}
		wait := s.search.with.spent(read)
		if damaged || next > all[at].Last {
			return
		}
		select {
		case <-time.After(wait):
			index = next
		case index = <-s.search.suspects:
		case <-ctx.Done():
			return
		}
	}
}

// finished returns the segments that do not change any more.
func (s *Shard) finished() (all []shardlog.Segment) {
	known := min(s.appliedIndex.Load(), s.raftLog.Committed())
	for _, seg := range s.raftLog.Segments() {
		if seg.Sealed && seg.Last <= known {
			all = append(all, seg)
		}
	}
	return all
}

// readAgain reads entries of a segment, and returns where to go on, or what is damaged.
func (s *Shard) readAgain(from uint64) (next uint64, read int64, damaged bool) {
	next, read, err := s.raftLog.Verify(from)
	s.search.bytes.Add(read)
	damaged = errors.Is(err, shardlog.ErrDamaged) || errors.Is(err, syscall.EIO)
	if err != nil && !damaged { // the segment is gone, or too many files are open
		next = math.MaxUint64
	}
	return next, read, damaged
}

// judge mends a segment that is damaged at an entry, and keeps count of those for which that fails. Before it tries one again, it asks for
// that entry: a try may write most of the file.
func (s *Shard) judge(ctx context.Context, seg shardlog.Segment, at uint64, damaged bool) {
	var err error
	if damaged && s.search.left[seg.ID] {
		_, err = s.entryOfOthers(ctx, at, nil, &raft.Log{})
	}
	if damaged && err == nil {
		err = s.mendSegment(ctx, seg)
	}
	if ctx.Err() != nil {
		return
	}
	if err != nil && !s.search.left[seg.ID] {
		s.logger.Error("the disk has damaged a file of the log, and it cannot be mended yet: this is tried again; see to it that all nodes run, and the same version",
			"first", seg.First, "last", seg.Last, "error", err)
	}
	if err != nil {
		s.search.left[seg.ID] = true
	} else {
		delete(s.search.left, seg.ID)
	}
	s.search.damaged.Store(int64(len(s.search.left)))
}

// mendSegment writes a segment again.
func (s *Shard) mendSegment(ctx context.Context, seg shardlog.Segment) error {
	given, err := s.raftLog.Mend(ctx, seg.First, func(index uint64, fits func(*raft.Log, bool) bool, e *raft.Log) error {
		_, err := s.entryOfOthers(ctx, index, fits, e)
		return err
	})
	if errors.Is(err, raft.ErrLogNotFound) { // it was removed meanwhile
		return nil
	}
	if err == nil {
		s.search.mended.Add(1)
		s.logger.Warn("the disk had damaged a file of the log: it was written again, with what other nodes have", "first", seg.First, "last", seg.Last, "damaged_entries", given)
	}
	return err
}
