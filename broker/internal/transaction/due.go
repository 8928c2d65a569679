package transaction

import (
	"time"
)

const (
	maxTogether = 500         // transactional ids in one command
	forgetEvery = time.Minute // how often all are looked at, of which there may be very many
)

// due begins what is due, and returns how long nothing more will be.
func (c *Coordinator) due() time.Duration {
	c.tenure.Lock()
	defer c.tenure.Unlock()
	if c.tenure.Epoch() == 0 {
		return time.Minute
	}
	now := c.Now().UnixMilli()
	changes, next := map[string]*Transaction{}, lookEvery
	for id, e := range c.moving {
		if e.busy != nil || len(changes) == maxTogether {
			continue
		}
		switch idle := time.Duration(now-e.t.Updated) * time.Millisecond; {
		case e.t.State == Ongoing && now-e.t.Since >= int64(e.t.Timeout):
			c.Log.Info("aborting a transaction that has timed out", "transactional_id", id, "producer", e.t.ProducerID, "timeout_ms", e.t.Timeout)
			changes[id] = e.t.fence(unknown, now)
		case e.unstored && idle >= gather:
			changes[id] = e.t
		case e.unstored:
			next = min(next, gather-idle)
		}
	}
	c.forget(changes)
	if len(changes) > 0 {
		epoch := c.reserve(changes)
		c.tenure.Tasks.Go(func() {
			if err := c.commit(epoch, changes); err != nil {
				c.Log.Debug("what was due was not stored", "err", err)
			}
		})
	}
	return max(next, time.Millisecond)
}

// forget adds the ids that nobody has used for long. What is too much for one command comes the next time. The lock is held.
func (c *Coordinator) forget(changes map[string]*Transaction) {
	now, before, known := c.Now(), len(changes), c.crowd.shrinks
	crowded := c.crowd.count(len(c.ids))
	if crowded && !known {
		c.Log.Warn("too many transactional ids: unused ones are forgotten early. Give producers the same ids again", "ids", len(c.ids), "most", c.MaxIDs)
	}
	if !crowded && now.Sub(c.looked) < forgetEvery {
		return
	}
	for id, e := range c.ids {
		if len(changes) == maxTogether {
			return
		}
		if e.busy == nil && e.t != nil && !e.moves() && now.UnixMilli()-e.t.Updated >= c.crowd.keep.Milliseconds() {
			changes[id] = nil
		}
	}
	c.looked = now
	c.crowd.looked(len(changes) - before)
}
