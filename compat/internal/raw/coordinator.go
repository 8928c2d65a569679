package raw

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Coordinator asks this broker which node coordinates a consumer group, whether or not there is one by that name.
func (c *Conn) Coordinator(ctx context.Context, group string) (int, error) {
	return c.coordinator(ctx, group, 0)
}

// TransactionCoordinator is the same for a transactional id.
func (c *Conn) TransactionCoordinator(ctx context.Context, id string) (int, error) {
	return c.coordinator(ctx, id, 1)
}

func (c *Conn) coordinator(ctx context.Context, of string, kind int8) (int, error) {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKey, req.CoordinatorType = of, kind
	r, err := c.Do(ctx, req, 3) // 4 asks for many at once
	if err != nil {
		return 0, err
	}
	resp := r.(*kmsg.FindCoordinatorResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return 0, fmt.Errorf("coordinator of %s: %w", of, err)
	}
	return int(resp.NodeID), nil
}

// TransactionState asks this broker, which must coordinate the transactional id and be ready to, what the id's transaction is doing.
func (c *Conn) TransactionState(ctx context.Context, id string) (string, error) {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{id}
	r, err := c.Do(ctx, req, 0)
	if err != nil {
		return "", err
	}
	all := r.(*kmsg.DescribeTransactionsResponse).TransactionStates
	if len(all) != 1 {
		return "", fmt.Errorf("transaction of %s: %d answers", id, len(all))
	}
	if err := kerr.ErrorForCode(all[0].ErrorCode); err != nil {
		return "", fmt.Errorf("transaction of %s: %w", id, err)
	}
	return all[0].State, nil
}

// GroupOffsets asks this broker for the offsets that a group has committed in the first partitions
// of a topic. Where the target insists on that, the broker must be the group's coordinator.
// Partitions without one are left out.
func (c *Conn) GroupOffsets(ctx context.Context, group, topic string, partitions int32) (map[int32]int64, error) {
	return c.groupOffsets(ctx, group, topic, partitions, false)
}

// StableGroupOffsets is GroupOffsets for who wants an error where a transaction may be about to change an offset.
func (c *Conn) StableGroupOffsets(ctx context.Context, group, topic string, partitions int32) (map[int32]int64, error) {
	return c.groupOffsets(ctx, group, topic, partitions, true)
}

func (c *Conn) groupOffsets(ctx context.Context, group, topic string, partitions int32, stable bool) (map[int32]int64, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = group, stable
	t := kmsg.NewOffsetFetchRequestTopic()
	t.Topic = topic
	for p := range partitions {
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	r, err := c.Do(ctx, req, 7) // 8 asks for many groups at once
	if err != nil {
		return nil, err
	}
	resp := r.(*kmsg.OffsetFetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, fmt.Errorf("offsets of group %s: %w", group, err)
	}
	out := map[int32]int64{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("offset of group %s in %s-%d: %w", group, topic, p.Partition, err)
			}
			if p.Offset >= 0 {
				out[p.Partition] = p.Offset
			}
		}
	}
	return out, nil
}
