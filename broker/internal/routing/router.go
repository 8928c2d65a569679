package routing

import (
	"cmp"
	"iter"
	"time"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

// Replica is this node's replica of a shard.
type Replica interface {
	ID() uint32
	Status() shard.Status
	Replicas() []int32
	Followers() []shard.Progress
	FollowerEnd(node int32, k partition.Key) int64
	LogEnd(k partition.Key) int64
}

// Options is what a Router works on.
type Options struct {
	Config  *config.Config
	Brokers func() []controller.Broker
	Shards  iter.Seq[Replica] // all of them
}

// Router decides which replica answers. It is safe for concurrent use.
type Router struct {
	Options
	load   *load
	closed closedConns
	lags   switches // shards whose replica here lags
}

// New returns a Router that has sent nobody anywhere yet.
func New(o Options) *Router {
	return &Router{Options: o, load: newLoad(), lags: switches{on: map[uint32]time.Time{}}}
}

// Client is who reads.
type Client struct {
	Host, ID  string
	Visits    *Visits // of its connection; nil: nothing is remembered
	Local     bool    // it came in on the local-read listener, and knows of no other node
	Listener  string  // the name of the listener that it dialled
	Rack      string  // "" when it does not say
	Redirects bool    // it understands preferred replicas: Fetch from version 11 on
}

// Request is what the partitions of one Fetch have in common.
type Request struct {
	Client
	Began    time.Time
	Deadline time.Time // of max_wait
}

// Read is one partition that a client reads.
type Read struct {
	Replica   Replica
	Status    shard.Status // the shard's, with the partition's leader epoch as Epoch
	EpochBase int32        // what that epoch is above the shard's term
	Key       partition.Key

	Offset                  int64 // asked for
	LogStart, HighWatermark int64 // this replica's
	Readable                int64 // HighWatermark, or the last stable offset for who reads committed transactions only
	Epoch                   int32 // the leader's, as the client knows it; -1 when it does not say
	Linear                  bool  // linearizable, see Router.Linearizable
	Sure                    bool  // this replica has all that was committed when the request came

	Choice *Choice // of a follower, made once for each request and partition
}

// Choice is the follower that should serve a client instead of the leader. The zero value is none
// yet.
type Choice struct {
	made bool
	node int32 // -1: none
}

// EpochPatience bounds the wait for an epoch that the client knows already.
const EpochPatience = time.Second

// Linearizable reports whether reads of t that come in on a kind of listener must see every write
// that was acknowledged before them. It is enough that the topic's setting or the listener wants
// it. Where neither says anything, the node's default holds.
func (r *Router) Linearizable(listener, topic string) bool {
	ofListener := r.Config.ListenerConsistency[listener]
	ofTopic := cmp.Or(topic, ofListener, r.Config.ReadConsistency)
	return (ofListener == config.Linearizable || ofTopic == config.Linearizable) && !mutant.Is(mutant.StaleLinearizable)
}

// Route decides how a partition is answered as things are now.
func (r *Router) Route(q *Request, p *Read, now time.Time) Decision {
	s := r.ofShard(q, p.Replica, p.Status, now)
	s.sure, s.linear, s.clientEpoch = p.Sure, p.Linear, p.Epoch
	s.overdue = !now.Before(q.Deadline) && q.Deadline.Sub(q.Began) >= OnItsWay && (!p.Linear || p.Sure)
	s.offset, s.logStart, s.highWatermark = p.Offset, p.LogStart, p.HighWatermark
	s.undecided = p.HighWatermark - p.Readable
	if s.leading {
		// Read after the high watermark, the log end is never below it. If this node has stopped
		// leading meanwhile, it was only that: an offset above it is no error then.
		s.logEnd = p.Replica.LogEnd(p.Key)
		if s.ready && s.offset > s.logEnd {
			after := p.Replica.Status()
			s.ready = after.Role == shard.Leader && after.Epoch+p.EpochBase == p.Status.Epoch
		}
		if r.mayRedirect(q.Rack) && !s.local && s.redirects && s.ready && s.offset >= s.logStart && s.offset <= s.logEnd {
			s.better = r.follower(q, p, now)
		}
	}
	return decideSure(s)
}

// Rests reports whether clients that have read all of a shard's partitions have nothing to be told.
func (r *Router) Rests(q *Request, of Replica, st shard.Status, now time.Time) bool {
	s := r.ofShard(q, of, st, now) // all offsets are alike
	return decide(s).Action == Park && !(s.leading && s.redirects && r.hasFollowerIn(q.Rack))
}

// mayRedirect reports whether a leader looks for followers that should serve clients of rack.
func (r *Router) mayRedirect(rack string) bool {
	return rack != "" && rack != r.Config.Rack && r.Config.FetchFromFollower
}

// ofShard collects what decide needs and all partitions of a shard have in common.
func (r *Router) ofShard(q *Request, of Replica, st shard.Status, now time.Time) situation {
	return situation{
		local:       q.Local,
		redirects:   q.Redirects,
		readsOn:     r.Config.FetchFromFollower,
		cutOffEmpty: r.Config.CutOffEmpty,
		leading:     st.Role == shard.Leader, ready: st.Ready, leader: st.Leader, epoch: st.Epoch,
		lagging: r.lagging(of, st, now), cutOff: r.CutOff(st, now), rebuild: st.Incomplete(), heard: r.guess(of.Replicas(), st),
		clientEpoch: -1,
		epochWaited: !now.Before(q.Deadline) || now.Sub(q.Began) >= EpochPatience,
		better:      -1,
	}
}
