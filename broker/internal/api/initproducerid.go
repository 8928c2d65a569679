package api

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/transaction"
)

// InitProducerId (key 22), versions 0 to 5.
//
// An idempotent producer gets an id that was never given before, with epoch 0. From version 3 on it
// may name the id and epoch that it has. They are not needed to renew them, and ignored, as by
// Apache Kafka. Any node answers.
//
// A transactional producer gets its transactional id's, with an epoch that fences all earlier ones. Its
// coordinator answers. Version 4 knows PRODUCER_FENCED.
func init() {
	register(kmsg.NewPtrInitProducerIDRequest, 0, 5, "Gives idempotent and transactional producers their ids.", needs{cluster: toWriteIdempotently, topic: toWrite, transaction: toWrite}, later((*API).initProducerID))
}

func (a *API) initProducerID(ctx context.Context, req *Request, body *kmsg.InitProducerIDRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	if body.TransactionalID != nil {
		answer, err := a.coordinated(ctx, req, *body.TransactionalID, body)
		if answer != nil {
			return answer
		}
		p := transaction.Unknown()
		if err == nil {
			had := transaction.Producer{ID: body.ProducerID, Epoch: body.ProducerEpoch}
			p, err = a.transactionsOf(*body.TransactionalID).Begin(ctx, req.connection(), *body.TransactionalID, had, time.Duration(body.TransactionTimeoutMillis)*time.Millisecond)
		}
		resp.ProducerID, resp.ProducerEpoch = p.ID, p.Epoch
		resp.ErrorCode = a.code(req, asOlder(err, body.Version >= 4))
		return resp
	}
	if err := a.mayProduce(ctx, req); err != nil {
		resp.ErrorCode = a.code(req, err)
		return resp
	}
	id, err := a.cluster.AllocateProducerID(ctx)
	if err != nil {
		resp.ErrorCode = a.code(req, asRetriable(fmt.Errorf("allocate a producer id: %w", err)))
		return resp
	}
	resp.ProducerID, resp.ProducerEpoch = id, 0
	return resp
}

// coordinated returns the answer of a transactional id's coordinator if that is another node, and
// the client uses the local-read listener. It returns nil and no error if this node is to answer.
// Whoever asks must have the right to write with the id.
func (a *API) coordinated(ctx context.Context, req *Request, id string, body kmsg.Request) (kmsg.Response, error) {
	if id == "" {
		return nil, fmt.Errorf("the transactional id is empty: %w", kerr.InvalidRequest)
	}
	if err := a.transactional(); err != nil {
		return nil, err
	}
	a.hear(ctx, req, toWrite, kmsg.ACLResourceTypeTransactionalId, id)
	if err := a.may(req, toWrite, kmsg.ACLResourceTypeTransactionalId, id); err != nil || req.Listener != Local {
		return nil, err
	}
	return a.passOn(ctx, req, id, body)
}

// asRetriable turns the errors by which a change of metadata fails for a while,
// for lack of a leader, into one that producers wait out.
func asRetriable(err error) error {
	switch kafkaError(err) {
	case kerr.NotLeaderForPartition, kerr.RequestTimedOut, kerr.LeaderNotAvailable:
		return kerr.CoordinatorLoadInProgress
	default:
		return err
	}
}
