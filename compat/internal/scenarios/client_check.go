package scenarios

import (
	"context"
	"fmt"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/scenario"

	"github.com/twmb/franz-go/pkg/kerr"
)

// clientCheck is a cell whose topic holds an exact number of records, which its client has been given by one follower.
type clientCheck struct {
	c        *scenario.Cell
	topic    scenario.Topic
	follower int
	client   clients.Client
	writer   clients.Client // the client, unless it cannot tell the fate of its records
	load     *scenario.Load
	// What the client has read from the follower since the window: records [0, read).
	window scenario.Window
	read   int64
}

// clientWith makes a topic of n records that a client of the cell has written, or had written for it.
func clientWith(ctx context.Context, c *scenario.Cell, n int64) (*clientCheck, error) {
	t, err := c.Topic(ctx, 1, nil)
	if err != nil {
		return nil, err
	}
	x := &clientCheck{c: c, topic: t, follower: t.Followers[0]}
	if x.client, err = c.StartUnderTest(ctx); err != nil {
		return nil, err
	}
	x.writer = x.client
	if !c.Kind.Acks {
		if x.writer, err = c.Start(ctx, clients.Default(), "writer"); err != nil {
			return nil, err
		}
	}
	if x.load, err = c.OpenLoad(ctx, x.writer, "writer", t); err != nil {
		return nil, err
	}
	return x, x.send(ctx, n)
}

// clientThatRead is clientWith, and has the client read the records from a follower. The brokers'
// counters prove that, and so does finish once the client's connections have ended.
func clientThatRead(ctx context.Context, c *scenario.Cell, n int64) (*clientCheck, error) {
	x, err := clientWith(ctx, c, n)
	if err != nil {
		return nil, err
	}
	x.read = n
	x.window, err = readFrom(ctx, c, x.client, x.topic, x.follower, 0, n)
	return x, err
}

// send has n records written and acknowledged, and checks that the log ends where they end.
func (x *clientCheck) send(ctx context.Context, n int64) error {
	before := x.c.H.Tally(x.load.Handle)
	if err := x.load.Send(ctx, int(n)); err != nil {
		return err
	}
	after := x.c.H.Tally(x.load.Handle)
	if after.Acked-before.Acked != n || after.Next != after.Acked {
		return fmt.Errorf("%d of %d records were acknowledged, the highest at offset %d", after.Acked-before.Acked, n, after.Next-1)
	}
	return nil
}

// askFollower asks the follower past all proxies, over the ordinary or the local-read listener.
func (x *clientCheck) askFollower(ctx context.Context, local bool, offset int64) (*raw.Answer, []raw.Stored, error) {
	addr := x.c.Cluster.Direct(x.follower)
	session := "probe"
	if local {
		addr, session = x.c.Cluster.DirectLocal(x.follower), "probe-local"
	}
	return x.c.ProbeOnce(ctx, session, x.follower, addr, raw.Fetch{Topic: x.topic.Name, Partition: x.topic.Partition, Offset: offset,
		MaxWait: 200 * time.Millisecond, MinBytes: 1})
}

// holds checks that the follower gives out offsets 0 to n-1, under right CRCs, and has a high watermark of n.
func (x *clientCheck) holds(ctx context.Context, n int64) error {
	next := int64(0)
	for next < n {
		a, got, err := x.askFollower(ctx, false, next)
		switch {
		case err != nil:
			return err
		case a.Error != nil || a.HighWatermark != n || a.Preferred != -1 || len(got) == 0:
			return fmt.Errorf("node %d at offset %d: error %v, high watermark %d, preferred %d, %d records; expected records and high watermark %d",
				x.follower, next, a.Error, a.HighWatermark, a.Preferred, len(got), n)
		}
		for _, b := range a.Batches {
			if b.CRC != b.Computed {
				return fmt.Errorf("node %d: the batch at %d has CRC %08x, its bytes have %08x", x.follower, b.BaseOffset, b.CRC, b.Computed)
			}
		}
		for _, r := range got {
			if r.Offset != next {
				return fmt.Errorf("node %d: offset %d came where %d belongs", x.follower, r.Offset, next)
			}
			next++
		}
	}
	if next != n {
		return fmt.Errorf("node %d gave out %d records, not %d", x.follower, next, n)
	}
	return nil
}

// nothingAt checks that the follower, cut off, gives out nothing at offset n. Its answer is empty,
// with a high watermark of n. Once its lease has run out it sends readers to the leader it knew, or
// answers with an error that names none. The local-read listener's clients know no other node, and
// always get the first.
func (x *clientCheck) nothingAt(ctx context.Context, n int64) error {
	for _, local := range []bool{false, true} {
		if local && !x.c.Cluster.Features().LocalListener {
			continue
		}
		a, got, err := x.askFollower(ctx, local, n)
		if err != nil {
			return err
		}
		x.c.H.Logf("cut off, local %v, asked for offset %d: %d records, high watermark %d, error %v", local, n, len(got), a.HighWatermark, a.Error)
		leaseOver := !local && a.Error == kerr.NotLeaderForPartition && a.CurrentLeader.ID == -1
		sent := !local && a.Preferred == x.topic.Leader
		empty := a.Error == nil && a.HighWatermark == n && (a.Preferred == -1 || sent)
		if len(got) > 0 || len(a.Batches) > 0 || !empty && !leaseOver {
			return fmt.Errorf("node %d, cut off, local %v, offset %d: %d records, high watermark %d, error %v; expected none, and %d",
				x.follower, local, n, len(got), a.HighWatermark, a.Error, n)
		}
	}
	return nil
}

// behind waits until the leader tells how many records the follower lacks: one that was just elected has to find out.
func (x *clientCheck) behind(ctx context.Context, n int64) error {
	if !x.c.Cluster.Features().Replicas {
		return nil
	}
	const within = 5 * time.Second
	for start := time.Now(); ; {
		err := x.lag(ctx, n)
		if err == nil || time.Since(start) > within {
			return err
		}
		if err := hold(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

func (x *clientCheck) lag(ctx context.Context, n int64) error {
	s, err := x.c.Cluster.Status(ctx, x.topic.Leader)
	if err != nil {
		return err
	}
	for _, r := range s.Replicas {
		if r.Topic != x.topic.Name || r.Partition != x.topic.Partition {
			continue
		}
		for _, f := range r.Followers {
			if f.Node == x.follower && f.Records == n {
				return nil
			}
		}
		return fmt.Errorf("node %d is cut off and lacks %d records; its leader tells of its followers: %+v", x.follower, n, r.Followers)
	}
	return fmt.Errorf("node %d, the leader, does not tell of %s-%d", x.topic.Leader, x.topic.Name, x.topic.Partition)
}

// finish has the client read to the end within the bound of a client that nobody tells of a fault,
// and ends it. Then it shows that what it was to read from the follower came over that one's link,
// and compares all replicas.
func (x *clientCheck) finish(ctx context.Context, want int64) error {
	soon, cancel := context.WithTimeout(ctx, silentBound)
	defer cancel()
	end, err := x.c.ReadToEnd(soon, x.topic, 0, reader)
	if err != nil {
		return err
	}
	if end != want {
		return fmt.Errorf("the log ends at %d, not at %d", end, want)
	}
	if x.writer != x.client {
		x.c.Fail(x.writer.Close(ctx))
	}
	if err := x.client.Close(ctx); err != nil {
		return err
	}
	if err := x.cameFromFollower(ctx); err != nil {
		return x.c.UnlessMoved(ctx, x.topic, err)
	}
	_, err = x.c.CompareReplicas(ctx, x.topic, 0, end)
	return err
}

// cameFromFollower: toxiproxy has counted at least the bytes of the batches read on the follower's edge.
func (x *clientCheck) cameFromFollower(ctx context.Context) error {
	if !x.c.Cluster.Features().Traffic {
		return nil
	}
	stored, err := raw.FetchRange(ctx, x.c.Cluster.Direct(x.topic.Leader), x.topic.Name, x.topic.Partition, 0, x.read)
	if err != nil {
		return err
	}
	x.c.Result.ProxyBytesFollower, err = x.c.AwaitTraffic(ctx, x.window, map[cluster.Edge]int64{x.c.FollowerEdge(x.follower): stored.Bytes})
	if err != nil {
		return fmt.Errorf("the follower did not serve what was read: %w", err)
	}
	return nil
}
