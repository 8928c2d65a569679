package scenarios

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// 3.2: a thousand records a second, all clients together, while the follower's links are slow. They
// take 10, 50 and 100 ms each way, to its clients and to its leader.
//
// Must be seen:
//   - how long after it was sent a record is read is not below the delay of the link, for any
//     client, and rises with it
//   - no client falls behind more and more
//   - every reader goes on all the time
//   - nothing is lost
//
// The fastest record of each delay is what counts, and of all clients for the rise: a busy machine
// makes records later, and none earlier. (The plan counts from the acknowledgement. Only the median
// of that has a bound, a wide one. A busy client in Python takes 10 ms and more to say that it has
// an acknowledgement. By then the record may be half way.)
func linkDelay() *scenario.Scenario {
	return together(faultScenario{id: "3.2", title: "lag against the delay of the link (10, 50, 100 ms) at 1000 records/s", limit: 5 * time.Minute,
		inAll: slowRate * 11 / 10, happen: slower})
}

const (
	// slowFor is how long each delay lasts.
	slowFor = 4 * time.Second
	// slowRate is how many records a second are written at least.
	slowRate = 1000
	// slowMedian and ten times the delay are how long after their acknowledgement half of all
	// records may come. With a way there and back for each batch, one after the other, they would
	// come later and later. (Counted from when they were sent, it would measure the writer. Apache
	// Kafka's has to wait for the slow follower, for 3 s at 100 ms.)
	slowMedian = time.Second
)

func slower(ctx context.Context, p *groupRun) error {
	edges := append(p.edges(), cluster.RaftEdge(p.leader, p.follower), cluster.RaftEdge(p.follower, p.leader))
	last := time.Duration(0)
	for _, delay := range []time.Duration{10 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond} {
		slow := faults.Latency(p.cluster, delay, edges...)
		if err := p.fault(ctx, slow.Inject); err != nil {
			return err
		}
		from := time.Now().UnixNano()
		p.read(ctx, resumeWithin, fmt.Sprintf("while links take %v longer", delay))
		if err := hold(ctx, slowFor); err != nil {
			return err
		}
		if rate := p.sentSince(from); rate < slowRate {
			return scenario.Unknownf("only %.0f records a second were written while links took %v longer", rate, delay)
		}
		first := time.Duration(math.MaxInt64)
		for _, m := range p.members {
			sent, acked := readDelays(m.c.H.Events(), m.load.Handle, from)
			if len(sent) < 100 {
				m.c.Fail(scenario.Unknownf("only %d records were read while links took %v longer", len(sent), delay))
				continue
			}
			fastest := sent[0]
			m.c.H.Logf("links slower by %v: of %d records the fastest was read %v after it was sent, the median %v; %v after its acknowledgement",
				delay, len(sent), tenths(fastest), tenths(middle(sent)), tenths(middle(acked)))
			if slowest := 10*delay + slowMedian; middle(acked) > slowest {
				m.c.Fail(scenario.Latef("half of all records were read more than %v after their acknowledgement, over links that take %v longer; expected at most %v",
					tenths(middle(acked)), delay, slowest))
			}
			if fastest < delay {
				m.c.Fail(fmt.Errorf("a record was read %v after it was sent, over links that take %v longer", fastest, delay))
			}
			first = min(first, fastest)
		}
		if first <= last {
			late := scenario.Latef("the first of all records was read %v after it was sent while links took %v longer, no later than with the delay before", first, delay)
			p.each(func(*member) error { return late })
		}
		last = first
		if err := p.fault(ctx, slow.Heal); err != nil {
			return err
		}
	}
	return nil
}

// readDelays are the times to the delivery of those of a writer's records that were sent since a
// moment, ascending. They count from when they were sent, and from when they were acknowledged.
func readDelays(events []history.Event, writer string, from int64) (sent, acked []time.Duration) {
	type times struct{ sent, acked int64 }
	byNumber, byOffset := map[int64]times{}, map[int64]times{}
	for _, e := range events {
		switch {
		case e.Handle != writer:
		case e.Kind == history.Sent && e.At >= from:
			byNumber[e.N] = times{sent: e.At}
		case e.Kind == history.Acked && byNumber[e.N].sent != 0:
			byOffset[e.Offset] = times{byNumber[e.N].sent, e.At}
		}
	}
	for _, e := range events {
		if at, ok := byOffset[e.Offset]; ok && e.Kind == history.Read && e.Handle == reader {
			sent, acked = append(sent, time.Duration(e.At-at.sent)), append(acked, time.Duration(e.At-at.acked))
		}
	}
	slices.Sort(sent)
	slices.Sort(acked)
	return sent, acked
}

func middle(sorted []time.Duration) time.Duration { return sorted[len(sorted)/2] }

func tenths(d time.Duration) time.Duration { return d.Round(time.Millisecond / 10) }

// sentSince is how many records a second all writers together have sent since a moment, ns since 1970.
func (p *groupRun) sentSince(from int64) float64 {
	sent := 0
	for _, m := range p.members {
		for _, e := range m.c.H.Events() {
			if e.Kind == history.Sent && e.Handle == m.load.Handle && e.At >= from {
				sent++
			}
		}
	}
	return float64(sent) / time.Since(time.Unix(0, from)).Seconds()
}
