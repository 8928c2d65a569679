package vfs

import "golang.org/x/sys/unix"

// Room returns how large the disk is that has dir, and how much of it this process may still write,
// in bytes. Both are -1 where the system does not say.
func Room(dir string) (total, usable int64) {
	var st unix.Statfs_t
	if retryEINTR(func() error { return unix.Statfs(dir, &st) }) != nil {
		return -1, -1
	}
	block := int64(st.Frsize)
	return int64(st.Blocks) * block, int64(st.Bavail) * block
}
