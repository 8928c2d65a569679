package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/recordbatch"
)

// TestModel has three replicas apply one log, each at its own pace. It does to them what shards do,
// in random order. There are snapshots, segments that go, indexes that cannot be written, and
// restarts. States of other replicas are restored. The log has records, refused blobs, other
// commands, replacements with and without holes, log starts that move, and deletions. After each
// step every partition has to hold what a model of it says at the replica's index.
func TestModel(t *testing.T) {
	seeds := uint64(60)
	if testing.Short() {
		seeds = 10 // one goroutine does it all: the race detector has nothing to find in more
	}
	replaced, gathered, restored := 0, 0, 0
	for seed := range seeds {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newModel(t, seed)
			m.play(250)
			replaced, gathered, restored = replaced+m.replacements, gathered+m.gathered, restored+m.restored
		}) {
			return
		}
	}
	if !testing.Short() && (replaced < 200 || gathered < 100 || restored < 30) {
		t.Errorf("%d replacements, %d rows gathered, %d states of others: the test does not test", replaced, gathered, restored)
	}
}

const (
	modelParts = 5
	modelTerm  = 1
	// The kinds of entries beside blobs.
	commandEntry, startEntry, dropEntry, endEntry = 9, 10, 11, 12
)

// model is a log, the replicas that apply it, and what they should hold.
type model struct {
	t        *testing.T
	rand     *rand.Rand
	replicas [3]*modelReplica
	log      []raft.Log             // committed; the first has index 1
	want     [][modelParts]modelled // after each entry; [0] before the first
	stamped  [modelParts]int64      // next offsets, as the leader gives them out
	replaced uint64                 // the newest entry that replaces others
	// Counted to see that the test tests.
	replacements, gathered, restored int
}

// modelReplica has applied a part of the log.
type modelReplica struct {
	*diskLog
	applied uint64
	modelSnapshot
}

// modelSnapshot is a state, the entry it was taken after, and the first entry that it needs.
type modelSnapshot struct {
	state        []byte
	upTo, needed uint64
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, rand: rand.New(rand.NewPCG(seed, 1)), want: make([][modelParts]modelled, 1)}
	for i := range m.replicas {
		m.replicas[i] = &modelReplica{diskLog: openLog(t)}
	}
	return m
}

func modelKey(i int) Key { return Key{Topic: TopicID{byte(i + 1)}, Partition: 1} }

func (m *model) play(steps int) {
	for range steps {
		if m.rand.IntN(2) == 0 {
			m.write()
		}
		r := m.replicas[m.rand.IntN(len(m.replicas))]
		switch n := m.rand.IntN(100); {
		case n < 18:
			r.snapshot()
		case n < 28:
			if err := r.DropBefore(r.needed); err != nil {
				m.t.Fatal(err)
			}
		case n < 36:
			r.lacks = !r.lacks
		case n < 46:
			m.restart(r)
		case n < 58:
			m.restore(r, m.replicas[m.rand.IntN(len(m.replicas))])
		}
		for r.applied < uint64(len(m.log)) && m.rand.IntN(10) > 0 {
			m.apply(r)
		}
		m.check(r)
	}
}

// write commits an entry.
func (m *model) write() {
	i := m.rand.IntN(modelParts)
	switch n := m.rand.IntN(100); {
	case n < 55:
		m.blob()
	case n < 65:
		m.commit(append([]byte{commandEntry}, make([]byte, m.rand.IntN(900))...))
	case n < 74:
		m.commit(binary.BigEndian.AppendUint64([]byte{startEntry, byte(i)}, m.rand.Uint64N(uint64(m.stamped[i])+3)))
	case n < 75:
		m.commit([]byte{dropEntry + byte(m.rand.IntN(2)), byte(i)})
	default:
		m.replace()
	}
}

func (m *model) commit(data []byte) {
	e := raft.Log{Index: uint64(len(m.log) + 1), Term: modelTerm, Type: raft.LogCommand, Data: data}
	m.log = append(m.log, e)
	next := m.want[len(m.want)-1]
	if err := expect(&next, data); err != nil {
		m.t.Fatal(err)
	}
	m.want = append(m.want, next)
}

// blob commits records of some partitions; now and then at a wrong offset, or stamped for another term.
func (m *model) blob() {
	epoch := int32(modelTerm)
	if m.rand.IntN(15) == 0 {
		epoch = modelTerm - 1
	}
	var parts []part
	for i := range m.stamped {
		if m.rand.IntN(3) > 0 {
			continue
		}
		base := m.stamped[i]
		if m.rand.IntN(12) == 0 {
			base++
		}
		batches := []recordbatch.Batch{batch(base, 1+m.rand.IntN(4), m.rand.Int64N(1000))}
		if m.rand.IntN(3) == 0 {
			batches = append(batches, batch(batches[0].NextOffset(), 2, m.rand.Int64N(1000)))
		}
		if base == m.stamped[i] && epoch == modelTerm {
			m.stamped[i] = batches[len(batches)-1].NextOffset()
		}
		parts = append(parts, part{modelKey(i), batches})
	}
	if len(parts) > 0 {
		m.commit(blobOf(epoch, 1, parts...))
	}
}

// replace commits an entry with records that were there before, as a leader does which has applied all such
// entries. At first it is one as version 2451e7d writes them.
func (m *model) replace() {
	leader := m.replicas[m.rand.IntN(len(m.replicas))]
	if m.replaced > leader.applied {
		return
	}
	var blob []byte
	if len(m.log) < 30 {
		blob = appendRewrittenHeader(nil, modelTerm, 1)
		for i := range modelParts {
			if m.rand.IntN(2) > 0 {
				continue
			}
			var err error
			if blob, err = leader.set.appendRewritten(blob, modelKey(i)); err != nil {
				m.t.Fatal(err)
			}
		}
	} else {
		blob = AppendReplacingHeader(nil, modelTerm, 1)
		if m.rand.IntN(2) == 0 {
			blob = m.gather(blob, leader.set)
		}
		for range 1 + m.rand.IntN(3) {
			r, ok := m.replacement(leader.set, modelKey(m.rand.IntN(modelParts)))
			if !ok || overlaps(blob, r) {
				continue
			}
			if err := leader.set.CheckReplacement(r); err != nil {
				m.t.Fatal(err)
			}
			blob, m.replacements = AppendReplacement(blob, r), m.replacements+1
		}
	}
	m.commit(blob)
	m.replaced = uint64(len(m.log))
}

// gather adds rows of small runs, each as one.
func (m *model) gather(blob []byte, s *Set) []byte {
	parts, rows := s.All(), map[*Partition]*Replacement{}
	slices.SortFunc(parts, func(a, b *Partition) int { return compareKeys(a.key, b.key) })
	err := s.Gatherer(Entries{m.rand.Uint64N(uint64(len(m.log))), uint64(len(m.log)) - m.rand.Uint64N(10)}).Read(parts, 200+m.rand.Int64N(2000), func(p *Partition, r Stored) {
		if rows[p] == nil {
			rows[p] = &Replacement{Key: p.key, From: r.From, To: r.From}
		}
		if rows[p].To != r.From {
			m.t.Fatalf("%s: offset %d follows %d", p.key, r.From, rows[p].To-1)
		}
		rows[p].To, rows[p].Arrived, rows[p].Batches = r.To, r.Arrived, append(rows[p].Batches, r.Batches...)
	})
	if err != nil {
		m.t.Fatal(err)
	}
	for _, p := range parts {
		if r := rows[p]; r != nil {
			if err := s.CheckReplacement(*r); err != nil {
				m.t.Fatal(err)
			}
			blob, m.gathered = AppendReplacement(blob, *r), m.gathered+1
			p.Gathered(r.To)
		}
	}
	return blob
}

// overlaps reports whether a blob has the partition already: a leader that has chosen once does not choose again.
func overlaps(data []byte, r Replacement) (has bool) {
	b, err := parseBlob(data)
	if err == nil {
		err = b.replacements(0, func(k Key, _ run, _ int64) { has = has || k == r.Key })
	}
	return has || err != nil
}

// replacement makes one of what lies between two batches: as it is, or without some batches.
func (m *model) replacement(s *Set, k Key) (r Replacement, ok bool) {
	p := s.Existing(k)
	if p == nil || p.LogStart() == p.HighWatermark() {
		return r, false
	}
	offset, end := p.LogStart()+m.rand.Int64N(p.HighWatermark()-p.LogStart()), p.HighWatermark()
	r, whole := Replacement{Key: k, From: -1}, m.rand.IntN(3) == 0
	for count := m.rand.IntN(8); count >= 0 && offset < end; count-- {
		run, err := p.Stored(offset)
		if err != nil {
			m.t.Fatal(err)
		}
		if r.From < 0 {
			r.From = run.From
		}
		for _, b := range split(run.Batches) {
			switch {
			case m.rand.IntN(12) == 0 && b.BaseOffset() > r.From && b.NextOffset() < end: // a part of the run
				r.To = b.BaseOffset()
				return r, true
			case m.rand.IntN(12) == 0 && len(r.Batches) == 0:
				r.From = b.BaseOffset()
			}
			if b.NextOffset() == end || whole || m.rand.IntN(3) > 0 {
				r.Batches = append(r.Batches, b...)
			}
		}
		r.To, r.Arrived, offset = run.To, run.Arrived, run.To
	}
	return r, true
}

// apply has a replica apply the next entry.
func (m *model) apply(r *modelReplica) {
	e := m.log[r.applied]
	if e.Index >= r.next {
		if err := r.StoreLog(&e); err != nil {
			m.t.Fatal(err)
		}
		r.next++
	}
	if err := applyTo(r.set, &e); err != nil {
		m.t.Fatal(err)
	}
	r.applied++
}

func applyTo(s *Set, e *raft.Log) error {
	switch e.Data[0] {
	case BlobKind:
		_, err := s.Apply(e.Index, e.Term, bytes.Clone(e.Data))
		return err
	case startEntry:
		s.AdvanceLogStart(modelKey(int(e.Data[1])), int64(binary.BigEndian.Uint64(e.Data[2:])))
	case dropEntry:
		s.Drop(modelKey(int(e.Data[1])))
	case endEntry:
		s.End([]TopicID{modelKey(int(e.Data[1])).Topic})
	}
	return nil
}

func (r *modelReplica) snapshot() {
	r.state, r.upTo, r.needed = r.set.Snapshot(), r.applied, r.applied+1
	if first, ok := r.set.FirstNeeded(); ok {
		r.needed = min(r.needed, first)
	}
}

// restart makes a replica's set again: from the newest snapshot, the indexes that there are, and the entries after it.
func (m *model) restart(r *modelReplica) {
	again := NewSet(r)
	if r.state != nil {
		if err := errors.Join(again.Restore(r.state), again.Reindex(r.ranges(), r.upTo, r.replay)); err != nil {
			m.t.Fatalf("restart at entry %d, from the snapshot of entry %d: %v", r.applied, r.upTo, err)
		}
	}
	for _, e := range m.log[r.upTo:r.applied] {
		if err := applyTo(again, &e); err != nil {
			m.t.Fatal(err)
		}
	}
	r.set = again
}

// restore gives a replica the snapshot of another, with an empty disk or into its log.
func (m *model) restore(r, from *modelReplica) {
	if from.state == nil || from.upTo <= r.applied {
		return
	}
	if m.restored++; m.rand.IntN(2) == 0 {
		emptied := openLog(m.t)
		first, err := from.FirstIndex()
		if err != nil {
			m.t.Fatal(err)
		}
		emptied.next, emptied.lacks = min(first, from.upTo+1), r.lacks
		*r = modelReplica{diskLog: emptied}
	}
	for _, e := range m.log[r.next-1 : from.upTo] {
		if err := r.StoreLog(&e); err != nil {
			m.t.Fatal(err)
		}
		r.next++
	}
	if err := errors.Join(r.set.Restore(from.state), r.set.Reindex(r.ranges(), from.upTo, r.replay)); err != nil {
		m.t.Fatalf("restore the state of entry %d: %v", from.upTo, err)
	}
	r.applied, r.modelSnapshot = from.upTo, from.modelSnapshot
}

// check compares a replica with the model.
func (m *model) check(r *modelReplica) {
	m.t.Helper()
	for i, w := range m.want[r.applied] {
		if w.dropped {
			continue
		}
		p := r.set.GetOrCreate(modelKey(i))
		if p.LogStart() != w.start || p.HighWatermark() != w.end {
			m.t.Fatalf("partition %d has offsets %d to %d, should have %d to %d", i, p.LogStart(), p.HighWatermark(), w.start, w.end)
		}
		if w.start == w.end {
			continue
		}
		offset := w.start + m.rand.Int64N(w.end-w.start)
		m.compare(p, w, w.start)
		m.compare(p, w, offset)
		ts := m.rand.Int64N(1000)
		want := slices.IndexFunc(w.batches, func(b recordbatch.Batch) bool { return b.NextOffset() > offset && b.MaxTimestamp() >= ts })
		if got, err := p.OffsetForTimestamp(ts, offset); err != nil || (got == nil) != (want < 0) || got != nil && !bytes.Equal(got, w.batches[want]) {
			m.t.Fatalf("partition %d, time %d from offset %d on: %d bytes, %v; want batch %d", i, ts, offset, len(got), err, want)
		}
		m.compareSums(p, w, offset)
		at := m.rand.IntN(int(r.applied) + 1)
		if got := p.EndAt(uint64(at)); got > max(w.start, m.want[at][i].end) {
			m.t.Fatalf("partition %d at entry %d ended at %d, not at %d", i, at, m.want[at][i].end, got)
		}
	}
}

// compareSums checks what is worked out from sums over many batches.
func (m *model) compareSums(p *Partition, w modelled, offset int64) {
	m.t.Helper()
	var newest recordbatch.Batch
	all := int64(0)
	for _, b := range w.batches {
		if b.NextOffset() > w.start {
			all += int64(len(b))
		}
		if b.NextOffset() > offset && (newest == nil || b.MaxTimestamp() > newest.MaxTimestamp()) {
			newest = b
		}
	}
	if got, err := p.MaxTimestamp(offset); err != nil || !bytes.Equal(got, newest) {
		m.t.Fatalf("%s, newest from offset %d on: %v, %v; want %v", p.key, offset, got, err, newest)
	}
	keep := m.rand.Int64N(all + 1)
	start, err := p.Expired(0, keep)
	left := int64(0)
	for _, b := range w.batches {
		if b.BaseOffset() >= start || b.NextOffset() > w.start && start <= w.start {
			left += int64(len(b))
		}
	}
	if err != nil || start < w.start || left < keep {
		m.t.Fatalf("%s: %d of %d bytes are left from offset %d on, %d should be; %v", p.key, left, all, start, keep, err)
	}
}

// compare reads from an offset on, which may be one without a record.
func (m *model) compare(p *Partition, w modelled, offset int64) {
	m.t.Helper()
	var want []byte
	for _, b := range w.batches {
		if b.NextOffset() > offset {
			want = append(want, b...)
		}
	}
	limit := 1 + m.rand.IntN(2000)
	if got := readFrom(m.t, p, offset, limit); !bytes.Equal(got, want) {
		m.t.Fatalf("%s gives %d bytes from offset %d on, should give %d", p.key, len(got), offset, len(want))
	}
	found, err := p.Find(offset, limit, true)
	if err != nil {
		m.t.Fatal(err)
	}
	defer found.Release()
	var got []byte
	for _, part := range found.Parts {
		if got, err = appendPart(got, part); err != nil {
			m.t.Fatal(err)
		}
	}
	if len(got) != found.Bytes || len(got) == 0 || !bytes.HasPrefix(want, got) {
		m.t.Fatalf("%s: %d bytes are found from offset %d on, %d as they say", p.key, len(got), offset, found.Bytes)
	}
}
