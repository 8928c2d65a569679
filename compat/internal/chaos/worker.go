package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/scenario"
)

const (
	// partitions is how many a worker's topic has.
	partitions = 3
	// perSecond is how many records each worker writes.
	perSecond = 120
	// mostOpen is how many of them may wait for their acknowledgement. With more, a client on a busy machine would take longer than
	// goesOnWithin for what it could not send during the faults.
	mostOpen = 5 * perSecond
	// goesOnWithin is how long clients may take to go on once everything is healed.
	goesOnWithin = 30 * time.Second
	// commitEvery is the pause between two commits of a group.
	commitEvery = time.Second
)

// worker is one client library at work, on a topic of its own. It has an idempotent producer, a
// reader that is steered to a follower by its rack, and one at a node's local-read listener. It
// also has a group of two.
type worker struct {
	c       *scenario.Cell
	topic   scenario.Topic
	client  clients.Client
	load    *scenario.Load
	group   string
	members []string
	readers map[string]string // handle → the name it reads for: its own, or the group's

	commits sync.WaitGroup
	hush    context.CancelFunc // ends the commits
}

// begin starts everything.
func (w *worker) begin(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var err error
	if w.topic, err = w.c.Topic(ctx, partitions, nil); err != nil {
		return err
	}
	if w.client, err = w.c.StartUnderTest(ctx); err != nil {
		return err
	}
	if w.load, err = w.c.OpenSpread(ctx, w.client, "writer", w.topic, partitions); err != nil {
		return err
	}
	w.load.MostOpen = mostOpen
	r := rand.New(rand.NewPCG(w.c.Seed, 12))
	near, local := 1+r.IntN(cluster.Size), 1+r.IntN(cluster.Size)
	w.group, w.members, w.readers = w.topic.Name+"-group", []string{"member-1", "member-2"}, map[string]string{}
	byRack := w.c.FromFollower(w.topic, near)
	byRack.Partitions = []int32{0, 1, 2}
	atNode := byRack
	atNode.Rack, atNode.Bootstrap = "", []string{w.c.Cluster.Dial(cluster.LocalEdge(local))}
	inGroup := byRack
	inGroup.Partitions, inGroup.Group = nil, w.group
	for handle, o := range map[string]clients.ConsumerOptions{fmt.Sprintf("rack-%d", near): byRack, fmt.Sprintf("local-%d", local): atNode,
		w.members[0]: inGroup, w.members[1]: inGroup} {
		w.readers[handle] = handle
		if o.Group != "" {
			w.readers[handle] = w.group
		}
		if err := w.client.OpenConsumer(ctx, handle, o); err != nil {
			return err
		}
	}
	w.load.Start(perSecond)
	return nil
}

// goOn waits until everybody has gone on after a moment.
func (w *worker) goOn(ctx context.Context, since time.Time, when string) error {
	p := newProgress(since.UnixNano(), w.load.Handle, w.readers)
	ctx, cancel := context.WithDeadline(ctx, since.Add(goesOnWithin))
	defer cancel()
	if err := w.c.H.Wait(ctx, "progress", p.saw); err != nil {
		return fmt.Errorf("no progress: within %v %s: %s", goesOnWithin, when, p.missing())
	}
	return nil
}

// commit has the group commit again and again, until finish.
func (w *worker) commit(ctx context.Context) {
	ctx, w.hush = context.WithCancel(ctx)
	for _, m := range w.members {
		w.commits.Go(func() {
			for scenario.Hold(ctx, commitEvery) == nil {
				if err := w.client.Commit(ctx, m); err != nil {
					continue // its coordinator is away, or the group rebalances
				}
				// A member commits what it owns, which only the coordinator knows for sure.
				if told, err := committed(ctx, w.c.Cluster, w.group, w.topic.Name); err == nil {
					w.noteCommitted(m, told)
				}
			}
		})
	}
}

func (w *worker) noteCommitted(member string, offsets map[int32]int64) {
	for p, offset := range offsets {
		w.c.H.Append(history.Event{Kind: history.Committed, Handle: member, Topic: w.topic.Name, Partition: p, Offset: offset})
	}
}

// finish ends the writing, waits until every reader has been given everything and the group has committed it, ends the client, and
// copies every replica.
func (w *worker) finish(ctx context.Context) error {
	if err := bounded(ctx, w.load.Stop); err != nil {
		return fmt.Errorf("unanswered: records of the writer: %w", err)
	}
	if x := w.c.H.Tally(w.load.Handle); x.Failed > 0 {
		w.c.Fail(fmt.Errorf("failed: %d of %d records of an idempotent producer: %s", x.Failed, x.Sent, w.firstFailure()))
	}
	var ends [partitions]int64
	for p := range int32(partitions) {
		t := w.topic
		t.Partition = p
		end, err := w.c.End(ctx, t)
		if err != nil {
			return err
		}
		ends[p] = end
		for handle, name := range w.readers {
			if handle == name || handle == w.members[0] { // a group once
				w.c.ExpectAll(t, name, 0, end)
			}
		}
	}
	w.c.H.Logf("every record is answered")
	w.c.Fail(w.readAll(ctx, ends))
	w.c.H.Logf("every record was read")
	w.hush()
	w.commits.Wait()
	w.c.Fail(w.committedAll(ctx, ends))
	w.c.H.Logf("the group has committed everything")
	if err := bounded(ctx, w.client.Close); err != nil {
		w.c.Fail(fmt.Errorf("not closed: %w", err))
	}
	w.c.H.Logf("the client has ended")
	for p, end := range ends {
		t := w.topic
		t.Partition = int32(p)
		if _, err := w.c.CompareReplicas(ctx, t, 0, end); err != nil {
			return err
		}
	}
	return nil
}

// bounded gives do the time that clients have to go on.
func bounded(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, goesOnWithin)
	defer cancel()
	return do(ctx)
}

func (w *worker) firstFailure() string {
	for _, e := range w.c.H.Events() {
		if e.Kind == history.Failed {
			return fmt.Sprintf("record %d of partition %d: %s", e.N, e.Partition, e.Error)
		}
	}
	return ""
}

// readAll waits until every reader, and the group as a whole, has come to the end of each partition.
func (w *worker) readAll(ctx context.Context, ends [partitions]int64) error {
	given := map[string]*perPartition{}
	for _, name := range w.readers {
		given[name] = &perPartition{}
	}
	behind := func() (out string) {
		for name, next := range given {
			for p, end := range ends {
				if next[p] < end {
					out += fmt.Sprintf(" %s is at %d of %d in partition %d;", name, next[p], end, p)
				}
			}
		}
		return out
	}
	err := bounded(ctx, func(ctx context.Context) error {
		return w.c.H.Wait(ctx, "the end of every partition", func(e history.Event) bool {
			if next := given[w.readers[e.Handle]]; e.Kind == history.Read && next != nil {
				next[e.Partition] = max(next[e.Partition], e.Offset+1)
			}
			return behind() == ""
		})
	})
	if err != nil {
		return fmt.Errorf("unread: within %v after the last record:%s", goesOnWithin, behind())
	}
	return nil
}

// committedAll has the members commit until the group's offsets are the ends.
func (w *worker) committedAll(ctx context.Context, ends [partitions]int64) error {
	return await(ctx, goesOnWithin, func(ctx context.Context) error {
		for _, m := range w.members {
			if err := w.client.Commit(ctx, m); err != nil {
				return fmt.Errorf("not committed: %w", err)
			}
		}
		told, err := committed(ctx, w.c.Cluster, w.group, w.topic.Name)
		if err != nil {
			return fmt.Errorf("not committed: %w", err)
		}
		for p, end := range ends {
			if told[int32(p)] != end && end > 0 {
				return fmt.Errorf("not committed: offset %d of partition %d, where the log ends at %d", told[int32(p)], p, end)
			}
		}
		return nil
	})
}

// committed asks a group's coordinator for its offsets in a topic, by partition.
func committed(ctx context.Context, c *cluster.Cluster, group, topic string) (map[int32]int64, error) {
	var last error
	for _, n := range c.Members() {
		told, err := committedBy(ctx, c, n, group, topic)
		if err == nil {
			return told, nil
		}
		last = err
	}
	return nil, last
}

func committedBy(ctx context.Context, c *cluster.Cluster, node int, group, topic string) (map[int32]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := raw.Dial(ctx, c.Direct(node))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.GroupOffsets(ctx, group, topic, partitions)
}
