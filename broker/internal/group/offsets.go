package group

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/mutant"
)

// CommitRequest is an OffsetCommit whose partitions are all to be committed.
type CommitRequest struct {
	Group      string
	MemberID   string // "" for a client that manages its partitions itself
	InstanceID *string
	Generation int32                     // -1 likewise
	Arrived    time.Time                 // when the node that was asked received it
	Offsets    map[TopicPartition]Offset // CommitTime is filled in
}

// Commit stores offsets; it returns once they are committed. Only members in
// the present generation may commit, or, while the group has no members,
// clients that are none. A member of an unknown group is kerr.GroupIDNotFound.
func (c *Coordinator) Commit(ctx context.Context, r CommitRequest) error {
	if err := c.tenure.Enter(); err != nil {
		return err
	}
	if err := c.mayCommit(&r); err != nil || len(r.Offsets) == 0 {
		c.tenure.Unlock()
		return err
	}
	if c.machine.adds(&r) {
		if err := c.full(); err != nil {
			c.tenure.Unlock()
			return fmt.Errorf("%w: %w", kerr.InvalidCommitOffsetSize, err)
		}
	}
	for tp, o := range r.Offsets {
		o.CommitTime = c.Now().UnixMilli()
		if mutant.Is(mutant.CommitPlusOne) {
			o.Offset++
		}
		r.Offsets[tp] = o
	}
	cmd := command{op: opCommit, epoch: c.tenure.Epoch(), group: r.Group, commitAs: r.Generation, commit: r.Offsets}
	done := c.afterStores(r.Group, cmd)
	c.tenure.Unlock()
	if done == nil {
		return c.propose(ctx, cmd)
	}
	return outcome(ctx, done)
}

// afterStores queues a commit of a client that is no member if the Machine has yet to hear that the
// group is empty. Until then the Machine would refuse it. It returns nil otherwise. The lock is
// held.
func (c *Coordinator) afterStores(id string, cmd command) <-chan error {
	g := c.groups[id]
	if g == nil || cmd.commitAs >= 0 || !g.unsaved && len(g.stores) == 0 {
		return nil
	}
	if g.unsaved {
		c.saveEmpty(g)
	}
	done := make(chan error, 1)
	c.enqueue(g, store{cmd: cmd, then: func(error) {}, done: done})
	return done
}

func (c *Coordinator) mayCommit(r *CommitRequest) error {
	g := c.groups[r.Group]
	byMember := r.Generation >= 0 || r.MemberID != "" || r.InstanceID != nil
	switch {
	case g != nil && g.state == Dead:
		return kerr.CoordinatorNotAvailable
	case g == nil && r.Generation >= 0 && c.machine.exists(r.Group):
		return fmt.Errorf("group %s has no members: %w", r.Group, kerr.UnknownMemberID)
	case g == nil && r.Generation >= 0:
		return fmt.Errorf("group %s not found: %w", r.Group, kerr.GroupIDNotFound)
	case r.Generation < 0 && (g == nil || g.state == Empty):
		if g != nil {
			g.emptySince = c.Now() // or sweep might delete what is about to be committed
		}
		return nil
	case !byMember:
		return fmt.Errorf("group %s has members, and this is none: %w", r.Group, kerr.UnknownMemberID)
	}
	m, err := g.find(r.MemberID, r.InstanceID)
	switch {
	case err != nil:
		return err
	case r.Generation != g.generation:
		return kerr.IllegalGeneration
	case g.state == Completing:
		return kerr.RebalanceInProgress
	}
	if r.Arrived.Before(m.committed) {
		// It waited behind others on a connection that has ended since, and the member has
		// committed on the next one. Nobody is there to hear this.
		return fmt.Errorf("%s has committed later offsets: %w", m.ID, kerr.RequestTimedOut)
	}
	m.committed = r.Arrived
	m.heard(c.Now())
	return nil
}

// expireOffsets has offsets forgotten that nobody has used for OffsetsRetention, or whose
// topic is deleted. The lock is held.
func (c *Coordinator) expireOffsets(now time.Time) {
	if c.tenure.Epoch() == 0 || now.Sub(c.tidied) < ExpireEvery {
		return
	}
	c.tidied = now
	var cmds []command
	if before := now.Add(-c.OffsetsRetention).UnixMilli(); c.OffsetsRetention > 0 && c.machine.expires(before) {
		cmds = append(cmds, command{op: opExpire, epoch: c.tenure.Epoch(), before: before})
	}
	if deleted := c.machine.topics(c.Deleted); len(deleted) > 0 {
		cmds = append(cmds, command{op: opForgetTopics, epoch: c.tenure.Epoch(), deleted: deleted})
	}
	if len(cmds) == 0 {
		return
	}
	c.tenure.Tasks.Go(func() {
		for _, cmd := range cmds {
			if err := c.propose(c.tenure.Closing(), cmd); err != nil {
				c.Log.Warn("offsets that nobody uses are still kept", "err", err) // until the next look
				return
			}
		}
	})
}

// Offsets returns a group's committed offsets; none for an unknown group.
func (c *Coordinator) Offsets(groupID string) (map[TopicPartition]Offset, error) {
	if err := c.tenure.Enter(); err != nil {
		return nil, err
	}
	defer c.tenure.Unlock()
	return c.machine.offsets(groupID), nil
}

// DeleteOffsets forgets committed offsets. Offsets of topics that members
// subscribe to stay, with kerr.GroupSubscribedToTopic in errs.
func (c *Coordinator) DeleteOffsets(ctx context.Context, groupID string, partitions []TopicPartition) (errs map[TopicPartition]error, err error) {
	if groupID == "" {
		return nil, kerr.InvalidGroupID
	}
	if err := c.tenure.Enter(); err != nil {
		return nil, err
	}
	epoch := c.tenure.Epoch()
	subscribed, err := c.subscriptions(groupID)
	c.tenure.Unlock()
	if err != nil {
		return nil, err
	}
	errs = map[TopicPartition]error{}
	var forget []TopicPartition
	for _, tp := range partitions {
		if subscribed[tp.Topic] {
			errs[tp] = kerr.GroupSubscribedToTopic
			continue
		}
		errs[tp] = nil
		forget = append(forget, tp)
	}
	if len(forget) == 0 {
		return errs, nil
	}
	return errs, c.propose(ctx, command{op: opForget, epoch: epoch, group: groupID, forget: forget})
}
