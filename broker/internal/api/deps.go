package api

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/group"
	"lockstep/broker/internal/metrics"
	"lockstep/broker/internal/routing"
	"lockstep/broker/internal/shard"
	"lockstep/broker/internal/transaction"
)

// Deps is what the handlers work on; node fills it in.
type Deps struct {
	Config     *config.Config
	Controller *controller.Controller
	Shards     []*shard.Shard       // by id; every node has a replica of every shard
	Groups     []*group.Coordinator // by shard id
	// Transactions are this node's shares in coordinating transactions, by shard id.
	Transactions []*transaction.Coordinator
	// AskTransaction asks another node by rafttransport.ServiceTransactions.
	AskTransaction func(ctx context.Context, node int32, question []byte) ([]byte, error)
	// Forward sends a whole Kafka request (header and body, without the length prefix) to another
	// node's handlers, and returns its response in the same form. The request is answered there as on the
	// normal listener, with the rights of who has sent it here.
	Forward func(ctx context.Context, node int32, from Caller, request []byte) ([]byte, error)
	Metrics *metrics.Metrics
	Log     *slog.Logger
}

// API answers requests. It is safe for concurrent use.
type API struct {
	Deps

	// cluster and shards are Controller and Shards as the handlers of this
	// package see them; tests put fakes here.
	cluster cluster
	shards  []replica

	opened   time.Time
	sessions *sessions
	router   *routing.Router
	unpacker unpacker
	limits   allLimits
	rights   *rights       // nil: everybody may do everything
	assigned atomic.Uint32 // counts partitions whose replicas were assigned, to spread them over shards
}

// New returns an API that works on d.
func New(d Deps) *API {
	a := newAPI(d, d.Controller)
	for _, s := range d.Shards {
		a.shards = append(a.shards, shardReplica{s})
	}
	return a
}

func newAPI(d Deps, c cluster) *API {
	a := &API{Deps: d, cluster: c, opened: time.Now(), sessions: newSessions(), unpacker: newUnpacker(d.Config.Memory)}
	a.rights = newRights(d.Config, c, d.Metrics, d.Log)
	a.router = routing.New(routing.Options{Config: d.Config, Brokers: c.Brokers, Shards: func(yield func(routing.Replica) bool) {
		for _, s := range a.shards {
			if !yield(s) {
				return
			}
		}
	}})
	return a
}
