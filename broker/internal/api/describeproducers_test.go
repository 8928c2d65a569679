package api

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/recordbatch/batchtest"
	"lockstep/broker/internal/shard"
)

// TestProducersOfAnyReplica: a follower tells of producers too, as soon as it has all that was committed. It asks once for a shard.
func TestProducersOfAnyReplica(t *testing.T) {
	catchUp := func(_ context.Context, n *node) error {
		for p := range int32(2) {
			b := batchOf(3)
			batchtest.SetProducer(b, 77, 0, 0)
			n.shard.commit(n.key(p), b)
		}
		return nil
	}
	for _, c := range []struct {
		name  string
		st    shard.Status
		l     Listener
		after func(context.Context, *node) error
		asked int
		known int // producers in each partition
		err   *kerr.Error
	}{
		{"follower", asFollower, Normal, catchUp, 1, 1, nil},
		{"follower that is cut off", asFollower, Normal, func(context.Context, *node) error { return kerr.NotLeaderForPartition }, 1, 0, kerr.NotLeaderForPartition},
		{"follower on the local-read listener", asFollower, Local, catchUp, 0, 0, nil},
		{"leader", asLeader, Normal, catchUp, 0, 0, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			n, asked := linearly(t, c.st, c.after)
			body := kmsg.NewPtrDescribeProducersRequest()
			body.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0, 1}}}
			got := askFor[*kmsg.DescribeProducersResponse](n, c.l, body).Topics[0].Partitions
			for _, p := range got {
				if err := kerr.ErrorForCode(p.ErrorCode); len(p.ActiveProducers) != c.known || (err != nil) != (c.err != nil) || c.err != nil && err != c.err {
					t.Errorf("partition %d: %v, producers %+v, want %d", p.Partition, err, p.ActiveProducers, c.known)
				}
				for _, known := range p.ActiveProducers {
					if known.ProducerID != 77 || known.LastSequence != 2 || known.CoordinatorEpoch != -1 || known.CurrentTxnStartOffset != -1 {
						t.Errorf("partition %d: %+v", p.Partition, known)
					}
				}
			}
			if *asked != c.asked {
				t.Errorf("the shard was asked %d times, want %d", *asked, c.asked)
			}
		})
	}
}
