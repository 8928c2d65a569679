package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/group"
	"lockstep/broker/internal/transaction"
)

// TxnOffsetCommit (key 28), versions 0 to 5.
//
// The group's coordinator stores offsets that count once the producer's transaction is committed. Version 2 brings leader epochs; 3
// is flexible, and brings the member that commits, so that one whom a rebalance has replaced is refused (KIP-447). Version 4 knows
// TRANSACTION_ABORTABLE. With version 5 the group takes part without having been named before.
func init() {
	register(kmsg.NewPtrTxnOffsetCommitRequest, 0, 5, "Stores how far a group has come, once the producer's transaction is committed.", needs{group: toRead, topic: toRead, transaction: toWrite}, later((*API).txnOffsetCommit))
}

func (a *API) txnOffsetCommit(ctx context.Context, req *Request, body *kmsg.TxnOffsetCommitRequest) kmsg.Response {
	answer, err := a.elsewhere(ctx, req, body.Group, body)
	if answer != nil {
		return answer
	}
	if err == nil {
		err = a.may(req, toWrite, kmsg.ACLResourceTypeTransactionalId, body.TransactionalID)
	}
	if err == nil {
		err = a.transactional()
	}
	r := group.CommitRequest{Group: body.Group, Generation: -1, Arrived: req.Arrived}
	if body.Version >= 3 {
		r.MemberID, r.InstanceID, r.Generation = body.MemberID, body.InstanceID, body.Generation
	}
	answers := a.commitOffsets(ctx, req, plainCommits(body.Topics), func(offsets map[group.TopicPartition]group.Offset) error {
		if err != nil {
			return err
		}
		r.Offsets = offsets
		err := a.pend(ctx, req, body, r)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return fmt.Errorf("%w: %w", kerr.IllegalGeneration, err) // Java's producer ends with the other
		}
		return outsideTransaction(err, body.Version >= 4)
	})
	resp := body.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	for _, t := range answers {
		rt := kmsg.NewTxnOffsetCommitResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

// plainCommits returns the topics as OffsetCommit has them.
func plainCommits(topics []kmsg.TxnOffsetCommitRequestTopic) []kmsg.OffsetCommitRequestTopic {
	var out []kmsg.OffsetCommitRequestTopic
	for _, t := range topics {
		same := kmsg.OffsetCommitRequestTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			same.Partitions = append(same.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata,
			})
		}
		out = append(out, same)
	}
	return out
}

// pend stores the offsets, if the group takes part in the producer's transaction.
func (a *API) pend(ctx context.Context, req *Request, body *kmsg.TxnOffsetCommitRequest, r group.CommitRequest) error {
	producer := transaction.Producer{ID: body.ProducerID, Epoch: body.ProducerEpoch}
	verified, err := a.ask(ctx, inquiry{Shard: a.coordinatorOf(producer.ID), Verify: &verify{ID: &body.TransactionalID, Producer: producer, Groups: []string{body.Group}, Join: body.Version >= 5}})
	if err != nil {
		return a.unverified(err)
	}
	speaker := req.connection()
	if body.Version >= 5 {
		speaker = anyConnection
	}
	return a.coordinator(body.Group).Pend(ctx, speaker, r, producer.ID, verified.Number, verified.First)
}

// anyConnection speaks for producers that have an epoch for each transaction: what comes late has an old one.
const anyConnection = "any"

// unverified is what a client is told whose transaction's coordinator could not answer: an error after which it asks again.
func (a *API) unverified(err error) error {
	switch kafkaError(err) {
	case kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.RequestTimedOut, kerr.UnknownServerError:
		return fmt.Errorf("%w: the transaction's coordinator: %w", kerr.CoordinatorLoadInProgress, err)
	default:
		return err
	}
}
