package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/group"
	"lockstep/broker/internal/shard"
)

// OffsetFetch (key 9), versions 1 to 9.
//
// The coordinator answers with the offsets that a group has committed. It is -1, without an error,
// where there is none, or where the topic that it was committed for is gone. One of the same name
// is another topic. Where this node has yet to hear of that topic the answer is
// COORDINATOR_LOAD_IN_PROGRESS. A consumer that is told -1 would begin at one end of the log. Null
// topics, from version 2 on, are all that have one. Offsets do not count that a transaction has
// brought which has yet to end. RequireStable, of version 7, has clients wait for its partitions:
// UNSTABLE_OFFSET_COMMIT.
//
// Version 2 brings an error for the whole group (before, each partition carries it). 5 brings
// leader epochs, and 8 many groups in one request. 9 brings a member id and epoch, which only the
// newer protocol of groups uses.
func init() {
	register(kmsg.NewPtrOffsetFetchRequest, 1, 9, "Tells how far groups have come.", needs{group: toDescribe, topic: toDescribe}, later((*API).offsetFetch))
}

func (a *API) offsetFetch(ctx context.Context, req *Request, body *kmsg.OffsetFetchRequest) kmsg.Response {
	resp := retryWhileMoving(ctx, req, confirmTime, unanswered, func() *kmsg.OffsetFetchResponse { return a.offsetsNow(ctx, req, body) })
	if req.Listener != Peer && unanswered(resp) {
		// Clients try again, with whoever coordinates the group by then, when a connection
		// ends; told this error, not all do.
		req.HangUp = true
		return nil
	}
	return resp
}

// unanswered reports whether a part of the answer is that somebody else has it. Clients
// are not told so: see offsetsElsewhere.
func unanswered(resp *kmsg.OffsetFetchResponse) bool {
	moved := kerr.NotCoordinator.Code
	return resp.ErrorCode == moved ||
		slices.ContainsFunc(resp.Groups, func(g kmsg.OffsetFetchResponseGroup) bool { return g.ErrorCode == moved }) ||
		slices.ContainsFunc(resp.Topics, func(t kmsg.OffsetFetchResponseTopic) bool { // all there is in version 1
			return slices.ContainsFunc(t.Partitions, func(p kmsg.OffsetFetchResponseTopicPartition) bool { return p.ErrorCode == moved })
		})
}

func (a *API) offsetsNow(ctx context.Context, req *Request, body *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	resp := body.ResponseKind().(*kmsg.OffsetFetchResponse)
	if body.Version >= 8 {
		for _, g := range distinct(body.Groups, func(g kmsg.OffsetFetchRequestGroup) string { return g.Group }) {
			resp.Groups = append(resp.Groups, a.fetchOffsets(ctx, req, body, g))
		}
		return resp
	}
	answer, err := a.offsetsElsewhere(ctx, req, body.Group, body)
	if answer, ok := answer.(*kmsg.OffsetFetchResponse); ok {
		return answer
	}
	var topics []kmsg.OffsetFetchRequestGroupTopic
	for _, t := range body.Topics {
		topics = append(topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	found, err := a.committed(req, body.Group, topics, body.Version >= 2 && body.Topics == nil, body.RequireStable, err)
	if resp.ErrorCode = a.code(req, err); body.Version >= 2 && err != nil {
		return resp
	}
	for _, t := range found {
		rt := kmsg.NewOffsetFetchResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetFetchResponseTopicPartition()
			rp.Partition, rp.Offset, rp.LeaderEpoch, rp.Metadata = p.Partition, p.Offset, p.LeaderEpoch, p.Metadata
			rp.ErrorCode = cmp.Or(resp.ErrorCode, p.ErrorCode)
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

// fetchOffsets answers for one group of a request with many.
func (a *API) fetchOffsets(ctx context.Context, req *Request, body *kmsg.OffsetFetchRequest, g kmsg.OffsetFetchRequestGroup) kmsg.OffsetFetchResponseGroup {
	alone := *body
	alone.Groups = []kmsg.OffsetFetchRequestGroup{g}
	answer, err := a.offsetsElsewhere(ctx, req, g.Group, &alone)
	if answer, ok := answer.(*kmsg.OffsetFetchResponse); ok && len(answer.Groups) == 1 {
		return answer.Groups[0]
	}
	rg := kmsg.NewOffsetFetchResponseGroup()
	rg.Group = g.Group
	found, err := a.committed(req, g.Group, g.Topics, g.Topics == nil, body.RequireStable, err)
	if rg.ErrorCode = a.code(req, err); err == nil {
		rg.Topics = found
	}
	return rg
}

// offsetsElsewhere has the group's coordinator answer body, if that is another node; nil and no
// error when it is this one. It is so for all clients. Who was assigned partitions while the
// coordinator moved asks the last one. librdkafka, told NOT_COORDINATOR, looks for the next one,
// but does not ask it for the offsets. So it never reads the partitions (its issue 5586).
func (a *API) offsetsElsewhere(ctx context.Context, req *Request, id string, body kmsg.Request) (kmsg.Response, error) {
	if err := a.mayGroup(req, id); err != nil {
		return nil, err
	}
	err := a.confirmCoordinator(ctx, id)
	if err == nil || req.Listener == Peer {
		return nil, err
	}
	a.shards[a.groupShard(id)].AwaitLeader(ctx)
	answer, err := a.passOn(ctx, req, id, body)
	if answer == nil && err == nil {
		err = a.confirmCoordinator(ctx, id) // it has become this node
	}
	return answer, err
}

// confirmTime bounds the question to a majority whether this node is still the
// coordinator.
const confirmTime = time.Second

// confirmCoordinator makes sure that nobody has taken over from this node without its knowing. A
// consumer that begins at offsets which its predecessor has moved since reads records again, or
// passes over some.
func (a *API) confirmCoordinator(ctx context.Context, id string) error {
	s := a.shards[a.groupShard(id)]
	if s.Status().Role != shard.Leader {
		return kerr.NotCoordinator
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTime)
	defer cancel()
	if err := s.ReadIndex(ctx); err != nil {
		return fmt.Errorf("%w: %w", kerr.NotCoordinator, err)
	}
	return nil
}

// committed finds offsets. With an error, which err may be already, they are
// all -1. Topics that the client may not see are left out, or have an error if it names them. Where stable is asked
// for, so has a partition that a transaction has brought an offset for, and that has yet to end.
func (a *API) committed(req *Request, id string, topics []kmsg.OffsetFetchRequestGroupTopic, all, stable bool, err error) ([]kmsg.OffsetFetchResponseGroupTopic, error) {
	var offsets map[group.TopicPartition]group.Offset
	var unstable map[group.TopicPartition]bool
	if err == nil {
		offsets, unstable, err = a.coordinator(id).StableOffsets(id)
	}
	if !stable {
		unstable = nil
	}
	maps.DeleteFunc(offsets, func(tp group.TopicPartition, o group.Offset) bool { return a.cluster.Deleted(o.TopicID) })
	if all {
		topics = slices.DeleteFunc(topicsOf(offsets), func(t kmsg.OffsetFetchRequestGroupTopic) bool {
			return !a.can(req, toDescribe, kmsg.ACLResourceTypeTopic, t.Topic)
		})
	}
	var found []kmsg.OffsetFetchResponseGroupTopic
	for _, t := range topics {
		rt := kmsg.NewOffsetFetchResponseGroupTopic()
		rt.Topic = t.Topic
		barred := a.code(req, a.mayTopic(req, t.Topic))
		for _, p := range t.Partitions {
			tp := group.TopicPartition{Topic: t.Topic, Partition: p}
			o, ok := offsets[tp]
			switch {
			case !ok, barred != 0, unstable[tp]:
				o = group.Offset{Offset: -1, LeaderEpoch: -1}
			case a.cluster.TopicByID(o.TopicID) == nil && !a.cluster.Deleted(o.TopicID):
				err = fmt.Errorf("topic %q, of which group %s has offsets, is not known here yet: %w", t.Topic, id, kerr.CoordinatorLoadInProgress)
			}
			rp := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			rp.Partition, rp.Offset, rp.LeaderEpoch, rp.Metadata = p, o.Offset, o.LeaderEpoch, &o.Metadata
			rp.ErrorCode = barred
			if unstable[tp] && barred == 0 {
				rp.ErrorCode = kerr.UnstableOffsetCommit.Code
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		found = append(found, rt)
	}
	return found, err
}

// topicsOf lists the partitions that have an offset.
func topicsOf(offsets map[group.TopicPartition]group.Offset) []kmsg.OffsetFetchRequestGroupTopic {
	byTopic := map[string][]int32{}
	for tp := range offsets {
		byTopic[tp.Topic] = append(byTopic[tp.Topic], tp.Partition)
	}
	var topics []kmsg.OffsetFetchRequestGroupTopic
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		slices.Sort(byTopic[name])
		topics = append(topics, kmsg.OffsetFetchRequestGroupTopic{Topic: name, Partitions: byTopic[name]})
	}
	return topics
}
