package partition

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"slices"
	"sync"
)

// The index of a sealed segment lies beside it, as the sidecar "index":
//
//	+-------+---------+-------+----------------------+-----------+-------+
//	| magic | format  | count | count × reference    | runs      | CRC   |
//	| u32   | u32     | u32   | 72 bytes, by key     | 32 bytes  | 32C   |
//	+-------+---------+-------+----------------------+-----------+-------+
//
//	reference: topic id 16 | partition i32 | runs u32 | position u64 |
//	           first i64 | end i64 | max timestamp i64 | index u64 | bytes u64
//	run:       base i64 | index u64 | max timestamp i64 | pos u32 | size u32
//
// Integers are big-endian. position is that of the reference's first run in the file, and index the
// lowest entry of its runs. bytes is what the batches of all its runs take. A partition has a
// reference for each of its stretches, in the order of their offsets.
//
// Format 3 is that of segments with runs that took the place of earlier ones. There, the highest bit of a
// reference's runs says that they are such, and the next one that some are cut. The highest bit of a run's
// size says that it is cut: some of its batches lie outside of the offsets for which it counts.
//
// An index holds the runs of its own segment that counted when the segment was complete, and no others. Who
// begins with an older state reads the segment itself. The index only repeats what the segment says: without it, or if
// it is damaged, it is made again from the log.
const (
	sidecarName  = "index"
	indexMagic   = 0x4c4b5349 // "LKSI"
	indexFormat2 = 2
	indexFormat3 = 3
	indexHeader  = 12
	referenceLen = 72
	runLen       = 32

	movedBit = 1 << 31
	someCut  = 1 << 30
	runCut   = 1 << 31
)

var errIndex = errors.New("damaged index")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// indexes is the shard's log with the indexes of its sealed segments. Those that the disk does not take
// stay in memory until it does.
type indexes struct {
	Log
	suspect   func(index uint64) // nil, or see OnSuspect
	mu        sync.RWMutex
	unwritten []unwritten // oldest first
}

type unwritten struct {
	segment uint64
	data    []byte
}

// add takes the index of a segment.
func (s *indexes) add(segment uint64, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unwritten = append(s.unwritten, unwritten{segment, data})
}

// write writes the indexes that are not written yet, as far as the disk takes them. Of a segment that is
// not there any more nobody can read anything.
func (s *indexes) write() {
	for len(s.unwritten) > 0 { // which only this goroutine changes
		next := s.unwritten[0]
		if err := s.WriteSidecar(next.segment, sidecarName, next.data); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return // again with the next segment
		}
		s.mu.Lock()
		if s.unwritten = s.unwritten[1:]; len(s.unwritten) == 0 {
			s.unwritten = nil
		}
		s.mu.Unlock()
	}
}

// clear forgets what is not written: a restored state may need other indexes.
func (s *indexes) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unwritten = nil
}

// part returns n bytes at off of a segment's index; n < 0: all of it.
func (s *indexes) part(segment uint64, off int64, n int) ([]byte, error) {
	data := s.waiting(segment) // it goes from there only once it is written
	if data == nil {
		return s.ReadSidecar(segment, sidecarName, off, n)
	}
	data = data[min(off, int64(len(data))):]
	if n >= 0 {
		data = data[:min(n, len(data))]
	}
	return data, nil
}

// waiting returns the index of a segment that is not written yet, or nil.
func (s *indexes) waiting(segment uint64) []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, u := range s.unwritten {
		if u.segment == segment {
			return u.data
		}
	}
	return nil
}

// Enter notes that an entry is about to be applied, of whatever kind. If it begins a new
// segment, the runs of the one before go to its sidecar.
func (s *Set) Enter(index uint64) {
	id, ok := s.log.SegmentOf(index)
	if !ok || id == s.segment {
		return
	}
	s.finish()
	s.segment = id
}

// finish ends the present segment: its runs go from memory into its index.
func (s *Set) finish() {
	if len(s.dirty) > 0 {
		parts := make([]indexed, 0, len(s.dirty))
		for _, p := range s.dirty {
			if own := p.fresh(s.segment); len(own) > 0 {
				parts = append(parts, indexed{p, own})
			}
		}
		s.log.add(s.segment, encodeIndex(parts))
		for _, x := range parts {
			x.p.refer(x.own)
		}
		s.dirty = map[Key]*Partition{}
	}
	s.segment = 0
	s.log.write()
}

// indexed is what a segment has of a partition.
type indexed struct {
	p   *Partition
	own []stretch
}

// fresh returns the stretches that have no index yet: all in the present segment.
func (p *Partition) fresh(segment uint64) (own []stretch) {
	for _, st := range p.older {
		if st.fresh != nil {
			own = append(own, st)
		}
	}
	if len(p.runs) > 0 {
		own = append(own, newStretch(segment, p.runs, p.end, false))
	}
	return own
}

// refer replaces the runs in memory by references to where they lie in the index.
func (p *Partition) refer(own []stretch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	start := p.logStart.Load()
	older := make([]stretch, 0, len(p.older)+1)
	for _, st := range p.older {
		if st.fresh != nil {
			st, own = own[0], own[1:]
		}
		if st.end > start {
			older = append(older, st)
		}
	}
	if len(own) > 0 && own[0].end > start {
		older = append(older, own[0])
	}
	if p.runs = nil; len(older) == 0 {
		older = nil
	}
	p.older = older
}

// encodeIndex lays out a segment's runs, and notes in the stretches where they are.
func encodeIndex(parts []indexed) []byte {
	slices.SortFunc(parts, func(a, b indexed) int { return compareKeys(a.p.key, b.p.key) })
	count, total, format := 0, 0, uint32(indexFormat2)
	for _, x := range parts {
		for _, st := range x.own {
			count, total = count+1, total+len(*st.fresh)
			if st.moved || st.clipped || len(x.own) > 1 {
				format = indexFormat3
			}
		}
	}
	out := make([]byte, 0, indexHeader+referenceLen*count+runLen*total+4)
	out = binary.BigEndian.AppendUint32(out, indexMagic)
	out = binary.BigEndian.AppendUint32(out, format)
	out = binary.BigEndian.AppendUint32(out, uint32(count))
	position := uint64(indexHeader + referenceLen*count)
	var runs []run
	for _, x := range parts {
		for i := range x.own {
			st := &x.own[i]
			runs = append(runs, *st.fresh...)
			st.position, st.fresh = position, nil
			out = appendReference(out, x.p.key, *st)
			position += uint64(runLen) * uint64(st.count)
		}
	}
	for _, r := range runs {
		out = binary.BigEndian.AppendUint64(out, uint64(r.base))
		out = binary.BigEndian.AppendUint64(out, r.index)
		out = binary.BigEndian.AppendUint64(out, uint64(r.maxTS))
		out = binary.BigEndian.AppendUint32(out, r.pos)
		size := r.size
		if r.cut {
			size |= runCut
		}
		out = binary.BigEndian.AppendUint32(out, size)
	}
	return binary.BigEndian.AppendUint32(out, crc32.Checksum(out, castagnoli))
}

func appendReference(out []byte, k Key, st stretch) []byte {
	count := st.count
	if st.moved {
		count |= movedBit
	}
	if st.clipped {
		count |= someCut
	}
	out = append(out, k.Topic[:]...)
	out = binary.BigEndian.AppendUint32(out, uint32(k.Partition))
	out = binary.BigEndian.AppendUint32(out, count)
	out = binary.BigEndian.AppendUint64(out, st.position)
	out = binary.BigEndian.AppendUint64(out, uint64(st.first))
	out = binary.BigEndian.AppendUint64(out, uint64(st.end))
	out = binary.BigEndian.AppendUint64(out, uint64(st.maxTS))
	out = binary.BigEndian.AppendUint64(out, st.index)
	return binary.BigEndian.AppendUint64(out, uint64(st.bytes))
}

// reference is a partition's stretch in a segment's index.
type reference struct {
	key Key
	stretch
}

// decodeIndex returns a sidecar's references.
func decodeIndex(segment uint64, data []byte) ([]reference, error) {
	if len(data) < indexHeader+4 {
		return nil, fmt.Errorf("%w: %d bytes", errIndex, len(data))
	}
	body, sum := data[:len(data)-4], binary.BigEndian.Uint32(data[len(data)-4:])
	if crc32.Checksum(body, castagnoli) != sum {
		return nil, fmt.Errorf("%w: wrong checksum", errIndex)
	}
	count, format := int(binary.BigEndian.Uint32(body[8:])), binary.BigEndian.Uint32(body[4:])
	if binary.BigEndian.Uint32(body) != indexMagic || format < indexFormat2 || format > indexFormat3 ||
		count > (len(body)-indexHeader)/referenceLen {
		return nil, fmt.Errorf("%w: not of this format", errIndex)
	}
	refs := make([]reference, count)
	for i := range refs {
		ref := decodeReference(segment, format, body[indexHeader+i*referenceLen:])
		if size := uint64(ref.count) * runLen; size == 0 || size > uint64(len(body)) || ref.first >= ref.end ||
			ref.position < uint64(indexHeader+count*referenceLen) || ref.position > uint64(len(body))-size {
			return nil, fmt.Errorf("%w: runs of %s lie outside", errIndex, ref.key)
		}
		refs[i] = ref
	}
	return refs, nil
}

func decodeReference(segment uint64, format uint32, e []byte) (ref reference) {
	copy(ref.key.Topic[:], e)
	ref.key.Partition = int32(binary.BigEndian.Uint32(e[16:]))
	count := binary.BigEndian.Uint32(e[20:])
	ref.stretch = stretch{
		segment:  segment,
		count:    count,
		position: binary.BigEndian.Uint64(e[24:]),
		first:    int64(binary.BigEndian.Uint64(e[32:])),
		end:      int64(binary.BigEndian.Uint64(e[40:])),
		maxTS:    int64(binary.BigEndian.Uint64(e[48:])),
		index:    binary.BigEndian.Uint64(e[56:]),
		bytes:    int64(binary.BigEndian.Uint64(e[64:])),
	}
	if format >= indexFormat3 {
		ref.moved, ref.clipped = count&movedBit != 0, count&someCut != 0
		ref.count &^= movedBit | someCut
	}
	return ref
}

// stretchCache keeps the runs of the sealed segment that was read last, since
// a reader goes through a segment from end to end.
type stretchCache struct {
	mu   sync.Mutex
	of   stretch
	runs []run
	all  []run // in the index, also those that do not count any more
}

func (c *stretchCache) load(log *indexes, st stretch) ([]run, error) {
	if st.fresh != nil {
		return *st.fresh, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == st {
		return c.runs, nil
	}
	if c.of.segment != st.segment || c.of.position != st.position || c.of.count != st.count {
		all, err := log.read(st)
		if err != nil {
			return nil, fmt.Errorf("index of segment %d: %w", st.segment, err)
		}
		c.all = all
	}
	c.of, c.runs = st, st.counting(c.all)
	return c.runs, nil
}

// read reads a stretch's runs from its segment's index.
func (s *indexes) read(st stretch) ([]run, error) {
	data, err := s.part(st.segment, int64(st.position), int(st.count)*runLen)
	if err != nil {
		return nil, err
	}
	if len(data) < int(st.count)*runLen {
		return nil, fmt.Errorf("%w: it ends before its runs", errIndex)
	}
	runs := make([]run, st.count)
	for i := range runs {
		e := data[i*runLen:]
		size := binary.BigEndian.Uint32(e[28:])
		runs[i] = run{
			base:  int64(binary.BigEndian.Uint64(e)),
			index: binary.BigEndian.Uint64(e[8:]),
			maxTS: int64(binary.BigEndian.Uint64(e[16:])),
			pos:   binary.BigEndian.Uint32(e[24:]),
			size:  size &^ runCut,
			cut:   size&runCut != 0,
		}
	}
	return runs, nil
}

// forget drops runs that lie below an offset.
func (c *stretchCache) forget(below int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of.end <= below {
		c.of, c.runs, c.all = stretch{}, nil, nil
	}
}

func compareKeys(a, b Key) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}
