package partition

import (
	"fmt"
	"iter"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/recordbatch"
)

// run is where one run lies. It counts for the offsets from its base up to the next run's.
type run struct {
	base  int64  // that of its first record, if that was not cleaned away
	index uint64 // Raft index of the entry
	maxTS int64  // largest timestamp in it, milliseconds
	pos   uint32 // of its first batch in the entry's payload
	size  uint32 // bytes
	cut   bool   // some of its batches are outside of what it counts for
}

// epochStart is the first offset written in a leader epoch.
type epochStart struct {
	epoch int32
	start int64
}

// Partition is one replica's view of one partition. All methods may be called
// concurrently and none takes a lock of Raft's.
type Partition struct {
	key  Key
	log  *indexes
	ages *ages // the set's

	hw       atomic.Int64 // offset after the newest applied record
	looked   atomic.Int64 // the high watermark up to which there was nothing to gather; see gather.go
	stable   atomic.Int64 // see LastStable
	logStart atomic.Int64
	// restoring is set while the state is of a snapshot and the index is not
	// complete yet.
	restoring atomic.Bool
	gone      atomic.Bool             // the topic is deleted: nothing is found here any more
	arrived   atomic.Pointer[arrived] // see arrival
	moved     atomic.Int64            // how often records were replaced: see replace.go
	gathered  atomic.Int64            // below this offset nothing is to be gathered: see gather.go

	mu        sync.RWMutex // guards what follows; written only by Set's one applying goroutine
	older     []stretch    // by offset, all before runs; shared: changed only at its end
	runs      []run        // the newest, which were appended to the present segment
	restored  uint64       // see partitionState.first
	end       int64        // after the last of runs: the high watermark, save in Reindex
	newest    uint64       // no entry above has appended to it
	epochs    []epochStart
	producers Producers
	missing   bool  // see Missing
	cleaned   int64 // see Cleaned
	shown     Shown

	transactions transactions

	cache stretchCache
	again again

	watch struct {
		sync.Mutex
		by map[Waker]struct{}
	}
}

func newPartition(k Key, log *indexes, ages *ages) *Partition {
	return &Partition{key: k, log: log, ages: ages, producers: Producers{}}
}

// Key returns the partition's name.
func (p *Partition) Key() Key { return p.key }

// HighWatermark is the offset after the newest record that this replica has
// applied: everything below it is committed. It never goes back.
func (p *Partition) HighWatermark() int64 { return p.hw.Load() }

// LogStart is the oldest offset that may be read.
func (p *Partition) LogStart() int64 { return p.logStart.Load() }

// Read returns whole committed batches, as they will be sent, from the one that contains offset on,
// at most maxBytes of them. If atLeastOne, the first is returned even when it alone is larger.
// offset must be in [LogStart, HighWatermark]; at HighWatermark the answer is empty. Outside it the
// error is kerr.OffsetOutOfRange, and while a snapshot is being installed it is
// kerr.NotLeaderForPartition, which has clients try again. The bytes are shared: never write to
// them.
func (p *Partition) Read(offset int64, maxBytes int, atLeastOne bool) ([]byte, error) {
	return p.readBelow(p.hw.Load(), offset, maxBytes, atLeastOne)
}

// ReadStable is Read up to LastStable.
func (p *Partition) ReadStable(offset int64, maxBytes int, atLeastOne bool) ([]byte, error) {
	return p.readBelow(p.LastStable(), offset, maxBytes, atLeastOne)
}

func (p *Partition) readBelow(bound, offset int64, maxBytes int, atLeastOne bool) ([]byte, error) {
	hw := p.hw.Load()
	if offset < p.logStart.Load() || offset > hw {
		return nil, p.errOutside(offset, hw)
	}
	moved := p.moved.Load()
	data, err := p.read(offset, bound, maxBytes, atLeastOne)
	if err != nil && p.moved.Load() != moved { // they lie elsewhere by now
		return p.readBelow(bound, offset, maxBytes, atLeastOne)
	}
	if err != nil {
		return nil, p.overtaken(offset, hw, err)
	}
	return data, nil
}

func (p *Partition) errOutside(offset, hw int64) error {
	return fmt.Errorf("offset %d of %s is outside %d to %d: %w", offset, p.key, p.logStart.Load(), hw, kerr.OffsetOutOfRange)
}

// read is readBelow without its answers to what happens meanwhile.
func (p *Partition) read(offset, bound int64, maxBytes int, atLeastOne bool) ([]byte, error) {
	for offset < bound {
		runs, err := p.runsFrom(offset, bound, maxBytes)
		if p.restoring.Load() {
			return nil, p.errRestoring()
		}
		if err != nil || len(runs) == 0 {
			return nil, err
		}
		data, full, err := p.readRuns(runs, offset, bound, maxBytes, atLeastOne)
		if err != nil || full || len(data) > 0 {
			return data, err
		}
		offset = runs[len(runs)-1].next // the records up to there were cleaned away
	}
	return nil, nil
}

// readRuns reads from offset on up to bound; full says that a batch did not fit.
func (p *Partition) readRuns(runs []runTo, offset, bound int64, maxBytes int, atLeastOne bool) (out []byte, full bool, err error) {
	if len(runs) == 1 {
		c := runs[0].clipper(offset, bound, maxBytes, atLeastOne)
		part, err := p.readRun(nil, runs[0].run, c)
		return part[:len(part):len(part)], c.full, err
	}
	for i, r := range runs {
		if i == 0 {
			out = make([]byte, 0, totalSize(runs))
		}
		c := r.clipper(offset, bound, maxBytes-len(out), atLeastOne && len(out) == 0)
		part, err := p.readRun(out, r.run, c)
		if err != nil {
			return nil, false, err
		}
		if end := len(out) + len(part); len(part) > 0 && end <= cap(out) && &part[0] == &out[:end][len(out)] {
			out = out[:end] // it was read to where it belongs
		} else {
			out = append(out, part...)
		}
		if c.full {
			return out, true, nil
		}
		offset = r.next // the next run may begin below, if it took the place of this one meanwhile
	}
	return out, false, nil
}

// runsFrom are the runs that a read of maxBytes from offset up to bound takes. It takes the last
// one in part, unless the others are most of it.
func (p *Partition) runsFrom(offset, bound int64, maxBytes int) (runs []runTo, err error) {
	for total := 0; offset < bound && (total < maxBytes || len(runs) == 0); {
		r, next, ok, err := p.runAt(offset)
		if err != nil {
			return nil, err
		}
		if !ok || total > maxBytes/2 && total+int(r.size) > maxBytes {
			break
		}
		if next <= offset {
			return nil, fmt.Errorf("read offset %d of %s: the run that should hold it ends at %d", offset, p.key, next)
		}
		runs = append(runs, runTo{r, next})
		total += int(r.size)
		offset = next
	}
	return runs, nil
}

// runTo is a run and the offset after it.
type runTo struct {
	run
	next int64
}

// ended yields runs with the offsets after them; the last one ends at end.
func ended(runs []run, end int64) iter.Seq2[int, runTo] {
	return func(yield func(int, runTo) bool) {
		for i, r := range runs {
			next := end
			if i+1 < len(runs) {
				next = runs[i+1].base
			}
			if !yield(i, runTo{r, next}) {
				return
			}
		}
	}
}

func totalSize(runs []runTo) (n int) {
	for _, r := range runs {
		n += int(r.size)
	}
	return n
}

// readRun reads a run, behind what is in buf if that has room, and takes from it
// what c does.
func (p *Partition) readRun(buf []byte, r run, c *clipper) ([]byte, error) {
	if r.size == 0 {
		return nil, nil
	}
	data, err := p.log.AppendPayload(buf, r.index, int(r.pos), int(r.size))
	if err == nil {
		data = data[len(data)-int(r.size):]
		err = c.takeAll(data)
	}
	if err != nil {
		return nil, p.errReading(c.offset, err)
	}
	return data[c.start:c.end], nil
}

func (p *Partition) errReading(offset int64, err error) error {
	return fmt.Errorf("read offset %d of %s: %w", offset, p.key, err)
}

func (p *Partition) errRestoring() error {
	return fmt.Errorf("%s is being restored from a snapshot: %w", p.key, kerr.NotLeaderForPartition)
}

// clipper returns one that takes what the run has from offset on up to bound, which is not inside of a batch.
func (r runTo) clipper(offset, bound int64, limit int, atLeastOne bool) *clipper {
	return &clipper{offset: max(offset, r.base), until: min(r.next, bound), limit: limit, atLeastOne: atLeastOne}
}

// clipper takes from a run's batches those that reach beyond offset and begin before until, as many
// as fit into limit bytes. If atLeastOne, it takes the first whether it fits or not.
type clipper struct {
	offset     int64
	until      int64
	limit      int
	atLeastOne bool

	start, end int   // of what was taken; end is 0 when nothing was
	count      int64 // records in it
	full       bool  // a batch did not fit any more
}

// take looks at the next batch, of which it needs the header.
func (c *clipper) take(b recordbatch.Batch, start, end int) {
	if mutant.Is(mutant.SkipsHalfBatch) && b.BaseOffset() < c.offset || b.NextOffset() <= c.offset || b.BaseOffset() >= c.until || c.full {
		return
	}
	first := c.end == 0
	if !first {
		start = c.start
	}
	if c.full = end-start > c.limit && !(first && c.atLeastOne); !c.full {
		c.start, c.end, c.count = start, end, c.count+int64(b.NumRecords())
	}
}

// takeAll takes from all batches of a run.
func (c *clipper) takeAll(data []byte) error {
	for pos := 0; pos < len(data); {
		b, rest, err := recordbatch.Next(data[pos:])
		if err != nil {
			return err
		}
		after := len(data) - len(rest)
		c.take(b, pos, after)
		pos = after
	}
	return nil
}

// runAt returns the run that holds offset, or the first above it, and the offset after it. Once the
// log start has moved into a run's middle, offsets below are refused earlier.
func (p *Partition) runAt(offset int64) (r run, next int64, ok bool, err error) {
	runs, next, err := p.runsAt(offset)
	if err != nil || len(runs) == 0 {
		return run{}, 0, false, err
	}
	if len(runs) > 1 {
		next = runs[1].base
	}
	return runs[0], next, true, nil
}

// runsAt returns the run of runAt with those that follow it in the same stretch, or in memory, and the
// offset after the last one. They are shared, and never change.
func (p *Partition) runsAt(offset int64) (runs []run, end int64, err error) {
	p.mu.RLock()
	if len(p.runs) > 0 && offset >= p.runs[0].base {
		runs, end = p.runs[lastAtOrBelow(p.runs, offset):], p.end
		p.mu.RUnlock()
		return runs[:len(runs):len(runs)], end, nil
	}
	older := p.older
	p.mu.RUnlock()
	i := sort.Search(len(older), func(i int) bool { return older[i].first > offset })
	if i == 0 {
		return nil, 0, nil
	}
	if runs, err = p.cache.load(p.log, older[i-1]); err != nil {
		return nil, 0, fmt.Errorf("find offset %d of %s: %w", offset, p.key, err)
	}
	return runs[lastAtOrBelow(runs, offset):], older[i-1].end, nil
}

// lastAtOrBelow returns the position of the last run with base <= offset;
// runs[0].base must not be above it.
func lastAtOrBelow(runs []run, offset int64) int {
	return sort.Search(len(runs), func(i int) bool { return runs[i].base > offset }) - 1
}

// EpochEnd returns the largest epoch not above epoch that this replica has
// records of, and the offset after its last record (KIP-101). For an epoch
// below all it knows, it is that epoch and the log start: nothing of it is
// left here. With no records at all, it is epoch and the high watermark.
func (p *Partition) EpochEnd(epoch int32) (int32, int64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	i := sort.Search(len(p.epochs), func(i int) bool { return p.epochs[i].epoch > epoch })
	switch {
	case len(p.epochs) == 0:
		return epoch, p.hw.Load()
	case i == 0:
		return epoch, max(p.epochs[0].start, p.logStart.Load())
	case i == len(p.epochs):
		return p.epochs[i-1].epoch, p.hw.Load()
	}
	return p.epochs[i-1].epoch, p.epochs[i].start
}

// Producer has t hold a copy of what the partition has applied of a producer, if anything.
func (p *Partition) Producer(id int64, t Producers) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if known := p.producers[id]; known != nil {
		t[id] = known.copy()
	}
}

// Producers returns a copy of the applied producer state.
func (p *Partition) Producers() Producers {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.producers.Copy()
}

// Watch has the next change of p wake w, once, unless Unwatch comes first.
func (p *Partition) Watch(w Waker) {
	p.watch.Lock()
	defer p.watch.Unlock()
	if p.watch.by == nil {
		p.watch.by = map[Waker]struct{}{}
	}
	p.watch.by[w] = struct{}{}
}

// Unwatch ends Watch.
func (p *Partition) Unwatch(w Waker) {
	p.watch.Lock()
	defer p.watch.Unlock()
	delete(p.watch.by, w)
}

func (p *Partition) wake() {
	p.watch.Lock()
	defer p.watch.Unlock()
	for w := range p.watch.by {
		w.Wake()
	}
	clear(p.watch.by)
}
