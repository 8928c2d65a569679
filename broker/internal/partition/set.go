package partition

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/reuse"
	"lockstep/broker/internal/shardlog"
)

// Log is the shard's log, as far as reading partitions needs it.
type Log interface {
	// AppendPayload appends n bytes at off of an entry's payload to dst. When
	// dst has no length it may return memory that is not dst's; never write to
	// that.
	AppendPayload(dst []byte, index uint64, off, n int) ([]byte, error)
	// Cached returns such bytes if they are in memory, else nil. They are the caller's
	// until he releases the reference, which may be nil.
	Cached(index uint64, off, n int) ([]byte, *reuse.Ref)
	// Hold holds the segment that has an entry, to be sent from.
	Hold(index uint64) (*shardlog.Held, error)
	// SegmentOf names the segment that holds an entry.
	SegmentOf(index uint64) (id uint64, ok bool)
	// ReadSidecar returns n bytes at off of a file that lies beside a segment;
	// n < 0: all of it. fs.ErrNotExist when there is none.
	ReadSidecar(segment uint64, name string, off int64, n int) ([]byte, error)
	// WriteSidecar stores such a file durably.
	WriteSidecar(segment uint64, name string, data []byte) error
}

// Set is all partitions of one shard on this replica. Apply and the other
// methods that change it are called from one goroutine, in log order.
type Set struct {
	log *indexes

	mu    sync.RWMutex // guards byKey and ended
	byKey map[Key]*Partition
	ended map[TopicID]bool // see End

	dropped map[Key]bool // topic ids are never used again, so neither are these

	level   int                // see SetLevel
	expired atomic.Int64       // hour (of the leaders' clocks) in which producers last expired, or byCommand
	ages    ages               // of producers
	segment uint64             // segment of the newest run; 0 before the first
	dirty   map[Key]*Partition // have runs in that segment

	changed map[*Partition]struct{} // since the last Flush
}

// NewSet returns an empty set over a log.
func NewSet(log Log) *Set {
	return &Set{
		log:     &indexes{Log: log},
		byKey:   map[Key]*Partition{},
		ended:   map[TopicID]bool{},
		dropped: map[Key]bool{},
		dirty:   map[Key]*Partition{},
		changed: map[*Partition]struct{}{},
	}
}

// GetOrCreate returns the replica's view of k, creating an empty one for a
// partition that has no records yet.
func (s *Set) GetOrCreate(k Key) *Partition {
	if p := s.Existing(k); p != nil {
		return p
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.byKey[k]
	if p == nil {
		p = newPartition(k, s.log, &s.ages)
		s.byKey[k] = p
	}
	return p
}

// Existing returns the view of k, or nil when nothing was ever asked of it.
func (s *Set) Existing(k Key) *Partition {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byKey[k]
}

// All returns every partition, in no order.
func (s *Set) All() []*Partition {
	s.mu.RLock()
	defer s.mu.RUnlock()
	all := make([]*Partition, 0, len(s.byKey))
	for _, p := range s.byKey {
		all = append(all, p)
	}
	return all
}

// Applied counts what one entry brought.
type Applied struct {
	Records, Bytes int64
	Refused        int // runs that came too late: see the package's invariants
}

// Apply makes the runs of a committed entry visible. Readers are woken by the
// next Flush.
func (s *Set) Apply(index, term uint64, payload []byte) (Applied, error) {
	var done Applied
	b, err := parseBlob(payload)
	if err != nil {
		return done, fmt.Errorf("entry %d: %w", index, err)
	}
	s.Enter(index)
	if b.format != BlobFormat {
		if uint64(uint32(b.epoch)) != term {
			done.Refused++
			return done, nil
		}
		if b.format == RewrittenFormat {
			s.SetLevel(2)
			err = s.applyRewritten(index, b)
		} else {
			s.SetLevel(3)
			err = s.applyReplacing(index, b)
		}
		if err != nil {
			err = fmt.Errorf("entry %d: %w", index, err)
		}
		return done, err
	}
	s.expireProducers(b.clock)
	err = b.runs(func(k Key, pos int, batches []byte) error {
		summary, err := summarise(batches)
		if err != nil {
			return fmt.Errorf("run of %s: %w", k, err)
		}
		if s.closed(k) && uint64(uint32(b.epoch)) == term {
			return nil // as if it had come just before the drop; the runs beside it count
		}
		p := s.GetOrCreate(k)
		if uint64(uint32(b.epoch)) != term || summary.first != p.hw.Load() {
			done.Refused++
			return nil
		}
		stable, transactional := p.append(run{
			base: summary.first, index: index, maxTS: summary.maxTS,
			pos: uint32(pos), size: uint32(len(batches)),
		}, summary.next, b, batches)
		p.hw.Store(summary.next)
		p.stable.Store(stable) // afterwards: it is never above the high watermark
		if transactional {
			s.SetLevel(3)
		}
		s.dirty[k] = p
		s.changed[p] = struct{}{}
		done.Records += summary.next - summary.first
		done.Bytes += int64(len(batches))
		return nil
	})
	if err != nil {
		return done, fmt.Errorf("entry %d: %w", index, err)
	}
	return done, nil
}

// append adds a run with its effects on epochs, producers and transactions. It returns the last stable offset, and whether the
// run has a part in transactions.
func (p *Partition) append(r run, end int64, b blob, batches []byte) (stable int64, transactional bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.runs, p.end, p.newest = append(p.runs, r), end, r.index
	if n := len(p.epochs); n == 0 || p.epochs[n-1].epoch < b.epoch {
		p.epochs = append(p.epochs, epochStart{epoch: b.epoch, start: r.base})
	}
	for len(batches) > 0 {
		batch, rest, err := recordbatch.Next(batches)
		if err != nil {
			break // summarise has walked the same bytes
		}
		if id := batch.ProducerID(); id >= 0 {
			p.ages.change(p.producers.wrote(id), b.clock)
			p.producers.Add(batch, b.clock)
		}
		if batch.IsTransactional() {
			p.transactions.add(batch, b.clock)
			transactional = true
		}
		batches = rest
	}
	return p.transactions.stable(end), transactional
}

// summary of a run's batches.
type summary struct {
	first, next int64
	maxTS       int64
}

func summarise(batches []byte) (summary, error) {
	s := summary{first: -1, maxTS: -1}
	for len(batches) > 0 {
		b, rest, err := recordbatch.Next(batches)
		if err != nil {
			return s, err
		}
		switch {
		case len(b) < recordbatch.HeaderLen || b.Magic() != 2 || b.LastOffsetDelta() < 0:
			return s, fmt.Errorf("%d bytes that are no batch", len(b))
		case s.first < 0:
			s.first = b.BaseOffset()
		case b.BaseOffset() != s.next:
			return s, fmt.Errorf("batch at offset %d follows offset %d", b.BaseOffset(), s.next-1)
		}
		s.next = b.NextOffset()
		s.maxTS = max(s.maxTS, b.MaxTimestamp())
		batches = rest
	}
	if s.first < 0 {
		return s, fmt.Errorf("no batches")
	}
	return s, nil
}

// AdvanceLogStart makes everything below offset unreadable; offset is capped at the high watermark.
// It returns the new log start. Runs without an index stay in memory all the same. This entry may
// lie above their segment, and who begins with a state in between needs an index with them.
func (s *Set) AdvanceLogStart(k Key, offset int64) int64 {
	p := s.GetOrCreate(k)
	offset = min(offset, p.hw.Load())
	if offset <= p.logStart.Load() {
		return p.logStart.Load()
	}
	p.logStart.Store(offset)
	p.mu.Lock()
	if dead := slices.IndexFunc(p.older, func(st stretch) bool { return st.end > offset || st.fresh != nil }); dead != 0 {
		if dead < 0 {
			dead = len(p.older)
		}
		p.older = slices.Clone(p.older[dead:])
	}
	for len(p.epochs) > 1 && p.epochs[1].start <= offset {
		p.epochs = p.epochs[1:]
	}
	p.transactions.forget(offset)
	p.mu.Unlock()
	p.cache.forget(offset)
	s.changed[p] = struct{}{}
	return offset
}

// Drop forgets a partition, whose topic is deleted. What a leader that has not heard of the
// deletion may still append to it goes the same way. Its offsets begin again at 0, and would be
// mistaken for the old ones when the log is read again.
func (s *Set) Drop(k Key) {
	if !s.Ended(k.Topic) {
		s.dropped[k] = true
	}
	s.forget(k)
}

// forget removes a partition from the set. Its runs stay in the index of their segment: the next
// start may begin with a snapshot that still knows the partition.
func (s *Set) forget(k Key) {
	s.mu.Lock()
	p := s.byKey[k]
	delete(s.byKey, k)
	s.mu.Unlock()
	if p != nil {
		p.ages.drop(p.producers)
		p.gone.Store(true)
		s.changed[p] = struct{}{}
	}
}

// Flush wakes the watchers of everything that changed since the last one.
func (s *Set) Flush() {
	for p := range s.changed {
		p.wake()
	}
	clear(s.changed)
}

// WakeAll wakes all watchers: the shard's leader or term has changed.
func (s *Set) WakeAll() {
	for _, p := range s.All() {
		p.wake()
	}
}

// firstIndex is a Raft index at or below that of the oldest run that can be read,
// 0 when none can. With appended, only runs count that no replacement brought. Called with mu held.
func (p *Partition) firstIndex(appended bool) (first uint64) {
	start := p.logStart.Load()
	if start == p.end {
		return 0
	}
	for _, st := range alive(p.older, start) {
		if (!st.moved || !appended) && (first == 0 || st.index < first) {
			first = st.index
		}
	}
	if first == 0 && len(p.runs) > 0 {
		first = p.runs[max(0, lastAtOrBelow(p.runs, start))].index
	}
	return first
}

// FirstNeeded is the lowest Raft index that a readable record may lie at; ok is
// false when there is none. It never goes back.
func (s *Set) FirstNeeded() (index uint64, ok bool) {
	for _, p := range s.All() {
		if p.logStart.Load() == p.hw.Load() {
			continue
		}
		p.mu.RLock()
		first := p.firstIndex(false)
		p.mu.RUnlock()
		if first > 0 && (!ok || first < index) {
			index, ok = first, true
		}
	}
	return index, ok
}
