package partition

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/recordbatch"
)

// remembered is how many of a producer's newest batches can be recognised when they come again. A
// client may have no more in flight (KIP-98).
const remembered = 5

// sequence is one remembered batch.
type sequence struct {
	first, last int32
	base        int64
}

// producer is what is known of one idempotent producer in one partition. There may be very many, and most have written
// one batch: such a one takes 70 bytes with its place in the map.
type producer struct {
	clock  int64 // leader's clock at its newest batch
	newest sequence
	older  *[remembered - 1]sequence // the batches before newest, oldest first; nil until there is one
	// from is the first sequence number from which on all are known to be written. State of
	// format 2 does not have it: there it is that of the oldest batch that is remembered.
	from  int32
	epoch int16
	n     int8 // batches that are remembered
	open  bool // it has a transaction here, which has yet to end
}

// batch returns a remembered batch; 0 is the oldest.
func (p *producer) batch(i int8) sequence {
	if i == p.n-1 {
		return p.newest
	}
	return p.older[i]
}

// remember adds the newest batch, and forgets the oldest where there are too many.
func (p *producer) remember(s sequence) {
	if p.n == remembered {
		copy(p.older[:], p.older[1:])
		p.n--
	}
	if p.n > 0 {
		if p.older == nil {
			p.older = new([remembered - 1]sequence)
		}
		p.older[p.n-1] = p.newest
	}
	p.newest = s
	p.n++
}

func (p *producer) copy() *producer {
	c := *p
	if p.older != nil {
		older := *p.older
		c.older = &older
	}
	return &c
}

// Producers are the idempotent producers of one partition, by id. A leader
// checks against a copy that also holds what is still in flight; the applied
// one is rebuilt from the log.
type Producers map[int64]*producer

// Verdict is what a leader makes of a batch's sequence numbers.
type Verdict struct {
	Duplicate bool
	Base      int64 // of the first copy, when Duplicate
	Err       error // nil, or wraps a *kerr.Error
}

// Earlier says what may still become of the batches that a producer has sent before one.
type Earlier uint8

// What is known of them.
const (
	EarlierDone    Earlier = iota // none of them will come again
	EarlierUnknown                // the producer may have sent some elsewhere
	EarlierAwaited                // one of them was refused, or is on its way, and comes first
)

// Check judges b before it is appended. Batches without a producer id are always new. A
// batch that comes before its predecessor is NOT_LEADER_OR_FOLLOWER while that one is
// awaited, and OUT_OF_ORDER_SEQUENCE_NUMBER else. A copy whose offset is forgotten is
// DUPLICATE_SEQUENCE_NUMBER, which clients take for success. A producer that is not known
// may start with any number, as its state may have expired (KIP-360). But nothing that it
// sent before may still come then.
func (t Producers) Check(b recordbatch.Batch, earlier Earlier) Verdict {
	if b.ProducerID() < 0 {
		return Verdict{}
	}
	p := t[b.ProducerID()]
	first, last := b.BaseSequence(), lastSequence(b)
	switch {
	case p == nil:
		if first == 0 || earlier == EarlierDone {
			return Verdict{}
		}
		return Verdict{Err: errTooEarly(first)}
	case b.ProducerEpoch() < p.epoch:
		return Verdict{Err: kerr.InvalidProducerEpoch}
	case b.ProducerEpoch() > p.epoch:
		if first == 0 {
			return Verdict{}
		}
		return Verdict{Err: gap(first, earlier)}
	}
	for i := range p.n {
		if s := p.batch(i); s.first == first && s.last == last {
			return Verdict{Duplicate: true, Base: s.base}
		}
	}
	if p.n == 0 { // a marker has brought this epoch
		if first == 0 {
			return Verdict{}
		}
		return Verdict{Err: gap(first, earlier)}
	}
	next := nextSequence(p.newest.last)
	switch {
	case first == next:
		return Verdict{}
	case SequenceBefore(next, first):
		return Verdict{Err: gap(first, earlier)}
	case SequenceBefore(last, p.batch(0).first) && !SequenceBefore(first, p.from):
		return Verdict{Err: kerr.DuplicateSequenceNumber}
	}
	return Verdict{Err: kerr.OutOfOrderSequenceNumber}
}

// gap returns the error for a batch whose predecessor is not here.
func gap(first int32, earlier Earlier) error {
	if earlier == EarlierAwaited {
		return errTooEarly(first)
	}
	return kerr.OutOfOrderSequenceNumber
}

func errTooEarly(first int32) error {
	return fmt.Errorf("what the producer sent before sequence number %d has to come first: %w", first, kerr.NotLeaderForPartition)
}

// SequenceBefore reports whether a producer reaches sequence number a before b: numbers
// wrap from 2^31-1 to 0.
func SequenceBefore(a, b int32) bool {
	ahead := (b - a) & math.MaxInt32
	return ahead != 0 && ahead < 1<<30
}

// Add remembers an appended batch.
func (t Producers) Add(b recordbatch.Batch, clock int64) {
	if b.ProducerID() < 0 {
		return
	}
	if _, marker := b.Marker(); marker {
		t.end(b, clock)
		return
	}
	p := t[b.ProducerID()]
	if p == nil || p.epoch != b.ProducerEpoch() {
		p = &producer{epoch: b.ProducerEpoch(), from: b.BaseSequence()}
		t[b.ProducerID()] = p
	} else if p.n == 0 || b.BaseSequence() != nextSequence(p.newest.last) {
		p.from = b.BaseSequence()
	}
	p.open = b.IsTransactional()
	p.remember(sequence{first: b.BaseSequence(), last: lastSequence(b), base: b.BaseOffset()})
	if p.clock = clock; !SequenceBefore(p.from, nextSequence(lastSequence(b))) { // so long ago that numbers have wrapped
		p.from = p.batch(0).first
	}
}

// end remembers a marker. One with a newer epoch refuses what the producer still sends with the old one.
func (t Producers) end(marker recordbatch.Batch, clock int64) {
	p := t[marker.ProducerID()]
	if p == nil || p.epoch < marker.ProducerEpoch() {
		p = &producer{epoch: marker.ProducerEpoch()}
		t[marker.ProducerID()] = p
	}
	p.open, p.clock = false, clock
}

// InTransaction reports whether the batch's producer has a transaction here, of the same epoch.
func (t Producers) InTransaction(b recordbatch.Batch) bool {
	p := t[b.ProducerID()]
	return p != nil && p.open && p.epoch == b.ProducerEpoch()
}

// Blocks reports whether the batch's producer has a transaction here that the batch does not belong to.
func (t Producers) Blocks(b recordbatch.Batch) bool {
	p := t[b.ProducerID()]
	return p != nil && p.open && (p.epoch != b.ProducerEpoch() || !b.IsTransactional())
}

// Ends reports whether a marker of an epoch would end a transaction of a producer here.
func (t Producers) Ends(id int64, epoch int16) bool {
	p := t[id]
	return p != nil && p.open && p.epoch <= epoch
}

// Copy returns an independent copy.
func (t Producers) Copy() Producers {
	c := make(Producers, len(t))
	for id, p := range t {
		c[id] = p.copy()
	}
	return c
}

// wrote returns the leader's clock when a producer last wrote, or never.
func (t Producers) wrote(id int64) int64 {
	if p := t[id]; p != nil {
		return p.clock
	}
	return never
}

// Take has t hold what from knows of a producer, and reports whether it knows it.
func (t Producers) Take(from Producers, id int64) bool {
	p := from[id]
	if p != nil {
		t[id] = p
	}
	return p != nil
}

// lastSequence is the number of the batch's last record: numbers wrap from
// 2^31-1 to 0.
func lastSequence(b recordbatch.Batch) int32 {
	last := int64(b.BaseSequence()) + int64(b.LastOffsetDelta())
	if last > math.MaxInt32 {
		last -= math.MaxInt32 + 1
	}
	return int32(last)
}

func nextSequence(s int32) int32 {
	if s == math.MaxInt32 {
		return 0
	}
	return s + 1
}
