package shardlog

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"lockstep/broker/internal/vfs"
	"lockstep/broker/internal/vfs/vfstest"
)

// limited returns options for a disk of the given size, and its reserve.
func limited(t *testing.T, size int64) (Options, *vfstest.Mem) {
	t.Helper()
	disk := vfstest.NewMem()
	disk.Limit(size)
	if err := disk.MkdirAll(testDir); err != nil {
		t.Fatal(err)
	}
	o := testOptions(disk)
	o.SegmentBytes, o.Inline = 32<<10, true
	var err error
	o.Reserve, err = vfs.OpenReserve(vfs.ReserveOptions{
		Dir: testDir, FS: disk, Bytes: 8 << 10, Next: o.SegmentBytes, Room: disk.Room, Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	return o, disk
}

// TestNoRoom: entries for which there is no room are stored all or not at all. Those that a new
// leader brings in their place are stored when there is room.
func TestNoRoom(t *testing.T) {
	o, disk := limited(t, 120<<10)
	l := mustOpen(t, o)
	last := uint64(0)
	var err error
	for err == nil {
		if err = l.StoreLogs(entries(last+1, last+20, 1, 500)); err == nil {
			last += 20
		}
	}
	if !vfs.NoRoom(err) || l.Failure() != nil {
		t.Fatalf("a full disk: %v, failure %v", err, l.Failure())
	}
	wantBounds(t, l, 1, last)
	if total, usable := disk.Room(""); total-usable < 100<<10 || l.Left() > 0 {
		t.Errorf("%d bytes are usable, %d left in the log", usable, l.Left())
	}
	disk.Limit(200 << 10)
	l = reopen(t, l)
	wantBounds(t, l, 1, last)
	store(t, l, entries(last+1, last+20, 2, 500)...)
	for _, e := range append(entries(1, last, 1, 500), entries(last+1, last+20, 2, 500)...) {
		wantEntry(t, l, e)
	}
}

// TestUnusedFiles: files for the next entries go when none come, and on a disk that is short of room
// at once.
func TestUnusedFiles(t *testing.T) {
	o, disk := limited(t, 1<<20)
	l := mustOpen(t, o)
	free := func() (n int) {
		names, err := disk.ReadDir(testDir)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if strings.HasSuffix(name, freeSuffix) {
				n++
			}
		}
		return n
	}
	drop := func(unused time.Duration, want int) {
		t.Helper()
		if err := l.DropRecycled(unused); err != nil {
			t.Fatal(err)
		}
		if n := free(); n != want {
			t.Errorf("%d recycled files, want %d", n, want)
		}
	}
	store(t, l, entries(1, 10, 1, 500)...)
	drop(time.Hour, 1)
	drop(0, 0)
	store(t, l, entries(11, 20, 1, 500)...)
	drop(time.Hour, 0) // no other before the next segment
	store(t, l, entries(21, 80, 1, 500)...)
	drop(time.Hour, 1)
	total, usable := disk.Room("")
	disk.Limit(total - usable + o.SegmentBytes)
	o.Reserve.Look()
	if !o.Reserve.Short() {
		t.Fatal("the disk is not short of room: the test does not test")
	}
	drop(time.Hour, 0)
}
