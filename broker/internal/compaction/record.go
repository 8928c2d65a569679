package compaction

import (
	"encoding/binary"

	"lockstep/broker/internal/recordbatch"
)

// walk goes through the records of a batch.
type walk struct {
	b    recordbatch.Batch
	rest []byte // unpacked

	record
	length int   // of the record, in bytes
	offset int64 // of the record
	n      int32 // so many have been read
	bad    bool
}

// next reads the next record; false if there is none, or if it is not what the header says.
func (w *walk) next() bool {
	if len(w.rest) == 0 {
		return false
	}
	last := w.delta
	w.length = w.read(w.rest)
	if w.length == 0 || w.n > 0 && w.delta <= last || w.delta < 0 || w.delta > int64(w.b.LastOffsetDelta()) {
		w.bad = true
		return false
	}
	w.offset, w.rest, w.n = w.b.BaseOffset()+w.delta, w.rest[w.length:], w.n+1
	return true
}

// sound reports, after the last record, whether the batch holds what its header says.
func (w *walk) sound() bool { return !w.bad && w.n == w.b.NumRecords() }

// record is what compaction looks at of a record.
type record struct {
	delta     int64 // of its offset
	timestamp int64 // the same
	key       []byte
	keyed     bool
	tombstone bool // it has no value
}

// read reads the record at the beginning of p, and returns its length in bytes; 0 if there is none.
//
//	length | attributes 1 | timestamp delta | offset delta | key length | key | value length | value | headers
//
// All but the attributes are varints or what they count.
func (r *record) read(p []byte) int {
	length, n := varint(p)
	if n == 0 || length < 1 || length > int64(len(p)-n) {
		return 0
	}
	end := n + int(length)
	p = p[n+1 : end]
	if r.timestamp, n = varint(p); n == 0 {
		return 0
	}
	p = p[n:]
	if r.delta, n = varint(p); n == 0 {
		return 0
	}
	p = p[n:]
	key, n := varint(p)
	if n == 0 || key > int64(len(p)-n) {
		return 0
	}
	p = p[n:]
	if r.keyed = key >= 0; r.keyed {
		r.key, p = p[:key], p[key:]
	}
	value, n := varint(p)
	if n == 0 || value > int64(len(p)-n) {
		return 0
	}
	r.tombstone = value < 0
	return end
}

// varint reads a number, and returns how many bytes it takes; 0 if there is none.
func varint(p []byte) (int64, int) {
	if len(p) > 0 && p[0] < 0x80 { // most
		return int64(p[0]>>1) ^ -int64(p[0]&1), 1
	}
	v, n := binary.Varint(p)
	return v, max(n, 0)
}
