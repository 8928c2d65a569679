package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// ReserveFile is the name of the file that holds a Reserve's room.
const ReserveFile = "reserve"

// remakeAfter is the pause after the file could not be made where the system does not say how much
// room there is.
const remakeAfter = time.Minute

// NoRoom reports whether err says that a disk, or what its user may take of it, is full.
func NoRoom(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// ReserveOptions say what a Reserve keeps free, and where.
type ReserveOptions struct {
	Dir string
	// FS is the disk; nil is the operating system's.
	FS FS
	// Bytes are kept for what must go on. As many again are held in a file, for when other
	// programs fill the disk.
	Bytes int64
	// Next is what the next log file takes, in bytes. The disk is short when that would take from
	// the reserve.
	Next int64
	// Room returns how large the disk of a directory is, and how much of it is usable; -1 where that
	// is not known. Nil is this package's Room.
	Room func(dir string) (total, usable int64)
	Log  *slog.Logger
}

// Reserve keeps room on a node's disk for what frees it: commands, snapshots and small log files.
// While the disk is short, logs make do with small files, and leaders refuse records that need
// another one. Once it is low they also refuse other commands that free nothing. A nil Reserve finds
// every disk large enough.
type Reserve struct {
	o      ReserveOptions
	short  atomic.Bool
	low    atomic.Bool
	usable atomic.Int64 // -1: not known

	mu    sync.Mutex // guards what follows, and the file
	held  bool       // the file is there, with all its blocks
	retry time.Time  // see remakeAfter
}

// OpenReserve finds or makes the file. On a full disk it removes the file, so that the logs can be
// opened.
func OpenReserve(o ReserveOptions) (*Reserve, error) {
	if o.FS == nil {
		o.FS = OS()
	}
	if o.Room == nil {
		o.Room = Room
	}
	r := &Reserve{o: o}
	f, err := o.FS.Open(r.path())
	if err == nil {
		size, serr := f.Size()
		if err = cmp.Or(serr, f.Close()); err == nil && size != o.Bytes { // of another setting, or half made
			err = o.FS.Remove(r.path())
		}
		r.held = size == o.Bytes
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("open the disk's reserve: %w", err)
	}
	r.Look()
	return r, nil
}

func (r *Reserve) path() string { return filepath.Join(r.o.Dir, ReserveFile) }

// Short reports whether the disk had no room for another log file beside the reserve when it was
// last looked at.
func (r *Reserve) Short() bool { return r != nil && r.short.Load() }

// Low reports whether the reserve itself is being used.
func (r *Reserve) Low() bool { return r != nil && r.low.Load() }

// Bytes returns what is kept free.
func (r *Reserve) Bytes() int64 { return r.o.Bytes }

// Spare returns how much may be written to free more, as of the last look at the disk. That is what
// lies above the reserve, and half of the reserve.
func (r *Reserve) Spare() int64 { return max(0, r.usable.Load()-r.o.Bytes) + r.o.Bytes/2 }

// HasRoom looks at the disk, and reports whether the next log file may be a whole one.
func (r *Reserve) HasRoom() bool {
	if r == nil {
		return true
	}
	r.Look()
	return !r.short.Load()
}

// Look looks at the disk. It removes the file when others have filled the disk, and makes it again
// when there is room.
func (r *Reserve) Look() {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, usable := r.o.Room(r.o.Dir)
	switch {
	case r.held && usable >= 0 && usable < r.o.Bytes/2:
		r.remove()
	case !r.held && (usable >= 2*r.o.Bytes+r.o.Next || usable < 0 && time.Now().After(r.retry)):
		r.make()
		_, usable = r.o.Room(r.o.Dir)
	}
	r.judge(usable)
}

// judge is called with mu held.
func (r *Reserve) judge(usable int64) {
	r.usable.Store(usable)
	r.low.Store(!r.held || usable >= 0 && usable < r.o.Bytes)
	need := r.o.Bytes + r.o.Next
	if r.short.Load() { // one file more, or it would be short again at once
		need += r.o.Next
	}
	short := !r.held || usable >= 0 && usable < need
	if r.short.Swap(short) == short {
		return
	}
	if short {
		r.o.Log.Warn("the disk is short of room: records are refused as soon as a log file is full; delete topics or records, shorten their retention, or free other files",
			"directory", r.o.Dir, "usable", usable, "needed", need)
		return
	}
	r.o.Log.Info("the disk has room again: all records are taken", "directory", r.o.Dir, "usable", usable)
}

// GiveUp is called when something that must go on has found no room. It removes the file, and
// reports whether it is worth trying again.
func (r *Reserve) GiveUp() bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.held {
		return false
	}
	r.remove()
	_, usable := r.o.Room(r.o.Dir)
	r.judge(usable)
	return !r.held
}

// remove is called with mu held.
func (r *Reserve) remove() {
	if err := ignoreMissing(r.o.FS.Remove(r.path())); err != nil {
		r.o.Log.Warn("the disk's reserve cannot be given up", "error", err)
		return
	}
	r.held, r.retry = false, time.Now().Add(remakeAfter)
	r.o.Log.Warn("the disk is full: its reserve is given up, so that topics and records can be deleted", "file", r.path(), "bytes", r.o.Bytes)
}

// make is called with mu held.
func (r *Reserve) make() {
	f, err := r.o.FS.Create(r.path())
	if err == nil {
		err = errors.Join(f.Allocate(r.o.Bytes), f.Close())
	}
	if r.held = err == nil; r.held {
		return
	}
	r.retry = time.Now().Add(remakeAfter)
	r.o.Log.Warn("the disk's reserve cannot be made", "error", err)
	_ = r.o.FS.Remove(r.path()) // best effort: the next start does it too
}
