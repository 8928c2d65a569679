package partition

import (
	"fmt"

	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/shardlog"
)

// SegmentRange is a segment of the shard's log as Reindex needs it.
type SegmentRange struct {
	ID          uint64 // its first index
	First, Last uint64
	Sealed      bool
}

// Replay reads entries from..to in order; fn sees those that hold blobs.
type Replay func(from, to uint64, fn func(index, term uint64, payload []byte) error) error

// Reindex finds again where the records lie that a restored state speaks of:
// all up to index upTo. Sealed segments bring their index along; where it is
// missing or damaged the segment is read. It fails when records that should
// be readable are not in the log, with shardlog.ErrDamaged when the log begins after them.
//
// A replacement is known by its blob. An appended run was accepted if it follows the one before it.
// The state names the first of them: whatever lies below that has been replaced, or deleted.
func (s *Set) Reindex(segments []SegmentRange, upTo uint64, replay Replay) error {
	ends := map[Key]int64{}
	for _, seg := range segments {
		if seg.First > upTo {
			break
		}
		if seg.Sealed && seg.Last <= upTo {
			s.finish() // its runs come before those of this segment
			if s.loadIndex(seg, ends) {
				continue
			}
		}
		err := replay(seg.First, min(seg.Last, upTo), func(index, term uint64, payload []byte) error {
			return s.indexEntry(index, term, payload, ends)
		})
		if err != nil {
			return fmt.Errorf("read segment %d again: %w", seg.ID, err)
		}
	}
	first := upTo + 1
	if len(segments) > 0 {
		first = segments[0].First
	}
	if err := s.complete(first, upTo); err != nil {
		return err
	}
	s.Enter(upTo) // which may be no blob
	return nil
}

// loadIndex attaches a segment's sidecar; false when that cannot be used.
func (s *Set) loadIndex(seg SegmentRange, ends map[Key]int64) bool {
	data, err := s.log.ReadSidecar(seg.ID, sidecarName, 0, -1)
	if err != nil {
		return false
	}
	refs, err := decodeIndex(seg.ID, data)
	if err != nil {
		return false
	}
	for _, ref := range refs {
		p := s.Existing(ref.key)
		if p == nil || ref.end > p.hw.Load() {
			continue // deleted since, and perhaps asked for again
		}
		if !ref.moved && (p.restored == 0 || seg.Last < p.restored) {
			continue // deleted or replaced since
		}
		ends[ref.key] = max(ends[ref.key], ref.end)
		if ref.end <= p.logStart.Load() {
			continue
		}
		p.mu.Lock()
		p.place(ref.stretch)
		p.mu.Unlock()
	}
	return true
}

// indexEntry adds the runs of one entry that was applied in an earlier life. Which runs were
// accepted then is decided as in Apply. Of those that nobody can read any more it is not known, as
// what they followed may be gone.
func (s *Set) indexEntry(index, term uint64, payload []byte, ends map[Key]int64) error {
	b, err := parseBlob(payload)
	if err != nil {
		return err
	}
	s.Enter(index)
	if uint64(uint32(b.epoch)) != term || b.format == ReplacingFormat && mutant.Is(mutant.RemovedComesBack) {
		return nil
	}
	if b.format == ReplacingFormat {
		return s.applyReplacing(index, b)
	}
	return b.runs(func(k Key, pos int, batches []byte) error {
		p := s.Existing(k)
		if p == nil || p.restored == 0 || index < p.restored {
			return nil // deleted or replaced since
		}
		sum, err := summarise(batches)
		if err != nil {
			return fmt.Errorf("run of %s in entry %d: %w", k, index, err)
		}
		if end, known := ends[k]; index > p.restored && (!known || sum.first != end || b.format != BlobFormat) || sum.next > p.hw.Load() {
			return nil // it was refused
		}
		ends[k] = sum.next
		if sum.next <= p.logStart.Load() {
			return nil
		}
		p.mu.Lock()
		p.runs = append(p.runs, run{base: sum.first, index: index, maxTS: sum.maxTS, pos: uint32(pos), size: uint32(len(batches))})
		p.end = sum.next
		p.mu.Unlock()
		s.dirty[k] = p
		return nil
	})
}

// complete checks that each partition's index reaches from its log start to
// its high watermark. first is the log's first entry.
func (s *Set) complete(first, upTo uint64) (err error) {
	lost := false
	for _, p := range s.All() {
		p.mu.Lock()
		hw, end := p.hw.Load(), p.reaches()
		p.newest = upTo // or an entry before it
		if p.missing = end != hw; !p.missing {
			p.end = hw
		}
		p.mu.Unlock()
		if end != hw {
			err = fmt.Errorf("records of %s are missing: it should have offsets %d to %d, and there is nothing at %d", p.key, p.logStart.Load(), hw, end)
			lost = lost || 0 < p.restored && p.restored < first // no segment goes that a state needs
			continue
		}
		p.restoring.Store(false)
	}
	if lost {
		err = fmt.Errorf("%w: %w", shardlog.ErrDamaged, err)
	}
	return err
}

// Missing reports whether Reindex has not found all records that should be readable.
func (p *Partition) Missing() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.missing
}

// LiesIn returns the entry whose records count for an offset; 0 if none is known.
func (p *Partition) LiesIn(offset int64) uint64 {
	r, next, ok, err := p.runAt(offset)
	if err != nil || !ok || offset < p.LogStart() || offset >= next {
		return 0
	}
	return r.index
}

// reaches is the offset up to which everything from the log start on is indexed.
func (p *Partition) reaches() int64 {
	at := p.logStart.Load()
	for _, st := range p.older {
		if st.first > at {
			return at
		}
		at = max(at, st.end)
	}
	if len(p.runs) > 0 && p.runs[0].base <= at {
		at = max(at, p.end)
	}
	return at
}
