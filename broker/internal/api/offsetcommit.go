package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/group"
)

// OffsetCommit (key 8), versions 2 to 9.
//
// It is answered once the offsets are replicated. Members commit with their member id and
// generation; clients that manage their partitions themselves with generation -1, while the group
// has no members. A partition that does not exist, or whose metadata is too long, has an error of
// its own. It is COORDINATOR_LOAD_IN_PROGRESS where a node that was just started may have to hear
// of the partition yet. The others share one.
//
// Versions 2 to 4 carry a retention time, which is ignored, as by Apache Kafka since 2.1. 6 brings
// leader epochs, and 7 static members. 9 brings GROUP_ID_NOT_FOUND for members of an unknown group
// (before, ILLEGAL_GENERATION).
func init() {
	register(kmsg.NewPtrOffsetCommitRequest, 2, 9, "Stores how far a group has come.", needs{group: toRead, topic: toRead}, later((*API).offsetCommit))
}

func (a *API) offsetCommit(ctx context.Context, req *Request, body *kmsg.OffsetCommitRequest) kmsg.Response {
	last, cancel := lastWords(ctx)
	defer cancel()
	answer, err := a.elsewhere(last, req, body.Group, body)
	if answer != nil {
		return answer
	}
	r := group.CommitRequest{Group: body.Group, MemberID: body.MemberID, InstanceID: body.InstanceID, Generation: body.Generation, Arrived: req.Arrived}
	resp := body.ResponseKind().(*kmsg.OffsetCommitResponse)
	resp.Topics = a.commitOffsets(ctx, req, body.Topics, func(offsets map[group.TopicPartition]group.Offset) error {
		if err != nil {
			return err
		}
		r.Offsets = offsets
		err := a.coordinator(body.Group).Commit(ctx, r)
		if body.Version < 9 && errors.Is(err, kerr.GroupIDNotFound) {
			err = fmt.Errorf("%w: %w", kerr.IllegalGeneration, err) // they know no other
		}
		return err
	})
	return resp
}

// commitOffsets has the offsets of a request stored that can be, and answers for each partition. An error of store is everybody's.
func (a *API) commitOffsets(ctx context.Context, req *Request, topics []kmsg.OffsetCommitRequestTopic, store func(map[group.TopicPartition]group.Offset) error) []kmsg.OffsetCommitResponseTopic {
	offsets, refused := map[group.TopicPartition]group.Offset{}, map[group.TopicPartition]error{}
	find := a.finder(ctx, req, kerr.CoordinatorLoadInProgress)
	for _, t := range topics {
		for _, p := range t.Partitions {
			tp := group.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			o, err := offsetToCommit(find, tp, p)
			if err != nil {
				refused[tp] = err
				continue
			}
			offsets[tp] = o
		}
	}
	err := store(offsets)
	var answers []kmsg.OffsetCommitResponseTopic
	for _, t := range topics {
		rt := kmsg.NewOffsetCommitResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetCommitResponseTopicPartition()
			rp.Partition = p.Partition
			rp.ErrorCode = a.code(req, firstError(err, refused[group.TopicPartition{Topic: t.Topic, Partition: p.Partition}]))
			rt.Partitions = append(rt.Partitions, rp)
		}
		answers = append(answers, rt)
	}
	return answers
}

func offsetToCommit(find *topicFinder, tp group.TopicPartition, p kmsg.OffsetCommitRequestTopicPartition) (group.Offset, error) {
	t, err := find.toWrite(tp.Topic)
	if err != nil {
		return group.Offset{}, err
	}
	if _, err := find.partition(t, tp.Partition); err != nil {
		return group.Offset{}, err
	}
	o := group.Offset{Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, TopicID: t.ID}
	if p.Metadata != nil {
		o.Metadata = *p.Metadata
	}
	if len(o.Metadata) > group.MaxOffsetMetadata {
		return o, fmt.Errorf("metadata of %d bytes with an offset, at most %d are kept: %w", len(o.Metadata), group.MaxOffsetMetadata, kerr.OffsetMetadataTooLarge)
	}
	return o, nil
}
