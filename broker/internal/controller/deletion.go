package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"lockstep/broker/internal/partition"
)

// Once DeleteTopics is answered nobody can write to the topic, however long a leader has heard
// nothing of shard 0. From the cluster's level 2 on a topic is therefore deleted in three steps:
//
//  1. A command marks topics. Each keeps its name, and no node finds it any more.
//  2. Its end is committed in each shard that has partitions of it (shard.EndTopics).
//  3. A command removes it, and its name is free.
//
// Whichever node leads shard 0 takes all marked topics through steps 2 and 3. So a deletion goes on
// when the node that was asked for it dies, or its client gives up.
//
// Each command is about many topics, as each costs a commit.
//
// At level 1 one command removes a topic at once, as nodes may take part that know nothing else.

// markTopics is step 1.
type markTopics struct{ IDs []partition.TopicID }

// removeTopics is step 3.
type removeTopics struct {
	IDs   []partition.TopicID
	Terms []int32 `json:",omitempty"` // see createTopic
}

// mostAtOnce is how many topics one command is about.
const mostAtOnce = 1000

// deletesAtOnce is how many commands are under way at level 1, where each is about one topic.
const deletesAtOnce = 64

// endAgain is the pause before a shard whose leader did not end the topics is asked again.
const endAgain = 100 * time.Millisecond

// delete marks or removes a topic.
func (s *state) delete(t *Topic) {
	switch {
	case s.Level < 2:
		s.withoutTopic(t)
	case !t.Ending:
		marked := *t
		marked.Ending = true
		s.withTopic(&marked)
	}
}

func (c *markTopics) apply(s *state) (out outcome) {
	for _, id := range c.IDs {
		if t := s.byID.get(id); t != nil {
			s.delete(t)
		} else {
			out.Unknown = append(out.Unknown, id)
		}
	}
	return out
}

func (c *removeTopics) apply(s *state) outcome {
	for _, id := range c.IDs {
		if t := s.ending.get(id); t != nil { // else it is a second copy of the command
			s.noteEpochs(t, c.Terms)
			s.withoutTopic(t)
		}
	}
	return outcome{}
}

// found returns t if it can be used.
func (c *Controller) found(t *Topic) *Topic {
	if t == nil || c.ends(t) {
		return nil
	}
	return t
}

// ends reports whether a topic is being deleted. A node that hears nothing of shard 0 learns that
// from the shards of the topic's partitions.
func (c *Controller) ends(t *Topic) bool {
	if t.Ending || c.Ended == nil {
		return t.Ending
	}
	for _, shard := range t.Shards[:min(len(t.Shards), c.Config.Shards)] { // partitions go round the shards
		if c.Ended(shard, t.ID) {
			return true
		}
	}
	return false
}

// Ending returns the topic of a name that is being deleted, as far as this node knows; nil if there
// is none.
func (c *Controller) Ending(name string) *Topic {
	if t := c.Machine.now.Load().topics.get(name); t != nil && c.ends(t) {
		return t
	}
	return nil
}

// EndingByID is Ending for a topic's id.
func (c *Controller) EndingByID(id partition.TopicID) *Topic {
	if t := c.Machine.now.Load().byID.get(id); t != nil && c.ends(t) {
		return t
	}
	return nil
}

// DeleteTopics begins to delete topics: no node finds them any more, and AwaitDeleted waits for the
// rest. Each has its own error: kerr.UnknownTopicID when another has deleted it; this node knows of it then. Where a change was tried
// again, that may have been this request. So whoever asks must have heard of all deletions before it.
func (c *Controller) DeleteTopics(ctx context.Context, ids []partition.TopicID) []error {
	errs := make([]error, len(ids))
	if c.Level() < 2 {
		var deleting errgroup.Group
		deleting.SetLimit(deletesAtOnce)
		for i, id := range ids {
			deleting.Go(func() error {
				_, errs[i] = c.propose(ctx, command{Delete: &deleteTopic{ID: id}})
				if refused := (*refusedError)(nil); errors.As(errs[i], &refused) && refused.again && c.Deleted(id) {
					errs[i] = nil // its own first copy did it
				}
				return nil
			})
		}
		_ = deleting.Wait() // each topic has its own error
		return errs
	}
	for from := 0; from < len(ids); from += mostAtOnce {
		some := ids[from:min(len(ids), from+mostAtOnce)]
		out, err := c.propose(ctx, command{Mark: &markTopics{IDs: some}})
		for i, id := range some {
			errs[from+i] = err
			if slices.Contains(out.Unknown, id) && !(out.repeated && c.Deleted(id)) { // else its own first copy did it
				errs[from+i] = fmt.Errorf("there is no topic with id %s: %w", id, kerr.UnknownTopicID)
			}
		}
	}
	return errs
}

// AwaitDeleted returns once a topic whose deletion has begun takes no writes anywhere and its name is
// free. When ctx ends first the deletion goes on, and the error is kerr.RequestTimedOut.
func (c *Controller) AwaitDeleted(ctx context.Context, id partition.TopicID) error {
	for {
		applied := c.nextChange()
		if c.Deleted(id) {
			return nil
		}
		select {
		case <-applied:
		case <-ctx.Done():
			return fmt.Errorf("the topic is being deleted, and that goes on: one of its shards has no leader now, or the cluster is busy: %w", kerr.RequestTimedOut)
		}
	}
}

// deletions is what the leader of shard 0 knows of the topics that are being deleted.
type deletions struct {
	c        *Controller
	left     map[partition.TopicID]map[uint32]bool // shards in which a topic has yet to end
	asked    map[uint32]bool                       // shards that are ending topics now
	removing bool
	answers  chan deletionStep
}

// deletionStep is step 2 for a shard, or step 3.
type deletionStep struct {
	shard  uint32
	remove bool
	topics []partition.TopicID
	err    error // once it is answered
}

// finishDeletions takes marked topics through the steps that are left, while this node leads shard 0,
// until ctx ends.
func (c *Controller) finishDeletions(ctx context.Context) {
	d := &deletions{c: c, left: map[partition.TopicID]map[uint32]bool{}, asked: map[uint32]bool{}, answers: make(chan deletionStep)}
	tick := time.NewTicker(time.Second) // this node may lead by now
	defer tick.Stop()
	for {
		changed := c.nextChange()
		if s := c.Machine.now.Load(); s.ending.empty() {
			clear(d.left)
		} else if c.leads() {
			d.proceed(ctx, s)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-tick.C:
		case step := <-d.answers:
			d.note(step)
		}
	}
}

// proceed has every shard end the topics that it has yet to end, and removes those that have ended
// everywhere.
func (d *deletions) proceed(ctx context.Context, s *state) {
	open, over := map[uint32][]partition.TopicID{}, []partition.TopicID(nil)
	for id, t := range s.ending.all() {
		left, seen := d.left[id]
		if !seen {
			left = map[uint32]bool{}
			for _, shard := range t.Shards {
				left[shard] = true
			}
			d.left[id] = left
		}
		for shard := range left {
			open[shard] = append(open[shard], id)
		}
		if len(left) == 0 {
			over = append(over, id)
		}
	}
	for shard, topics := range open {
		if !d.asked[shard] {
			d.asked[shard] = true
			d.begin(ctx, deletionStep{shard: shard, topics: topics[:min(len(topics), mostAtOnce)]})
		}
	}
	if len(over) > 0 && !d.removing {
		d.removing = true
		d.begin(ctx, deletionStep{remove: true, topics: over[:min(len(over), mostAtOnce)]})
	}
}

// begin takes a step in the background. Its answer comes after a pause if it failed.
func (d *deletions) begin(ctx context.Context, step deletionStep) {
	d.c.tasks.run(func(context.Context) {
		within, cancel := context.WithTimeout(ctx, ProposeTimeout)
		defer cancel()
		if step.remove {
			_, step.err = d.c.propose(within, command{Remove: &removeTopics{IDs: step.topics}})
		} else if d.c.End != nil {
			step.err = d.c.End(within, step.shard, step.topics)
		}
		if step.err != nil {
			d.c.Log.Debug("delete topics", "shard", step.shard, "remove", step.remove, "topics", len(step.topics), "error", step.err)
			select {
			case <-time.After(endAgain):
			case <-ctx.Done():
			}
		}
		select {
		case d.answers <- step:
		case <-ctx.Done():
		}
	})
}

func (d *deletions) note(step deletionStep) {
	if step.remove {
		d.removing = false
	} else {
		delete(d.asked, step.shard)
	}
	for _, id := range step.topics {
		switch {
		case step.err != nil:
		case step.remove:
			delete(d.left, id)
		default:
			delete(d.left[id], step.shard)
		}
	}
}
