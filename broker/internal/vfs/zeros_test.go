package vfs_test

import (
	"bytes"
	"path/filepath"
	"testing"

	"lockstep/broker/internal/vfs"
	"lockstep/broker/internal/vfs/vfstest"
)

// TestWriteZeros: zeros are where they were asked for, and nowhere else, also for who reads through
// the page cache. That holds at any offset and in any file system.
func TestWriteZeros(t *testing.T) {
	mem := vfstest.NewMem()
	if err := mem.MkdirAll("/d"); err != nil {
		t.Fatal(err)
	}
	for name, fsys := range map[string]vfs.FS{filepath.Join(t.TempDir(), "file"): vfs.OS(), "/d/file": mem} {
		f, err := fsys.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		want := bytes.Repeat([]byte{7}, 3*vfs.ZeroChunk)
		if _, err := f.WriteAt(want, 0); err != nil {
			t.Fatal(err)
		}
		for _, part := range []struct {
			off int64
			n   int
		}{{4096, 8192}, {vfs.ZeroChunk / 2, 2*vfs.ZeroChunk - 4096}, {5, 17}, {3*vfs.ZeroChunk - 100, 100}} {
			if err := vfs.WriteZeros(f, part.off, part.n); err != nil {
				t.Fatal(err)
			}
			clear(want[part.off : part.off+int64(part.n)])
			got := make([]byte, len(want))
			if _, err := f.ReadAt(got, 0); err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(got, want) {
				t.Errorf("%s: wrong after %d zeros at %d", name, part.n, part.off)
			}
		}
	}
}
