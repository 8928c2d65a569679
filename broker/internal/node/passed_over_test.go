package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/broker/internal/config"
)

// TestNothingLostBehindMarkers has leaders change between a record and the marker after it, and between aborted records and the
// next. A consumer's newest record is then of an epoch that ended before its position. It must not take records for lost.
func TestNothingLostBehindMarkers(t *testing.T) {
	t.Parallel()
	c := startThree(t, func(*config.Config) {})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	p := c.client(kgo.TransactionalID("t"), kgo.DefaultProduceTopic("t"))
	r := c.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.MetadataMinAge(50*time.Millisecond))
	records, next := 0, int64(0)
	poll := func(want int) {
		t.Helper()
		for records < want {
			fetches := r.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatalf("after %d records: %v", records, err)
			}
			fetches.EachRecord(func(rec *kgo.Record) {
				if rec.Offset < next {
					t.Errorf("offset %d comes again", rec.Offset)
				}
				records, next = records+1, rec.Offset+1
			})
		}
	}
	pass := func(what string) {
		t.Helper()
		wait, end := context.WithTimeout(ctx, 500*time.Millisecond)
		defer end()
		if err := r.PollFetches(wait).Err(); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("%s: %v", what, err)
		}
	}
	write := func() {
		t.Helper()
		if err := p.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for round := range 6 {
		if err := p.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		write()
		c.newLeader(ctx)
		if round%2 == 1 {
			write()
		}
		if err := p.EndTransaction(ctx, kgo.TransactionEndTry(round%2 == 0)); err != nil {
			t.Fatal(err)
		}
		poll(round/2 + 1)
		pass("go on to the marker")
		c.newLeader(ctx)
		r.ForceMetadataRefresh()
		pass("learn of the next leader")
	}
}

// newLeader has another node lead the shard of the topic's only partition.
func (c *three) newLeader(ctx context.Context) {
	c.t.Helper()
	s := c.led().Shard
	for was := c.nodes[0].shards[s].Status().Epoch; c.nodes[0].shards[s].Status().Epoch == was; {
		if ctx.Err() != nil {
			c.t.Fatal("no other leader")
		}
		leader := c.nodes[0].shards[s].Status().Leader
		if leader > 0 {
			c.nodes[leader-1].shards[s].Transfer(leader%3 + 1) //nolint:errcheck // until it succeeds
		}
		time.Sleep(20 * time.Millisecond)
	}
}
