package vfs

import "golang.org/x/sys/unix"

// readAhead implements aheadReader. An error changes nothing for who reads afterwards.
func (f *osFile) readAhead(off int64, n int) {
	unix.Fadvise(int(f.Fd()), off, int64(n), unix.FADV_WILLNEED) //nolint:errcheck // see above
}
