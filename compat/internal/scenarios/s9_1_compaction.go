package scenarios

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// 9.1: every client overwrites and deletes the values of a few keys, and reads from a follower, while the topics are compacted. Nodes
// are killed and cut off, and one loses its disk. Beside the clients, sessions read whole partitions again and again: one on each
// replica, and one that changes replicas.
//
// Must be seen: every replica has dropped most of what was written, and in the end the first deletion too. Whoever has read a
// partition to its end knows the newest value of each key, and which keys are deleted (oracle 16).
func compacted() *scenario.Scenario {
	return &scenario.Scenario{ID: "9.1", Title: "compaction under faults keeps the newest value of each key on every replica", Limit: 8 * time.Minute, Faults: true,
		With: func(k clients.Kind) bool { return k.Acks }, RunAll: runCompacted} // tools cannot delete keys
}

const (
	// compactedKeys are few beside the records, so that most of these can go.
	compactedKeys = 40
	// deletionsStay is how long readers are promised to find deletions.
	deletionsStay = 10 * time.Second
	// cleanedWithin bounds the wait for a compaction and, deletionsStay later, another one.
	cleanedWithin = 2 * time.Minute
)

// cleanedSoon are the configs of a topic that is compacted all the time.
var cleanedSoon = map[string]string{
	"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "segment.ms": "1000", "max.compaction.lag.ms": "1000",
	"delete.retention.ms": fmt.Sprint(deletionsStay.Milliseconds()),
}

func runCompacted(ctx context.Context, cells []*scenario.Cell) error {
	p := &groupRun{cluster: cells[0].Cluster}
	if err := p.cluster.Reconfigure(ctx, map[string]string{"LOCKSTEP_RETENTION_CHECK": "1s", "LOCKSTEP_LEVEL_DELAY": "1s"}); err != nil {
		return err
	}
	sessions, hush := context.WithCancel(ctx)
	defer func() {
		hush()
		p.wg.Wait()
	}()
	for _, c := range cells {
		m, err := overwrites(ctx, c)
		c.Fail(err)
		if err == nil {
			m.ctx, m.wg = sessions, &p.wg
			p.members = append(p.members, m)
		}
	}
	if len(p.members) == 0 {
		return errors.New("no client could begin")
	}
	p.write(0)
	done := false
	defer func() {
		if !done {
			p.abandon()
		}
	}()
	p.each(func(m *member) error {
		for _, n := range cluster.Nodes() {
			m.tabulate(fmt.Sprintf("table-on-%d", n), func() int { return n })
		}
		r := rand.New(rand.NewPCG(m.c.Seed, 1))
		m.tabulate("table-hopping", func() int { return cluster.Nodes()[r.IntN(cluster.Size)] })
		return nil
	})
	// A partition of Apache Kafka that does not know a producer yet takes its second batch where a fault has kept the first one away.
	p.acks(ctx, resumeWithin, "before anything happened")
	for _, f := range []faults.Fault{
		faults.Killed(p.cluster, startLeader), faults.Isolated(p.cluster, startFollower), faults.Killed(p.cluster, 3),
		faults.IsolatedRefused(p.cluster, startLeader), faults.Wiped(p.cluster, startFollower),
	} {
		if err := p.during(ctx, f, 2*time.Second); err != nil {
			return err
		}
	}
	p.each(func(m *member) error { return m.cleaned(ctx) })
	done = true
	p.each(func(m *member) error {
		ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
		defer cancel()
		return m.load.Stop(ctx)
	})
	hush()
	p.wg.Wait()
	p.each(func(m *member) error { return m.knowsAll(ctx) })
	return nil
}

// overwrites makes a compacted topic for a client, and opens its writer and its reader.
func overwrites(ctx context.Context, c *scenario.Cell) (*member, error) {
	m := &member{c: c}
	var err error
	if m.topic, err = c.TopicWith(ctx, cleanedSoon, 6, func(leader int) bool { return leader == startLeader }); err != nil {
		return nil, err
	}
	if m.client, err = c.StartUnderTest(ctx); err != nil {
		return nil, err
	}
	m.writer = m.client
	if m.load, err = c.OpenKeyed(ctx, m.client, "writer", m.topic, compactedKeys); err != nil {
		return nil, err
	}
	return m, m.client.OpenConsumer(ctx, reader, c.FromFollower(m.topic, startFollower))
}

// tabulate starts a session that reads the partition from its beginning to its end, rests, and begins again, until the writers
// have ended. Before each question it picks a node.
func (m *member) tabulate(name string, pick func() int) {
	m.wg.Go(func() {
		for n := 1; m.ctx.Err() == nil; n++ {
			if _, err := m.c.ReadTable(m.ctx, m.topic, fmt.Sprintf("%s-%d", name, n), deletionsStay, pick); err != nil && m.ctx.Err() == nil {
				m.c.Fail(err)
				return
			}
			_ = hold(m.ctx, 2*time.Second) // the loop looks at ctx
		}
	})
}

// cleaned waits until every replica has dropped most of what was written, and the deletion of the first key.
func (m *member) cleaned(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cleanedWithin)
	defer cancel()
	for _, node := range cluster.Nodes() {
		n := 0
		err := scenario.Every(ctx, time.Second, func() error {
			n++
			got, err := m.c.ReadTable(ctx, m.topic, fmt.Sprintf("cleaned-%d-%d", node, n), deletionsStay, func() int { return node })
			switch {
			case err != nil:
				return err
			case int64(got.Records) > got.End/2:
				return fmt.Errorf("it still gives %d records of %d", got.Records, got.End)
			case got.Once:
				return errors.New("it still gives the first key, which was deleted long ago")
			}
			m.c.H.Logf("node %d gives %d records of %d", node, got.Records, got.End)
			return nil
		})
		if err != nil {
			return fmt.Errorf("node %d has not compacted %s-%d: %w", node, m.topic.Name, m.topic.Partition, err)
		}
	}
	return nil
}

// knowsAll has the reader come to the end, and new ones read everything from each replica.
func (m *member) knowsAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	end, err := m.c.End(ctx, m.topic)
	if err != nil {
		return err
	}
	var all sync.WaitGroup
	read := func(handle string) {
		all.Go(func() {
			err := m.c.H.Until(ctx, fmt.Sprintf("offset %d", end-1), handle, func(x history.Tally) bool { return x.Next >= end })
			m.c.Fail(err)
			if err == nil {
				m.c.Tabulated(m.topic, handle, end, deletionsStay)
			}
		})
	}
	read(reader)
	for _, n := range cluster.Nodes() {
		handle := fmt.Sprintf("new-reader-%d", n)
		if err := m.client.OpenConsumer(ctx, handle, m.c.FromFollower(m.topic, n)); err != nil {
			return err
		}
		read(handle)
		if _, err := m.c.ReadTable(ctx, m.topic, fmt.Sprintf("last-on-%d", n), deletionsStay, func() int { return n }); err != nil {
			return err
		}
	}
	all.Wait()
	return m.client.Close(ctx)
}
