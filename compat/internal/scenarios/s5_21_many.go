package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// 5.21: one consumer was told of one node only. From that it reads six partitions with leaders on
// all nodes, in answers that hold a part of what is there. Then the node no longer hears one of the
// leaders, so that some of the partitions lag. For that, nodes that would reach each other through
// the third are told not to.
//
// Must be seen:
//   - every partition has its turn in small answers
//   - those that do not lag go on as if nothing had happened
//   - those that lag are read from their leader (by readers of the local-read listener, who know no
//     other node, when the link is back)
func manyPartitions() *scenario.Scenario {
	return &scenario.Scenario{ID: "5.21", Title: "one consumer, six partitions: those that lag hold up no other", Limit: 5 * time.Minute, Faults: true,
		With: func(k clients.Kind) bool { return k.Acks }, RunAll: runManyPartitions} // tools read one partition
}

const (
	// backlog is how many records each partition has before the consumer comes.
	backlog = 200
	// smallAnswer is far less than they take, in bytes.
	smallAnswer = 16 << 10
	// lagsFor is how long the fault lasts: longer than a follower's lease, and than heldUp.
	lagsFor = 12 * time.Second
	// heldUp is the longest pause of a partition that does not lag, which is written to 20 times a second. Those that lag pause for
	// the lease, 3 s.
	heldUp = 2500 * time.Millisecond
)

// wide is a cell whose consumer reads many partitions.
type wide struct {
	*broad
	client clients.Client
}

func runManyPartitions(ctx context.Context, cells []*scenario.Cell) error {
	if cells[0].Cluster.Features().Relays {
		if err := cells[0].Cluster.Reconfigure(ctx, map[string]string{"LOCKSTEP_RELAY": "false"}); err != nil {
			return err
		}
	}
	third, err := cells[0].Cluster.Overseer(ctx)
	if err != nil {
		return err
	}
	// As in 1.6: whoever decides for all which nodes are alive still hears both.
	pair := cluster.Others(max(third, 1))
	p := &groupRun{cluster: cells[0].Cluster, follower: pair[0], leader: pair[1]}
	var all []*wide
	defer func() {
		for _, w := range all {
			w.abandon()
		}
	}()
	for _, c := range cells {
		w, err := spread(ctx, c, p.follower)
		c.Fail(err)
		if err == nil {
			all, p.members = append(all, w), append(p.members, &member{c: c})
		}
	}
	if len(all) == 0 {
		return errors.New("no client could begin")
	}
	for _, w := range all {
		w.start(20)
	}
	each := func(do func(*wide) error) {
		done := map[*wide]chan error{}
		for _, w := range all {
			done[w] = begin(func() error { return do(w) })
		}
		for w, err := range done {
			w.c.Fail(<-err)
		}
	}
	each(func(w *wide) error { return w.goOn(ctx, silentBound, "before anything happened", w.every()) })
	cut := faults.BlackHole(p.cluster, cluster.RaftEdge(p.leader, p.follower), cluster.RaftEdge(p.follower, p.leader))
	from := time.Now()
	if err := p.fault(ctx, cut.Inject); err != nil {
		return err
	}
	each(func(w *wide) error {
		if w.c.Kind.Local {
			return nil
		}
		return w.goOn(ctx, loudBound, fmt.Sprintf("while node %d does not hear their leader", p.follower), w.ledBy(p.leader))
	})
	if err := hold(ctx, time.Until(from.Add(lagsFor))); err != nil {
		return err
	}
	healed := time.Now()
	if err := p.fault(ctx, cut.Heal); err != nil {
		return err
	}
	each(func(w *wide) error {
		w.notHeldUp(ctx, p.leader, from, healed)
		if err := w.goOn(ctx, silentBound, "after everything was healed", w.every()); err != nil {
			return err
		}
		return w.finish(ctx, w.client, reader, reader)
	})
	return nil
}

// spread writes a backlog to each of six partitions, and has one consumer read them all.
func spread(ctx context.Context, c *scenario.Cell, from int) (*wide, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	b, err := openBroad(ctx, c)
	if err != nil {
		return nil, err
	}
	w := &wide{broad: b}
	o := c.FromFollower(w.topics[0], from)
	o.Bootstrap = []string{c.Cluster.Dial(c.FollowerEdge(from))}
	o.FetchMaxBytes = smallAnswer
	o.Partitions = w.every()
	for i, l := range w.loads {
		if err := l.Send(ctx, backlog); err != nil {
			return nil, err
		}
		if t := w.topics[i]; t.Leader != from && !c.Kind.Local {
			g := &clientRun{c: c, topic: t}
			if err := g.named(ctx, backlog, from, from, "before the consumer comes"); err != nil {
				return nil, c.UnlessMoved(ctx, t, err)
			}
		}
	}
	if w.client, err = c.StartUnderTest(ctx); err != nil {
		return nil, err
	}
	window, err := c.OpenWindow(ctx)
	if err != nil {
		return nil, err
	}
	if err := w.client.OpenConsumer(ctx, reader, o); err != nil {
		return nil, err
	}
	if err := w.reach(ctx, reader, "the backlog", w.every(), func(int32) int64 { return backlog }); err != nil {
		return nil, err
	}
	// Not all that others lead. kafka-python 3 asks the leader again for what a follower's answer
	// had no room for. The leader takes that for a reader who gets nothing there.
	return w, w.unlessMoved(ctx, c.AwaitServed(ctx, window, 1))
}

// ledBy are the partitions that a node led in the beginning.
func (w *wide) ledBy(node int) []int32 {
	return slices.DeleteFunc(w.every(), func(i int32) bool { return w.topics[i].Leader != node })
}

// goOn waits until the consumer is given, of each of some partitions, what has not been acknowledged yet.
func (w *wide) goOn(ctx context.Context, within time.Duration, when string, partitions []int32) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	acked := w.acked()
	return w.reach(ctx, reader, "records written later, "+when, partitions, func(i int32) int64 { return acked[i] + 10 })
}

// notHeldUp looks at the partitions that did not lag while those led by a node did. Who was reading
// those from the follower felt it. A client that returns to the leader with nothing, as there was
// no room in an answer, reads them there already.
func (w *wide) notHeldUp(ctx context.Context, lagging int, from, to time.Time) {
	events := w.c.H.Events()
	var felt time.Duration
	for _, i := range w.every() {
		its := slices.DeleteFunc(slices.Clone(events), func(e history.Event) bool { return e.Partition != i })
		pause := longestPause(its, reader, history.Read, from.UnixNano(), to.UnixNano()).Round(time.Millisecond)
		w.c.H.Logf("partition %d, led by node %d, stood still for %v at most", i, w.topics[i].Leader, pause)
		if w.topics[i].Leader == lagging {
			felt = max(felt, pause)
			continue
		}
		if pause <= heldUp {
			continue
		}
		who := "its reader"
		if longestPause(its, w.loads[i].Handle, history.Acked, from.UnixNano(), to.UnixNano()) > pause/2 {
			who = "its writer, and with it its reader,"
		}
		w.c.Fail(w.c.UnlessMoved(ctx, w.topics[i], scenario.Latef("partition %d did not lag, but %s stood still for %v while others did", i, who, pause)))
	}
	if felt < time.Second && !w.c.Kind.Returns {
		w.c.Fail(scenario.Unknownf("the partitions that lagged stood still for %v at most: they were not read from the follower", felt))
	}
}
