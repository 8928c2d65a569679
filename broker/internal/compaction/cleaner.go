package compaction

import (
	"math/bits"
	"slices"

	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/recordbatch"
)

// Cleaner compacts one partition at a time. It keeps its memory for the next one until Release.
type Cleaner struct {
	keys *Keys
	codecs
	Stats Stats // of the round, since Begin

	// Aborted reports whether a transactional batch belongs to a transaction that was aborted: then all of it goes. While
	// it is nil nobody knows, and transactional batches stay whole.
	Aborted func(recordbatch.Batch) bool

	// ForgetsAborted says that the markers of aborted transactions may go, as those of committed ones do.
	ForgetsAborted bool

	first, end int64    // offsets of the dirty part
	next       int64    // of them, all below are known
	old        []uint64 // a bit for each of these offsets: its key has a newer record
	tombstones int64    // below this offset they go
	unread     bool     // a batch could not be read: it may hold what tombstones after it delete

	unpacked, kept []byte // memory
}

// Stats counts what a round has done.
type Stats struct {
	Before, After int64 // bytes of the batches that Clean was given, and of what it made of them
	Records       int64 // that went
	Tombstones    int64 // that stay, at most, and markers that go with them
	Unread        int64 // batches that could not be read, or would unpack to too much
	Full          bool  // the map of keys was full, so another round should follow
}

const (
	// mostOld is how many offsets the bits of old are for. Their 4 MiB spare batches from being unpacked twice.
	mostOld = 32 << 20
	// keptMemory is how much a buffer may keep for the next batch, in bytes.
	keptMemory = 4 << 20
	// mostGrown is how large a batch may get that grows, as its producer has packed it better.
	mostGrown = 32 << 20
)

// NewCleaner returns a Cleaner whose map of keys takes at most keys bytes. Batches that unpack to more than unpacked
// bytes stay as they are.
func NewCleaner(keys, unpacked int64) *Cleaner {
	return &Cleaner{keys: NewKeys(keys), codecs: codecs{most: int(unpacked)}}
}

// Release gives the memory back, between rounds.
func (c *Cleaner) Release() {
	c.keys.Release()
	c.codecs = codecs{most: c.most}
	c.old, c.unpacked, c.kept = nil, nil, nil
}

// Begin begins a round of a partition whose dirty part has the offsets from first to end.
func (c *Cleaner) Begin(first, end int64) {
	c.keys.Begin(end - first)
	c.Stats, c.unread, c.tombstones = Stats{}, false, 0
	c.first, c.end, c.next = first, end, first
	c.old = append(c.old[:0], make([]uint64, (min(end-first, mostOld)+63)/64)...)
}

// Learn notes the newest offsets of the keys in the next batches, which are all up to an offset. It passes over what is
// not in the dirty part. It returns false when the map is full: then the round cleans what it knows.
func (c *Cleaner) Learn(batches []byte, to int64) (more bool, err error) {
	for len(batches) > 0 {
		var b recordbatch.Batch
		if b, batches, err = next(batches); err != nil {
			return false, err
		}
		if b.NextOffset() > c.first && b.BaseOffset() < c.end && !c.learn(b) {
			return false, nil
		}
	}
	c.next = max(c.next, min(to, c.end)) // there may be no records at the end
	return true, nil
}

// Next is the offset up to which the newest record of each key is known: the cleaned offset of the round.
func (c *Cleaner) Next() int64 { return c.next }

// learn returns false when the map is full. Then records of b up to Next are known.
func (c *Cleaner) learn(b recordbatch.Batch) bool {
	if c.aborted(b) {
		c.next = max(c.next, b.NextOffset())
		return true
	}
	records, ok := c.open(b)
	if ok {
		w := walk{b: b, rest: records}
		for w.next() {
		}
		ok = w.sound()
	}
	if !ok && !b.IsControl() {
		c.Stats.Unread++
	}
	for w := (walk{b: b, rest: records}); ok && w.next(); {
		if !w.keyed || w.offset < c.first {
			continue
		}
		if w.tombstone {
			c.Stats.Tombstones++
		}
		offset := w.offset
		if mutant.Is(mutant.DropsNewest) {
			offset++
		}
		before, room := c.keys.put(w.key, offset)
		if !room {
			c.next, c.Stats.Full = max(c.next, w.offset), true
			return false
		}
		if at := before - 1 - c.first; before > 0 && at>>6 < int64(len(c.old)) {
			c.old[at>>6] |= 1 << (at & 63)
		}
	}
	c.next = max(c.next, b.NextOffset())
	return true
}

func (c *Cleaner) aborted(b recordbatch.Batch) bool {
	return b.IsTransactional() && !b.IsControl() && c.Aborted != nil && c.Aborted(b)
}

// open returns the records of b; ok is false if b has to stay whole.
func (c *Cleaner) open(b recordbatch.Batch) (records []byte, ok bool) {
	if b.Magic() != 2 || b.IsControl() || b.IsTransactional() && c.Aborted == nil || b.Damaged() {
		return nil, false
	}
	records, err := c.unpack(c.unpacked, b)
	if b.Codec() != recordbatch.None && cap(records) <= keptMemory {
		c.unpacked = records[:0]
	}
	return records, err == nil && len(records) <= c.most
}

// Filter ends learning. From now on tombstones below an offset go.
func (c *Cleaner) Filter(tombstones int64) { c.tombstones = tombstones }

// Clean appends to out what batches become. They are those of the partition, in order, from the log start on up to Next
// or beyond. If they stay as they are, changed is false and nothing is appended.
func (c *Cleaner) Clean(out, batches []byte) (cleaned []byte, changed bool, err error) {
	before, all := len(out), batches
	for len(batches) > 0 {
		var b recordbatch.Batch
		same := len(all) - len(batches) // bytes of the batches before, if none has changed
		if b, batches, err = next(batches); err != nil {
			return out[:before], false, err
		}
		var whole bool
		out, whole = c.clean(out, b)
		switch {
		case whole && changed:
			out = append(out, b...)
		case !whole && !changed:
			out, changed = slices.Insert(out, before, all[:same]...), true
		}
	}
	c.Stats.Before += int64(len(all))
	c.Stats.After += int64(len(out) - before)
	if !changed {
		c.Stats.After += int64(len(all))
	}
	return out, changed, nil
}

// Leave says that damaged batches stay, in place of Clean. They may hold values that tombstones after them delete.
func (c *Cleaner) Leave() { c.Stats.Unread, c.unread = c.Stats.Unread+1, true }

// next cuts the first batch off.
func next(batches []byte) (b recordbatch.Batch, rest []byte, err error) {
	if b, rest, err = recordbatch.Next(batches); err == nil && len(b) < recordbatch.HeaderLen {
		err = recordbatch.ErrShort
	}
	return b, rest, err
}

// clean appends what b becomes, or returns true if it stays whole.
func (c *Cleaner) clean(out []byte, b recordbatch.Batch) (_ []byte, whole bool) {
	if b.BaseOffset() >= c.next {
		return out, true
	}
	if b.IsControl() {
		// Whoever is told of an aborted transaction needs its marker to know where to go on. So both go together.
		commit, marker := b.Marker()
		if !marker || !commit && !c.ForgetsAborted {
			return out, true
		}
		if b.BaseOffset() >= c.tombstones || !commit && c.unread { // what could not be read may have records of the transaction
			c.Stats.Tombstones++
			return out, true
		}
		return out, false
	}
	if c.aborted(b) {
		c.Stats.Records += int64(b.NumRecords())
		return out, false
	}
	old, known := c.oldIn(b)
	if known && (old == 0 || old == int(b.NumRecords())) {
		c.Stats.Records += int64(old)
		return out, old == 0
	}
	records, ok := c.open(b)
	w := walk{b: b, rest: records}
	kept, from, lost, newest := c.kept[:0], 0, 0, int64(-1<<63)
	for ok && w.next() {
		if !c.goes(&w, known) {
			if newest = max(newest, w.timestamp); w.tombstone && w.offset < c.first {
				c.Stats.Tombstones++
			}
			continue
		}
		end := len(records) - len(w.rest)
		kept = append(kept, records[from:end-w.length]...)
		from, lost = end, lost+1
	}
	if !ok || !w.sound() {
		c.Stats.Unread++
		c.unread = true
		return out, true
	}
	if lost == 0 {
		return out, true
	}
	left := b.NumRecords() - int32(lost)
	if left > 0 {
		kept = append(kept, records[from:]...)
		if newest += b.FirstTimestamp(); b.LogAppendTime() {
			newest = b.MaxTimestamp()
		}
		if out, ok = c.repack(out, b, kept, left, newest); !ok {
			c.unread = true
			return out, true
		}
	}
	if cap(kept) <= keptMemory {
		c.kept = kept
	}
	c.Stats.Records += int64(lost)
	return out, false
}

// goes reports whether a record goes. learned says that old has a bit for it.
func (c *Cleaner) goes(w *walk, learned bool) bool {
	switch {
	case !w.keyed:
		return false
	case learned:
		at := w.offset - c.first
		return c.old[at>>6]>>(at&63)&1 == 1
	case w.tombstone && w.offset < c.tombstones && !c.unread:
		return true
	}
	return c.keys.newest(w.key) > w.offset
}

// oldIn returns how many records of b have newer ones, if that was learned.
func (c *Cleaner) oldIn(b recordbatch.Batch) (old int, known bool) {
	at, end := b.BaseOffset()-c.first, b.NextOffset()-c.first
	if at < 0 || b.BaseOffset() < c.tombstones || end > int64(len(c.old))*64 {
		return 0, false
	}
	for ; at < end; at = (at | 63) + 1 {
		word := c.old[at>>6] >> (at & 63)
		if left := end - at; left < 64 {
			word &= 1<<left - 1
		}
		old += bits.OnesCount64(word)
	}
	return old, true
}

// repack appends b with other records. It returns false if they take more room than an entry of the log has.
func (c *Cleaner) repack(out []byte, b recordbatch.Batch, records []byte, n int32, newest int64) ([]byte, bool) {
	at := len(out)
	packed, err := c.pack(append(out, b[:recordbatch.HeaderLen]...), b, records)
	if size := len(packed) - at; err != nil || size > len(b) && size > mostGrown {
		return out, false
	}
	recordbatch.Batch(packed[at:]).Repacked(n, newest)
	return packed, true
}
