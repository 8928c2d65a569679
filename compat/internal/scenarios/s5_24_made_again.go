package scenarios

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// 5.24: every client writes to six partitions, reads them as a group, and commits. A node is killed (kill -9) and comes back, which
// raises the leader epochs of the partitions that it leads. Then the topics are deleted and made again, with their partitions in other
// shards, where Raft's terms are lower.
//
// Must be seen: the same producers and consumers go on with the new topics. No record fails, and readers are given everything from
// offset 0 on.
//
// Two clients cannot do that. franz-go refuses a topic that has another id than before, until the program removes and adds it.
// kafka-python 3 keeps its position when the id changes, and forgets the leader epoch that would tell it of the change. So it
// misses records when the new partition is already longer than the old one was.
func madeAgain() *scenario.Scenario {
	return &scenario.Scenario{ID: "5.24", Title: "a topic is deleted and made again after a node has restarted", Limit: 6 * time.Minute, Faults: true,
		With: func(k clients.Kind) bool {
			return k.Acks && k.Name != clients.Default().Name && k.Name != "kafka-python-3"
		}, RunAll: runMadeAgain}
}

const (
	// lifePartitions is how many partitions each topic has. A Lockstep cluster has as many shards,
	// so that one topic more in between moves every partition to another shard.
	lifePartitions = 6
	// firstLife and secondLife are how many records are written before and after the deletion. With more in the second, a reader that
	// goes on where it was in the first one misses some.
	firstLife, secondLife = 120, 600
)

// recreated is a cell whose topic is made again.
type recreated struct {
	c       *scenario.Cell
	topic   scenario.Topic
	client  clients.Client
	load    *scenario.Load
	written [lifePartitions]int64 // in this life of the topic, to each partition
	since   int                   // where in the history this life begins
}

func runMadeAgain(ctx context.Context, cells []*scenario.Cell) error {
	p := &groupRun{cluster: cells[0].Cluster}
	// A client that asks for the topic while there is none makes it.
	if err := p.cluster.Reconfigure(ctx, map[string]string{"LOCKSTEP_DEFAULT_PARTITIONS": fmt.Sprint(lifePartitions)}); err != nil {
		return err
	}
	var all []*recreated
	for _, c := range cells {
		h, err := inherit(ctx, c)
		c.Fail(err)
		if err == nil {
			all, p.members = append(all, h), append(p.members, &member{c: c})
		}
	}
	if len(all) == 0 {
		return errors.New("no client could begin")
	}
	each := func(do func(*recreated) error) {
		var wg sync.WaitGroup
		for _, h := range all {
			if !h.c.Failed() {
				wg.Go(func() { h.c.Fail(do(h)) })
			}
		}
		wg.Wait()
	}
	node, err := newestLeader(ctx, p.cluster)
	if err != nil {
		return err
	}
	kill := faults.Killed(p.cluster, node)
	if err := errors.Join(p.fault(ctx, kill.Inject), p.fault(ctx, kill.Heal), p.cluster.WaitSettled(ctx)); err != nil {
		return err
	}
	each(func(h *recreated) error {
		if err := h.goOn(ctx, firstLife, "after the restart"); err != nil {
			return err
		}
		return h.client.Commit(ctx, reader)
	})
	if _, err := cells[0].Topic(ctx, 1, nil); err != nil {
		return err
	}
	for _, h := range all {
		if h.topic, err = h.c.Recreate(ctx, h.topic, lifePartitions); err != nil {
			return err
		}
		h.since, h.written = len(h.c.H.Events()), [lifePartitions]int64{}
	}
	each(func(h *recreated) error { return h.goOn(ctx, secondLife, "after the topic was made again") })
	each(func(h *recreated) error {
		if err := h.client.Close(ctx); err != nil {
			return err
		}
		for i, end := range h.written {
			t := h.topic
			t.Partition = int32(i)
			if _, err := h.c.CompareReplicas(ctx, t, 0, end); err != nil {
				return err
			}
		}
		return nil
	})
	return nil
}

// newestLeader is the node that leads the shard with the highest term. Its death makes that one higher still. Where there are no shards
// it is any node.
func newestLeader(ctx context.Context, c *cluster.Cluster) (int, error) {
	if !c.Features().Replicas {
		return startLeader, nil
	}
	s, err := c.Status(ctx, startLeader)
	if err != nil {
		return 0, err
	}
	var newest cluster.ShardStatus
	for _, sh := range s.Shards {
		if sh.Epoch > newest.Epoch {
			newest = sh
		}
	}
	if newest.Leader < 1 {
		return 0, scenario.Unknownf("shard %d has no leader", newest.Shard)
	}
	return newest.Leader, nil
}

// inherit makes a cell's topic, and has its client write to it and read it.
func inherit(ctx context.Context, c *scenario.Cell) (*recreated, error) {
	h := &recreated{c: c}
	var err error
	if h.topic, err = c.Topic(ctx, lifePartitions, nil); err != nil {
		return nil, err
	}
	if h.client, err = c.StartUnderTest(ctx); err != nil {
		return nil, err
	}
	if h.load, err = c.OpenSpread(ctx, h.client, "writer", h.topic, lifePartitions); err != nil {
		return nil, err
	}
	o := c.FromFollower(h.topic, startFollower)
	o.Group = h.topic.Name + "-group"
	if err := h.client.OpenConsumer(ctx, reader, o); err != nil {
		return nil, err
	}
	return h, h.goOn(ctx, firstLife, "in the beginning")
}

// goOn writes n records, in turn to each partition, and waits until the reader has been given all that there is.
func (h *recreated) goOn(ctx context.Context, n int, when string) error {
	ctx, cancel := context.WithTimeout(ctx, resumeWithin)
	defer cancel()
	err := h.load.Send(ctx, n)
	if x := h.c.H.Tally(h.load.Handle); x.Failed > 0 {
		err = errors.Join(fmt.Errorf("%d records failed", x.Failed), err)
	}
	if err != nil {
		return fmt.Errorf("the writer does not go on %s: %w", when, err)
	}
	left := 0
	for i := range h.written {
		h.written[i] += int64(n / lifePartitions)
		left += int(h.written[i])
		t := h.topic
		t.Partition = int32(i)
		h.c.ExpectAll(t, reader, 0, h.written[i])
	}
	given := map[[2]int64]bool{} // partition, offset
	position := 0
	err = h.c.H.Wait(ctx, "everything that was written", func(e history.Event) bool {
		position++
		if e.Kind == history.Read && e.Handle == reader && position > h.since {
			given[[2]int64{int64(e.Partition), e.Offset}] = true
		}
		return len(given) >= left
	})
	if err != nil {
		return fmt.Errorf("the reader does not go on %s: it was given %d of %d records: %w", when, len(given), left, err)
	}
	return nil
}
