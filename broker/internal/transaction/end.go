package transaction

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
)

// End tells a shard's leader how a transaction ends.
type End struct {
	Producer
	Number int64 // of the transaction; a late copy of an earlier end changes nothing
	Commit bool
	Parts  []partition.Key // of the shard
	Groups bool            // consumer groups of the shard have got offsets
}

const (
	endTimeout  = 5 * time.Second // of one call
	retrySoon   = 10 * time.Millisecond
	retryAtMost = time.Second
)

// end has the shards that take part end a decided transaction, and then completes it. Until then the id is busy. The lock
// is held.
func (c *Coordinator) end(e *entry) {
	if e.busy == nil {
		e.busy = make(chan struct{})
	}
	ctx, t := c.leading, e.t
	c.tenure.Tasks.Go(func() {
		var calls sync.WaitGroup
		for shard, end := range c.endsOf(t) {
			calls.Go(func() { c.endIn(ctx, shard, end) })
		}
		calls.Wait()
		c.tenure.Lock()
		defer c.tenure.Unlock()
		if ctx.Err() != nil {
			return // the next leadership goes on with it
		}
		e.t, e.unstored = t.complete(c.Now().UnixMilli()), true
		e.free()
		c.tenure.Poke()
	})
}

// endsOf returns what each shard is told that takes part in a transaction.
func (c *Coordinator) endsOf(t *Transaction) map[uint32]End {
	all := map[uint32]End{}
	add := func(shard uint32, more func(*End)) {
		e, known := all[shard]
		if !known {
			e = End{Producer: t.producer(), Number: t.Number, Commit: t.State == PrepareCommit}
		}
		more(&e)
		all[shard] = e
	}
	for _, p := range t.Parts {
		add(p.Shard, func(e *End) { e.Parts = append(e.Parts, p.Key) })
	}
	for _, g := range t.Groups {
		add(c.GroupShard(g), func(e *End) { e.Groups = true })
	}
	return all
}

// endIn has one shard end a transaction, however often it has to ask, until ctx ends.
func (c *Coordinator) endIn(ctx context.Context, shard uint32, end End) {
	for pause := retrySoon; ; pause = min(2*pause, retryAtMost) {
		call, cancel := context.WithTimeout(ctx, endTimeout)
		err := c.Options.End(call, shard, end)
		cancel()
		if err == nil {
			return
		}
		if pause == retryAtMost {
			c.Log.Warn("a transaction has yet to end in a shard", "producer", end.ID, "shard", shard, "err", err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// Ending reports whether a producer's newest transaction has that number, and is ending now. A
// shard's leader asks that when an end reaches it, and it does not know which transaction is open
// there. An earlier leader took its batches.
func (c *Coordinator) Ending(ctx context.Context, producer, number int64) (now bool, err error) {
	if _, err := c.shard.LocalReadIndex(ctx); err != nil {
		return false, fmt.Errorf("%w: %w", kerr.NotCoordinator, err)
	}
	if err := c.enter(); err != nil {
		return false, err
	}
	defer c.tenure.Unlock()
	t := c.of(producer)
	return t != nil && t.Number == number && t.State.Decided(), nil
}
