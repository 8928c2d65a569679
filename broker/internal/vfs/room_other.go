//go:build !linux

package vfs

// Room returns how large the disk is that has dir, and how much of it this process may still write,
// in bytes. Both are -1 where the system does not say.
func Room(string) (total, usable int64) { return -1, -1 }
