package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/records"
	"lockstep/compat/internal/scenario"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// lifeRecords is how many records a new client writes to each partition of a topic that was made again.
	lifeRecords = 20
	// adminWithin bounds one request to create or delete a topic, which may reach a node that is frozen or cut off.
	adminWithin = 3 * time.Second
	// firstByID is the version of Fetch from which on it names topics by their ids.
	firstByID = 13
	// foundWithin is how long after healing an acknowledged record may be missing from its topic: no client's pauses are in it.
	foundWithin = 10 * time.Second
)

// recreator deletes a topic and makes it again, under the same name, while faults run. Each life of
// the topic is a cell of its own. A new client writes to it, and what was acknowledged must then
// lie in the topic with this life's id.
type recreator struct {
	cluster *cluster.Cluster
	topic   string
	// open makes the cell of a life.
	open func(life int) (*scenario.Cell, error)
	// close is called when nothing more happens in a cell.
	close func(*scenario.Cell)
	kinds []clients.Kind // of the new clients, in turn
	seen  map[[16]byte]bool
}

// run goes on until healed is closed, and then finishes the life that it is in.
func (x *recreator) run(ctx context.Context, healed <-chan struct{}) error {
	x.seen = map[[16]byte]bool{}
	for life := 1; ; life++ {
		c, err := x.open(life)
		if err != nil {
			return err
		}
		if err := x.live(ctx, healed, c, x.kinds[(life-1)%len(x.kinds)]); err != nil {
			c.Fail(err)
			return nil
		}
		select {
		case <-healed:
			return nil
		default:
		}
		if err := patiently(ctx, healed, func(ctx context.Context) error { return x.delete(ctx) }); err != nil {
			c.Fail(fmt.Errorf("not deleted: topic %s: %w", x.topic, err))
			return nil
		}
		x.close(c)
	}
}

// patiently tries until it succeeds, or until so long after healing that everybody has to have gone on.
func patiently(ctx context.Context, healed <-chan struct{}, try func(context.Context) error) error {
	return until(ctx, healed, goesOnWithin, try)
}

// until tries until it succeeds, or for so long after healing.
func until(ctx context.Context, healed <-chan struct{}, within time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-healed:
			_ = scenario.Hold(ctx, within)
			cancel()
		case <-ctx.Done():
		}
	}()
	return await(ctx, longestRun*time.Second+goesOnWithin, try)
}

// live is one life of the topic, from its creation until all that was acknowledged has been found in it.
func (x *recreator) live(ctx context.Context, healed <-chan struct{}, c *scenario.Cell, k clients.Kind) error {
	if err := patiently(ctx, healed, x.create); err != nil {
		return fmt.Errorf("not created: topic %s: %w", x.topic, err)
	}
	acked, err := x.write(ctx, healed, c, k)
	if err != nil {
		return err
	}
	var id [16]byte
	err = patiently(ctx, healed, func(ctx context.Context) (err error) {
		id, err = x.newID(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("not created: %w", err)
	}
	x.seen[id] = true
	c.H.Logf("topic %s has the id %x", x.topic, id)
	c.Result.Records = x.readBack(ctx, healed, c, id, acked)
	return nil
}

// create asks one node after the other to make the topic.
func (x *recreator) create(ctx context.Context) error {
	return x.ask(ctx, func(ctx context.Context, conn *raw.Conn) error {
		return conn.CreateTopic(ctx, x.topic, partitions, map[string]string{"retention.ms": "-1"})
	})
}

func (x *recreator) delete(ctx context.Context) error {
	tried := false
	return x.ask(ctx, func(ctx context.Context, conn *raw.Conn) error {
		err := conn.DeleteTopics(ctx, x.topic)
		if tried && errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil // an earlier request did it, and its answer was lost
		}
		tried = true
		return err
	})
}

// ask asks one node after the other until one has done it.
func (x *recreator) ask(ctx context.Context, do func(context.Context, *raw.Conn) error) error {
	var last error
	for _, n := range x.cluster.Members() {
		last = x.askNode(ctx, n, do)
		if last == nil {
			return nil
		}
	}
	return last
}

func (x *recreator) askNode(ctx context.Context, node int, do func(context.Context, *raw.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, adminWithin)
	defer cancel()
	conn, err := raw.Dial(ctx, x.cluster.Direct(node))
	if err == nil {
		defer conn.Close()
		err = do(ctx, conn)
	}
	if err != nil {
		return fmt.Errorf("node %d: %w", node, err)
	}
	return nil
}

// newID finds a node that knows the topic under an id that it did not have before. Others may be
// cut off, and tell the old one.
func (x *recreator) newID(ctx context.Context) (id [16]byte, err error) {
	err = x.ask(ctx, func(ctx context.Context, conn *raw.Conn) error {
		now, err := conn.Leader(ctx, x.topic, 0)
		if now.TopicID == [16]byte{} {
			return errors.Join(fmt.Errorf("topic %s has no id", x.topic), err)
		}
		if x.seen[now.TopicID] {
			return fmt.Errorf("topic %s has the id that it had before it was deleted", x.topic)
		}
		id = now.TopicID
		return nil
	})
	return id, err
}

// write has new clients write until one has had records acknowledged in every partition. It returns the highest offset that was
// acknowledged in each.
func (x *recreator) write(ctx context.Context, healed <-chan struct{}, c *scenario.Cell, k clients.Kind) (top [partitions]int64, err error) {
	next := int64(0)
	return top, patiently(ctx, healed, func(ctx context.Context) error {
		handle := fmt.Sprintf("writer-%d", next/(partitions*lifeRecords))
		client, err := c.Start(ctx, k, handle)
		if err != nil {
			return err
		}
		defer client.Kill()
		o := clients.ProducerOptions{Bootstrap: x.cluster.Bootstrap(), Topic: x.topic, Codec: "none", Idempotent: true, LingerMS: 5}
		if err := client.OpenProducer(ctx, handle, o); err != nil {
			return err
		}
		rs := records.Plain(c.Seed+uint64(next), partitions*lifeRecords, 1_700_000_000_000)
		for i, r := range rs {
			if err := client.Send(handle, int32(i%partitions), next, []records.Record{r}); err != nil {
				return err
			}
			next++
		}
		if err := client.Flush(ctx, handle); err != nil {
			return fmt.Errorf("unanswered: records of a new client: %w", err)
		}
		top = [partitions]int64{-1, -1, -1}
		for _, e := range c.H.Events() {
			if e.Kind == history.Acked {
				top[e.Partition] = max(top[e.Partition], e.Offset)
			}
		}
		for p, offset := range top {
			if offset < 0 {
				return fmt.Errorf("refused: every record that a new client wrote to partition %d", p)
			}
		}
		return nil
	})
}

// readBack reads the topic by its id, from whichever node gives it, until all that was acknowledged has come or must have. The
// oracles say what is missing. It returns how many records came.
func (x *recreator) readBack(ctx context.Context, healed <-chan struct{}, c *scenario.Cell, id [16]byte, acked [partitions]int64) (records int64) {
	for p, top := range acked {
		session := fmt.Sprintf("reader-%d", p)
		next := int64(0)
		err := until(ctx, healed, foundWithin, func(ctx context.Context) error {
			for _, n := range x.cluster.Members() {
				err := x.askNode(ctx, n, func(ctx context.Context, conn *raw.Conn) error {
					f := raw.Fetch{Topic: x.topic, TopicID: id, Version: firstByID, Partition: int32(p), Offset: next, MaxWait: 100 * time.Millisecond, MinBytes: 1}
					_, got, err := c.Probe(ctx, session, n, conn, f)
					next += int64(len(got))
					return err
				})
				if err == nil && next > top {
					return nil
				}
			}
			return fmt.Errorf("the topic has no record at offset %d, and %d was acknowledged", next, top)
		})
		if err != nil {
			c.H.Logf("partition %d: %v", p, err)
		}
		records += next
		c.ExpectAll(scenario.Topic{Name: x.topic, Partition: int32(p)}, session, 0, next)
	}
	return records
}
