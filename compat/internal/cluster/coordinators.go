package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"lockstep/compat/internal/raw"
)

// keptIn is the topic in which Kafka's coordinators keep transactions. Who leads a partition of it coordinates what is there.
const keptIn = "__transaction_state"

// MoveTransactions has a node hand over all that it coordinates of transactions, and returns what hands that back. It returns when
// the moves are under way. (Lockstep: every shard that it leads.)
func (c *Cluster) MoveTransactions(ctx context.Context, from, to int) (back func(context.Context) error, err error) {
	if !c.Features().Transfer {
		return nil, fmt.Errorf("move transactions from node %d to node %d: %w", from, to, ErrCannot)
	}
	move, led := c.Transfer, c.shardsLedBy
	if !c.Features().Replicas {
		led = c.transactionsLedBy
		move = func(ctx context.Context, partition, to int) error {
			return c.TransferPartition(ctx, keptIn, int32(partition), to)
		}
	}
	all, err := led(ctx, from)
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("node %d coordinates nothing", from)
	}
	for _, one := range all {
		err = errors.Join(err, move(ctx, one, to))
	}
	return func(ctx context.Context) error {
		already, err := led(ctx, from)
		for _, one := range all {
			if !slices.Contains(already, one) {
				err = errors.Join(err, move(ctx, one, from))
			}
		}
		return err
	}, err
}

// shardsLedBy are the shards that a node leads.
func (c *Cluster) shardsLedBy(ctx context.Context, node int) ([]int, error) {
	s, err := c.Status(ctx, node)
	if err != nil {
		return nil, err
	}
	var out []int
	for _, sh := range s.Shards {
		if sh.Role == "leader" {
			out = append(out, sh.Shard)
		}
	}
	return out, nil
}

// transactionsLedBy are the partitions of keptIn that a node leads.
func (c *Cluster) transactionsLedBy(ctx context.Context, node int) ([]int, error) {
	conn, err := raw.Dial(ctx, c.Direct(node))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	m, err := conn.MetadataAll(ctx)
	if err != nil {
		return nil, err
	}
	var out []int
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if *t.Topic == keptIn && int(p.Leader) == node {
				out = append(out, int(p.Partition))
			}
		}
	}
	return out, nil
}
