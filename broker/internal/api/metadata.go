package api

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

// Metadata (key 3), versions 0 to 13.
//
// Brokers are those this node believes alive, and never none; replicas on others are listed as
// offline. Their addresses are those of the listener of the name that the client uses. As in Apache
// Kafka, a broker without such a listener is left out. A partition that it leads has
// LISTENER_NOT_FOUND. A partition's leader is the one this node knows of. While it knows none, or
// knows it to be dead, the partition has LEADER_NOT_AVAILABLE and leader -1. Between two leaders
// the answer waits for the next one. A topic that does not exist is created if the client and the
// configuration allow it, and the answer waits until it has leaders. A node that was just started
// may not know all topics yet, nor all partitions of those that it knows: that is waited for.
// Nothing is waited for while shard 0 is known to be out of reach. What the node lacks then has
// LEADER_NOT_AVAILABLE, for a client that is told UNKNOWN_TOPIC_OR_PARTITION may give the topic up
// for good (librdkafka does). A node that does not know its cluster yet has another one answer
// (newcomer.go).
//
// On the local-read listener this node is all there is. It is the only broker, the controller, and
// the only replica and leader of every partition. The epoch is -1, so that clients neither look for
// another node nor fence this one. Were others named, a client would sooner or later ask one of
// them for metadata, take its word for who leads, and read from there.
//
// Later versions bring:
//   - 1: controller and racks; null means all topics, and empty none
//   - 4: auto-creation as the client's choice (before, it always wants it)
//   - 5: offline replicas
//   - 6: LISTENER_NOT_FOUND (before, it is LEADER_NOT_AVAILABLE)
//   - 7: leader epochs
//   - 8: authorized operations
//   - 10: topic ids in the answer, and from 12 on in the question
//   - 13: an error for the whole answer, not used here
func init() {
	register(kmsg.NewPtrMetadataRequest, 0, 13, "Lists nodes, topics, partitions and leaders.", needs{topic: toDescribe}, later(knowing((*API).metadata)))
}

func (a *API) metadata(ctx context.Context, req *Request, body *kmsg.MetadataRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.MetadataResponse)
	resp.ClusterID = optional(a.cluster.ClusterID())
	if body.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = a.clusterOperations(req)
	}

	topics := a.wantedTopics(ctx, req, body)
	if req.Listener != Local {
		a.awaitLeaders(ctx, topics)
	}
	view := a.viewFor(req) // after creating and waiting: a topic's creation may have made brokers known
	for _, t := range topics {
		resp.Topics = append(resp.Topics, view.topic(t))
	}

	resp.ControllerID = a.controllerFor(req)
	for _, b := range view.brokers { // kafka-python 3 stands still when it is told of a leader that is not listed
		e, ok := a.shown(b, req)
		if !b.Alive || !ok {
			continue
		}
		rb := kmsg.NewMetadataResponseBroker()
		rb.NodeID, rb.Host, rb.Port, rb.Rack = b.ID, e.Host, e.Port, optional(b.Rack)
		resp.Brokers = append(resp.Brokers, rb)
	}
	return resp
}

// controllerFor is the broker to which the client sends what only a controller does. Every broker
// passes it on, so an unknown one is no reason for a client to wait.
func (a *API) controllerFor(req *Request) int32 {
	id := a.cluster.ControllerID()
	for _, b := range a.router.BrokersToTell() {
		if _, ok := a.shown(b, req); ok && b.ID == id && b.Alive {
			return id
		}
	}
	return a.Config.NodeID
}

func (a *API) aliveBroker(id int32) bool {
	for _, b := range a.router.BrokersToTell() {
		if b.ID == id {
			return b.Alive
		}
	}
	return false
}

// wantedTopic is a topic that a request is about, or why it is not to be had.
type wantedTopic struct {
	topic *controller.Topic
	asked kmsg.MetadataRequestTopic // when there is an error
	err   error
}

func (a *API) wantedTopics(ctx context.Context, req *Request, body *kmsg.MetadataRequest) []wantedTopic {
	everything := body.Topics == nil || body.Version == 0 && len(body.Topics) == 0
	a.awaitCurrent(ctx)
	if everything {
		all := a.cluster.Topics()
		out := make([]wantedTopic, 0, len(all))
		for _, t := range all {
			if a.can(req, toDescribe, kmsg.ACLResourceTypeTopic, t.Name) {
				out = append(out, wantedTopic{topic: t})
			}
		}
		return out
	}
	type name struct {
		id   partition.TopicID
		name string
	}
	wanted := distinct(body.Topics, func(t kmsg.MetadataRequestTopic) name {
		if t.Topic == nil {
			return name{id: t.TopicID}
		}
		return name{t.TopicID, *t.Topic}
	})
	if a.rights != nil {
		var names []string
		for _, want := range wanted {
			if want.Topic != nil {
				names = append(names, *want.Topic)
			}
		}
		a.hear(ctx, req, toDescribe, kmsg.ACLResourceTypeTopic, names...)
	}
	out := make([]wantedTopic, len(wanted))
	for i, want := range wanted {
		t, err := a.findTopic(ctx, req, body, want)
		out[i] = wantedTopic{topic: t, asked: want, err: err}
	}
	return out
}

// awaitCurrent has a node that was just started hear of the newest topics first, unless
// shard 0 is out of reach.
func (a *API) awaitCurrent(ctx context.Context) {
	if a.cluster.Current() {
		return // nearly always
	}
	ctx, cancel := a.cluster.Reaching(ctx)
	defer cancel()
	a.cluster.AwaitCurrent(ctx)
}

// awaitLeaders waits until none of the topics' shards is between two leaders.
func (a *API) awaitLeaders(ctx context.Context, topics []wantedTopic) {
	var all sync.WaitGroup
	defer all.Wait()
	seen := make([]bool, len(a.shards))
	for _, t := range topics {
		if t.err != nil {
			continue
		}
		for _, s := range t.topic.Shards {
			if int(s) < len(seen) && !seen[s] {
				seen[s] = true
				all.Go(func() { a.shards[s].AwaitLivingLeader(ctx) })
			}
		}
	}
}

// findTopic finds the topic by id (if the client gives one) or name, or
// creates it.
func (a *API) findTopic(ctx context.Context, req *Request, body *kmsg.MetadataRequest, want kmsg.MetadataRequestTopic) (*controller.Topic, error) {
	var none partition.TopicID
	if want.TopicID != none {
		if body.Version < 12 {
			return nil, kerr.InvalidRequest
		}
		t, err := a.orNotYet(a.topicWithID(want.TopicID))
		if err == nil {
			err = a.mayTopic(req, t.Name)
		}
		return t, err
	}
	if want.Topic == nil {
		return nil, kerr.InvalidRequest
	}
	if err := controller.CheckName(*want.Topic); err != nil {
		return nil, err // clients wait for an unknown topic to appear
	}
	if err := a.mayTopic(req, *want.Topic); err != nil {
		return nil, err
	}
	create := a.Config.AutoCreateTopics && (body.Version < 4 || body.AllowAutoTopicCreation) && !internalTopic(*want.Topic)
	if old := a.cluster.Ending(*want.Topic); old != nil && (create || !old.Ending) {
		return nil, kerr.LeaderNotAvailable // soon the name is free, or this node hears who has it
	}
	t, err := a.topicNamed(*want.Topic)
	if err == nil || !create {
		return a.orNotYet(t, err)
	}
	if err := a.mayCreate(req, *want.Topic); err != nil {
		return nil, err
	}
	return a.autoCreate(ctx, *want.Topic)
}

// orNotYet puts it off where this node cannot say that there is no such topic.
func (a *API) orNotYet(t *controller.Topic, err error) (*controller.Topic, error) {
	if err != nil && !a.cluster.Current() {
		return nil, kerr.LeaderNotAvailable
	}
	return t, err
}

// autoCreate creates a topic as the cluster's defaults have it. Whatever keeps
// it from that, except the name, is something to try again for the client:
// LEADER_NOT_AVAILABLE is what makes clients do so.
func (a *API) autoCreate(ctx context.Context, name string) (*controller.Topic, error) {
	ctx, cancel := a.cluster.Reaching(ctx)
	defer cancel()
	if ctx.Err() != nil {
		return nil, kerr.LeaderNotAvailable // others took all the time, or shard 0 is out of reach
	}
	t, err := a.cluster.CreateTopic(ctx, controller.TopicSpec{Name: name, Partitions: -1, ReplicationFactor: -1})
	switch {
	case err == nil:
		return t, nil
	case errors.Is(err, kerr.TopicAlreadyExists): // by another client, meanwhile
		if t, err = a.topicNamed(name); err == nil {
			return t, nil
		}
	default:
		a.Log.Warn("auto-creation failed", "topic", name, "client", ClientOf(ctx).ID, "err", err)
	}
	return nil, kerr.LeaderNotAvailable
}

// clusterView is who leads and follows, as one Metadata request is told. What there is to say of a
// partition is the same for all of its shard. So it is found out once for each shard that is asked
// for, however many partitions it has.
type clusterView struct {
	a       *API
	req     *Request
	brokers []controller.Broker
	alive   map[int32]bool                                 // and the client can dial it
	hidden  map[int32]bool                                 // alive, but without a listener of the client's name
	shards  map[uint32]kmsg.MetadataResponseTopicPartition // all but the partition's number
}

func (a *API) viewFor(req *Request) *clusterView {
	v := &clusterView{a: a, req: req, brokers: a.router.BrokersToTell(), alive: map[int32]bool{}, hidden: map[int32]bool{}, shards: map[uint32]kmsg.MetadataResponseTopicPartition{}}
	for _, b := range v.brokers {
		_, reachable := endpoint(b, req)
		v.alive[b.ID], v.hidden[b.ID] = b.Alive && reachable, b.Alive && !reachable
	}
	return v
}

// topic describes a topic.
func (v *clusterView) topic(want wantedTopic) kmsg.MetadataResponseTopic {
	rt := kmsg.NewMetadataResponseTopic()
	if body, ok := v.req.Body.(*kmsg.MetadataRequest); ok && body.IncludeTopicAuthorizedOperations {
		rt.AuthorizedOperations = v.a.topicOperations(v.req, want, rt.AuthorizedOperations)
	}
	if want.err != nil {
		rt.Topic, rt.TopicID, rt.ErrorCode = want.asked.Topic, want.asked.TopicID, v.a.code(v.req, want.err)
		rt.IsInternal = rt.Topic != nil && internalTopic(*rt.Topic)
		return rt
	}
	t := want.topic
	rt.Topic, rt.TopicID, rt.IsInternal = kmsg.StringPtr(t.Name), t.ID, internalTopic(t.Name)
	rt.Partitions = make([]kmsg.MetadataResponseTopicPartition, 0, len(t.Shards))
	for i := range t.Shards {
		p := int32(i)
		where, err := v.a.placeOf(t, p)
		if err != nil {
			rp := kmsg.NewMetadataResponseTopicPartition()
			rp.Partition, rp.Leader, rp.ErrorCode = p, -1, v.a.code(v.req, err)
			rt.Partitions = append(rt.Partitions, rp)
			continue
		}
		rp := v.shard(where.shard)
		rp.Partition = p
		if rp.LeaderEpoch >= 0 { // not on the local-read listener
			rp.LeaderEpoch = where.epoch(rp.LeaderEpoch)
		}
		rt.Partitions = append(rt.Partitions, rp)
	}
	return rt
}

// topicOperations returns what a client may do with a topic. As in Apache Kafka a name without a topic
// has all operations. Of an unknown id, and of what the client may not know of, nothing is told.
func (a *API) topicOperations(req *Request, want wantedTopic, untold int32) int32 {
	switch {
	case errors.Is(want.err, errOffsetsTopic):
		return 0
	case errors.Is(want.err, kerr.TopicAuthorizationFailed), want.err != nil && want.asked.Topic == nil:
		return untold
	case want.topic != nil:
		return a.operationsOn(req, kmsg.ACLResourceTypeTopic, want.topic.Name)
	}
	return a.operationsOn(req, kmsg.ACLResourceTypeTopic, *want.asked.Topic)
}

// shard describes any partition of a shard.
func (v *clusterView) shard(s replica) kmsg.MetadataResponseTopicPartition {
	rp, known := v.shards[s.ID()]
	if !known {
		rp = v.shardMetadata(s)
		v.shards[s.ID()] = rp
	}
	return rp
}

// shardMetadata is what a client is told of each of the shard's partitions.
func (v *clusterView) shardMetadata(s replica) kmsg.MetadataResponseTopicPartition {
	a, req := v.a, v.req
	rp := kmsg.NewMetadataResponseTopicPartition()
	if req.Listener == Local {
		self := []int32{a.Config.NodeID}
		rp.Replicas, rp.ISR, rp.Leader, rp.LeaderEpoch = self, self, a.Config.NodeID, -1
		return rp
	}
	rp.Replicas = s.Replicas()
	st := s.Status()
	behind := a.router.Behind(s, st)
	for _, id := range rp.Replicas {
		switch {
		case !v.alive[id]:
			rp.OfflineReplicas = append(rp.OfflineReplicas, id)
		case !slices.Contains(behind, id):
			rp.ISR = append(rp.ISR, id)
		}
	}
	leader := a.router.Leader(s, st)
	rp.Leader, rp.LeaderEpoch = leader, st.Epoch
	if !v.alive[leader] {
		rp.Leader = -1
		err := kerr.LeaderNotAvailable
		if v.hidden[leader] && req.Version >= 6 {
			err = kerr.ListenerNotFound
		}
		rp.ErrorCode = a.code(req, err)
	}
	return rp
}

// UnderReplicated is how many partitions this node leads of which a replica is not in
// sync, as metadata tells it.
func (a *API) UnderReplicated() int {
	behind := map[uint32]bool{}
	for _, s := range a.shards {
		st := s.Status()
		behind[s.ID()] = st.Role == shard.Leader && len(a.router.Behind(s, st)) > 0
	}
	n := 0
	for _, t := range a.cluster.Topics() {
		for _, id := range t.Shards {
			if behind[id] {
				n++
			}
		}
	}
	return n
}

// Behind lists the replicas of a shard that are not in sync, as far as this node knows. A leader
// knows of all, a follower only of itself.
func (a *API) Behind(shard uint32) []int32 {
	s := a.shards[shard]
	return a.router.Behind(s, s.Status())
}
