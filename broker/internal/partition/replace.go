package partition

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/recordbatch"
)

// Old records are written again at the end of the log. They are written as they are, so that old
// segments can go, or without those that compaction removes. A blob of ReplacingFormat says: of
// these offsets, these are the records from now on. All replicas apply it at the same index, and so
// show the same.
//
// Which blobs count follows from the log alone: those that are stored in the term that they were stamped
// for. The leader sees to the rest (shard/replace.go). It reads what it replaces when all earlier
// replacements are applied. Nobody else replaces anything until this one is applied, or the leadership is over.
//
// For an offset that several replacements have, the latest in the log counts. Offsets without records belong
// to a run all the same, which may be empty. So there is never a gap between a log start and a high
// watermark, and Reindex notices what is missing.

// Replacement is what takes the place of a partition's records of offsets From up to To.
type Replacement struct {
	Key      Key
	From, To int64
	Arrived  int64  // the leader's clock (milliseconds since 1970) when the newest of them first came in
	Batches  []byte // whole batches within these offsets, or none
}

// Size is how many bytes the replacement takes in a blob.
func (r Replacement) Size() int { return headerLen(ReplacingFormat) + len(r.Batches) }

// AppendReplacement adds a replacement to a blob of ReplacingFormat.
func AppendReplacement(blob []byte, r Replacement) []byte {
	blob = AppendRunHeader(blob, r.Key, len(r.Batches))
	blob = binary.BigEndian.AppendUint64(blob, uint64(r.Arrived))
	blob = binary.BigEndian.AppendUint64(blob, uint64(r.From))
	blob = binary.BigEndian.AppendUint64(blob, uint64(r.To))
	return append(blob, r.Batches...)
}

// DamagedError says that batches are not what their checksums or offsets say.
type DamagedError struct {
	Key      Key
	From, To int64
	Why      error
}

func (d *DamagedError) Error() string {
	return fmt.Sprintf("records at offsets %d to %d of %s are damaged: %v", d.From, d.To-1, d.Key, d.Why)
}

var errChecksum = errors.New("a batch does not match its checksum")

// CheckReplacement returns an error if r must not be written. Then r is damaged (DamagedError),
// cuts a stored batch, has offsets that are not committed, or would remove the newest batch.
func (s *Set) CheckReplacement(r Replacement) error {
	p := s.Existing(r.Key)
	if p == nil {
		return fmt.Errorf("replace records of %s: %w", r.Key, kerr.UnknownTopicOrPartition)
	}
	fail := func(format string, args ...any) error {
		return fmt.Errorf("replace offsets %d to %d of %s: %s", r.From, r.To-1, r.Key, fmt.Sprintf(format, args...))
	}
	hw, last := p.HighWatermark(), int64(-1)
	if r.From < 0 || r.From >= r.To || r.To > hw {
		return fail("the partition's end is %d", hw)
	}
	for rest := r.Batches; len(rest) > 0; { // nobody can repair what is damaged once it has a new checksum
		b, after, err := recordbatch.Next(rest)
		if err != nil || b.Damaged() {
			return &DamagedError{r.Key, r.From, r.To, cmp.Or(err, errChecksum)}
		}
		last, rest = b.LastOffset(), after
	}
	if _, err := r.run(0, 0); err != nil {
		return &DamagedError{r.Key, r.From, r.To, err}
	}
	if r.To == hw && last != hw-1 {
		return fail("the newest batch has to stay")
	}
	for _, offset := range []int64{r.From, r.To} {
		if cut, err := p.cuts(offset); err != nil || cut {
			return fail("offset %d is inside of a batch, or cannot be read: %v", offset, err)
		}
	}
	return nil
}

// cuts reports whether a batch has records on both sides of an offset.
func (p *Partition) cuts(offset int64) (cut bool, err error) {
	if offset <= p.LogStart() || offset >= p.HighWatermark() {
		return false, nil
	}
	r, next, ok, err := p.runAt(offset)
	if !ok || err != nil || r.base == offset {
		return false, err
	}
	err = p.eachBatch(runTo{r, next}, func(b recordbatch.Batch) bool {
		cut = cut || b.BaseOffset() < offset && b.NextOffset() > offset
		return !cut
	})
	return cut, err
}

// run is where the replacement lies, if its batches are at pos of an entry.
func (r Replacement) run(index uint64, pos int) (run, error) {
	found := run{base: r.From, index: index, maxTS: -1, pos: uint32(pos), size: uint32(len(r.Batches))}
	next := r.From
	for rest := r.Batches; len(rest) > 0; {
		b, after, err := recordbatch.Next(rest)
		switch {
		case err != nil:
			return found, err
		case len(b) < recordbatch.HeaderLen || b.Magic() != 2 || b.LastOffsetDelta() < 0:
			return found, fmt.Errorf("%d bytes that are no batch", len(b))
		case b.BaseOffset() < next:
			return found, fmt.Errorf("batch at offset %d follows offset %d", b.BaseOffset(), next-1)
		}
		next, found.maxTS, rest = b.NextOffset(), max(found.maxTS, b.MaxTimestamp()), after
	}
	if r.From < 0 || r.From >= r.To || next > r.To {
		return found, fmt.Errorf("batches up to offset %d for the offsets %d to %d", next-1, r.From, r.To-1)
	}
	return found, nil
}

// replacement decodes the header of a run whose batches lie at pos of a blob of ReplacingFormat.
func (b blob) replacement(k Key, pos int, batches []byte) Replacement {
	head := b.data[pos-replacingLen:]
	number := func(at int) int64 { return int64(binary.BigEndian.Uint64(head[at:])) }
	return Replacement{Key: k, Arrived: number(0), From: number(8), To: number(16), Batches: batches}
}

// replacements calls fn with the runs of a blob of ReplacingFormat, which lies in an entry.
func (b blob) replacements(index uint64, fn func(k Key, r run, to int64)) error {
	return b.runs(func(k Key, pos int, batches []byte) error {
		replaces := b.replacement(k, pos, batches)
		r, err := replaces.run(index, pos)
		if err != nil {
			return fmt.Errorf("run of %s: %w", k, err)
		}
		fn(k, r, replaces.To)
		return nil
	})
}

// applyReplacing has partitions find records in a blob of ReplacingFormat, now or again after a restart.
func (s *Set) applyReplacing(index uint64, b blob) error {
	var k Key
	var runs []run // neighbours of k, up to offset end
	var end int64
	err := b.replacements(index, func(of Key, r run, to int64) {
		if len(runs) > 0 && (of != k || r.base != end) {
			s.replace(k, b.data, runs, end)
			runs = nil
		}
		k, runs, end = of, append(runs, r), to
	})
	if err == nil && len(runs) > 0 {
		s.replace(k, b.data, runs, end)
	}
	return err
}

// replace has neighbouring runs of data, the last of which ends at end, take the place of what a partition has there.
func (s *Set) replace(k Key, data []byte, runs []run, end int64) {
	p := s.Existing(k)
	if p == nil || s.closed(k) || end > p.hw.Load() || end <= p.logStart.Load() {
		return
	}
	p.mu.Lock()
	p.place(newStretch(s.segment, runs, end, true))
	p.transactions.replaced(data, runs, end)
	p.mu.Unlock()
	p.moved.Add(1)
	s.dirty[k] = p
}
