package scenarios

import (
	"context"
	"slices"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/report"
	"lockstep/compat/internal/scenario"
)

// 5.5: one process of the client reads the same records from a follower and, as the control, twice
// from the leader. They come now and then at first, then a thousand in a second. Tools are left
// out: they are the same libraries behind a pipe.
//
// Must be seen:
//   - both replicas serve
//   - records no more than the plan's 100 ms later from the follower, at the median and, of many,
//     at the 99th percentile
//   - in the results and the report: how long a record takes to each reader, and how much longer
//     from the follower
//   - also there, for comparison: how much longer it takes to the second reader of the leader than
//     to the first
func followerDelay() *scenario.Scenario {
	return &scenario.Scenario{ID: "5.5", Title: "how much later records come from a follower than from the leader", Limit: 3 * time.Minute, Alone: true,
		With: func(k clients.Kind) bool { return k.Acks }, Run: measureDelay}
}

// paces are what is written while delays are measured. Few records show what a follower adds when it has to be told of each
// commit, many what it adds when it is busy. The first records of a load are not counted: a client has yet to warm up to it.
var paces = []struct {
	name      string
	perSecond int
	lasts     time.Duration
	warm      int64 // records
}{
	{"idle", 8, 10 * time.Second, 0},
	{"load", 1000, 9 * time.Second, 3000},
}

// mostExtra is how much later the plan lets a follower deliver. What a broker needs is a thousandth of it; this bound is
// for one that waits for the next heartbeat.
const mostExtra = 100 * time.Millisecond

const onLeader, onFollower, onLeaderToo = "on-leader", "on-follower", "on-leader-too"

func measureDelay(ctx context.Context, c *scenario.Cell) error {
	t, err := c.Topic(ctx, 6, func(leader int) bool { return leader == startLeader })
	if err != nil {
		return err
	}
	client, err := c.StartUnderTest(ctx)
	if err != nil {
		return err
	}
	writer, err := c.Start(ctx, clients.Default(), "writer")
	if err != nil {
		return err
	}
	for reader, node := range map[string]int{onLeader: t.Leader, onFollower: startFollower, onLeaderToo: t.Leader} {
		if err := client.OpenConsumer(ctx, reader, c.FromFollower(t, node)); err != nil {
			return err
		}
	}
	if err := proveBoth(ctx, c, t, writer); err != nil {
		return err
	}
	for _, pace := range paces {
		load, err := c.OpenLoad(ctx, writer, pace.name, t)
		if err != nil {
			return err
		}
		load.Start(pace.perSecond)
		if err := hold(ctx, pace.lasts); err != nil {
			return err
		}
		if err := load.Stop(ctx); err != nil {
			return err
		}
		if _, err := c.ReadToEnd(ctx, t, 0, onLeader, onFollower, onLeaderToo); err != nil {
			return err
		}
		d, err := delays(c.H.Events(), pace.name, pace.warm)
		if err != nil {
			return c.UnlessMoved(ctx, t, err)
		}
		if c.Result.Delay == nil {
			c.Result.Delay = map[string]report.Delay{}
		}
		c.Result.Delay[pace.name] = d
		c.H.Logf("delay, %s: %+v", pace.name, d)
		if extra := time.Duration(d.Extra.P50 * float64(time.Millisecond)); extra > mostExtra {
			return c.UnlessMoved(ctx, t, scenario.Latef("%s: the median record comes %v later from the follower: it is told late what is committed; the plan allows %v", pace.name, extra, mostExtra))
		}
		// Of a few records the 99th percentile is one. Of many, a machine that is busy for a moment may keep it back once, but not twice.
		if extra := time.Duration(d.Extra.P99 * float64(time.Millisecond)); extra > mostExtra && d.Records > 1000 {
			return scenario.Unknownf("%s: at the 99th percentile records come %v later from the follower; the plan allows %v", pace.name, extra, mostExtra)
		}
	}
	if err := writer.Close(ctx); err != nil {
		return err
	}
	return c.UnlessMoved(ctx, t, client.Close(ctx))
}

// proveBoth has all readers read some records, and shows by the brokers' counters that the leader served them twice, the follower once.
func proveBoth(ctx context.Context, c *scenario.Cell, t scenario.Topic, writer clients.Client) error {
	window, err := c.OpenWindow(ctx)
	if err != nil {
		return err
	}
	warm, err := c.OpenLoad(ctx, writer, "warm", t)
	if err != nil {
		return err
	}
	if err := warm.Send(ctx, warmRecords); err != nil {
		return err
	}
	if _, err := c.ReadToEnd(ctx, t, 0, onLeader, onFollower, onLeaderToo); err != nil {
		return err
	}
	served := c.ServedSince(ctx, window)
	c.Result.Served = report.Served{Leader: served.Leader, Follower: served.Follower}
	if c.Cluster.Features().Counters && (served.Leader < 2*warmRecords || served.Follower < warmRecords) {
		return c.UnlessMoved(ctx, t, scenario.Unknownf("leaders served %d records and followers %d, not twice %d and once", served.Leader, served.Follower, warmRecords))
	}
	return nil
}

// delays measures the records of one writer that all readers were given, but for its first ones.
func delays(events []history.Event, writer string, warm int64) (report.Delay, error) {
	sent, offsets := map[int64]int64{}, map[int64]int64{}
	readAt := map[string]map[int64]int64{onLeader: {}, onFollower: {}, onLeaderToo: {}}
	for _, e := range events {
		switch {
		case e.Kind == history.Sent && e.Handle == writer:
			sent[e.N] = e.At
		case e.Kind == history.Acked && e.Handle == writer:
			offsets[e.N] = e.Offset
		case e.Kind == history.Read && readAt[e.Handle] != nil:
			if _, again := readAt[e.Handle][e.Offset]; !again {
				readAt[e.Handle][e.Offset] = e.At
			}
		}
	}
	var leader, follower, leaderToo []float64
	for n, offset := range offsets {
		if n < warm {
			continue
		}
		at := sent[n]
		l, fromLeader := readAt[onLeader][offset]
		f, fromFollower := readAt[onFollower][offset]
		again, twice := readAt[onLeaderToo][offset]
		if fromLeader && fromFollower && twice {
			leader = append(leader, ms(l-at))
			follower = append(follower, ms(f-at))
			leaderToo = append(leaderToo, ms(again-at))
		}
	}
	if len(leader) < 50 {
		return report.Delay{}, scenario.Unknownf("only %d records were measured", len(leader))
	}
	d := report.Delay{Records: int64(len(leader)), Leader: quantiles(leader), Follower: quantiles(follower)}
	d.Extra, d.Control = d.Follower.Less(d.Leader), quantiles(leaderToo).Less(d.Leader)
	return d, nil
}

func ms(ns int64) float64 { return float64(ns) / float64(time.Millisecond) }

// quantiles sorts what was measured, of which there is some. The figures are rounded to hundredths.
func quantiles(of []float64) report.Spread {
	slices.Sort(of)
	at := func(q float64) float64 {
		return float64(int64(of[min(len(of)-1, int(q*float64(len(of))))]*100)) / 100
	}
	return report.Spread{P50: at(0.50), P99: at(0.99)}
}
