package scenario

import (
	"context"
	"fmt"
	"slices"
	"time"

	"lockstep/compat/drivers/protocol"
	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/records"
)

// Load is a producer that writes at a steady rate in the background.
type Load struct {
	Handle string
	// MostOpen bounds the records that wait for their fate. During a fault they must not fill the
	// memory. A client that was held up has to come to the end of them. Set it before Start.
	MostOpen int64

	c      *Cell
	client clients.Client
	topic  Topic
	spread int32            // how many partitions it writes to in turn; 0: the topic's own one only
	rs     []records.Record // sent round and round
	next   int64
	stop   chan struct{}
	done   chan error
}

// loadEvery is how often a load sends.
const loadEvery = 50 * time.Millisecond

// mostOpen is MostOpen unless a scenario says otherwise.
const mostOpen = 3000

// OpenLoad opens a producer for a load: Send and Start make it write.
func (c *Cell) OpenLoad(ctx context.Context, client clients.Client, handle string, t Topic) (*Load, error) {
	err := client.OpenProducer(ctx, handle, clients.ProducerOptions{Bootstrap: c.Cluster.Bootstrap(), Topic: t.Name, Codec: "none",
		Idempotent: slices.Contains(client.Info().Features, protocol.FeatureIdempotence), LingerMS: 5})
	if err != nil {
		return nil, err
	}
	l := &Load{Handle: handle, MostOpen: mostOpen, c: c, client: client, topic: t, stop: make(chan struct{}), done: make(chan error, 1)}
	base := c.now().UnixMilli()
	if c.Kind.Plain {
		l.rs = records.Plain(c.Seed, 20_000, base)
	} else {
		// Fewer than 100, so that none is near the size limit.
		l.rs = records.Nasty(c.Seed, 99, base, records.LimitsOf(client.Info().Features))
	}
	return l, nil
}

// OpenSpread is OpenLoad for a producer that writes to partitions 0 to spread-1 in turn. Its records depend on the cell's seed
// alone.
func (c *Cell) OpenSpread(ctx context.Context, client clients.Client, handle string, t Topic, spread int32) (*Load, error) {
	l, err := c.OpenLoad(ctx, client, handle, t)
	if err != nil {
		return nil, err
	}
	const fixed = 1_700_000_000_000 // ms since 1970
	l.spread, l.rs = spread, records.Nasty(c.Seed, len(l.rs), fixed, records.LimitsOf(client.Info().Features))
	return l, nil
}

// After has the load go on where another has ended: no record of the one equals one of the other.
func (l *Load) After(other *Load) { l.next = other.next }

// OpenKeyed is OpenLoad for a producer that overwrites and deletes the values of a few keys: see records.Keyed.
func (c *Cell) OpenKeyed(ctx context.Context, client clients.Client, handle string, t Topic, keys int) (*Load, error) {
	l, err := c.OpenLoad(ctx, client, handle, t)
	if err != nil {
		return nil, err
	}
	l.rs = records.Keyed(c.Seed, 20_000, keys, c.now().UnixMilli(), records.LimitsOf(client.Info().Features))
	return l, nil
}

// Send sends n records now and waits until the fate of each is known. Not while the load runs.
func (l *Load) Send(ctx context.Context, n int) error {
	if err := l.send(n); err != nil {
		return err
	}
	return l.client.Flush(ctx, l.Handle)
}

// Start makes the load write perSecond records a second until Stop.
func (l *Load) Start(perSecond int) {
	go func() { l.done <- l.run(perSecond) }()
}

func (l *Load) run(perSecond int) error {
	tick := time.NewTicker(max(loadEvery, time.Second/time.Duration(perSecond)))
	defer tick.Stop()
	start, due := time.Now(), 0
	for {
		select {
		case <-l.stop:
			return nil
		case <-tick.C:
		}
		// What came due while too much was open, or while the machine had no time for a second, is not sent later.
		n := int(time.Since(start).Seconds()*float64(perSecond)) - due
		due += n
		x := l.c.H.Tally(l.Handle)
		if n == 0 || x.Sent-x.Acked-x.Failed > l.MostOpen {
			continue
		}
		if err := l.send(min(n, perSecond)); err != nil {
			return err
		}
	}
}

func (l *Load) send(n int) error {
	if l.spread == 0 {
		return l.sendTo(l.topic.Partition, n)
	}
	for range n {
		if err := l.sendTo(int32(l.next%int64(l.spread)), 1); err != nil {
			return err
		}
	}
	return nil
}

func (l *Load) sendTo(partition int32, n int) error {
	batch := make([]records.Record, 0, n)
	first := l.next
	for range n {
		r := l.rs[l.next%int64(len(l.rs))]
		// Its number makes each record unlike all others, so that a second copy is told from another record.
		r.Timestamp += l.next
		batch = append(batch, r)
		l.next++
	}
	if err := l.client.Send(l.Handle, partition, first, batch); err != nil {
		return fmt.Errorf("%s: %w", l.Handle, err)
	}
	return nil
}

// Stop ends the sending and waits until the fate of every record is known.
func (l *Load) Stop(ctx context.Context) error {
	close(l.stop)
	if err := <-l.done; err != nil {
		return err
	}
	return l.client.Flush(ctx, l.Handle)
}

// AwaitAcks waits until n more records have been acknowledged than now.
func (l *Load) AwaitAcks(ctx context.Context, n int64) error {
	from := l.c.H.Tally(l.Handle).Acked
	return l.c.H.Until(ctx, fmt.Sprintf("%d more acknowledgements", n), l.Handle, func(x history.Tally) bool { return x.Acked >= from+n })
}

// AwaitReads waits until a reader has been given n more records than now.
func (c *Cell) AwaitReads(ctx context.Context, reader string, n int64) error {
	from := c.H.Tally(reader).Read
	return c.H.Until(ctx, fmt.Sprintf("%d more records", n), reader, func(x history.Tally) bool { return x.Read >= from+n })
}
