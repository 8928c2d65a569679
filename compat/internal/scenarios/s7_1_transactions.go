package scenarios

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/compat/internal/scenario"
)

// txnsEach is how many transactions a writer writes where nothing is broken.
const txnsEach = 20

// 7.1: two producers write transactions of up to 20 records to three partitions, at the same time, and abort every third one.
//
// Must be seen:
//   - readers of committed transactions are given all of what was committed and nothing else, from
//     every node, as soon as no older transaction is open
//
// Who reads everything is given everything.
func transactions() *scenario.Scenario {
	return &scenario.Scenario{ID: "7.1", Title: "transactions are committed and aborted under load", Limit: 6 * time.Minute, Transactions: true,
		Run: func(ctx context.Context, c *scenario.Cell) error {
			x, err := newTxnRun(ctx, c, txnPartitions)
			if err != nil {
				return err
			}
			defer x.hush()
			x.bound()
			var writers []*txnWriter
			for _, name := range []string{"writer", "other-writer"} {
				w, err := x.writer(ctx, x.client, name)
				if err != nil {
					return err
				}
				writers = append(writers, w)
			}
			var wg sync.WaitGroup
			var lost atomic.Bool // a writer cannot go on after an error, as its client would have a program do
			for _, w := range writers {
				wg.Go(func() {
					for range txnsEach {
						if err := w.one(ctx); err != nil {
							c.Fail(fmt.Errorf("%s, where nothing is broken: %w", w.handle, err))
							if w.goOn(ctx, err) != nil {
								lost.Store(true)
								return
							}
						}
					}
				})
			}
			wg.Wait()
			if lost.Load() {
				return nil
			}
			for _, w := range writers {
				if w.committed.Load() == 0 || w.aborted.Load() == 0 {
					return scenario.Unknownf("%s committed %d transactions and aborted %d", w.handle, w.committed.Load(), w.aborted.Load())
				}
			}
			return x.finish(ctx, writers[0])
		}}
}
