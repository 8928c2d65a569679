package vfs

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// TestReadAhead: what is expected comes into the page cache though nobody reads it.
func TestReadAhead(t *testing.T) {
	const size, at, n = 8 << 20, 4<<20 + 17, 64 << 10
	f, err := OS().Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(make([]byte, size), 0); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	fd := int(f.(*osFile).Fd())
	if err := unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED); err != nil {
		t.Fatal(err)
	}
	pages, err := unix.Mmap(fd, 4<<20, n, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(pages) //nolint:errcheck // the process ends soon
	cached := func() bool {
		in := make([]byte, n/os.Getpagesize())
		if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&pages[0])), n, uintptr(unsafe.Pointer(&in[0]))); errno != 0 {
			t.Skip("this system does not say what is cached:", errno)
		}
		return !slices.ContainsFunc(in, func(b byte) bool { return b&1 == 0 })
	}
	if cached() {
		t.Skip("this file system keeps its pages")
	}
	ReadAhead(f, at, n)
	for deadline := time.Now().Add(20 * time.Second); !cached(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("nothing was read")
		}
	}
}
