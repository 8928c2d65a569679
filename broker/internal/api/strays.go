package api

import (
	"context"
	"slices"
	"time"

	"lockstep/broker/internal/transaction"
)

// EndStrays looks for transactions that have been open for some time on partitions which this node
// leads. It aborts those of which their coordinators know nothing. There should be none. But one
// would keep readers of committed transactions waiting for ever.
func (a *API) EndStrays(ctx context.Context, open time.Duration) {
	before := time.Now().Add(-open).UnixMilli()
	for _, s := range a.shards {
		for _, stray := range s.OpenTransactions(before) {
			known, err := a.ask(ctx, inquiry{Shard: a.coordinatorOf(stray.Producer), State: &stray.Producer})
			if err != nil || slices.ContainsFunc(known.Parts, func(p transaction.Part) bool { return p.Key == stray.Key }) {
				continue
			}
			topic := a.cluster.TopicByID(stray.Key.Topic)
			if topic == nil {
				continue
			}
			aborted, err := s.AbortStray(ctx, stray, known.Number, topic.EpochBase(stray.Key.Partition))
			if aborted {
				a.Log.Warn("aborted a transaction that its coordinator does not know", "topic", topic.Name, "partition", stray.Key.Partition, "producer", stray.Producer)
			}
			if err != nil {
				a.Log.Warn("a transaction that its coordinator does not know is still open", "topic", topic.Name, "partition", stray.Key.Partition, "err", err)
			}
		}
	}
}
