package shardlog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/reuse"
	"lockstep/broker/internal/vfs"
)

// A disk damages what it holds now and then. Verify finds that in sealed segments. Mend writes such a segment again,
// with what another replica has. The new file takes the old one's name only when all of it is whole. Both have the same
// entries at the same places, so it does not matter which of them a reader has open, or a crash leaves.

// errEnough ends a part of Verify.
var errEnough = errors.New("enough was read")

// Verify reads entries of one sealed segment, beginning with from: 1 MiB of them, or one that is larger. It returns the
// entry to go on with, and how many bytes it has verified. Where the disk has damaged something, the error matches
// ErrDamaged or is the disk's. For a missing entry it is raft.ErrLogNotFound.
func (l *Log) Verify(from uint64) (next uint64, read int64, err error) {
	v, err := l.pin(from)
	if err != nil {
		return from, 0, err
	}
	defer l.files.release(&v)
	if from == v.seg.first {
		if err := v.verifyEnds(); err != nil {
			return from, 0, l.readFailed(&v, from, err)
		}
	}
	buf := reuse.Get(windowLen)
	defer reuse.Put(buf)
	w := window{buf: buf}
	last := v.seg.first + uint64(len(v.refs)) - 1
	next, err = l.replaySegment(&v, &w, from, last, func(e *raft.Log) error {
		read += frameSize(e)
		if _, end, ok := v.frame(e.Index + 1); ok && end > w.off+int64(len(w.buf)) {
			return errEnough // the next call begins with what is not in memory yet
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		next, err = next+1, nil
	}
	return next, read, err
}

// verifyEnds checks what Open needs of a sealed segment, beside its entries.
func (v *view) verifyEnds() error {
	p := make([]byte, segHeaderLen)
	if err := readFull(v.file, p, 0); err != nil {
		return err
	}
	if !bytes.Equal(p, v.seg.segHeader.encode()) {
		return damaged(v.seg.path, 0, "the segment's header is not what was written")
	}
	v.seg.mu.Lock()
	trailed := v.seg.trailed
	v.seg.mu.Unlock()
	if !trailed {
		return nil
	}
	_, _, err := storedRefs(v.file, &v.seg.segHeader)
	return err
}

// A Give gets an entry from another replica that the disk has damaged here. fits reports whether a replica's entry is the one that was
// here. committed says that the replica knows that entry to be committed.
type Give func(index uint64, fits func(e *raft.Log, committed bool) bool, e *raft.Log) error

// Mend writes the sealed segment with an entry again. give gets what the disk has damaged. Mend returns how many entries it has got.
// Unless all entries are whole then, the segment stays as it is. Only one Mend may run at a time.
func (l *Log) Mend(ctx context.Context, index uint64, give Give) (given int, err error) {
	v, err := l.pin(index)
	switch {
	case errors.Is(err, ErrDamaged), errors.Is(err, syscall.EIO): // it does not tell any more where its entries lie
		if v, err = l.unreadable(index); err != nil {
			return 0, err
		}
	case err != nil:
		return 0, err
	default:
		defer l.files.release(&v)
	}
	s := v.seg
	l.mu.RLock()
	fresh := &segment{segHeader: s.segHeader, path: s.path + vfs.TempSuffix, last: s.first - 1, lastTerm: s.prevTerm, commit: s.commit, end: segHeaderLen}
	last, term, sealed, lost := s.last, s.lastTerm, s.sealed, s.lost
	l.mu.RUnlock()
	if lost {
		v.end = s.size - sealedOverhead(int64(last-s.first+1))
	}
	switch {
	case !sealed:
		return 0, fmt.Errorf("mend %s: it is still written to", s.path)
	case !l.opts.Reserve.HasRoom():
		return 0, fmt.Errorf("mend %s: the disk is short of room", s.path)
	}
	m := mending{view: &v, give: give, committed: l.Committed(), last: last, lastTerm: term, lost: lost, before: frameHeader{durable: fresh.durable, term: fresh.prevTerm}}
	err = l.writeWhole(ctx, &m, fresh)
	if err == nil && (fresh.last != last || fresh.lastTerm != term) {
		err = fmt.Errorf("it would end with entry %d of term %d, not %d of %d", fresh.last, fresh.lastTerm, last, term)
	}
	if err == nil {
		err = l.exchange(&v, fresh.path)
	}
	if err != nil {
		return 0, fmt.Errorf("mend %s: %w", s.path, errors.Join(err, ignoreMissing(l.fs.Remove(fresh.path))))
	}
	if lost {
		l.found(s, fresh)
	}
	return m.given, nil
}

// unreadable is pin for a segment that cannot be read at all. The view has neither a file nor the entries' positions.
func (l *Log) unreadable(index uint64) (view, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	s := l.find(index)
	if s == nil {
		return view{}, raft.ErrLogNotFound
	}
	return view{seg: s, end: s.end, cuts: l.cuts}, nil
}

// writeWhole writes a segment's entries to a new file, durably.
func (l *Log) writeWhole(ctx context.Context, m *mending, fresh *segment) (err error) {
	f, err := l.fs.Create(fresh.path)
	if err != nil {
		return err
	}
	fresh.res = &resources{file: f, end: segHeaderLen}
	defer func() {
		if fresh.res != nil { // it is not sealed
			err = errors.Join(err, f.Close())
		}
	}()
	if err := f.Allocate(fresh.size); err != nil {
		return err
	}
	if _, err := f.WriteAt(fresh.segHeader.encode(), 0); err != nil {
		return err
	}
	in := install{log: l, cur: fresh, until: m.view.end} // which verifies what it writes
	for index := fresh.first; index <= m.last; index++ {
		frame, err := m.frame(index)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if in.buf = append(in.buf, frame...); len(in.buf) >= installBuffer {
			if err := in.writeFrames(); err != nil {
				return err
			}
		}
	}
	if err := in.writeFrames(); err != nil {
		return err
	}
	if fresh.end != m.view.end && !m.lost || m.view.refs != nil && !slices.Equal(in.refs, m.view.refs) {
		return errors.New("its entries would lie elsewhere")
	}
	return in.seal(fresh, in.refs)
}

// exchange gives a new file the name of a segment, unless that was cut since. Who reads the old file goes on with that, and closes it.
func (l *Log) exchange(v *view, path string) error {
	s := v.seg
	l.write.Lock() // so that nothing is cut meanwhile
	defer l.write.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone || !s.trailed || l.cuts != v.cuts {
		return raft.ErrLogNotFound
	}
	if err := l.fs.Rename(path, s.path); err != nil {
		return err
	}
	s.res = nil
	return l.fs.SyncDir(l.opts.Dir)
}

// mending returns the frames of a segment, one after the other, all of them whole.
type mending struct {
	view      *view
	give      Give
	committed uint64 // Log.Committed when it began
	last      uint64 // entry of the segment
	lastTerm  uint64 // its term
	lost      bool   // the segment was
	given     int
	before    frameHeader // of the frame before
	buf       []byte
}

// frame is valid until the next call.
func (m *mending) frame(index uint64) ([]byte, error) {
	ref, end, ok := m.view.frame(index)
	if !ok {
		return m.replace(index, nil, func(_ *raft.Log, committed bool) bool { return committed && index <= m.committed })
	}
	size := end - ref.offset()
	m.buf = slices.Grow(m.buf[:0], int(size))[:size]
	var h frameHeader
	intact := false // the header
	if readFull(m.view.file, m.buf, ref.offset()) == nil {
		h, intact = decodeFrame(m.buf, m.view.seg.salt)
		intact = intact && h.kind == kindEntry && h.index == index && h.size() == size && h.dataLen == ref.data
	}
	if intact && mutant.Is(mutant.MendsWithDamage) {
		h.bodyCRC = bodyCRC(h.ext(m.buf), h.data(m.buf))
	}
	if intact && h.bodyMatches(m.buf) {
		return m.chain(h), nil
	}
	term, known, left := h.term, true, &h
	if !intact {
		term, known = m.termAround(index)
		left = nil
	}
	return m.replace(index, left, func(e *raft.Log, committed bool) bool {
		got := m.headerOf(e)
		// What has the same index and the same term is the same on all replicas. So is what is committed.
		same := known && e.Term == term || !known && committed && index <= m.committed
		return same && got.size() == size && got.dataLen == ref.data &&
			(!intact || got.bodyCRC == h.bodyCRC && got.typ == h.typ && got.extLen == h.extLen)
	})
}

// replace makes the frame of an entry from what another replica has, and from the header that is left of it, unless that is nil.
func (m *mending) replace(index uint64, left *frameHeader, fits func(e *raft.Log, committed bool) bool) ([]byte, error) {
	var e raft.Log
	if err := m.give(index, fits, &e); err != nil {
		return nil, err
	}
	if !fits(&e, true) {
		return nil, fmt.Errorf("another replica has something else for entry %d", index)
	}
	h := m.headerOf(&e)
	if left != nil {
		h = *left
	}
	m.buf = slices.Grow(m.buf[:0], int(h.size()))[:h.size()]
	clear(m.buf)
	copy(h.ext(m.buf), e.Extensions)
	copy(h.data(m.buf), e.Data)
	m.given++
	return m.chain(h), nil
}

// chain completes the frame in buf, which follows the one before.
func (m *mending) chain(h frameHeader) []byte {
	h.prev = m.before.crc
	h.encode(m.buf, m.view.seg.salt)
	m.before = h
	return m.buf
}

// termAround returns the term of an entry whose frame header is damaged, if the entries around it tell that.
func (m *mending) termAround(index uint64) (term uint64, known bool) {
	term = m.lastTerm
	p := make([]byte, frameLen)
	for next := index + 1; ; next++ {
		ref, _, ok := m.view.frame(next)
		if !ok {
			break
		}
		if readFull(m.view.file, p, ref.offset()) != nil {
			continue
		}
		if h, ok := decodeFrame(p, m.view.seg.salt); ok && h.index == next {
			term = h.term
			break
		}
	}
	return term, term == m.before.term
}

// headerOf makes a header for an entry of another replica. What that does not know is as in the frame before.
func (m *mending) headerOf(e *raft.Log) frameHeader {
	return frameHeader{
		kind: kindEntry, typ: e.Type, life: m.before.life, index: e.Index, term: e.Term, commit: m.before.commit, durable: m.before.durable,
		dataLen: uint32(len(e.Data)), extLen: uint32(len(e.Extensions)), bodyCRC: bodyCRC(e.Extensions, e.Data), appendedAt: toUnixNano(e.AppendedAt),
	}
}
