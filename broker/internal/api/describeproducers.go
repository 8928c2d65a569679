package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/shard"
)

// DescribeProducers (key 61), version 0.
//
// Every replica of a partition lists the producers that it knows, and where their open transactions begin. Tools that look for hanging
// transactions on a node ask it about all its partitions. A follower first applies all that was committed when it was asked.
func init() {
	register(kmsg.NewPtrDescribeProducersRequest, 0, 0, "Lists the producers that a partition knows, with their open transactions.", needs{topic: toRead}, later((*API).describeProducers))
}

func (a *API) describeProducers(ctx context.Context, req *Request, body *kmsg.DescribeProducersRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.DescribeProducersResponse)
	sure := newConfirmations(a, ctx)
	defer sure.end()
	find := a.finder(ctx, req, kerr.NotLeaderForPartition)
	for _, t := range body.Topics {
		rt := kmsg.NewDescribeProducersResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewDescribeProducersResponseTopicPartition()
			rp.Partition = p
			producers, err := a.activeProducers(find, sure, req, t.Topic, p)
			rp.ErrorCode, rp.ErrorMessage, rp.ActiveProducers = a.code(req, err), message(err), producers
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

func (a *API) activeProducers(find *topicFinder, sure *confirmations, req *Request, topic string, p int32) (all []kmsg.DescribeProducersResponseTopicPartitionActiveProducer, err error) {
	t, err := find.named(topic)
	if err != nil {
		return nil, err
	}
	where, err := find.partition(t, p)
	if err != nil {
		return nil, err
	}
	if where.shard.Status().Role != shard.Leader && req.Listener != Local {
		if err := sure.of(where.shard); err != nil {
			return nil, fmt.Errorf("confirm the producers of %s-%d: %w", topic, p, err)
		}
	}
	for _, known := range where.log().ActiveProducers() {
		r := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		r.ProducerID, r.ProducerEpoch, r.LastSequence = known.ID, int32(known.Epoch), known.LastSequence
		r.LastTimestamp, r.CurrentTxnStartOffset = known.Clock, known.OpenSince
		r.CoordinatorEpoch = -1 // unknown: tools then abort with 0, which the coordinator ignores
		all = append(all, r)
	}
	return all, nil
}
