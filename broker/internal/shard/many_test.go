package shard

import (
	"context"
	"runtime"
	"testing"
	"time"

	"lockstep/broker/internal/partition"
)

// TestManySmallPartitions: ten thousand partitions with a few old records each, among those of a busy one, take no more disk and memory than
// docs/storage.md says, also after a restart.
func TestManySmallPartitions(t *testing.T) {
	const (
		segment    = 256 << 10
		mostMemory = 1200    // bytes of a partition
		shared     = 8 << 20 // bytes of recent entries, however many partitions there are
		together   = 1000    // batches are on their way together
	)
	partitions := 10_000
	if testing.Short() {
		partitions /= 10
	}
	keyOf := func(i int) partition.Key { return partition.Key{Topic: partition.TopicID{7}, Partition: int32(i)} }
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // the first leaves what pools hold
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	c := newClusterOf(t, 1, segment)
	c.kill(1)
	c.level = func() int { return ReplaceLevel }
	c.start(1, nil)
	leader := c.leader()
	before := heap()
	for range 3 {
		for i := 0; i < partitions; {
			var waiting []<-chan AppendResult
			for ; len(waiting) < together; i++ {
				waiting = append(waiting, leader.appending(keyOf(i), records(1, "small")))
				if i%10 == 0 {
					waiting = append(waiting, leader.appending(key, records(100, "much that is deleted soon")))
				}
			}
			for _, result := range waiting {
				if r := c.wait(result); r.Err != nil {
					t.Fatal(r.Err)
				}
			}
		}
	}
	written := leader.Storage()
	if _, err := leader.DeleteRecords(context.Background(), key, leader.LogEnd(key)-1); err != nil {
		t.Fatal(err)
	}
	bounded := func(when string) {
		t.Helper()
		live, references := int64(0), 0
		for _, l := range leader.set.Live() {
			live, references = live+l.Bytes, references+l.Stretches*partition.ReferenceBytes
		}
		most, memory := int64(mostMemory*partitions+shared), heap()-before
		for deadline := time.Now().Add(15 * time.Second); memory > most && time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
			memory = heap() - before // a busy machine may still be moving records, which takes memory for a while
		}
		disk := leader.Storage()
		t.Logf("%s: %d KiB of live records, %d KiB on disk (%d were written), %d KiB of references, %d KiB of memory",
			when, live>>10, disk.DiskBytes>>10, written.DiskBytes>>10, references>>10, memory>>10)
		if disk.DiskBytes > 2*live+3*segment || references > mostReferences || memory > most {
			t.Errorf("%s: that is too much", when)
		}
	}
	eventually(t, "old records were written again", func() bool {
		if err := leader.Free(); err != nil {
			t.Fatal(err)
		}
		return len(leader.toRewrite(plenty)) == 0 && leader.Storage().FirstIndex > written.FirstIndex
	})
	bounded("at rest")
	c.kill(1)
	c.start(1, nil)
	leader = c.leader()
	bounded("after a restart")
	for i := 0; i < partitions; i += 99 {
		if got := len(contents(t, leader.Shard, keyOf(i))); got != 3 {
			t.Fatalf("partition %d has %d records", i, got)
		}
	}
}
