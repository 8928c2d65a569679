package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/records"
)

// oneEach has programs make a new idempotent producer for each message, as serverless functions and cron jobs do.
func oneEach(ctx context.Context, c *nodes) (string, error) {
	const topic, programs, rounds, together = "one-each", 20, 300, 50
	_, led, err := c.make(ctx, topic)
	if err != nil {
		return "", err
	}
	began := time.Now()
	var all errgroup.Group
	for i := range programs {
		all.Go(func() error {
			for done := 0; done < rounds; {
				n, err := c.newProducers(ctx, topic, led[i%len(led)], together, rounds-done)
				done += n
				if err != nil && !errors.Is(err, kerr.NotLeaderForPartition) { // else another node leads by now
					return err
				}
			}
			return nil
		})
	}
	err = all.Wait()
	return fmt.Sprintf("%d producers in %.1f s", programs*rounds*together, time.Since(began).Seconds()), err
}

// newProducers has a partition's leader take what new producers write, many times, and returns how often it did.
func (c *nodes) newProducers(ctx context.Context, topic string, partition int32, together, times int) (done int, err error) {
	leaders, err := c.leaders(ctx, topic)
	if err != nil {
		return 0, err
	}
	conn, err := raw.Dial(ctx, c.addrs[leaders[partition]-1])
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	for ; done < times; done++ {
		if err := newProducers(ctx, conn, topic, partition, together); err != nil {
			return done, err
		}
	}
	return done, nil
}

// newProducers makes producers, each of which writes one record.
func newProducers(ctx context.Context, conn *raw.Conn, topic string, partition int32, n int) error {
	ask, write := make([]kmsg.Request, n), make([]kmsg.Request, n)
	for i := range ask {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.Version, req.ProducerID, req.ProducerEpoch = 4, -1, -1
		ask[i] = req
	}
	given, err := conn.Pipeline(ctx, ask...)
	if err != nil {
		return err
	}
	for i, resp := range given {
		by := resp.(*kmsg.InitProducerIDResponse)
		if err := kerr.ErrorForCode(by.ErrorCode); err != nil {
			return fmt.Errorf("ask for a producer id: %w", err)
		}
		batch, err := raw.BuildAs(raw.Producer{ID: by.ProducerID, Epoch: by.ProducerEpoch}, "none", []records.Record{{Value: []byte("x"), Timestamp: time.Now().UnixMilli()}})
		if err != nil {
			return err
		}
		write[i] = produceBatch(topic, []int32{partition}, batch)
	}
	answers, err := conn.Pipeline(ctx, write...)
	if err != nil {
		return err
	}
	for _, resp := range answers {
		if err := kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); err != nil {
			return fmt.Errorf("a new producer writes: %w", err)
		}
	}
	return nil
}
