package shardlog

import (
	"errors"
	"path/filepath"
)

// Open refuses a log in which a file is missing, or has lost its header or its end. With Options.Mends it takes such a file for a lost
// segment, if the files around it tell which entries it had. Nothing can be read from a lost segment, and Mend writes it again.

// lostRoom is the least size of a file that takes the place of a missing one, in bytes. That may have been large, for one entry.
const lostRoom = 8 << 20

// addLost adds a segment whose header is not what was written. What it held is known when the others are read.
func (l *Log) addLost(path string) error {
	seq, first, _, _ := parseSegName(filepath.Base(path))
	h, err := l.lostHeader(seq, first)
	if err != nil {
		return err
	}
	if f, err := l.fs.Open(path); err == nil {
		if size, err := f.Size(); err == nil {
			h.size = max(h.size, size&^(align-1))
		}
		f.Close()
	}
	l.segs = append(l.segs, newLost(h, path))
	return nil
}

func (l *Log) lostHeader(seq, first uint64) (segHeader, error) {
	salt, err := l.newSalt()
	return segHeader{seq: seq, first: first, salt: salt, size: l.opts.SegmentBytes}, err
}

func newLost(h segHeader, path string) *segment {
	return &segment{segHeader: h, path: path, last: h.first - 1, end: segHeaderLen, lost: true, trailed: true}
}

// bridge tells a lost segment what it held: all between the segments before and after it.
func (l *Log) bridge(i int) error {
	s := l.segs[i]
	if i+1 == len(l.segs) || l.segs[i+1].lost || l.segs[i+1].first <= s.first {
		return damaged(s.path, 0, "the segment cannot be read, and those after it do not tell what it held")
	}
	if i > 0 {
		before := l.segs[i-1]
		if before.last+1 != s.first {
			return damaged(s.path, 0, "the segment cannot be read, and the one before it ends with entry %d", before.last)
		}
		s.prevTerm = before.lastTerm
	}
	next := l.segs[i+1]
	s.last, s.lastTerm = next.first-1, next.prevTerm
	l.raiseDurable(s.last)
	l.opts.Logger.Warn("a file of the log is lost: it has to be mended", "file", s.path, "first", s.first, "last", s.last)
	return nil
}

// loseEnd takes a segment for lost whose frames end before the next segment begins.
func (l *Log) loseEnd(i int) {
	s := l.segs[i]
	s.res.file.Close()
	s.res, s.lost, s.trailed = nil, true, true
	s.end = segHeaderLen
}

// insertLost adds the segment that is missing after one. False: it is not known what is missing.
func (l *Log) insertLost(i int) (bool, error) {
	s, next := l.segs[i], l.segs[i+1]
	if next.lost || next.seq != s.seq+2 || next.first <= s.last+1 { // what several held may not fit into one
		return false, nil
	}
	h, err := l.lostHeader(s.seq+1, s.last+1)
	if err != nil {
		return false, err
	}
	h.size = max(h.size, s.size, next.size, lostRoom)
	l.segs = append(l.segs[:i+1:i+1], append([]*segment{newLost(h, segPath(l.opts.Dir, &h, segSuffix))}, l.segs[i+1:]...)...)
	return true, nil
}

// Lost returns an error that names an entry of a segment that has to be mended before the log is used; nil: there is none.
func (l *Log) Lost() error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, s := range l.segs {
		if s.lost {
			return &EntryError{Index: s.first, Err: damaged(s.path, 0, "the segment is lost")}
		}
	}
	return nil
}

// found ends the time in which a segment was lost: it was written again.
func (l *Log) found(s, fresh *segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.lost, s.end, s.commit = false, fresh.end, fresh.commit
}

// canLose reports whether an error of Open is one that a lost segment may take the place of.
func (l *Log) canLose(err error) bool {
	return l.opts.Mends && errors.Is(err, ErrDamaged)
}
