package main

import (
	"context"
	"errors"
	"fmt"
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

// groups has a group of 50 read a topic, and meanwhile thousands of groups with long names commit an offset. Most of these are refused.
func groups(ctx context.Context, c *nodes) (string, error) {
	const topic, each, members = "for-a-group", 20, 50
	const others, length = 4000, 30_000
	_, _, err := c.make(ctx, topic)
	if err != nil {
		return "", err
	}
	if err := c.fill(ctx, topic, every(), each, 500); err != nil {
		return "", err
	}
	all, ctx := errgroup.WithContext(ctx)
	var got atomic.Int64
	done := make(chan struct{})
	for range members {
		all.Go(func() error {
			cl, err := kgo.NewClient(kgo.SeedBrokers(c.addrs...), kgo.ConsumeTopics(topic), kgo.ConsumerGroup("readers"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
			if err != nil {
				return err
			}
			defer cl.Close()
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			go func() {
				defer cancel()
				select {
				case <-done:
				case <-ctx.Done():
				}
			}()
			for ctx.Err() == nil {
				n := int64(cl.PollFetches(ctx).NumRecords())
				if now := got.Add(n); now >= each*partitions && now-n < each*partitions {
					close(done)
				}
			}
			return nil
		})
	}
	var refused atomic.Int64
	all.Go(func() error {
		var commits errgroup.Group
		commits.SetLimit(16)
		for i := range others {
			commits.Go(func() error {
				req := kmsg.NewPtrOffsetCommitRequest()
				req.Group = fmt.Sprintf("%0*d", length, i)
				req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}}}}
				req.Generation = -1
				resp, err := req.RequestWith(ctx, c.client)
				if err == nil {
					err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
				}
				if errors.Is(err, kerr.InvalidCommitOffsetSize) {
					refused.Add(1)
					return nil
				}
				return err
			})
		}
		return commits.Wait()
	})
	if err := all.Wait(); err != nil {
		return "", err
	}
	return fmt.Sprintf("%d members; %d of %d other groups refused", members, refused.Load(), others), nil
}

// times has 50 clients ask for the offset of a time. For that the node has to look into a batch
// that unpacks to 12 MB.
func times(ctx context.Context, c *nodes) (string, error) {
	const topic, size, clients, rounds = "packed", 12_000_000, 50, 2
	addr, led, err := c.make(ctx, topic)
	if err != nil {
		return "", err
	}
	now := time.Now().UnixMilli()
	batch, err := raw.Build("snappy", []records.Record{{Value: make([]byte, size), Timestamp: now}})
	if err != nil {
		return "", err
	}
	conn, err := raw.Dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if _, err := conn.Append(ctx, topic, led[0], batch); err != nil {
		return "", err
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = 5, -1
	t := kmsg.NewListOffsetsRequestTopic()
	t.Topic = topic
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp, p.CurrentLeaderEpoch = led[0], now-1, -1
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	request := frame(req)
	err = together(ctx, clients, addr, func(l *link) error {
		for range rounds {
			if _, err := l.ask(request); err != nil {
				return err
			}
		}
		return nil
	})
	return fmt.Sprintf("%d clients, a batch of %d KB that unpacks to %d MB", clients, len(batch)>>10, size/1_000_000), err
}

// admin names as much as a node lets a request name. It begins with 8 MB, and asks for half as much
// until it is answered.
func admin(ctx context.Context, c *nodes) (string, error) {
	const clients = 2
	var notes []string
	for _, build := range []func(bytes int) kmsg.Request{metadata, configs, create, offsets} {
		size, answered := 7_900_000, false
		for ; !answered && size > 1<<16; size /= 2 {
			request := frame(build(size))
			answered = nil == together(ctx, clients, c.addrs[0], func(l *link) error {
				_, err := l.ask(request)
				return err
			})
			if ctx.Err() != nil {
				return "", fmt.Errorf("%s of %d bytes: %w", kmsg.NameForKey(build(0).Key()), size, context.Cause(ctx))
			}
		}
		if !answered {
			return "", fmt.Errorf("%s of %d bytes is not answered", kmsg.NameForKey(build(0).Key()), size)
		}
		notes = append(notes, fmt.Sprintf("%s %.1f MB", kmsg.NameForKey(build(0).Key()), 2*float64(size)/1e6))
	}
	return "answered: " + strings.Join(notes, ", "), nil
}

// shortName is the name of a topic that there is not.
func shortName(i int) string { return fmt.Sprintf("%06x", i) }

func metadata(bytes int) kmsg.Request {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 8
	for i := range bytes / 8 {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(shortName(i))
		req.Topics = append(req.Topics, t)
	}
	return req
}

func configs(bytes int) kmsg.Request {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 1
	for i := range bytes / 13 {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, shortName(i)
		req.Resources = append(req.Resources, r)
	}
	return req
}

// create creates nothing: there is no room for that many replicas.
func create(bytes int) kmsg.Request {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.ValidateOnly, req.TimeoutMillis = 4, true, 5000
	for i := range bytes / 22 {
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = shortName(i), 1, 99
		req.Topics = append(req.Topics, t)
	}
	return req
}

func offsets(bytes int) kmsg.Request {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = 5, -1
	t := kmsg.NewListOffsetsRequestTopic()
	t.Topic = "none"
	for i := range bytes / 16 {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp, p.CurrentLeaderEpoch = int32(i), -1, -1
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return req
}
