package partition

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"

	"lockstep/broker/internal/mutant"
)

// Formats of what Snapshot writes. Commit 7c5aedd reads format 2 only, so format 3 is written from
// the cluster's level 2 on. That keeps the old version from a data directory that it would misread.
//
// Format 3 has the fields of format 2, and more; so has format 4, which is written from level 3 on.
// All three are released: a new field needs format 5 and a new level. It gets the value that an older
// state implies.
const (
	stateFormat2 = 2
	stateFormat3 = 3
	stateFormat4 = 4
)

// SetLevel tells the set the cluster's level, which is never lowered. It decides the format of
// Snapshot. Whoever applies an entry that only a higher level allows calls it too: this replica may
// not have heard of the raise yet.
func (s *Set) SetLevel(level int) { s.level = max(s.level, level) }

func (s *Set) stateFormat() int32 {
	return int32(min(max(s.level, 1), 3) + 1)
}

// Snapshot returns the state of all partitions, without their records and
// their index, for Restore.
func (s *Set) Snapshot() []byte {
	all := s.All()
	out := kbin.AppendInt32(nil, s.stateFormat())
	out = kbin.AppendInt64(out, s.expired.Load())
	out = kbin.AppendInt32(out, int32(len(all)))
	for _, p := range all {
		p.mu.RLock()
		out = append(out, p.key.Topic[:]...)
		out = kbin.AppendInt32(out, p.key.Partition)
		out = kbin.AppendInt64(out, p.logStart.Load())
		out = kbin.AppendInt64(out, p.hw.Load())
		out = kbin.AppendInt64(out, int64(p.firstIndex(true)))
		out = kbin.AppendInt32(out, int32(len(p.epochs)))
		for _, e := range p.epochs {
			out = kbin.AppendInt32(out, e.epoch)
			out = kbin.AppendInt64(out, e.start)
		}
		out = p.producers.encode(out, s.stateFormat())
		if s.stateFormat() >= stateFormat4 {
			out = kbin.AppendInt64(out, p.cleaned)
			out = kbin.AppendInt64(out, p.shown.Offset)
			out = kbin.AppendInt64(out, p.shown.Clock)
			out = p.transactions.encode(out)
		}
		p.mu.RUnlock()
	}
	out = kbin.AppendInt32(out, int32(len(s.dropped)))
	for k := range s.dropped {
		out = append(out, k.Topic[:]...)
		out = kbin.AppendInt32(out, k.Partition)
	}
	if s.stateFormat() >= stateFormat3 {
		out = kbin.AppendInt32(out, int32(len(s.ended)))
		for id := range s.ended {
			out = append(out, id[:]...)
		}
	}
	return out
}

func (t Producers) encode(out []byte, format int32) []byte {
	out = kbin.AppendInt32(out, int32(len(t)))
	for id, p := range t {
		out = kbin.AppendInt64(out, id)
		out = kbin.AppendInt16(out, p.epoch)
		out = kbin.AppendInt64(out, p.clock)
		out = kbin.AppendInt8(out, int8(p.n))
		for i := range p.n {
			q := p.batch(i)
			out = kbin.AppendInt32(out, q.first)
			out = kbin.AppendInt32(out, q.last)
			out = kbin.AppendInt64(out, q.base)
		}
		if format >= stateFormat3 {
			out = kbin.AppendInt32(out, p.from)
		}
	}
	return out
}

// partitionState is one partition of a decoded snapshot.
type partitionState struct {
	key          Key
	logStart, hw int64
	first        uint64 // index of an appended run; no earlier one can be read. 0: no appended run can
	epochs       []epochStart
	producers    Producers
	cleaned      int64
	shown        Shown
	transactions transactions
}

// Restore puts the set into the state of a snapshot (nil: empty). Partitions
// keep their identity, so that readers that hold one go on with it. The index
// is empty afterwards: Reindex comes next.
func (s *Set) Restore(state []byte) error {
	decoded, err := decodeState(state)
	if err != nil {
		return fmt.Errorf("restore partitions: %w", err)
	}
	if decoded.format > stateFormat2 {
		s.SetLevel(int(decoded.format) - 1)
	}
	s.dropped, s.segment = decoded.dropped, 0
	s.expired.Store(decoded.expired)
	s.mu.Lock()
	s.ended = decoded.ended
	s.mu.Unlock()
	clear(s.dirty)
	s.log.clear()
	kept := make(map[Key]bool, len(decoded.parts))
	for _, st := range decoded.parts {
		kept[st.key] = true
		s.GetOrCreate(st.key).reset(st)
	}
	for _, p := range s.All() {
		if !kept[p.key] {
			if p.hw.Load() == 0 {
				p.reset(partitionState{producers: Producers{}})
				continue
			}
			s.forget(p.key)
		}
		s.changed[p] = struct{}{}
	}
	return nil
}

func (p *Partition) reset(st partitionState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.restoring.Store(true) // until Reindex is through
	p.cache.forget(math.MaxInt64)
	p.older, p.runs, p.end, p.restored = nil, nil, st.hw, st.first
	p.ages.drop(p.producers)
	p.epochs, p.producers = st.epochs, st.producers
	p.cleaned, p.shown, p.transactions = st.cleaned, st.shown, st.transactions
	for id := range p.transactions.open {
		if producer := p.producers[id]; producer != nil {
			producer.open = true
		}
	}
	switch {
	case mutant.Is(mutant.RebuiltForgets):
		p.producers = Producers{}
	case mutant.Is(mutant.ForgetsAborted):
		p.transactions.aborted = nil
	case mutant.Is(mutant.ForgetsOpen):
		p.transactions.open = nil
	}
	p.ages.add(p.producers)
	p.logStart.Store(st.logStart)
	p.stable.Store(min(p.stable.Load(), st.hw)) // never above the high watermark
	p.hw.Store(st.hw)
	p.stable.Store(p.transactions.stable(st.hw))
}

// setState is a decoded snapshot.
type setState struct {
	format  int32 // 0: there was no snapshot
	expired int64
	parts   []partitionState
	dropped map[Key]bool
	ended   map[TopicID]bool
}

func decodeState(state []byte) (setState, error) {
	decoded := setState{dropped: map[Key]bool{}, ended: map[TopicID]bool{}}
	if len(state) == 0 {
		return decoded, nil
	}
	r := kbin.Reader{Src: state}
	if decoded.format = r.Int32(); decoded.format < stateFormat2 || decoded.format > stateFormat4 {
		return decoded, fmt.Errorf("%w: state of format %d, and this version reads %d to %d", ErrUnreadable, decoded.format, stateFormat2, stateFormat4)
	}
	decoded.expired = r.Int64()
	for n := r.Int32(); n > 0 && r.Ok(); n-- {
		st := partitionState{key: readKey(&r)}
		st.logStart, st.hw, st.first = r.Int64(), r.Int64(), uint64(r.Int64())
		for e := r.Int32(); e > 0 && r.Ok(); e-- {
			st.epochs = append(st.epochs, epochStart{epoch: r.Int32(), start: r.Int64()})
		}
		var err error
		if st.producers, err = decodeProducers(&r, decoded.format); err != nil {
			return decoded, err
		}
		if decoded.format >= stateFormat4 {
			st.cleaned, st.shown = r.Int64(), Shown{Offset: r.Int64(), Clock: r.Int64()}
			st.transactions = decodeTransactions(&r)
		}
		decoded.parts = append(decoded.parts, st)
	}
	for n := r.Int32(); n > 0 && r.Ok(); n-- {
		decoded.dropped[readKey(&r)] = true
	}
	if decoded.format >= stateFormat3 {
		for n := r.Int32(); n > 0 && r.Ok(); n-- {
			decoded.ended[TopicID(r.Uuid())] = true
		}
	}
	if r.Ok() && len(r.Src) > 0 {
		return decoded, fmt.Errorf("%w: state with %d bytes more than this version reads", ErrUnreadable, len(r.Src))
	}
	return decoded, r.Complete()
}

func readKey(r *kbin.Reader) (k Key) {
	copy(k.Topic[:], r.Span(16))
	k.Partition = r.Int32()
	return k
}

func decodeProducers(r *kbin.Reader, format int32) (Producers, error) {
	t := Producers{}
	for n := r.Int32(); n > 0 && r.Ok(); n-- {
		id := r.Int64()
		p, batches := &producer{epoch: r.Int16(), clock: r.Int64()}, r.Int8()
		if batches < 0 || batches > remembered || batches == 0 && format < stateFormat4 {
			return nil, fmt.Errorf("producer %d with %d batches", id, batches)
		}
		for range batches {
			p.remember(sequence{first: r.Int32(), last: r.Int32(), base: r.Int64()})
		}
		if format >= stateFormat3 {
			p.from = r.Int32()
		} else {
			p.from = p.batch(0).first
		}
		t[id] = p
	}
	return t, nil
}
