package shardlog

import (
	"errors"
	"path/filepath"
	"time"

	"lockstep/broker/internal/vfs"
)

const (
	// prepareShare is how full the active segment is, as a part of its size, when the next file is
	// prepared. A log that is hardly used needs none.
	prepareShare = 8
	prepareSync  = 8 << 20 // bytes from one sync to the next
	// prepareWithin is how long those may take. Longer means that the disk has no
	// bandwidth to spare, and zeros would take half of it from the records.
	prepareWithin = 50 * time.Millisecond
	// prepareAgain is the pause after a file could not be prepared, mostly for lack of room.
	prepareAgain = time.Minute
)

// maybePrepare prepares the next file while the active segment fills. A file system that has only
// reserved blocks writes its journal at every sync, until each block was written once. Without syncs
// that costs nothing. Called with write held.
func (l *Log) maybePrepare(s *segment) {
	if !l.opts.Sync || s.end < s.size/prepareShare || l.opts.Reserve.Short() || !l.recycled.beginPreparing() {
		return
	}
	path := filepath.Join(l.opts.Dir, "prepared"+freeSuffix) // there never are two
	if l.opts.Inline {
		l.prepare(path)
		return
	}
	l.preparing.Go(func() { l.prepare(path) })
}

// beginPreparing reports whether there is no recycled file, none is on its way, and the last try
// did not fail a moment ago.
func (p *recycled) beginPreparing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.preparing || p.unused || len(p.paths)+p.busy > 0 || time.Now().Before(p.retry) {
		return false
	}
	p.preparing = true
	return true
}

// prepare writes a file full of zeros for the next segment.
func (l *Log) prepare(path string) {
	var err error
	if !l.opts.Reserve.HasRoom() {
		err = errShort
	} else {
		err = l.writeZeros(path)
	}
	if err != nil && !errors.Is(err, ErrClosed) && !errors.Is(err, errShort) {
		l.opts.Logger.Warn("the next file of the log could not be prepared: appends go on, but there may be no room for it soon; free some disk",
			"file", path, "next_try", l.opts.prepareAgain, "err", err)
	}
	if err != nil {
		l.fs.Remove(path) // best effort: the next Open takes what is left as a recycled file
	}
	p := &l.recycled
	p.mu.Lock()
	defer p.mu.Unlock()
	p.preparing = false
	if err == nil {
		p.add(path)
	} else {
		p.retry = time.Now().Add(l.opts.prepareAgain)
	}
}

// errShort says that a file is not prepared as the disk is short of room, which its Reserve tells the
// operator.
var errShort = errors.New("no room to spare")

func (l *Log) writeZeros(path string) (err error) {
	f, err := l.fs.Create(path)
	if err != nil {
		return err
	}
	defer func() {
		if cerr := f.Close(); err == nil {
			err = cerr
		}
	}()
	size := l.opts.SegmentBytes
	if err := f.Allocate(size); err != nil {
		return err
	}
	return l.fill(f, size)
}

// fill syncs now and then, so that the disk is not given all of it at once. What a busy
// disk has no time for stays reserved.
func (l *Log) fill(f vfs.File, size int64) error {
	took := time.Duration(0)
	for off := int64(0); off < size && took <= prepareWithin; off += prepareSync {
		start := time.Now()
		if l.closing.Load() {
			return ErrClosed
		}
		if err := vfs.WriteZeros(f, off, int(min(size-off, prepareSync))); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
		took = time.Since(start)
	}
	return nil
}
