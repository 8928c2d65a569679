package shardlog

import (
	"github.com/hashicorp/raft"

	"lockstep/broker/internal/reuse"
	"lockstep/broker/internal/vfs"
)

// Cached returns n bytes of an entry's Data from off on if the entry is among the
// newest, which are in memory; else nil. They are never to be written to, and the
// caller's until he releases the reference, if there is one.
func (l *Log) Cached(index uint64, off, n int) ([]byte, *reuse.Ref) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	e := l.recent.get(index)
	if e == nil || off < 0 || n < 0 || off > len(e.Data) || n > len(e.Data)-off {
		return nil, nil
	}
	e.hold()
	return e.Data[off : off+n : off+n], e.ref
}

// Held is a segment that can be read until Close, also when it is removed from the log meanwhile.
type Held struct {
	log  *Log
	seg  *segment
	last uint64
	// pinned keeps the file open. Without it, because too many files are open, Send opens the
	// file for one part at a time, and the segment may be removed.
	pinned *view
}

// sendOpen is how many of a log's files Held may keep open, beside those that the cache keeps.
// Clients that do not read must not use up the process's limit of open files.
const sendOpen = maxOpenSegments

// sendAbove is the size in bytes from which the system sends a part of a file by itself. Less is
// read, and sent together with what stands around it.
const sendAbove = 32 << 10

// sendPart is how many bytes are read at a time from a file that is not held open.
const sendPart = 64 << 10

// Hold holds the segment with an entry. The error of a missing entry is raft.ErrLogNotFound.
func (l *Log) Hold(index uint64) (*Held, error) {
	v, err := l.pin(index)
	if err != nil {
		return nil, err
	}
	h := &Held{log: l, seg: v.seg, last: v.seg.first + uint64(len(v.refs)) - 1}
	if index > h.last {
		l.files.release(&v)
		return nil, raft.ErrLogNotFound
	}
	if l.files.keepOpen(v.seg) {
		h.pinned = &v
	} else {
		l.files.release(&v)
	}
	return h, nil
}

// Last is the last entry that the segment had when it was held.
func (h *Held) Last() uint64 { return h.last }

// Expect says that Send will be asked for n bytes of an entry's Data from off on. The disk can read several such parts
// at the same time.
func (h *Held) Expect(index uint64, off, n int) {
	if h.pinned == nil || n < sendAbove {
		return
	}
	if at, err := h.pinned.position(index, off, n); err == nil { // else Send says so
		vfs.ReadAhead(h.pinned.file, at, n)
	}
}

// Send sends n bytes of an entry's Data from off on. They are not verified, as by AppendPayload.
// The error is raft.ErrLogNotFound if the segment was removed and its file not held open.
func (h *Held) Send(to *vfs.Sender, index uint64, off, n int) error {
	if h.pinned != nil {
		at, err := h.pinned.position(index, off, n)
		if err != nil {
			return err
		}
		if n < sendAbove {
			return to.Copy(h.pinned.file, at, n)
		}
		h.seg.markSent()
		return to.File(h.pinned.file, at, n)
	}
	for n > 0 {
		part := min(n, sendPart)
		if err := h.copy(to, index, off, part); err != nil {
			return err
		}
		off, n = off+part, n-part
	}
	return nil
}

// copy sends from the segment's file, which is open only meanwhile.
func (h *Held) copy(to *vfs.Sender, index uint64, off, n int) error {
	v, err := h.log.files.acquire(h.seg)
	if err != nil {
		return err
	}
	defer h.log.files.release(&v)
	at, err := v.position(index, off, n)
	if err != nil {
		return err
	}
	return to.Copy(v.file, at, n)
}

// position is where n bytes of an entry's Data from off on lie in the file.
func (v *view) position(index uint64, off, n int) (int64, error) {
	ref, end, ok := v.frame(index)
	switch {
	case !ok:
		return 0, raft.ErrLogNotFound
	case off < 0 || n < 0 || off > int(ref.data) || n > int(ref.data)-off:
		return 0, outOfRange(index, off, n, int(ref.data))
	}
	return ref.dataOffset(end) + int64(off), nil
}

// markSent notes that a socket may have pages of the file for as long as its client likes.
func (s *segment) markSent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent = true
}

// Close lets the segment go.
func (h *Held) Close() {
	if h.pinned != nil {
		h.log.files.letClose(h.seg)
		h.log.files.release(h.pinned)
	}
}

// keepOpen reports whether one more Held may keep a segment's file open.
func (c *fileCache) keepOpen(s *segment) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sending == 0 && c.sending.Add(1) > sendOpen {
		c.sending.Add(-1)
		return false
	}
	s.sending++
	return true
}

// letClose takes keepOpen back.
func (c *fileCache) letClose(s *segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sending--; s.sending == 0 {
		c.sending.Add(-1)
	}
}
