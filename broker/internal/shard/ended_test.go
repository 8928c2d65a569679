package shard

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
)

// TestEndedTopicTakesNoRecords: neither at the leader that ends it, nor at the next one, nor after a
// restart. Other topics go on, also where a batch of theirs travels with one that comes too late.
func TestEndedTopicTakesNoRecords(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	other := partition.Key{Topic: partition.TopicID{8}}
	c.append(leader, key, 3)
	c.append(leader, other, 1)
	asked := c.follower(leader) // any node can be asked
	if err := asked.EndTopics(t.Context(), []partition.TopicID{key.Topic, {9}}); err != nil {
		t.Fatal(err)
	}
	refused := func(m *member, when string) {
		t.Helper()
		if r := c.wait(m.appending(key, records(1, "late"))); !errors.Is(r.Err, kerr.NotLeaderForPartition) {
			t.Errorf("%s: %+v", when, r)
		}
		if m.set.Existing(key) != nil {
			t.Errorf("%s the partition is there", when)
		}
	}
	refused(leader, "at the leader that ended it")
	leader = c.handTo(asked.node)
	refused(leader, "at the next leader")
	c.append(leader, other, 1)
	for _, m := range c.all() {
		c.kill(m.node)
	}
	for id := range int32(3) {
		c.start(id+1, nil)
	}
	leader = c.leader()
	refused(leader, "after a restart")
	c.append(leader, other, 1)
	c.agree(other, 3)
}

// TestBatchInFlightWhenItsTopicEnds: the leader has stamped it, and the end comes into the log first.
func TestBatchInFlightWhenItsTopicEnds(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	leader := c.leader()
	c.append(leader, key, 3)
	other := partition.Key{Topic: partition.TopicID{8}}
	applying, goOn := make(chan struct{}), make(chan struct{})
	leader.toy.onApply = func() { close(applying); <-goOn }
	go leader.Shard.Propose(t.Context(), KindGroups, []byte("x")) //nolint:errcheck // it holds up what comes next
	<-applying
	last, ended := leader.raft().LastIndex(), make(chan error, 1)
	go func() { ended <- leader.EndTopics(t.Context(), []partition.TopicID{key.Topic}) }()
	eventually(t, "the end is in the log", func() bool { return leader.raft().LastIndex() > last })
	late, beside := leader.appending(key, records(1, "late")), leader.appending(other, records(2, "beside"))
	eventually(t, "both batches are stamped", func() bool { return len(leader.inFlight) > 0 && leader.queue.waiting() == 0 })
	close(goOn)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if r := c.wait(late); !errors.Is(r.Err, kerr.NotLeaderForPartition) {
		t.Errorf("the batch that came too late: %+v", r)
	}
	if r := c.wait(beside); r.Err != nil || r.BaseOffset != 0 {
		t.Errorf("the batch beside it: %+v", r)
	}
	if hw := leader.LogEnd(other); hw != 2 {
		t.Errorf("the other topic has %d records", hw)
	}
}
