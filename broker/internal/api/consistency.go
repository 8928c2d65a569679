package api

import (
	"context"
	"sync"
	"time"
)

// A linearizable read sees every write that was acknowledged, anywhere, before it was asked for.
// The replica that answers, leader or follower, gets the shard's read index first
// (shard.ReadIndex). The leader verifies it with a majority. The replica looks only when it has
// applied everything up to there. One that cannot get it answers NOT_LEADER_OR_FOLLOWER: nothing,
// rather than what may be old.

// shortestConfirm is how long confirming may take at least, however soon the
// client wants an answer.
const shortestConfirm = 500 * time.Millisecond

// confirm asks the leaders of all shards whose partitions need a confirmed replica, at the same
// time. It waits until this node has applied what they had committed.
func (f *fetching) confirm() {
	ask := map[replica]bool{}
	for _, p := range f.parts {
		if !p.looked && p.err == nil && !p.diverges && p.unsure() {
			ask[p.where.shard] = true
		}
	}
	within := min(max(f.deadline.Sub(f.began), shortestConfirm), f.a.Config.Lease)
	ctx, cancel := context.WithTimeout(f.ctx, within)
	defer cancel()
	var asking sync.WaitGroup
	for s := range ask {
		asking.Go(func() {
			if s.ReadIndex(ctx) != nil {
				return
			}
			for _, p := range f.parts {
				if !p.looked && p.where.shard == s {
					p.sure = true
				}
			}
		})
	}
	asking.Wait()
}

// confirmations are the shards that were asked for one request: one answer of
// each is enough for all its partitions.
type confirmations struct {
	ctx context.Context
	end context.CancelFunc
	by  map[replica]error
}

func newConfirmations(a *API, ctx context.Context) *confirmations {
	c := &confirmations{by: map[replica]error{}}
	c.ctx, c.end = context.WithTimeout(ctx, a.Config.Lease)
	return c
}

// of returns once s is up to date, or why it is not.
func (c *confirmations) of(s replica) error {
	err, asked := c.by[s]
	if !asked {
		err = s.ReadIndex(c.ctx)
		c.by[s] = err
	}
	return err
}
