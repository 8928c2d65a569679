package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// keepFree is how much memory fullCache leaves free, in bytes: more than the system wants to have free at any time.
const keepFree = 1 << 30

// filler is a file of holes whose pages, all zeros, take the place of files that a server has read and written. One row is
// measured at a time, so it needs no lock.
var filler struct {
	file *os.File
	at   int64 // the next page that was not read yet
}

// fullCache has the page cache take up all free memory, as it does on any server that has run for a
// while. First it waits until what earlier measurements have written is on the disk. What is
// measured then takes memory from the cache. Free memory is another matter on a virtual machine
// whose host takes it back. The first write to each page costs many times what a write costs. And
// where a fifth of the memory waits for the disk, writers wait too. It is done before each system
// alike.
func fullCache() error {
	syscall.Sync()
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return fmt.Errorf("how much memory is free: %w", err)
	}
	if err := openFiller(); err != nil {
		return err
	}
	buf := make([]byte, 1<<20)
	for read := uint64(0); ; {
		info, err := fs.Meminfo()
		if err != nil || info.MemFree == nil || info.MemTotal == nil {
			return fmt.Errorf("how much memory is free: %w", err)
		}
		// Where holes do not take memory there is no end to it.
		if *info.MemFree<<10 < keepFree || read > *info.MemTotal<<10 {
			return nil
		}
		for range 64 {
			n, err := filler.file.ReadAt(buf, filler.at)
			if err != nil {
				return fmt.Errorf("fill the page cache: %w", err)
			}
			filler.at += int64(n)
			read += uint64(n)
		}
	}
}

// openFiller makes the file, which has no name and goes with this process.
func openFiller() error {
	if filler.file != nil {
		return nil
	}
	f, err := os.CreateTemp("", "lockstep-bench-")
	if err != nil {
		return err
	}
	const size = 8 << 40 // so that it never comes to its end
	if err := os.Remove(f.Name()); err != nil {
		return err
	}
	if err := f.Truncate(size); err != nil {
		return fmt.Errorf("make a file of holes: %w", err)
	}
	filler.file = f
	return nil
}

// forgetFile drops a file's pages from the page cache, as far as they are on the disk.
func forgetFile(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}
