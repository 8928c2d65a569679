package shardlog

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"lockstep/broker/internal/reuse"
	"lockstep/broker/internal/vfs"
)

// DefaultCacheBytes is Options.CacheBytes unless that is given.
const DefaultCacheBytes = 8 << 20

// Options say where a log lives and how it behaves.
type Options struct {
	// Dir is the log's own directory; it is made when missing.
	Dir string
	// FS is the disk; nil is the operating system's.
	FS vfs.FS
	// SegmentBytes is the size of a segment file, 4 KiB to 16 GiB. It can differ
	// from one start to the next.
	SegmentBytes int64
	// Sync makes StoreLogs return only when the entries are on the disk. Without
	// it they are safe from the end of the process, not from that of the machine.
	Sync bool
	// SyncLater, beside Sync, has StoreLogs return before that. Nobody may be told of
	// entries until SyncTo has returned for them.
	SyncLater bool
	// CacheBytes is how much of the newest entries to keep in memory; 0 is
	// DefaultCacheBytes, and the newest entry is always kept.
	CacheBytes int64
	// NeededBytes is up to how much of the newest entries to keep while Need says
	// that they will be read; CacheBytes if that is more.
	NeededBytes int64
	// RefOf, if set, finds the reference of the memory that an entry's Data lies in, with a user
	// more for the log. It returns nil if the memory cannot be used again. The log releases it when
	// neither readers nor Raft (see Need) can have the entry any more. It is called with locks
	// held.
	RefOf func(data []byte) *reuse.Ref
	// Reserve knows how much room the disk has; nil: enough.
	Reserve *vfs.Reserve
	// OnReset, if set, is called after an installed snapshot has taken entries
	// away that Raft believes to be there; see NewSnapshotStore. It is called on
	// Raft's main goroutine and must not wait for Raft.
	OnReset func()
	// OnGrowth, if set, is called when the log has taken another file: a moment to see
	// what can be given up. It is called with locks held, and must not wait.
	OnGrowth func()
	// Mends has Open open a log whose files are damaged, if Mend can write them again: see Lost.
	Mends bool
	// Logger is for what an operator should know; nil discards.
	Logger *slog.Logger
	// Rand is the source of the segments' salts; nil is crypto/rand.
	Rand io.Reader

	// Inline does at once what is else done in the background, so that tests repeat exactly.
	Inline bool
	// prepareAgain is the constant of that name, but in tests.
	prepareAgain time.Duration
}

func (o *Options) setDefaults() error {
	if o.Dir == "" {
		return errors.New("open shard log: no directory given")
	}
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.SegmentBytes < 4<<10 || o.SegmentBytes > maxSegmentBytes {
		return fmt.Errorf("open shard log %s: segment size %d is not within 4 KiB and 16 GiB", o.Dir, o.SegmentBytes)
	}
	o.SegmentBytes &^= align - 1
	if o.CacheBytes == 0 {
		o.CacheBytes = DefaultCacheBytes
	}
	if o.prepareAgain == 0 {
		o.prepareAgain = prepareAgain
	}
	if o.RefOf == nil {
		o.RefOf = func([]byte) *reuse.Ref { return nil }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Rand == nil {
		o.Rand = rand.Reader
	}
	return nil
}

var (
	// ErrDamaged is matched by errors that say that the disk does not hold what
	// was once durably written. The text names the file and the offset.
	ErrDamaged = errors.New("shard log is damaged")
	// ErrUnreadable is matched by errors for data that is not damaged, and that this version does
	// not understand. To go on without it would be to forget what other replicas know.
	ErrUnreadable = errors.New("a newer version of lockstep wrote this data; start that version again")
	// ErrFailed is matched by the errors of all appends after a write or a sync has failed. What is
	// on the disk is unknown from then on, until it is read again by the next Open.
	ErrFailed = errors.New("shard log has failed and takes no more entries until it is opened again")
	// ErrCommitted is matched when DeleteRange is asked to cut committed entries.
	ErrCommitted = errors.New("refusing to delete committed entries")
	// ErrResetPending is matched by appends between OnReset and the next Open or
	// ClearReset.
	ErrResetPending = errors.New("log was replaced by a snapshot: Raft has to be closed and opened again")
	// ErrClosed is matched by whatever is called after Close.
	ErrClosed = errors.New("shard log is closed")
)

func damaged(name string, off int64, format string, args ...any) error {
	return fmt.Errorf("%w: %s at byte %d: %s", ErrDamaged, name, off, fmt.Sprintf(format, args...))
}
