package shard

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/vfs"
	"lockstep/broker/internal/vfs/vfstest"
)

// BenchmarkSlowDisk appends one record after the other to three replicas, on disks that
// take 5 ms for each sync.
func BenchmarkSlowDisk(b *testing.B) {
	c := newClusterOf(b, 3, 256<<10)
	for id := range c.dirs {
		c.kill(id)
		c.fs[id] = slowDisk{vfstest.NewMem()}
	}
	for id := range c.dirs {
		c.start(id, nil)
	}
	leader := c.leader()
	c.append(leader, key, 1)
	for b.Loop() {
		c.append(leader, key, 1)
	}
}

type slowDisk struct{ vfs.FS }

func (d slowDisk) Create(name string) (vfs.File, error) { return slowly(d.FS.Create(name)) }
func (d slowDisk) Open(name string) (vfs.File, error)   { return slowly(d.FS.Open(name)) }

func slowly(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return slowFile{f}, nil
}

type slowFile struct{ vfs.File }

func (f slowFile) Sync() error {
	time.Sleep(5 * time.Millisecond)
	return f.File.Sync()
}

// BenchmarkBesideReplacing tells how long a producer waits for the answer to 1 KB, every 5 ms, while the leader
// writes old records again as fast as it may, and while it does not. Three nodes sync to the machine's own disk.
func BenchmarkBesideReplacing(b *testing.B) {
	c := newClusterOf(b, 3, 32<<20)
	for id := range c.dirs {
		c.kill(id)
		c.fs[id] = vfs.OS()
	}
	c.level = func() int { return ReplaceLevel }
	for id := range c.dirs {
		c.start(id, nil)
	}
	leader := c.leader()
	for range 300 {
		c.wait(leader.appending(quietKey, records(1, strings.Repeat("x", 100<<10))))
	}
	var alone, beside []time.Duration
	moved := int64(0)
	for b.Loop() {
		alone = append(alone, latencies(c, leader, 2*time.Second)...)
		ctx, cancel := context.WithCancel(b.Context())
		var moving sync.WaitGroup
		moving.Go(func() {
			for ctx.Err() == nil {
				m := mover{s: leader.Shard, spans: []partition.Span{{Key: quietKey, To: leader.LogEnd(quietKey)}}, below: math.MaxUint64}
				for ctx.Err() == nil && len(m.spans) > 0 {
					before := m.spans[0].From
					if err := leader.Replace(ctx, m.choose); err != nil && ctx.Err() == nil {
						b.Error(err)
					}
					if len(m.spans) > 0 {
						moved += (m.spans[0].From - before) * 100 << 10
					}
				}
			}
		})
		beside = append(beside, latencies(c, leader, 2*time.Second)...)
		cancel()
		moving.Wait()
	}
	for name, all := range map[string][]time.Duration{"alone": alone, "beside": beside} {
		slices.Sort(all)
		b.ReportMetric(float64(all[len(all)/2].Microseconds())/1000, "ms-p50-"+name)
		b.ReportMetric(float64(all[len(all)*99/100].Microseconds())/1000, "ms-p99-"+name)
	}
	b.ReportMetric(float64(moved)/float64(b.N)/2/(1<<20), "MB/s-moved")
}

func latencies(c *cluster, leader *member, most time.Duration) (all []time.Duration) {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for start := time.Now(); time.Since(start) < most; <-tick.C {
		sent := time.Now()
		c.wait(leader.appending(key, records(1, strings.Repeat("y", 1000))))
		all = append(all, time.Since(sent))
	}
	return all
}

// BenchmarkReadBack reads small batches of one partition, which lie among as many of another, before and after the
// leader has written them again.
func BenchmarkReadBack(b *testing.B) {
	c := newClusterOf(b, 1, 8<<20)
	c.level = func() int { return ReplaceLevel }
	c.kill(1)
	c.start(1, nil)
	leader := c.leader()
	for range 200 {
		var waiting []<-chan AppendResult
		for range 100 {
			for _, k := range []partition.Key{quietKey, key} {
				waiting = append(waiting, leader.appending(k, records(1, strings.Repeat("x", 1000))))
			}
		}
		for _, result := range waiting {
			c.wait(result)
		}
	}
	p := leader.Partition(quietKey)
	read := func(b *testing.B) {
		for b.Loop() {
			for offset := int64(0); offset < p.HighWatermark(); {
				data, err := p.Read(offset, 1<<20, true)
				if err != nil {
					b.Fatal(err)
				}
				b.SetBytes(p.Size())
				for rest := data; len(rest) > 0; {
					var next recordbatch.Batch
					if next, rest, err = recordbatch.Next(rest); err != nil {
						b.Fatal(err)
					}
					offset = next.NextOffset()
				}
			}
		}
	}
	b.Run("before", read)
	segments := leader.raftLog.Segments()
	for m := leader.moverOf(segments[:len(segments)-1]); len(m.spans) > 0; {
		if err := leader.Replace(b.Context(), m.choose); err != nil {
			b.Fatal(err)
		}
	}
	b.Run("after", read)
}

// BenchmarkGather writes batches of one record to many partitions in turn, on three nodes, and then gathers them. It
// reports the processor time that each takes for a million records.
func BenchmarkGather(b *testing.B) {
	var written, gathered time.Duration
	records := 0
	for range b.N {
		c, level := newClusterAt(b, 2, 32<<20)
		var keys []partition.Key
		for i := range 16 {
			keys = append(keys, partition.Key{Topic: partition.TopicID{byte(50 + i)}})
		}
		start := processorTime(b)
		c.scatter(keys, 2000)
		written += processorTime(b) - start
		records += 2000 * len(keys)
		level.Store(ReplaceLevel)
		start = processorTime(b)
		if err := c.leader().Gather(b.Context()); err != nil {
			b.Fatal(err)
		}
		gathered += processorTime(b) - start
	}
	b.ReportMetric(written.Seconds()*1e6/float64(records), "s/million-written")
	b.ReportMetric(gathered.Seconds()*1e6/float64(records), "s/million-gathered")
}

func processorTime(t testing.TB) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
