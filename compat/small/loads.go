package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/records"
)

// load is something that clients do. run returns what is worth to be told, and an error if a client was not served as it should be.
type load struct {
	name string
	run  func(ctx context.Context, c *nodes) (note string, err error)
}

var loads = []load{
	{"consumers of small batches", consumers},
	{"fetches of 50 MB", largeFetches},
	{"Produce requests of 90 MB", tooLarge},
	{"Produce requests of 30 MB", large},
	{"waiting consumers", waiting},
	{"groups", groups},
	{"offsets by time", times},
	{"large admin requests", admin},
	{"a producer a message", oneEach},
}

const partitions = 100 // of a topic

// consumers has 50 consumers as franz-go makes them read batches of one record each, from the first to the last.
func consumers(ctx context.Context, c *nodes) (string, error) {
	const topic, each, readers = "small-batches", 400, 50
	if _, _, err := c.make(ctx, topic); err != nil {
		return "", err
	}
	if err := c.fill(ctx, topic, every(), each, 500); err != nil {
		return "", err
	}
	began := time.Now()
	all, ctx := errgroup.WithContext(ctx)
	for range readers {
		all.Go(func() error {
			cl, err := kgo.NewClient(kgo.SeedBrokers(c.addrs...), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
			if err != nil {
				return err
			}
			defer cl.Close()
			for got := 0; got < each*partitions; {
				f := cl.PollFetches(ctx)
				if ctx.Err() != nil {
					return fmt.Errorf("a consumer has %d records of %d: %w", got, each*partitions, context.Cause(ctx))
				}
				got += f.NumRecords()
			}
			return nil
		})
	}
	err := all.Wait()
	return fmt.Sprintf("%d consumers, %d records each in %.1f s", readers, each*partitions, time.Since(began).Seconds()), err
}

// make makes a topic, and returns the address of the node that leads most of its partitions, and these.
func (c *nodes) make(ctx context.Context, topic string) (addr string, led []int32, err error) {
	if err := c.create(ctx, topic, partitions); err != nil {
		return "", nil, err
	}
	leaders, err := c.leaders(ctx, topic)
	if err != nil {
		return "", nil, err
	}
	by := make([][]int32, size)
	for p, node := range leaders {
		by[node-1] = append(by[node-1], p)
	}
	for i := range by {
		if len(by[i]) > len(led) {
			addr, led = c.addrs[i], by[i]
		}
	}
	return addr, led, nil
}

// leaders returns which node leads each partition of a topic.
func (c *nodes) leaders(ctx context.Context, topic string) (map[int32]int, error) {
	for {
		req := kmsg.NewPtrMetadataRequest()
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &topic
		req.Topics = append(req.Topics, t)
		resp, err := req.RequestWith(ctx, c.client)
		if err != nil {
			return nil, err
		}
		leaders := map[int32]int{}
		for _, p := range resp.Topics[0].Partitions {
			if p.Leader > 0 {
				leaders[p.Partition] = int(p.Leader)
			}
		}
		if len(leaders) == partitions {
			return leaders, nil
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return nil, fmt.Errorf("%s has no leaders: %w", topic, context.Cause(ctx))
		}
	}
}

// every returns all partitions of a topic.
func every() (all []int32) {
	for p := range int32(partitions) {
		all = append(all, p)
	}
	return all
}

// fill writes records of size bytes to each of some partitions, in batches of one, or of few if they are large.
func (c *nodes) fill(ctx context.Context, topic string, to []int32, records, size int) error {
	batch := int32(max(1<<10, 2*size))
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(batch), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer cl.Close()
	value, failed := make([]byte, size), atomic.Pointer[error]{}
	for range records {
		for _, p := range to {
			cl.Produce(ctx, &kgo.Record{Topic: topic, Partition: p, Value: value}, func(_ *kgo.Record, err error) {
				if err != nil {
					failed.Store(&err)
				}
			})
		}
	}
	if err := cl.Flush(ctx); err != nil {
		return fmt.Errorf("write to %s: %w", topic, context.Cause(ctx))
	}
	if err := failed.Load(); err != nil {
		return fmt.Errorf("write to %s: %w", topic, *err)
	}
	return nil
}

// fetch is a consumer's question for some partitions, from their first record on.
func fetch(topic string, led []int32, most int32, wait time.Duration) []byte {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.SessionEpoch = 11, -1, -1
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, most, int32(wait.Milliseconds())
	t := kmsg.NewFetchRequestTopic()
	t.Topic = topic
	for _, p := range led {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.PartitionMaxBytes, part.CurrentLeaderEpoch = p, most, -1
		t.Partitions = append(t.Partitions, part)
	}
	req.Topics = append(req.Topics, t)
	return frame(req)
}

// largeFetches asks one node for 50 MB at once over 200 connections. Every tenth client reads its answer; the others read none of it until these are done.
func largeFetches(ctx context.Context, c *nodes) (string, error) {
	const topic, asked, clients = "large-answers", 50 << 20, 200
	const each = 20 // records of 100 KB
	addr, led, err := c.make(ctx, topic)
	if err != nil {
		return "", err
	}
	if err := c.fill(ctx, topic, led, each, 100_000); err != nil {
		return "", err
	}
	request := fetch(topic, led, asked, 0)
	var links []*link
	for range clients {
		l, err := dial(ctx, addr)
		if err != nil {
			return "", err
		}
		defer l.Close()
		if _, err := l.Write(request); err != nil {
			return "", err
		}
		links = append(links, l)
	}
	var bytes atomic.Int64
	var all errgroup.Group
	for i := 0; i < clients; i += 10 {
		all.Go(func() error {
			_, size, err := links[i].answer()
			bytes.Add(int64(size))
			return err
		})
	}
	err = all.Wait()
	return fmt.Sprintf("%d clients, of which a tenth took %d MB", clients, bytes.Load()>>20), err
}

// produce is a request with a record of size bytes for each of some partitions.
func produce(topic string, to []int32, size int) (*kmsg.ProduceRequest, error) {
	batch, err := raw.Build("none", []records.Record{{Value: make([]byte, size), Timestamp: time.Now().UnixMilli()}})
	if err != nil {
		return nil, err
	}
	return produceBatch(topic, to, batch), nil
}

// produceBatch is a request with the same batch for each of some partitions.
func produceBatch(topic string, to []int32, batch []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = 8, -1, int32(loadTime.Milliseconds())
	t := kmsg.NewProduceRequestTopic()
	t.Topic = topic
	for _, p := range to {
		part := kmsg.NewProduceRequestTopicPartition()
		part.Partition, part.Records = p, batch
		t.Partitions = append(t.Partitions, part)
	}
	req.Topics = append(req.Topics, t)
	return req
}

// tooLarge sends 20 Produce requests of 90 MB, which a node with so little memory does not take. It has to say so in its log.
func tooLarge(ctx context.Context, c *nodes) (string, error) {
	const size, clients = 90 << 20, 20
	request := make([]byte, 4+size) // its first bytes are all that is looked at: a Produce
	binary.BigEndian.PutUint32(request, size)
	began := time.Now()
	err := together(ctx, clients, c.addrs[0], func(l *link) error {
		if _, err := l.ask(request); err == nil || ctx.Err() != nil {
			return fmt.Errorf("the connection was not closed (%v)", err)
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	took := time.Since(began)
	for _, line := range strings.Split(c.log(0), "\n") {
		if strings.Contains(line, "max-request-bytes") && strings.Contains(line, strconv.Itoa(size)) {
			return fmt.Sprintf("%d refused in %.2f s", clients, took.Seconds()), nil
		}
	}
	return "", errors.New("no line in the log says which setting refuses requests of that size")
}

// large sends Produce requests that a node takes, and that have no room beside each other.
func large(ctx context.Context, c *nodes) (string, error) {
	const topic, clients, most, size = "large-requests", 8, 30, 1_000_000
	addr, led, err := c.make(ctx, topic)
	if err != nil {
		return "", err
	}
	req, err := produce(topic, led[:min(most, len(led))], size)
	if err != nil {
		return "", err
	}
	request := frame(req)
	err = together(ctx, clients, addr, func(l *link) error {
		if _, err := l.Write(request); err != nil {
			return err
		}
		body, _, err := l.answer()
		if err != nil {
			return err
		}
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		if err := resp.ReadFrom(body[4:]); err != nil {
			return err
		}
		for _, p := range resp.Topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil && err != kerr.NotLeaderForPartition { // on a busy machine another node may lead by now
				return fmt.Errorf("partition %d: %w", p.Partition, err)
			}
		}
		return nil
	})
	return fmt.Sprintf("%d clients, %d MB each", clients, len(request)>>20), err
}

// waiting has 3,000 consumers wait for records that do not come. Meanwhile the nodes serve others.
func waiting(ctx context.Context, c *nodes) (string, error) {
	const topic, clients, watched, wait = "empty", 3000, 20, 5 * time.Second
	addr, led, err := c.make(ctx, topic)
	if err != nil {
		return "", err
	}
	led = led[:min(len(led), watched)]
	request := fetch(topic, led, 50<<20, wait)
	var all errgroup.Group
	for range clients {
		l, err := dial(ctx, addr)
		if err != nil {
			return "", err
		}
		defer l.Close()
		all.Go(func() error {
			_, err := l.ask(request)
			return err
		})
	}
	if err := c.serves(ctx); err != nil {
		return "", fmt.Errorf("while they wait: %w", err)
	}
	return fmt.Sprintf("%d consumers of %d partitions", clients, len(led)), all.Wait()
}
