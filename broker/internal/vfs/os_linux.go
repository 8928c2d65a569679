package vfs

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// maxIovecs is Linux's IOV_MAX: how many buffers one pwritev takes.
const maxIovecs = 1024

func retryEINTR(f func() error) error {
	for {
		if err := f(); err != unix.EINTR {
			return err
		}
	}
}

// datasync also forgets what was written when that fails. The page cache would go on showing it,
// and who reads it there takes it for what is on the disk.
func datasync(f *os.File) error {
	err := retryEINTR(func() error { return unix.Fdatasync(int(f.Fd())) })
	if err != nil {
		err = errors.Join(err, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
	}
	return err
}

// syncAround syncs the file system that dir lies in.
func syncAround(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	err = unix.Syncfs(int(d.Fd()))
	if err != nil {
		err = &os.PathError{Op: "syncfs", Path: dir, Err: err}
	}
	return errors.Join(err, d.Close())
}

func allocate(f *os.File, size int64) error {
	err := retryEINTR(func() error { return unix.Fallocate(int(f.Fd()), 0, 0, size) })
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return grow(f, size)
	}
	return err
}

func lockFile(f *os.File) error {
	err := retryEINTR(func() error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) })
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// sendfile is unix.Sendfile, but in tests.
var sendfile = unix.Sendfile

// sendTo implements fileSender by sendfile(2), which takes the bytes from the page
// cache to the socket. Some file systems do not have it: EINVAL and ENOSYS say so.
func (f *osFile) sendTo(conn net.Conn, off int64, n int) (sent int, handled bool, err error) {
	c, ok := conn.(*net.TCPConn)
	if !ok {
		return 0, false, nil
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, true, err
	}
	from, handled := int(f.Fd()), true
	var sendErr error
	err = raw.Write(func(to uintptr) (done bool) {
		for sent < n {
			at := off + int64(sent)
			part, err := sendfile(int(to), from, &at, n-sent)
			switch {
			case err == unix.EINTR:
				continue
			case err == unix.EAGAIN:
				return false // until there is room in the socket
			case err == unix.EINVAL, err == unix.ENOSYS, err == unix.EOPNOTSUPP:
				handled = false
				return true
			case err == unix.EIO: // a socket has other errors
				sendErr = fmt.Errorf("%w: %d bytes at %d of %s: %w", ErrSource, n-sent, at, f.Name(), err)
				return true
			case err != nil:
				sendErr = fmt.Errorf("send %d bytes at %d of %s: %w", n-sent, at, f.Name(), err)
				return true
			case part == 0:
				sendErr = fmt.Errorf("%w: %s ends at %d, %d bytes early", ErrSource, f.Name(), at, n-sent)
				return true
			}
			sent += part
		}
		return true
	})
	return sent, handled, errors.Join(sendErr, err)
}

// writev loops because pwritev may write less than it was given.
func writev(f *os.File, bufs [][]byte, off int64) (int, error) {
	var (
		total int
		rest  = append([][]byte(nil), bufs...)
	)
	for {
		for len(rest) > 0 && len(rest[0]) == 0 {
			rest = rest[1:]
		}
		if len(rest) == 0 {
			return total, nil
		}
		var n int
		err := retryEINTR(func() (err error) {
			n, err = unix.Pwritev(int(f.Fd()), rest[:min(len(rest), maxIovecs)], off+int64(total))
			return err
		})
		if err != nil {
			return total, err
		}
		if n == 0 {
			return total, io.ErrShortWrite
		}
		total += n
		for n > 0 {
			k := min(n, len(rest[0]))
			rest[0], n = rest[0][k:], n-k
			if len(rest[0]) == 0 {
				rest = rest[1:]
			}
		}
	}
}
