// Package vfstest has disks for tests. Mem lies in memory, and forgets in a crash whatever a real
// disk may forget. Faulty fails the operations that a test selects.
package vfstest
