package scenarios

import (
	"context"
	"fmt"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/scenario"
)

// beginners are new producers that a member starts, one after the other, while links are cut.
type beginners struct {
	m      *member
	topics []scenario.Topic // all that they have written to; the first is there before anything is cut
	wrote  map[string]bool  // topics in which something was acknowledged
	n      int
}

const (
	// beginnerRecords are written by each.
	beginnerRecords = 10
	// beginsWithin is how long one is waited for, so that a complaint tells how late it is.
	beginsWithin = 5 * time.Second
	// slowTool starts a JVM for each producer. That takes seconds by itself, and keeps everybody else waiting. The producer in it
	// is the one of the client java.
	slowTool = "java-console"
	// newProducer and a fault are what the results call the longest time that one took to write.
	newProducer = "new producer: "
)

// first starts the first one, before anything is cut.
func (b *beginners) first(ctx context.Context, node int) error {
	took, err := b.write(ctx, resumeWithin, node, b.topic())
	if err != nil {
		return fmt.Errorf("a new producer, with nothing cut: %w", err)
	}
	b.m.c.H.Logf("a new producer, with nothing cut: %v", took.Round(time.Millisecond))
	return nil
}

// begin has every member start two new producers, which know one node only. One is for a topic that
// is not there yet, and one for a topic that is. It returns when they have written.
func (v *vigil) begin(ctx context.Context, fault string, node int) {
	v.each(func(m *member) error {
		b := v.beginners[m]
		if b == nil {
			return nil
		}
		for _, t := range []scenario.Topic{b.topic(), b.topics[0]} {
			what := fmt.Sprintf("a new producer for %s, which knew node %d, %s,", t.Name, node, v.now().cut)
			took, err := b.write(ctx, beginsWithin, node, t)
			if err != nil {
				v.complain(m, fmt.Errorf("%s did not get through: %w", what, err))
				return nil
			}
			m.worst(newProducer+fault, took)
			v.allow(m, took, what+" took")
		}
		return nil
	})
}

// topic names a topic that nobody has heard of. Who writes to it makes it.
func (b *beginners) topic() scenario.Topic {
	t := scenario.Topic{Name: fmt.Sprintf("%s-new-%d", b.m.topic.Name, len(b.topics))}
	b.topics = append(b.topics, t)
	return t
}

// write starts a producer that knows one node, has it write, and returns how long that took.
func (b *beginners) write(ctx context.Context, within time.Duration, node int, t scenario.Topic) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	b.n++
	client, handle := b.m.client, fmt.Sprintf("new-%d", b.n)
	rs := b.m.c.Records(uint64(b.n), beginnerRecords, client)
	start := time.Now()
	err := client.OpenProducer(ctx, handle, clients.ProducerOptions{Bootstrap: []string{b.m.c.Cluster.Dial(cluster.ClientEdge(node))},
		Topic: t.Name, Codec: "none", Idempotent: idempotent(client)})
	if err == nil {
		err = client.Send(handle, t.Partition, 0, rs)
	}
	if err == nil {
		err = client.Flush(ctx, handle)
	}
	took := time.Since(start)
	if err != nil {
		return took, err
	}
	if x := b.m.c.H.Tally(handle); x.Failed > 0 {
		return took, fmt.Errorf("%d of %d records failed after %v (the history has the errors)", x.Failed, x.Sent, took.Round(time.Millisecond))
	}
	b.wrote[t.Name] = true
	return took, client.CloseHandle(ctx, handle)
}

// compare copies what the new producers have written from every replica, for the oracles.
func (v *vigil) compare(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, resumeWithin)
	defer cancel()
	v.each(func(m *member) error {
		b := v.beginners[m]
		if b == nil {
			return nil
		}
		for _, t := range b.topics {
			if !b.wrote[t.Name] {
				continue // a complaint says so already
			}
			end, err := m.c.End(ctx, t)
			if err != nil {
				return err
			}
			if _, err := m.c.CompareReplicas(ctx, t, 0, end); err != nil {
				return err
			}
		}
		return nil
	})
}
