package partition

import (
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kbin"

	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/recordbatch"
)

// Transactions are found in the log: the first transactional batch of a producer opens one, and a marker ends it. So every
// replica knows which are open, and which were aborted, as of the entry that it has applied.
//
// The last stable offset is that of the oldest open transaction's first record, or the high watermark where none is open. Below it
// everything is decided. It never falls: what opens later begins above it.

// transactions are those of one partition.
type transactions struct {
	open    map[int64]opened // by producer id
	aborted []aborted        // by their markers' offsets
}

// opened is an open transaction.
type opened struct {
	first int64 // offset of its first record
	clock int64 // the leader's, when it was written
}

// Aborted is an aborted transaction: readers of committed records pass over what its producer wrote from First on, up to
// the marker at Last.
type Aborted struct{ Producer, First, Last int64 }

type aborted struct {
	Aborted
	stable int64 // the last stable offset when it was aborted: what is aborted later begins there or above
}

// add notes what a batch, which was just appended at clock, opens or ends.
func (t *transactions) add(b recordbatch.Batch, clock int64) {
	id := b.ProducerID()
	if !b.IsTransactional() || id < 0 {
		return
	}
	was, open := t.open[id]
	commit, marker := b.Marker()
	switch {
	case !marker && !open:
		if t.open == nil {
			t.open = map[int64]opened{}
		}
		t.open[id] = opened{first: b.BaseOffset(), clock: clock}
	case marker && open:
		delete(t.open, id)
		if !commit {
			t.aborted = append(t.aborted, aborted{Aborted{id, was.first, b.BaseOffset()}, t.stable(b.NextOffset())})
		}
	}
}

// stable is the last stable offset of a log that ends at end.
func (t *transactions) stable(end int64) int64 {
	for _, o := range t.open {
		end = min(end, o.first)
	}
	return end
}

// forget drops aborted transactions of which nothing can be read any more.
func (t *transactions) forget(start int64) {
	if n := sort.Search(len(t.aborted), func(i int) bool { return t.aborted[i].Last >= start }); n > 0 {
		t.aborted = slices.Clone(t.aborted[n:])
	}
}

// replaced forgets aborted transactions whose markers are not in runs of data, which take the place of all up to offset end. Their records
// have gone before. A reader who is told of such a transaction would wait for its marker, and pass over what its producer wrote later.
func (t *transactions) replaced(data []byte, runs []run, end int64) {
	at := func(offset int64) int {
		return sort.Search(len(t.aborted), func(i int) bool { return t.aborted[i].Last >= offset })
	}
	from, to := at(runs[0].base), at(end)
	if from == to {
		return
	}
	markers := map[int64]bool{}
	for _, r := range runs {
		for rest := data[r.pos:][:r.size]; len(rest) > 0; {
			b, after, err := recordbatch.Next(rest)
			if err != nil {
				break // the run was walked before
			}
			if b.IsControl() {
				markers[b.BaseOffset()] = true
			}
			rest = after
		}
	}
	left := slices.Clone(t.aborted[:from])
	for _, a := range t.aborted[from:to] {
		if markers[a.Last] {
			left = append(left, a)
		}
	}
	t.aborted = append(left, t.aborted[to:]...)
}

// LastStable is the offset up to which all transactions are decided. It is at most the high watermark, and never falls.
func (p *Partition) LastStable() int64 {
	if mutant.Is(mutant.ShowsOpen) {
		return p.hw.Load()
	}
	return max(p.stable.Load(), p.logStart.Load())
}

// Aborted returns the aborted transactions that may have records from offset from up to offset to.
func (p *Partition) Aborted(from, to int64) (all []Aborted) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	a := p.transactions.aborted
	if mutant.Is(mutant.HidesAborted) {
		return nil
	}
	for i := sort.Search(len(a), func(i int) bool { return a[i].Last >= from }); i < len(a); i++ {
		if a[i].First < to {
			all = append(all, a[i].Aborted)
		}
		if a[i].stable >= to {
			break
		}
	}
	slices.SortFunc(all, func(a, b Aborted) int { return int(a.First - b.First) })
	return all
}

// ActiveProducer is what a partition knows of a producer.
type ActiveProducer struct {
	ID           int64
	Epoch        int16
	LastSequence int32 // -1: none in this epoch
	Clock        int64 // the leader's when it last wrote, in milliseconds since 1970
	OpenSince    int64 // offset of the first record of its open transaction; -1: it has none
}

// ActiveProducers lists the producers that the partition knows.
func (p *Partition) ActiveProducers() (all []ActiveProducer) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for id, known := range p.producers {
		one := ActiveProducer{ID: id, Epoch: known.epoch, LastSequence: -1, Clock: known.clock, OpenSince: -1}
		if known.n > 0 {
			one.LastSequence = known.newest.last
		}
		if o, open := p.transactions.open[id]; open {
			one.OpenSince = o.first
		}
		all = append(all, one)
	}
	return all
}

// encode appends the transactions to a state, from stateFormat4 on.
func (t *transactions) encode(out []byte) []byte {
	out = kbin.AppendInt32(out, int32(len(t.open)))
	for id, o := range t.open {
		out = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt64(out, id), o.first), o.clock)
	}
	out = kbin.AppendInt32(out, int32(len(t.aborted)))
	for _, a := range t.aborted {
		out = kbin.AppendInt64(kbin.AppendInt64(out, a.Producer), a.First)
		out = kbin.AppendInt64(kbin.AppendInt64(out, a.Last), a.stable)
	}
	return out
}

func decodeTransactions(r *kbin.Reader) (t transactions) {
	for n := r.Int32(); n > 0 && r.Ok(); n-- {
		if t.open == nil {
			t.open = map[int64]opened{}
		}
		id := r.Int64()
		t.open[id] = opened{first: r.Int64(), clock: r.Int64()}
	}
	for n := r.Int32(); n > 0 && r.Ok(); n-- {
		t.aborted = append(t.aborted, aborted{Aborted{r.Int64(), r.Int64(), r.Int64()}, r.Int64()})
	}
	return t
}

// InTransaction reports whether the batch's producer has an open transaction here, of the same epoch.
func (p *Partition) InTransaction(b recordbatch.Batch) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.producers.InTransaction(b)
}

// OpenTransaction is a producer's open transaction on a partition.
type OpenTransaction struct {
	Key      Key
	Producer int64
	Epoch    int16
	First    int64 // offset of its first record
}

// IsOpen reports whether a transaction that OpenSince has listed is still open.
func (s *Set) IsOpen(t OpenTransaction) bool {
	p := s.Existing(t.Key)
	if p == nil {
		return false
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	o, open := p.transactions.open[t.Producer]
	return open && o.first == t.First
}

// OpenSince lists the transactions that have been open since before a time of the leaders' clocks, in milliseconds since 1970.
func (s *Set) OpenSince(before int64) (all []OpenTransaction) {
	for _, p := range s.All() {
		p.mu.RLock()
		for id, o := range p.transactions.open {
			if known := p.producers[id]; o.clock < before && known != nil {
				all = append(all, OpenTransaction{Key: p.key, Producer: id, Epoch: known.epoch, First: o.first})
			}
		}
		p.mu.RUnlock()
	}
	return all
}
