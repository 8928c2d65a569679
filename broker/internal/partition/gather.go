package partition

import (
	"cmp"
	"slices"
)

// Small runs of many partitions lie in turn in the log. Who reads one partition needs a reference, a read and perhaps a
// page of the disk for each of its runs. So the leader writes rows of them again as large runs (shard/gather.go). It
// does so once: runs that a replacement brought are never gathered.

const (
	// smallRun is the mean size in bytes below which runs are gathered.
	smallRun = 4 << 10
	// newestRuns is how many of the newest runs stay: by them the leader tells how far a follower is behind (behind.go).
	newestRuns = 8
)

// Entries are those of a shard's log from index From up to index To, both included.
type Entries struct{ From, To uint64 }

// Scattered returns the partitions that have a row of small runs of least bytes or more in some
// entries. The first entry begins a segment. It reads nothing from the disk.
func (s *Set) Scattered(in Entries, least int64) (all []*Partition) {
	for _, p := range s.All() {
		end := p.hw.Load()
		switch {
		case end == p.looked.Load():
		case p.scattered(in, least):
			all = append(all, p)
		case p.appendedUpTo() <= in.To:
			p.looked.Store(end)
		}
	}
	slices.SortFunc(all, func(a, b *Partition) int { return compareKeys(a.key, b.key) })
	return all
}

func (p *Partition) scattered(in Entries, least int64) bool {
	start, end := p.gatherable()
	if start >= end {
		return false
	}
	p.mu.RLock()
	older, runs := alive(p.older, start), p.runs
	p.mu.RUnlock()
	row := int64(0)
	for _, st := range older {
		if st.first >= end || !st.moved && st.index > in.To {
			return false
		}
		if st.moved || st.segment < in.From || st.bytes >= smallRun*int64(st.count) { // what lies before is too little, for ever
			row = 0
			p.Gathered(min(st.end, end))
			continue
		}
		if row += st.share(start, end); row >= least {
			return true
		}
	}
	size, count := int64(0), int64(0)
	for _, r := range runs[max(0, lastAtOrBelow(runs, start)):] {
		if r.base < end && r.index <= in.To {
			size, count = size+int64(r.size), count+1
		}
	}
	return size < smallRun*count && row+size >= least
}

// appendedUpTo is an entry above which none has appended to the partition.
func (p *Partition) appendedUpTo() uint64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.newest
}

// share is how many bytes a stretch has from one offset up to another: an estimate if that is a part of it.
func (st stretch) share(from, to int64) int64 {
	return int64(float64(st.bytes) * float64(min(to, st.end)-max(from, st.first)) / float64(st.end-st.first))
}

// gatherable returns the offsets that may be gathered. All transactions there are decided.
func (p *Partition) gatherable() (start, end int64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	end = p.LastStable()
	if n := len(p.runs); n > 0 {
		end = min(end, p.runs[max(0, n-newestRuns)].base)
	}
	return max(p.gathered.Load(), p.logStart.Load()), end
}

// Gathered notes that offsets below one are gathered, or are not to be.
func (p *Partition) Gathered(below int64) { p.gathered.Store(max(p.gathered.Load(), below)) }

// lying is a run that is to be gathered.
type lying struct {
	p *Partition
	Extent
}

// Gatherer reads small runs of a set's partitions.
type Gatherer struct {
	set    *Set
	in     Entries
	sealed map[*Partition]*stretchCache
	buf    []byte
}

// Gatherer returns one that takes what lies in some entries.
func (s *Set) Gatherer(in Entries) *Gatherer {
	return &Gatherer{set: s, in: in, sealed: map[*Partition]*stretchCache{}}
}

// Read calls fn with the next small runs of each partition, which together take almost size bytes. Their batches are
// valid until fn returns. Runs of one partition come in the order of their offsets, those of several in turn.
func (g *Gatherer) Read(parts []*Partition, size int64, fn func(*Partition, Stored)) error {
	var all []lying
	for _, p := range parts {
		row, err := g.row(p, size)
		if err != nil {
			return err
		}
		all = append(all, row...)
	}
	slices.SortFunc(all, func(a, b lying) int { return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.run.pos, b.run.pos)) })
	for len(all) > 0 {
		n := slices.IndexFunc(all, func(l lying) bool { return l.Index != all[0].Index })
		if n < 0 {
			n = len(all)
		}
		if err := g.entry(all[:n], fn); err != nil {
			return err
		}
		all = all[n:]
	}
	return nil
}

// row returns the next small runs that together take almost size bytes; none if there are not as many yet.
func (g *Gatherer) row(p *Partition, size int64) (row []lying, err error) {
	start, end := p.gatherable()
	bytes, full := int64(0), false
	if g.sealed[p] == nil {
		g.sealed[p] = &stretchCache{}
	}
	err = p.extents(start, func(st stretch) ([]run, error) { return g.sealed[p].load(p.log, st) }, func(x Extent) bool {
		if x.To > end || !x.moved && x.Index > g.in.To {
			return false
		}
		if full = len(row) > 0 && bytes+x.Bytes > size && bytes < smallRun*int64(len(row)); full {
			return false
		}
		stays := x.moved || x.run.cut || x.Index < g.in.From || x.Bytes > size
		if stays || bytes+x.Bytes > size { // the row is too short, or its runs are large
			row, bytes = nil, 0
			p.Gathered(x.From)
		}
		if stays {
			p.Gathered(x.To)
			return true
		}
		row, bytes = append(row, lying{p, x}), bytes+x.Bytes
		return true
	})
	if !full {
		row = nil
	}
	return row, err
}

// sparse is how many bytes of an entry are read at once, though little of them is needed.
const sparse = 32 << 10

// entry reads runs that lie in one entry.
func (g *Gatherer) entry(runs []lying, fn func(*Partition, Stored)) error {
	index, last := runs[0].Index, runs[len(runs)-1].run
	end, needed := int(last.pos+last.size), 0
	for _, l := range runs {
		needed += int(l.run.size)
	}
	whole := end <= max(sparse, 8*needed)
	first := BlobHeaderLen
	if whole {
		first = end
	}
	data, err := g.read(index, 0, first)
	if err != nil {
		return err
	}
	b, err := parseBlob(data)
	if err != nil {
		return err
	}
	for _, l := range runs {
		found := Stored{From: l.From, To: l.To, Arrived: b.clock, MaxTimestamp: l.MaxTimestamp, Index: index}
		if b.format != BlobFormat {
			if found.Arrived, err = l.p.arrival(l.run); err != nil {
				return err
			}
		}
		if whole {
			found.Batches = data[l.run.pos:][:l.run.size]
		} else if found.Batches, err = g.read(index, int(l.run.pos), int(l.run.size)); err != nil {
			return err
		}
		fn(l.p, found)
	}
	return nil
}

// read returns a part of an entry, which is valid until the next read. It lies behind a first byte: see arrival.
func (g *Gatherer) read(index uint64, from, n int) (data []byte, err error) {
	if g.buf, err = g.set.log.AppendPayload(append(g.buf[:0], 0), index, from, n); err != nil {
		return nil, err
	}
	return g.buf[1:], nil
}
