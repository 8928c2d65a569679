package vfs

import (
	"errors"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// directAlign is a multiple of every disk's block size. What is written past the page cache has to
// begin, end and lie in memory at multiples of it.
const directAlign = 4 << 10

// zeroPages are read only, so that the system lends the same page of zeros for all
// of them.
var zeroPages = sync.OnceValues(func() ([]byte, error) {
	return unix.Mmap(-1, 0, zeroChunk, unix.PROT_READ, unix.MAP_ANON|unix.MAP_PRIVATE)
})

// writeZeros implements zeroWriter by O_DIRECT, which not every file system has.
func (f *osFile) writeZeros(off int64, n int) (handled bool, err error) {
	if off%directAlign != 0 || n%directAlign != 0 || n > zeroChunk {
		return false, nil
	}
	zeros, err := zeroPages()
	if err != nil {
		return false, nil
	}
	direct, err := os.OpenFile(f.Name(), os.O_WRONLY|unix.O_DIRECT, 0)
	if err != nil {
		return false, nil
	}
	defer direct.Close()
	_, err = direct.WriteAt(zeros[:n], off)
	return !errors.Is(err, unix.EINVAL), err
}
