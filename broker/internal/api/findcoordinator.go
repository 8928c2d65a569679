package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FindCoordinator (key 10), versions 0 to 6.
//
// A group's coordinator is the leader of the group's shard, as far as this node knows. The answer
// is COORDINATOR_NOT_AVAILABLE while it knows none, or knows it to be dead. (A node that is cut off
// names who led last: see routing.Router.Leader.) On the local-read listener it is this node, which
// forwards.
//
// So it is with the coordinator of a transactional id.
//
// There are no coordinators of share groups, and none of transactions while a node of the cluster
// does not know them. The answer is UNSUPPORTED_VERSION, which most clients report instead of
// trying again. librdkafka, whose newest version is 2, tries again until the application gives up,
// but not after TRANSACTIONAL_ID_AUTHORIZATION_FAILED. So that is what old versions are told, with
// the true reason as the message.
//
// Version 1 brings types and messages, 4 many keys in one request; 5 and 6 only
// allow more in transactions and for share groups.
func init() {
	register(kmsg.NewPtrFindCoordinatorRequest, 0, 6, "Names the node that coordinates a group, or a transactional id.", needs{group: toDescribe, transaction: toDescribe}, later(knowing((*API).findCoordinator)))
}

func (a *API) findCoordinator(ctx context.Context, req *Request, body *kmsg.FindCoordinatorRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.FindCoordinatorResponse)
	keys, resource := body.CoordinatorKeys, kmsg.ACLResourceTypeGroup
	if body.Version < 4 {
		keys = []string{body.CoordinatorKey}
	}
	if body.CoordinatorType == transactions {
		resource = kmsg.ACLResourceTypeTransactionalId
	}
	a.hear(ctx, req, toDescribe, resource, keys...)
	if body.Version >= 4 {
		for _, key := range keys {
			resp.Coordinators = append(resp.Coordinators, a.findOne(req, body.CoordinatorType, key))
		}
		return resp
	}
	c := a.findOne(req, body.CoordinatorType, body.CoordinatorKey)
	resp.NodeID, resp.Host, resp.Port = c.NodeID, c.Host, c.Port
	resp.ErrorCode, resp.ErrorMessage = c.ErrorCode, c.ErrorMessage
	return resp
}

// findOne finds the coordinator of one key. The group "" has one too, as with Apache Kafka:
// its offsets can be committed, but nobody can join it.
func (a *API) findOne(req *Request, kind int8, key string) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Port = key, -1, -1
	err := a.checkCoordinatorType(kind, req.Version)
	if err == nil {
		err = a.mayFind(req, kind, key)
	}
	if err == nil {
		node := a.Config.NodeID
		if req.Listener != Local {
			s := a.shards[a.groupShard(key)]
			node = a.router.Leader(s, s.Status())
		}
		err = fmt.Errorf("%s has no coordinator at present: %w", key, kerr.CoordinatorNotAvailable)
		for _, b := range a.router.BrokersToTell() {
			if e, ok := endpoint(b, req); ok && b.ID == node && b.Alive {
				c.NodeID, c.Host, c.Port, err = b.ID, e.Host, e.Port, nil
			}
		}
	}
	c.ErrorCode, c.ErrorMessage = a.code(req, err), message(err)
	return c
}

// Types of coordinators.
const groups, transactions, shares = 0, 1, 2

func (a *API) mayFind(req *Request, kind int8, key string) error {
	if kind == transactions {
		return a.may(req, toDescribe, kmsg.ACLResourceTypeTransactionalId, key)
	}
	return a.mayGroup(req, key)
}

func (a *API) checkCoordinatorType(kind int8, version int16) error {
	switch {
	case kind == groups:
		return nil
	case kind == transactions:
		err := a.transactional()
		if err != nil && version <= 2 {
			return fmt.Errorf("%w: %w", kerr.TransactionalIDAuthorizationFailed, err)
		}
		return err
	case kind == shares:
		return fmt.Errorf("share groups are not supported: %w", kerr.UnsupportedVersion)
	}
	return fmt.Errorf("there are no coordinators of type %d: %w", kind, kerr.InvalidRequest)
}
