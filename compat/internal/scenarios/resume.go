package scenarios

import (
	"context"
	"fmt"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// How long a client may stand still because of a fault that leaves it another way.
const (
	// loudBound is for faults that a client is told of, by a connection that ends or by an answer.
	// It has to ask again, and to wait until the nodes have settled it between them. (Apache
	// Kafka's take 30 s to do without a follower that is silent.)
	loudBound = 45 * time.Second
	// silentBound is the longest time after which any of them gives up a connection that has fallen silent (60 s in librdkafka),
	// and some more.
	silentBound = 90 * time.Second
)

// step is a fault in a row of them, while each of which clients go on.
type step struct {
	name  string
	fault faults.Fault
	bound time.Duration // loudBound or silentBound
	// onlyHere tells readers that have no other way while it lasts.
	onlyHere func(*member) bool
}

// steps measures one fault after the other, each from where all clients read from the follower, and the leader is where it was.
func (p *groupRun) steps(ctx context.Context, steps ...step) error {
	for _, s := range steps {
		if err := p.backToFollower(ctx); err != nil {
			return err
		}
		if err := p.measure(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// backToFollower waits until the leader is where it was and all clients read from the follower. A
// leader keeps readers that came back empty-handed from a follower to itself for up to minutes. It
// tells them by their connections, so these are broken.
func (p *groupRun) backToFollower(ctx context.Context) error {
	if err := p.settle(ctx); err != nil {
		return err
	}
	if err := p.during(ctx, faults.Refused(p.cluster, cluster.ClientEdge(p.leader)), 0); err != nil {
		return err
	}
	return p.awaitOnFollower(ctx)
}

// measure injects a fault, waits until every client has found another way and gone a step forward
// on it. Then it notes for how long each stood still, and heals the fault. What readers have to get
// was sent after the fault bit. The standstill of readers that have no other way is measured from
// the healing.
func (p *groupRun) measure(ctx context.Context, s step) error {
	name, f, onlyHere := s.name, s.fault, s.onlyHere
	p.mustGoOn(f, s.bound)
	from := time.Now().UnixNano()
	if err := p.fault(ctx, f.Inject); err != nil {
		return err
	}
	p.each(func(m *member) error {
		ctx, cancel := context.WithTimeout(ctx, s.bound)
		defer cancel()
		if err := m.load.AwaitAcks(ctx, progress); err != nil {
			return fmt.Errorf("the writer does not go on after %s: %w", f.Name, err)
		}
		if onlyHere(m) {
			return nil
		}
		if err := m.readsOn(ctx); err != nil {
			return fmt.Errorf("the reader does not go on after %s: %w", f.Name, err)
		}
		return nil
	})
	healed := time.Now().UnixNano()
	for _, m := range p.members {
		if m.writer == m.client {
			m.note("writer: "+name, longestPause(m.c.H.Events(), m.load.Handle, history.Acked, from, healed))
		}
		if !onlyHere(m) {
			m.note("reader: "+name, longestPause(m.c.H.Events(), reader, history.Read, from, healed))
		}
	}
	if err := p.fault(ctx, f.Heal); err != nil {
		return err
	}
	p.each(func(m *member) error {
		ctx, cancel := context.WithTimeout(ctx, silentBound) // some clients are still waiting for the fault's silence to end
		defer cancel()
		if err := m.readsOn(ctx); err != nil {
			return fmt.Errorf("the reader does not go on after %s was healed: %w", f.Name, err)
		}
		if onlyHere(m) {
			m.note("reader, once healed: "+name, longestPause(m.c.H.Events(), reader, history.Read, healed, time.Now().UnixNano()))
		}
		return nil
	})
	return nil
}

// nobody is for faults past which every reader has another way.
func nobody(*member) bool { return false }

// local readers know no other address than the follower's.
func local(m *member) bool { return m.c.Kind.Local }

// readsOn waits until the reader has gone a step forward in what has not been acknowledged yet.
func (m *member) readsOn(ctx context.Context) error {
	next := m.c.H.Tally(m.load.Handle).Next
	return m.c.H.Until(ctx, "records written later", reader, func(x history.Tally) bool { return x.Next >= next+progress })
}

// note puts a standstill into the results and the history.
func (m *member) note(what string, pause time.Duration) {
	if m.c.Result.Resume == nil {
		m.c.Result.Resume = map[string]int64{}
	}
	m.c.Result.Resume[what] = pause.Milliseconds()
	m.c.H.Logf("stood still, %s: %d ms", what, pause.Milliseconds())
}

// longestPause is the longest time without an event of the handle that lay at least in part between
// two moments, in ns since 1970. What lies before from does not count.
func longestPause(events []history.Event, handle string, kind history.Kind, from, to int64) time.Duration {
	return pauseAt(events, handle, kind, from, to).d
}

// pauseAt is longestPause, and when that began.
func pauseAt(events []history.Event, handle string, kind history.Kind, from, to int64) (longest standstill) {
	last := from
	longer := func(end int64) {
		if d := time.Duration(end - last); d > longest.d {
			longest = standstill{d, last}
		}
	}
	for _, e := range events {
		if e.Handle != handle || e.Kind != kind || e.At <= last {
			continue
		}
		longer(min(e.At, to))
		last = e.At
		if e.At >= to {
			break
		}
	}
	longer(to)
	return longest
}

// awaitOnFollower waits until nobody reads from leaders any more: in a time in which every reader went a step forward they
// served nothing. Only then is a fault of the follower felt by all. Where nobody counts, the step forward has to do: what was
// committed since the leader is the leader it sends readers to followers for.
func (p *groupRun) awaitOnFollower(ctx context.Context) error {
	if !p.cluster.Features().Counters {
		p.read(ctx, resumeWithin, "on the way back to the follower")
		return nil
	}
	c := p.members[0].c
	start := time.Now()
	for {
		w, err := c.OpenWindow(ctx)
		if err != nil {
			return err
		}
		p.read(ctx, resumeWithin, "on the way back to the follower")
		served := c.ServedSince(ctx, w)
		if served.Leader == 0 && served.Follower > 0 {
			return nil
		}
		if time.Since(start) > 2*silentBound {
			return scenario.Unknownf("leaders served %d records to readers that were to read from followers, which served %d", served.Leader, served.Follower)
		}
	}
}
