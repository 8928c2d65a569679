package shard

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestReadIndexAcrossLeaders hands leadership round: what was acknowledged by
// one leader is seen on every node after a read index, also when it is asked
// for while the next one is being elected.
func TestReadIndexAcrossLeaders(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	written := int64(0)
	for range 4 {
		leader := c.leader()
		c.append(leader, key, 1)
		written++
		next := c.follower(leader)
		var done sync.WaitGroup
		done.Go(func() {
			if err := leader.Transfer(next.node); err != nil {
				t.Logf("transfer: %v", err)
			}
		})
		for _, m := range c.all() {
			done.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
				defer cancel()
				if err := m.ReadIndex(ctx); err != nil {
					t.Errorf("node %d: %v", m.node, err)
				} else if hw := m.Partition(key).HighWatermark(); hw < written {
					t.Errorf("node %d shows %d of %d records", m.node, hw, written)
				}
			})
		}
		done.Wait()
	}
}

// TestReadIndexOfALonelyLeader: a leader whose followers are gone cannot know
// whether it still leads, though Raft believes so for a while.
func TestReadIndexOfALonelyLeader(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.leader()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := leader.ReadIndex(ctx); err != nil {
		t.Fatalf("with followers: %v", err)
	}
	for _, m := range c.all() {
		if m != leader {
			c.kill(m.node)
		}
	}
	ctx, cancel = context.WithTimeout(context.Background(), time.Second/4)
	defer cancel()
	if err := leader.ReadIndex(ctx); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("alone: %v", err)
	}
}

// TestReadIndexCoversWhatFollowersShow: a follower may apply an entry before the
// leader does. Whoever has seen it there sees it everywhere after a read index, on
// the leader too.
func TestReadIndexCoversWhatFollowersShow(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	c.append(leader, key, 1)
	applying, held := make(chan struct{}), make(chan struct{})
	leader.toy.mu.Lock()
	leader.toy.onApply = func() { close(applying); <-held }
	leader.toy.mu.Unlock()
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	go leader.Shard.Propose(context.Background(), KindGroups, []byte{1}) //nolint:errcheck // held up
	<-applying
	result := leader.appending(key, records(1, "x"))
	for _, m := range c.all() {
		if m != leader {
			eventually(t, "a follower shows what its leader does not yet", func() bool { return m.Partition(key).HighWatermark() == 2 })
		}
	}
	for _, m := range c.all() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second/4)
		if err := m.ReadIndex(ctx); err == nil && m.Partition(key).HighWatermark() != 2 {
			t.Errorf("node %d (leader: %d) shows less than others after a read index", m.node, leader.node)
		}
		cancel()
	}
	release()
	if r := c.wait(result); r.Err != nil {
		t.Error(r.Err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := leader.ReadIndex(ctx); err != nil {
		t.Error(err)
	}
}

// TestReadIndexOfAnIdleShard: a restarted node leads, and the newest thing it has replayed
// is no command. Followers must not wait for that.
func TestReadIndexOfAnIdleShard(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.append(c.leader(), key, 3)
	c.handTo(1)
	m := c.handTo(3) // the newest entry is its barrier
	m.wantSnapshot()
	eventually(t, "there is a snapshot", func() bool { return m.snapshots.Newest() > 0 })
	c.kill(3)
	c.start(3, nil)
	c.handTo(3)
	for _, m := range c.all() {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		if err := m.ReadIndex(ctx); err != nil {
			t.Errorf("node %d: %v", m.node, err)
		}
		cancel()
	}
}
