package api

import (
	"context"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/shard"
)

// OffsetForLeaderEpoch (key 23), versions 2 to 4.
//
// After a change of leader, a consumer asks where the epoch ended that its last record was of. So
// it learns whether that record is still in the log (KIP-320). The leader answers with the largest
// epoch not above it and the offset after that epoch's last record; followers as in ListOffsets. A
// leader that has not applied everything of earlier epochs would take records for lost that it is
// about to apply: OFFSET_NOT_AVAILABLE, until it has. So would one that was succeeded and does not
// know yet, or that has not applied what a follower has shown. So the answer is what the shard's
// read index covers.
//
// Consumers keep the epoch of the last record that they were given. They pass over markers and aborted records, which may be of
// a later epoch, and would take themselves to be beyond the end of theirs. So that end is the next record that readers get.
//
// On the local-read listener, an epoch that has not ended in this replica's log has no end yet. The
// answer is then the largest offset there is: what a consumer has read elsewhere and this replica
// lacks is not gone.
//
// Version 3 brings a replica id, 4 is flexible.
func init() {
	register(kmsg.NewPtrOffsetForLeaderEpochRequest, 2, 4, "Tells where a leader epoch ends, so that clients notice lost records.", needs{topic: toDescribe}, later((*API).offsetForLeaderEpoch))
}

func (a *API) offsetForLeaderEpoch(ctx context.Context, req *Request, body *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	sure := newConfirmations(a, ctx)
	defer sure.end()
	find := a.finder(ctx, req, kerr.NotLeaderForPartition)
	for _, t := range body.Topics {
		rt := kmsg.NewOffsetForLeaderEpochResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			rp.Partition = p.Partition
			epoch, end, err := a.epochEnd(find, sure, req, t.Topic, p)
			rp.LeaderEpoch, rp.EndOffset, rp.ErrorCode = epoch, end, a.code(req, err)
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

func (a *API) epochEnd(find *topicFinder, sure *confirmations, req *Request, topic string, p kmsg.OffsetForLeaderEpochRequestTopicPartition) (epoch int32, end int64, err error) {
	where, err := a.leading(find, req, topic, p.Partition, p.CurrentLeaderEpoch)
	if err != nil || p.LeaderEpoch < 0 {
		return -1, -1, err
	}
	if req.Listener == Local {
		if newest, _ := latest(where); p.LeaderEpoch >= newest {
			return p.LeaderEpoch, math.MaxInt64, nil
		}
	} else {
		if st := where.shard.Status(); st.Role != shard.Leader || !st.Ready {
			return -1, -1, notAvailable(req)
		}
		if err := sure.of(where.shard); err != nil {
			return -1, -1, fmt.Errorf("confirm where an epoch ended: %w", err)
		}
	}
	epoch, end = where.epochEnd(p.LeaderEpoch)
	if mutant.Is(mutant.EpochsNeverEnd) {
		return p.LeaderEpoch, where.log().HighWatermark(), nil
	}
	if end, err = where.log().FirstVisible(end); err != nil {
		return -1, -1, fmt.Errorf("find what comes after an epoch: %w", err)
	}
	return epoch, end, nil
}
