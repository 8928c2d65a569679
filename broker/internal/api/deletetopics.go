package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/partition"
)

// DeleteTopics (key 20), versions 1 to 6.
//
// Any node answers. When the answer comes nobody can write to the topic, and its
// name is free. Until then the topic is not found, and CreateTopics waits. So does
// another DeleteTopics, whoever began the deletion. After REQUEST_TIMED_OUT the
// deletion goes on. Version 5 brings messages, 6 topic ids: of name and id, one is
// given.
func init() {
	register(kmsg.NewPtrDeleteTopicsRequest, 1, 6, "Deletes topics. Their names are free when the answer comes.", needs{topic: toDelete}, later((*API).deleteTopics))
}

func (a *API) deleteTopics(ctx context.Context, req *Request, body *kmsg.DeleteTopicsRequest) kmsg.Response {
	wanted := body.Topics
	if body.Version < 6 {
		wanted = nil
		for _, name := range body.TopicNames {
			wanted = append(wanted, kmsg.DeleteTopicsRequestTopic{Topic: &name})
		}
	}
	topics, errs := make([]*controller.Topic, len(wanted)), make([]error, len(wanted))
	find, times := a.finder(ctx, req, errUnheard), map[partition.TopicID]int{}
	// A node that has not heard of a topic's new life would delete the old one, and could take that for done: see Controller.DeleteTopics.
	stale := find.renew()
	for i, w := range wanted {
		if errs[i] = stale; stale != nil {
			continue
		}
		if topics[i], errs[i] = topicToDelete(find, w); errs[i] == nil {
			times[topics[i].ID]++
		}
	}
	for i := range wanted {
		if t := topics[i]; t != nil && times[t.ID] > 1 {
			errs[i] = fmt.Errorf("topic %q is given %d times: %w", t.Name, times[t.ID], kerr.InvalidRequest)
		}
	}
	a.beginDeletion(ctx, wanted, topics, errs)
	resp := body.ResponseKind().(*kmsg.DeleteTopicsResponse)
	for i, w := range wanted {
		t, err := topics[i], errs[i]
		if err == nil {
			err = a.cluster.AwaitDeleted(ctx, t.ID) // all of them go on side by side
		}
		rt := kmsg.NewDeleteTopicsResponseTopic()
		rt.Topic, rt.TopicID = w.Topic, w.TopicID
		if t != nil && (w.Topic != nil || !errors.Is(err, kerr.TopicAuthorizationFailed)) {
			rt.Topic, rt.TopicID = &t.Name, t.ID
		}
		rt.ErrorCode, rt.ErrorMessage = a.code(req, err), message(err)
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

// beginDeletion begins to delete the topics that have no error yet. The name that the client gave
// may have gone to a new topic of which this node had not heard. Then that is the one to delete.
func (a *API) beginDeletion(ctx context.Context, wanted []kmsg.DeleteTopicsRequestTopic, topics []*controller.Topic, errs []error) {
	var left []int
	for i := range wanted {
		if errs[i] == nil {
			left = append(left, i)
		}
	}
	for len(left) > 0 {
		var ids []partition.TopicID
		for _, i := range left {
			ids = append(ids, topics[i].ID)
		}
		asked := left
		left = nil
		for n, err := range a.cluster.DeleteTopics(ctx, ids) {
			i := asked[n]
			if errs[i] = err; wanted[i].Topic == nil || !errors.Is(err, kerr.UnknownTopicID) {
				continue
			}
			if topics[i], errs[i] = a.cluster.Ending(*wanted[i].Topic), nil; topics[i] == nil {
				topics[i], errs[i] = a.topicNamed(*wanted[i].Topic)
			}
			if errs[i] == nil {
				left = append(left, i)
			}
		}
	}
}

// topicToDelete finds the topic that w is about, also one that is being deleted.
func topicToDelete(find *topicFinder, w kmsg.DeleteTopicsRequestTopic) (*controller.Topic, error) {
	var none partition.TopicID
	switch {
	case w.Topic != nil && w.TopicID != none:
		return nil, fmt.Errorf("topic %q is given by name and id, use one: %w", *w.Topic, kerr.InvalidRequest)
	case w.Topic != nil:
		if err := find.a.mayTopic(find.by, *w.Topic); err != nil {
			if find.a.can(find.by, toDescribe, kmsg.ACLResourceTypeTopic, *w.Topic) {
				if _, none := find.look(*w.Topic); errors.Is(none, kerr.UnknownTopicOrPartition) {
					return nil, none // as Apache Kafka tells who may know
				}
			}
			return nil, err
		}
		if t := find.a.cluster.Ending(*w.Topic); t != nil {
			return t, nil
		}
		return find.named(*w.Topic)
	case w.TopicID != none:
		if t := find.a.cluster.EndingByID(w.TopicID); t != nil {
			return t, find.a.mayTopic(find.by, t.Name)
		}
		return find.withID(w.TopicID)
	default:
		return nil, fmt.Errorf("a topic is given by neither name nor id: %w", kerr.InvalidRequest)
	}
}
