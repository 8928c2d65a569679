package shardlog

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"lockstep/broker/internal/vfs/vfstest"
)

// TestNoRoomForSpare: a disk without room for the next file is asked again after a while,
// not at each append, with one warning each time.
func TestNoRoomForSpare(t *testing.T) {
	for _, c := range []struct {
		name  string
		again time.Duration
		tries func(int64) bool
	}{
		{"soon after", time.Hour, func(n int64) bool { return n == 1 }},
		{"later", time.Nanosecond, func(n int64) bool { return n > 3 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			var tries atomic.Int64
			disk := vfstest.Faulty(vfstest.NewMem(), func(op vfstest.Op) vfstest.Fault {
				if op.Kind == vfstest.KindAllocate && strings.HasSuffix(op.Name, "prepared"+freeSuffix) {
					tries.Add(1)
					return vfstest.Fault{Err: syscall.ENOSPC}
				}
				return vfstest.Fault{}
			})
			var log bytes.Buffer
			o := testOptions(disk)
			o.Sync, o.Inline, o.prepareAgain = true, true, c.again
			o.Logger = slog.New(slog.NewTextHandler(&log, nil))
			l := mustOpen(t, o)
			for i := uint64(1); i <= 60; i++ {
				store(t, l, entries(i, i, 1, 100)...)
			}
			if n := tries.Load(); !c.tries(n) {
				t.Errorf("a file was prepared %d times", n)
			}
			if n := strings.Count(log.String(), "could not be prepared"); int64(n) != tries.Load() {
				t.Errorf("%d warnings of %d tries:\n%s", n, tries.Load(), log.String())
			}
		})
	}
}
