package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// 8.2: a group reads six partitions that are written to all the time. Two members join, one is
// killed, and a third joins. The node that coordinates the group is killed (kill -9) and comes
// back. The second member leaves.
//
// Must be seen:
//   - after each of these the group settles, also while the coordinator is dead
//   - then one member and no other reads each partition, and the group takes commits
//   - who leaves is replaced long before its session would have ended
//   - nobody is given again what was committed
//   - in the end the members together were given every record
func groupMembers() *scenario.Scenario {
	return &scenario.Scenario{ID: "8.2", Title: "a group lives through joins, crashes, leaves and its coordinator's death", Limit: 6 * time.Minute, Faults: true,
		With: func(k clients.Kind) bool { return k.Acks }, RunAll: runGroupMembers} // tools cannot be told to commit
}

const (
	// shortSession is the shortest that Kafka allows: how long a member that was killed holds up its partitions.
	shortSession = 6 * time.Second
	// longSession is that of the member that leaves: only a group that hears of it goes on before replacedWithin is over.
	longSession    = 45 * time.Second
	replacedWithin = 20 * time.Second
	// settledFor is for how long every partition must have been read by one member.
	settledFor = 2 * time.Second
)

// crew is a cell whose consumers are one group, each in a process of its own.
type crew struct {
	*broad
	group   string
	members map[string]clients.Client // by handle: those that are in the group
}

func runGroupMembers(ctx context.Context, cells []*scenario.Cell) error {
	p := &groupRun{cluster: cells[0].Cluster}
	var all []*crew
	defer func() {
		for _, w := range all {
			w.abandon()
		}
	}()
	for _, c := range cells {
		w, err := muster(ctx, c)
		c.Fail(err)
		if err == nil {
			all, p.members = append(all, w), append(p.members, &member{c: c})
		}
	}
	if len(all) == 0 {
		return errors.New("no client could begin")
	}
	// Who has failed is left out of what follows.
	each := func(do func(*crew) error) {
		var wg sync.WaitGroup
		for _, w := range all {
			if !w.c.Failed() {
				wg.Go(func() { w.c.Fail(do(w)) })
			}
		}
		wg.Wait()
	}
	each(func(w *crew) error { return w.comeAndGo(ctx) })
	each(func(w *crew) error { return w.stillAt(ctx, startLeader) })
	kill := faults.Killed(p.cluster, startLeader)
	if err := p.fault(ctx, kill.Inject); err != nil {
		return err
	}
	each(func(w *crew) error { return w.settle(ctx, resumeWithin, "while its coordinator was dead") })
	if err := p.fault(ctx, kill.Heal); err != nil {
		return err
	}
	// Who leaves while the group goes back to its first coordinator may not be heard. Kafka asks to
	// say it again, and clients say it once.
	if err := p.cluster.WaitSettled(ctx); err != nil {
		return err
	}
	each(func(w *crew) error {
		if err := w.settle(ctx, resumeWithin, "after its coordinator came back"); err != nil {
			return err
		}
		if err := w.leave(ctx, "second"); err != nil {
			return err
		}
		return w.finish(ctx, w.members["third"], "third", w.group)
	})
	return nil
}

// muster has a topic written to, and finds a group for it that the node to be killed coordinates.
func muster(ctx context.Context, c *scenario.Cell) (*crew, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	b, err := openBroad(ctx, c)
	if err != nil {
		return nil, err
	}
	group, err := c.GroupAt(ctx, b.topics[0], startLeader)
	if err != nil {
		return nil, err
	}
	b.start(20)
	return &crew{broad: b, group: group, members: map[string]clients.Client{}}, nil
}

// comeAndGo is what happens while the coordinator lives.
func (w *crew) comeAndGo(ctx context.Context) error {
	if err := errors.Join(w.join(ctx, "first", shortSession), w.join(ctx, "second", longSession)); err != nil {
		return err
	}
	if err := w.settle(ctx, resumeWithin, "after two members had joined"); err != nil {
		return err
	}
	w.members["first"].Kill()
	delete(w.members, "first")
	// Sessions of the libraries' own length, 45 s in most, would not end in time.
	if err := w.settle(ctx, loudBound, "after a member was killed"); err != nil {
		return err
	}
	if err := w.join(ctx, "third", shortSession); err != nil {
		return err
	}
	return w.settle(ctx, resumeWithin, "after a third member had joined")
}

// stillAt makes sure that a node coordinates the group before it is killed.
func (w *crew) stillAt(ctx context.Context, node int) error {
	now, err := w.c.Coordinator(ctx, w.group)
	if err == nil && now != node {
		return scenario.Unknownf("the coordinator of group %s moved from node %d to node %d", w.group, node, now)
	}
	return err
}

// join starts a member, steered to the follower.
func (w *crew) join(ctx context.Context, handle string, session time.Duration) error {
	client, err := w.c.Start(ctx, w.c.Kind, handle)
	if err != nil {
		return err
	}
	w.c.Result.ClientVersion = client.Info().Version
	w.members[handle] = client
	o := w.c.FromFollower(w.topics[0], startFollower)
	o.Group, o.SessionTimeout = w.group, session
	return client.OpenConsumer(ctx, handle, o)
}

// leave has a member leave in an orderly way. The others take over at once.
func (w *crew) leave(ctx context.Context, handle string) error {
	client := w.members[handle]
	delete(w.members, handle)
	if err := client.CloseHandle(ctx, handle); err != nil {
		return err
	}
	if err := w.settle(ctx, replacedWithin, "after a member had left"); err != nil {
		return err
	}
	return client.Close(ctx)
}

// settle waits until the group has been settled for a while, and has taken every member's commit.
func (w *crew) settle(ctx context.Context, within time.Duration, when string) error {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	last := errors.New("there was no time for it")
	for {
		from, newer := len(w.c.H.Events()), w.acked()
		if err := hold(ctx, settledFor); err != nil {
			return fmt.Errorf("the group did not settle within %v %s: %w", within, when, last)
		}
		if last = w.commit(ctx, from, newer); last == nil {
			w.c.H.Logf("the group was settled %v %s", time.Since(begun).Round(time.Millisecond), when)
			return nil
		}
	}
}

// commit has every member commit, if the group has been settled since an event. From then on nobody
// may be given what was told before. What comes while the commit is on its way may be in it or not.
func (w *crew) commit(ctx context.Context, from int, newer []int64) error {
	var members []string
	for handle := range w.members {
		members = append(members, handle)
	}
	slices.Sort(members)
	told, err := shares(w.c.H.Events()[from:], members, newer)
	if err != nil {
		return err
	}
	for _, m := range members {
		if err := w.members[m].Commit(ctx, m); err != nil {
			return fmt.Errorf("%s could not commit: %w", m, err)
		}
	}
	// A member commits what it owns, which a rebalance may have changed in between.
	if _, err := shares(w.c.H.Events()[from:], members, newer); err != nil {
		return err
	}
	for i, s := range told {
		w.c.H.Append(history.Event{Kind: history.Committed, Handle: s.member, Topic: w.topics[0].Name, Partition: int32(i), Offset: s.next})
	}
	return nil
}
