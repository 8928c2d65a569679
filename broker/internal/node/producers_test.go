package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch/batchtest"
)

// TestMemoryOfProducers has 1000 producers that have gone silent one after the other.
func TestMemoryOfProducers(t *testing.T) {
	now := time.UnixMilli(1 << 40 / partition.AgeStep * partition.AgeStep)
	for _, c := range []struct {
		name  string
		most  int
		each  time.Duration // from one to the next
		left  int
		early bool
	}{
		{"few", 2000, time.Minute, 1000, false},
		{"any number", 0, time.Minute, 1000, false},
		{"some are silent for too long", 2000, 2 * time.Minute, 720, false},
		{"too many", 800, time.Minute, 700, true},
		{"too many, and enough are silent for too long", 800, 3 * time.Minute, 480, false},
		{"too many, which may all repeat a batch", 800, time.Second / 2, 1000, false},
		{"too many, of which some may repeat a batch", 600, time.Second, 600, true},
		{"far too many", 400, time.Second, 350, true},
		{"far too many at once", 400, time.Millisecond, 1000, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := &memoryOfProducers{expiration: 24 * time.Hour, most: c.most}
			var clocks []int64
			ages := partition.Ages{}
			for i := range 1000 {
				clock := now.Add(-time.Duration(i+1) * c.each).UnixMilli()
				clocks = append(clocks, clock)
				ages[clock/partition.AgeStep]++
			}
			before, early := m.before(now, ages)
			left := len(slices.DeleteFunc(clocks, func(clock int64) bool { return clock < before }))
			if left != c.left || early != c.early {
				t.Errorf("%d are left, early %v; want %d, %v", left, early, c.left, c.early)
			}
		})
	}
}

// TestProducersOfOneMessage: a program makes a new producer for each message. Three small nodes
// forget them soon.
func TestProducersOfOneMessage(t *testing.T) {
	t.Parallel()
	const most, many = 100, 500
	c := startThree(t, func(cfg *config.Config) { cfg.Shards = 2 })
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12) // which has names of topics
	cl := c.client(kgo.DefaultProduceTopic("t"), kgo.MaxVersions(versions))
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: []byte("x")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	send := func(id int64) {
		t.Helper()
		b := batchtest.Make(batchtest.Record{Value: []byte("x")})
		batchtest.SetProducer(b, id, 0, 0)
		c.until("a new producer writes", func() bool {
			resp, err := produceTo("t", b).RequestWith(t.Context(), cl)
			return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
		})
	}
	for id := range int64(many) {
		send(1<<40 + id)
	}
	known := func(i int) (n int) {
		var page string
		if err := get("http://"+c.cfgs[i].HTTPListen+"/metrics", &page); err != nil {
			t.Fatal(err)
		}
		_, page, _ = strings.Cut(page, "\nlockstep_producers ")
		if _, err := fmt.Sscan(page, &n); err != nil {
			t.Fatal(err)
		}
		return n
	}
	for i := range c.nodes {
		c.until("all nodes know all producers", func() bool { return known(i) == many+1 })
	}
	c.until("all nodes know few", func() bool {
		now, few := time.Now().Add(time.Minute), true
		for i, n := range c.nodes {
			n.lookAtProducers(t.Context(), &memoryOfProducers{expiration: time.Hour, most: most}, now)
			few = few && known(i) <= most
		}
		return few
	})
	written := func() int64 { return c.replica(0).HighWatermark }
	if got := written(); got != many+1 {
		t.Errorf("the partition has %d records, want %d", got, many+1)
	}
	send(1 << 40)
	c.until("what the oldest sends again is written twice", func() bool { return written() == many+2 })
}

// TestForgottenProducerGoesOn: a partition has forgotten a producer when that sends several batches at once. They are stored once, in their
// order, also where a new leader knows nothing of it.
func TestForgottenProducerGoesOn(t *testing.T) {
	t.Parallel()
	cfg := alone(t, t.TempDir())
	n, stop := runNode(t, cfg)
	cl, err := kgo.NewClient(kgo.SeedBrokers(cfg.Listen), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("t"),
		kgo.ProducerBatchMaxBytes(1<<10), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var want, got []string
	for range 3 {
		for range 30 {
			want = append(want, fmt.Sprint(len(want)))
			cl.Produce(ctx, &kgo.Record{Key: []byte(want[len(want)-1]), Value: make([]byte, 400)}, func(_ *kgo.Record, err error) {
				if err != nil {
					t.Error(err)
				}
			})
		}
		if err := cl.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		n.lookAtProducers(ctx, &memoryOfProducers{expiration: time.Hour}, time.Now().Add(2*time.Hour))
		for _, s := range n.shards {
			if known := s.KnownProducers(); known != 0 {
				t.Fatalf("%d producers are known that have been silent for too long", known)
			}
		}
		stop()
		n, stop = runNode(t, cfg)
	}
	defer stop()
	for len(got) < len(want) && ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Key)) })
	}
	if !slices.Equal(got, want) {
		t.Errorf("the partition has the records %v", got)
	}
}
