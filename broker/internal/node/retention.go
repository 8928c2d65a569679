package node

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"lockstep/broker/internal/api"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

// lookPause is the shortest time between two looks at what may go.
const lookPause = 200 * time.Millisecond

// noteGrowth is called when a log has taken another file.
func (n *Node) noteGrowth() {
	select {
	case n.grown <- struct{}{}:
	default:
	}
}

// retain has disk freed until ctx ends. It looks every RetentionCheck, and whenever a log has taken
// another file, so that a disk does not fill between two looks. Nodes whose disk is full are
// started again and again, and live for as long as the last file has room. So the first look comes
// as soon as there are leaders.
func (n *Node) retain(ctx context.Context) error {
	tick := time.NewTicker(n.cfg.RetentionCheck)
	defer tick.Stop()
	n.awaitLeaders(ctx)
	known := true
	for ctx.Err() == nil {
		start, before := time.Now(), known
		known = n.free(ctx)
		switch {
		case known && !before:
			n.log.Info("the topics' settings are known again: records reach the end of their retention")
		case !known && before && ctx.Err() == nil:
			n.log.Warn("disk is not freed of old records: the leader of shard 0 does not answer, and the topics may keep them longer by now")
		}
		if !known {
			n.noteGrowth() // the next look does not wait for the next tick
		}
		pause := max(lookPause, 10*time.Since(start)) // with many partitions it is work
		select {
		case <-time.After(min(pause, n.cfg.RetentionCheck)):
		case <-ctx.Done():
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		case <-n.grown:
		}
	}
	return nil
}

// awaitLeaders waits until every shard has a leader that is ready, or for a while.
func (n *Node) awaitLeaders(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.RetentionCheck)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for slices.ContainsFunc(n.shards, func(s *shard.Shard) bool {
		st := s.Status()
		return st.Leader < 0 || st.Role == shard.Leader && !st.Ready
	}) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// settingsTime bounds the question whether the topics' settings are the newest.
const settingsTime = time.Second

// dropsAtOnce is how many partitions of deleted topics a shard drops at the same time.
const dropsAtOnce = 64

// free has the shards that this node leads give up records that are too old or too many, and
// partitions whose topic is deleted. It has every shard free the disk that is not needed any more.
// A mistake would lose records for ever. So where this node cannot make sure that it knows the
// newest settings, it keeps them all, and returns false.
func (n *Node) free(ctx context.Context) bool {
	known := true
	for _, s := range n.shards {
		if known && s.Status().Ready {
			asked, cancel := context.WithTimeout(ctx, settingsTime)
			known = n.shards[0].ReadIndex(asked) == nil
			cancel()
		}
		var dropping errgroup.Group // commits that wait together are one
		dropping.SetLimit(dropsAtOnce)
		for _, k := range s.Keys() {
			if !s.Status().Ready {
				break
			}
			if n.control.Deleted(k.Topic) {
				dropping.Go(func() error {
					if err := s.Drop(ctx, k); err != nil {
						n.log.Debug("drop a deleted partition", "partition", k, "error", err)
					}
					return nil
				})
			} else if known {
				n.retainPartition(ctx, s, k)
			}
		}
		_ = dropping.Wait() // what failed is tried at the next look
		if err := s.Free(); err != nil && ctx.Err() == nil {
			n.log.Warn("disk cannot be freed", "error", err)
		}
	}
	return known
}

const (
	// lastingTime and lastingBytes are how long records stay, and how many, where it pays to write them again in order.
	lastingTime  = 10 * time.Minute
	lastingBytes = 8 << 20
)

// lasting reports whether a partition's records stay as they came for a while: they are neither compacted nor gone soon.
func (n *Node) lasting(k partition.Key) bool {
	topic := n.control.TopicByID(k.Topic)
	if topic == nil {
		return false
	}
	if _, compacted := api.CompactionOf(n.cfg, topic); compacted {
		return false
	}
	keeps := api.RetentionOf(n.cfg, topic)
	return (keeps.MS < 0 || keeps.MS >= lastingTime.Milliseconds()) && (keeps.Bytes < 0 || keeps.Bytes >= lastingBytes)
}

// retainPartition has a partition keep what its topic asks for.
func (n *Node) retainPartition(ctx context.Context, s *shard.Shard, k partition.Key) {
	topic := n.control.TopicByID(k.Topic)
	if topic == nil {
		return
	}
	before := s.Partition(k).LogStart()
	start, err := s.ApplyRetention(ctx, k, api.RetentionOf(n.cfg, topic), time.Now())
	switch {
	case err != nil:
		n.log.Debug("retention", "topic", topic.Name, "partition", k.Partition, "error", err)
	case start > before:
		n.log.Info("records have reached the end of their retention", "topic", topic.Name, "partition", k.Partition, "log_start", start)
	}
}
