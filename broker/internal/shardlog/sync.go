package shardlog

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// ErrReplaced is matched when SyncTo is asked for entries that have been deleted.
var ErrReplaced = errors.New("entries were deleted before they were on the disk")

// SyncTo returns when all entries up to index are on the disk. Who comes while a
// sync is under way waits for the next one, which is for all that have come by then.
// It never keeps StoreLogs waiting.
func (l *Log) SyncTo(index uint64) error {
	if l.durable.Load() >= index {
		return nil
	}
	l.syncing.Lock()
	defer l.syncing.Unlock()
	l.mu.RLock()
	last, closed := l.tail().last, l.closed
	l.mu.RUnlock()
	switch {
	case l.durable.Load() >= index:
		return nil
	case closed:
		return ErrClosed
	case index > last:
		return fmt.Errorf("sync entries up to %d, the last one is %d: %w", index, last, ErrReplaced)
	}
	return l.syncWritten()
}

// syncWritten makes durable what is written, oldest first. It is called with syncing held. The
// system tells of a failed write only once for each open file. So of two who sync one at a time,
// the second would take lost entries for durable.
func (l *Log) syncWritten() error {
	if err := l.Failure(); err != nil {
		return err
	}
	type written struct {
		segment *segment
		last    uint64 // at the time
	}
	var all []written
	l.mu.RLock()
	for _, s := range l.segs {
		if s.last > l.durable.Load() {
			all = append(all, written{s, s.last})
		}
	}
	l.mu.RUnlock()
	for _, w := range all {
		if err := l.syncSegment(w.segment); err != nil {
			return l.fail(fmt.Errorf("sync entries up to %d: %w", w.last, err))
		}
		l.raiseDurable(w.last)
	}
	return nil
}

func (l *Log) syncSegment(s *segment) error {
	v, err := l.files.acquire(s)
	if errors.Is(err, raft.ErrLogNotFound) {
		return nil // retention has taken it
	}
	if err != nil {
		return err
	}
	defer l.files.release(&v)
	return v.file.Sync()
}
