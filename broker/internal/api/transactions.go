package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/shard"
	"lockstep/broker/internal/transaction"
)

// Transactions take three kinds of nodes. These are the coordinator of the transactional id, the
// leaders of the shards that take part, and the coordinators of the groups that get offsets. They
// talk by rafttransport.ServiceTransactions.
//
// A transactional id's coordinator is the leader of the shard that group.ShardOf names, as for a group. Its producer ids,
// modulo the number of shards, are that shard's number. So whoever has a batch finds the coordinator.

// transactionsLevel is the cluster's level from which on all nodes know transactions.
const transactionsLevel = 3

// errNoTransactions refuses them before.
var errNoTransactions = fmt.Errorf("a node of this cluster runs a version without transactions: upgrade it first: %w", kerr.UnsupportedVersion)

// transactional returns an error while there are no transactions in the cluster.
func (a *API) transactional() error {
	if a.cluster.Level() < transactionsLevel {
		return errNoTransactions
	}
	return nil
}

// inquiry is what one node asks another about a transaction. Exactly one is set beside Shard.
type inquiry struct {
	Verify *verify          `json:",omitempty"`
	End    *transaction.End `json:",omitempty"`
	Ending *ending          `json:",omitempty"`
	Abort  *abort           `json:",omitempty"`
	State  *int64           `json:",omitempty"` // of a producer id
	Shard  uint32           // whose leader is asked
}

// verify asks the coordinator whether partitions, and groups, take part now.
type verify struct {
	ID       *string `json:",omitempty"` // the transactional id that the client names
	Producer transaction.Producer
	Parts    []transaction.Part `json:",omitempty"`
	Groups   []string           `json:",omitempty"`
	Join     bool               // they do from now on
}

// ending asks the coordinator whether a transaction is ending now.
type ending struct{ Producer, Number int64 }

// abort has the coordinator abort a producer's transaction, as an operator wants.
type abort struct {
	Producer int64
	Epoch    int16
}

type transactionAnswer struct {
	Number int64              `json:",omitempty"` // of the producer's transaction
	First  bool               `json:",omitempty"` // with the groups
	Now    bool               `json:",omitempty"`
	Parts  []transaction.Part `json:",omitempty"` // that take part in it
	Code   int16              `json:",omitempty"` // Kafka's error
	Reason string             `json:",omitempty"`
}

// ServeTransactions answers rafttransport.ServiceTransactions.
func (a *API) ServeTransactions(ctx context.Context, _ int32, request []byte) ([]byte, error) {
	var q inquiry
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, fmt.Errorf("inquiry about a transaction: %w", err)
	}
	answer, err := a.answerHere(ctx, q)
	if err != nil {
		answer.Code, answer.Reason = kafkaError(err).Code, err.Error()
	}
	return json.Marshal(answer)
}

// ask has the leader of q.Shard answer.
func (a *API) ask(ctx context.Context, q inquiry) (answer transactionAnswer, err error) {
	if int(q.Shard) >= len(a.shards) {
		return answer, fmt.Errorf("there is no shard %d: %w", q.Shard, kerr.InvalidProducerIDMapping)
	}
	leader := a.shards[q.Shard].Status().Leader
	switch leader {
	case a.Config.NodeID:
		return a.answerHere(ctx, q)
	case -1:
		return answer, kerr.NotCoordinator
	}
	request, err := json.Marshal(q)
	if err != nil {
		return answer, fmt.Errorf("inquiry about a transaction: %w", err)
	}
	data, err := a.AskTransaction(ctx, leader, request)
	if err == nil {
		err = json.Unmarshal(data, &answer)
	}
	if err != nil {
		return answer, fmt.Errorf("ask node %d about a transaction: %w: %w", leader, kerr.NotCoordinator, err)
	}
	if answer.Code != 0 {
		return answer, fmt.Errorf("%w: node %d: %s", kerr.ErrorForCode(answer.Code), leader, answer.Reason)
	}
	return answer, nil
}

func (a *API) answerHere(ctx context.Context, q inquiry) (answer transactionAnswer, err error) {
	if int(q.Shard) >= len(a.Transactions) {
		return answer, kerr.InvalidRequest
	}
	c := a.Transactions[q.Shard]
	switch {
	case q.Verify != nil:
		v := q.Verify
		if v.Join {
			answer.Number, err = c.Join(ctx, v.ID, v.Producer, v.Parts, v.Groups)
		} else {
			answer.Number, answer.First, err = c.Verify(ctx, v.ID, v.Producer, v.Parts, v.Groups)
		}
	case q.Ending != nil:
		answer.Now, err = c.Ending(ctx, q.Ending.Producer, q.Ending.Number)
	case q.State != nil:
		answer.Number, answer.Parts, err = c.Present(ctx, *q.State)
	case q.Abort != nil:
		err = c.Abort(ctx, transaction.Producer{ID: q.Abort.Producer, Epoch: q.Abort.Epoch})
	case q.End != nil:
		err = a.endHere(ctx, q.Shard, *q.End)
	default:
		err = kerr.InvalidRequest
	}
	return answer, err
}

// EndTransaction has the leader of a shard end a transaction there. It returns nil once nothing of it is open in the shard.
func (a *API) EndTransaction(ctx context.Context, of uint32, e transaction.End) error {
	_, err := a.ask(ctx, inquiry{Shard: of, End: &e})
	return err
}

func (a *API) endHere(ctx context.Context, of uint32, e transaction.End) error {
	var parts []shard.TransactionPart
	for _, k := range e.Parts {
		switch t := a.cluster.TopicByID(k.Topic); {
		case t != nil:
			parts = append(parts, shard.TransactionPart{Key: k, EpochBase: t.EpochBase(k.Partition)})
		case !a.cluster.Deleted(k.Topic):
			return fmt.Errorf("the topic of %s is not known here yet: %w", k, kerr.NotLeaderForPartition)
		} // else nothing of it is left
	}
	err := a.shards[of].EndTransaction(ctx, shard.TransactionEnd{
		Producer: e.ID, Epoch: e.Epoch, Number: e.Number, Commit: e.Commit,
		Ending: func(ctx context.Context) (bool, error) {
			answer, err := a.ask(ctx, inquiry{Shard: a.coordinatorOf(e.ID), Ending: &ending{e.ID, e.Number}})
			return answer.Now, err
		},
	}, parts)
	if err == nil && e.Groups {
		err = a.Groups[of].Settle(ctx, e.ID, e.Number, e.Commit)
	}
	return err
}

// coordinatorOf is the shard of the transactional id that has a producer id.
func (a *API) coordinatorOf(producer int64) uint32 {
	return uint32(max(producer, 0) % int64(len(a.shards)))
}

// NewProducerID returns a producer id that was never given before, and leads to a shard.
func (a *API) NewProducerID(ctx context.Context, of uint32) (int64, error) {
	for {
		id, err := a.cluster.AllocateProducerID(ctx)
		if err != nil {
			return -1, asRetriable(fmt.Errorf("allocate a producer id: %w", err))
		}
		if a.coordinatorOf(id) == of {
			return id, nil
		}
	}
}

// transactionsOf returns this node's share in coordinating a transactional id.
func (a *API) transactionsOf(id string) *transaction.Coordinator {
	return a.Transactions[a.groupShard(id)]
}

// partOf is a partition that takes part in a transaction.
func partOf(where place) transaction.Part {
	return transaction.Part{Key: where.key, Shard: where.shard.ID()}
}

// asOlder gives clients that know no PRODUCER_FENCED the error that they know.
func asOlder(err error, knows bool) error {
	if !knows && errors.Is(err, kerr.ProducerFenced) {
		return fmt.Errorf("%w: %w", kerr.InvalidProducerEpoch, err)
	}
	return err
}

// outsideTransaction is what a client is told whose records or offsets belong to no open transaction of its producer. Who knows
// TRANSACTION_ABORTABLE aborts after it, and goes on (KIP-890). Others take this for the end of their producer.
func outsideTransaction(err error, knows bool) error {
	if knows && kafkaError(err) == kerr.InvalidTxnState {
		return fmt.Errorf("%w: %w", kerr.TransactionAbortable, err)
	}
	return asOlder(err, false)
}
