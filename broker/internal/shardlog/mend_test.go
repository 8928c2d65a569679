package shardlog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/vfs"
	"lockstep/broker/internal/vfs/vfstest"
)

// peer gives the entries of damaged_test's log, as another replica does.
func peer(index uint64, _ func(*raft.Log, bool) bool, e *raft.Log) error {
	*e = *entry(index, 1, 500)
	return nil
}

// zero is what a disk may have in the place of a sector.
func zero(t *testing.T, fsys vfs.FS, name string, off int64, n int) {
	t.Helper()
	f, err := fsys.Open(filepath.Join(testDir, name))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(make([]byte, n), off); err != nil {
		t.Fatal(err)
	}
}

// damagedLog has 15 committed entries in three segments, and damage in the second.
func damagedLog(t *testing.T, fsys vfs.FS, damage func()) *Log {
	t.Helper()
	o := testOptions(fsys)
	o.Inline = true
	l := mustOpen(t, o)
	for i := uint64(1); i <= 15; i++ {
		store(t, l, entry(i, 1, 500))
	}
	l.sealer.wait()
	l.NoteCommitted(15)
	l.segs[1].closeIdle()
	damage()
	return l
}

// verifyAll returns the first error of Verify over the sealed segments.
func verifyAll(l *Log) error {
	for _, s := range l.Segments() {
		for next := s.First; s.Sealed && next <= s.Last; {
			var err error
			if next, _, err = l.Verify(next); err != nil {
				return err
			}
		}
	}
	return nil
}

func TestMend(t *testing.T) {
	for _, c := range []struct {
		name  string
		do    func(*testing.T, vfs.FS)
		given int
	}{
		{"data", func(t *testing.T, f vfs.FS) { flip(t, f, seg2, frameAt(2)+100) }, 1},
		{"a frame's header", func(t *testing.T, f vfs.FS) { flip(t, f, seg2, frameAt(2)+24) }, 1},
		{"the first frame", func(t *testing.T, f vfs.FS) { zero(t, f, seg2, frameAt(0), 100) }, 1},
		{"the last frame", func(t *testing.T, f vfs.FS) { zero(t, f, seg2, frameAt(5), 568) }, 1},
		{"two sectors", func(t *testing.T, f vfs.FS) { zero(t, f, seg2, 512, 1024) }, 3},
		{"all frames", func(t *testing.T, f vfs.FS) { zero(t, f, seg2, frameAt(0), 6*568) }, 6},
		{"the segment's header", func(t *testing.T, f vfs.FS) { flip(t, f, seg2, 20) }, 0},
		{"the entries' positions", func(t *testing.T, f vfs.FS) { flip(t, f, seg2, frameAt(6)+frameLen+8) }, 0},
		{"the entries' positions, and an entry", func(t *testing.T, f vfs.FS) {
			flip(t, f, seg2, frameAt(6)+frameLen+8)
			flip(t, f, seg2, frameAt(1)+100)
		}, 6},
		{"the whole file", func(t *testing.T, f vfs.FS) { zero(t, f, seg2, 0, 4096) }, 6},
		{"the trailer", func(t *testing.T, f vfs.FS) { flip(t, f, seg2, 4096-trailerLen) }, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			fsys := vfstest.NewMem()
			l := damagedLog(t, fsys, func() { c.do(t, fsys) })
			reader, rerr := l.pin(7) // who has the old file open goes on with it
			if rerr != nil && !errors.Is(rerr, ErrDamaged) {
				t.Fatal(rerr)
			}
			if err := verifyAll(l); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), seg2) {
				t.Fatalf("Verify: %v", err)
			}
			if given, err := l.Mend(context.Background(), 9, peer); err != nil || given != c.given {
				t.Fatalf("Mend: %d entries, %v, want %d", given, err, c.given)
			}
			if rerr == nil {
				if _, err := reader.file.ReadAt(make([]byte, 100), 0); err != nil {
					t.Error(err)
				}
				l.files.release(&reader)
				if _, err := reader.file.ReadAt(make([]byte, 100), 0); !errors.Is(err, fs.ErrClosed) {
					t.Errorf("the old file stays open: %v", err)
				}
			}
			for range 2 {
				if err := verifyAll(l); err != nil {
					t.Fatal(err)
				}
				for i := uint64(1); i <= 15; i++ {
					wantEntry(t, l, entry(i, 1, 500))
				}
				l = reopen(t, l)
			}
			l.Close()
			flip(t, fsys, seg2, 4096-trailerLen) // so that Open reads all frames, and that each follows the one before
			l = mustOpen(t, testOptions(fsys))
			wantBounds(t, l, 1, 15)
		})
	}
}

// TestMendRefuses: a segment stays as it is unless all of it becomes whole.
func TestMendRefuses(t *testing.T) {
	nobody := errors.New("nobody has it")
	for name, c := range map[string]struct {
		give Give
		says string
	}{
		"one entry that nobody has": {func(i uint64, fits func(*raft.Log, bool) bool, e *raft.Log) error {
			if i == 10 {
				return nobody
			}
			return peer(i, fits, e)
		}, "nobody has it"},
		"other data":     {func(i uint64, _ func(*raft.Log, bool) bool, e *raft.Log) error { *e = *entry(i, 2, 500); return nil }, "something else for entry 9"},
		"another length": {func(i uint64, _ func(*raft.Log, bool) bool, e *raft.Log) error { *e = *entry(i, 1, 400); return nil }, "something else for entry 9"},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := vfstest.NewMem()
			l := damagedLog(t, fsys, func() {
				flip(t, fsys, seg2, frameAt(2)+100)
				flip(t, fsys, seg2, frameAt(3)+20)
			})
			if _, err := l.Mend(context.Background(), 9, c.give); err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("got %v", err)
			}
			names, _ := fsys.ReadDir(testDir)
			for _, name := range names {
				if strings.HasSuffix(name, vfs.TempSuffix) {
					t.Errorf("%s is left", name)
				}
			}
			if err := verifyAll(l); !errors.Is(err, ErrDamaged) {
				t.Errorf("Verify: %v", err)
			}
			wantEntry(t, l, entry(8, 1, 500))
			if given, err := l.Mend(context.Background(), 9, peer); err != nil || given != 2 {
				t.Errorf("%d entries, %v", given, err)
			}
		})
	}
	l := damagedLog(t, vfstest.NewMem(), func() {})
	if _, err := l.Mend(context.Background(), 15, peer); err == nil {
		t.Error("the newest segment was written again")
	}
}

// TestMendCrash: whenever the disk fails or the power goes, all other entries are there, and another try mends the rest.
func TestMendCrash(t *testing.T) {
	for n, done := 0, false; !done; n++ {
		for seed := range uint64(4) {
			t.Run(fmt.Sprintf("operation=%d,seed=%d", n, seed), func(t *testing.T) {
				mem, left := vfstest.NewMem(), -1
				fsys := vfstest.Faulty(mem, func(vfstest.Op) vfstest.Fault {
					if left == 0 {
						return vfstest.Fault{Err: errPowerLoss, Written: 300}
					}
					left--
					return vfstest.Fault{}
				})
				l := damagedLog(t, fsys, func() { flip(t, mem, seg2, frameAt(2)+24) })
				left = n
				_, err := l.Mend(context.Background(), 9, peer)
				done = err == nil
				left = -1
				if seed > 0 { // else the disk has only failed
					l = mustOpen(t, testOptions(mem.Crash(rand.New(rand.NewPCG(seed, uint64(n))))))
					l.NoteCommitted(15)
				}
				for i := uint64(1); i <= 15; i++ {
					if i != 9 {
						wantEntry(t, l, entry(i, 1, 500))
					}
				}
				if _, err := l.Mend(context.Background(), 9, peer); err != nil {
					t.Fatal(err)
				}
				if err := verifyAll(l); err != nil {
					t.Fatal(err)
				}
				wantEntry(t, l, entry(9, 1, 500))
			})
		}
	}
}

// TestMendWhileRead: readers, and retention, go on while segments are mended.
func TestMendWhileRead(t *testing.T) {
	fsys := vfstest.NewMem()
	l := damagedLog(t, fsys, func() {})
	second := l.segs[1]
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for ctx.Err() == nil {
				i := 1 + rand.Uint64N(15)
				var e raft.Log
				switch err := l.GetLog(i, &e); {
				case errors.Is(err, ErrDamaged), errors.Is(err, raft.ErrLogNotFound):
				case err != nil:
					t.Error(err)
				case e.Type == StandIn: // of entry 6, when the first segment has gone
				default:
					if err := sameEntry(&e, entry(i, 1, 500)); err != nil {
						t.Error(err)
					}
				}
				if i == 7 {
					second.closeIdle()
				}
			}
		})
	}
	for n := range int64(100) {
		flip(t, fsys, seg2, segHeaderLen+n*30)
		if _, err := l.Mend(context.Background(), 7, peer); err != nil {
			t.Fatal(err)
		}
		if err := verifyAll(l); err != nil {
			t.Fatal(err)
		}
	}
	gone := make(chan error, 1)
	flip(t, fsys, seg2, frameAt(1))
	go func() { gone <- l.DropBefore(13) }()
	if _, err := l.Mend(context.Background(), 7, peer); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		t.Error(err)
	}
	if err := <-gone; err != nil {
		t.Error(err)
	}
	stop()
	readers.Wait()
	names, _ := fsys.ReadDir(testDir)
	for _, name := range names {
		if name == seg2 || strings.HasSuffix(name, vfs.TempSuffix) {
			t.Errorf("%s is left", name)
		}
	}
}

// TestMendUnreadable: the disk gives nothing of a file but errors.
func TestMendUnreadable(t *testing.T) {
	broken := false
	fsys := vfstest.Faulty(vfstest.NewMem(), func(op vfstest.Op) vfstest.Fault {
		if op.Kind == vfstest.KindRename {
			broken = false
		}
		if broken && op.Kind == vfstest.KindRead && filepath.Base(op.Name) == seg2 {
			return vfstest.Fault{Err: syscall.EIO}
		}
		return vfstest.Fault{}
	})
	l := damagedLog(t, fsys, func() { broken = true })
	if err := verifyAll(l); !errors.Is(err, syscall.EIO) {
		t.Fatalf("Verify: %v", err)
	}
	if given, err := l.Mend(context.Background(), 9, peer); err != nil || given != 6 {
		t.Fatalf("%d entries, %v", given, err)
	}
	if err := verifyAll(l); err != nil {
		t.Error(err)
	}
}
