package api

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"lockstep/broker/internal/controller"
)

// CreateTopics (key 19), versions 2 to 7.
//
// Any node answers. Every partition is replicated on all nodes of its shard. So a smaller
// replication factor is granted, and shown as what it is. A larger one than there are nodes is
// INVALID_REPLICATION_FACTOR. Of replicas that are assigned by hand the first leads
// (assignments.go). Partitions or replicas -1 are the defaults. Configs are checked (configs.go):
// INVALID_CONFIG. Internal topics (internaltopics.go) are INVALID_REQUEST. But a topic that exists
// is TOPIC_ALREADY_EXISTS, whatever else is wrong with the request. The end of one that is being
// deleted is waited for.
//
// Version 5 brings the new topic's configs in the answer, 7 its id.
func init() {
	register(kmsg.NewPtrCreateTopicsRequest, 2, 7, "Creates topics. Every partition has a replica on every node.", needs{cluster: toCreate, topic: toCreate}, later((*API).createTopics))
}

func (a *API) createTopics(ctx context.Context, req *Request, body *kmsg.CreateTopicsRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.CreateTopicsResponse)
	times := map[string]int{}
	for _, t := range body.Topics {
		times[t.Topic]++
	}
	resp.Topics = make([]kmsg.CreateTopicsResponseTopic, len(body.Topics))
	// If that fails, what this node knows has to do.
	renew := sync.OnceFunc(func() { a.catchUp(ctx, req) })
	var creating errgroup.Group
	creating.SetLimit(changesAtOnce)
	for i, t := range body.Topics {
		creating.Go(func() error {
			var made *controller.Topic
			err := fmt.Errorf("topic %q is given %d times: %w", t.Topic, times[t.Topic], kerr.InvalidRequest)
			if barred := a.mayCreate(req, t.Topic); barred != nil {
				err = barred
			} else if times[t.Topic] == 1 {
				made, err = a.createWhenFree(ctx, t, body.ValidateOnly)
				err = a.unlessThere(t.Topic, err, renew)
			}
			resp.Topics[i] = a.created(req, t.Topic, made, err)
			return nil
		})
	}
	_ = creating.Wait() // each topic has its own error
	return resp
}

// changesAtOnce is how many topics of a request are created at the same time. Each waits for a
// commit, and commits that wait together are one.
const changesAtOnce = 64

// created is what came of one topic.
func (a *API) created(req *Request, name string, made *controller.Topic, err error) kmsg.CreateTopicsResponseTopic {
	rt := kmsg.NewCreateTopicsResponseTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = name, -1, -1
	rt.ErrorCode, rt.ErrorMessage = a.code(req, err), message(err)
	if made != nil {
		rt.TopicID, rt.NumPartitions, rt.ReplicationFactor = made.ID, int32(len(made.Shards)), int16(len(a.nodes()))
		if a.can(req, toDescribeConfigs, kmsg.ACLResourceTypeTopic, name) {
			rt.Configs = a.createdConfigs(made)
		} else {
			rt.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
		}
	}
	return rt
}

// createWhenFree creates a topic. If one of that name is being deleted, it waits until the name is
// free. Tools that hear TOPIC_ALREADY_EXISTS go on, and would find no topic.
func (a *API) createWhenFree(ctx context.Context, t kmsg.CreateTopicsRequestTopic, validateOnly bool) (*controller.Topic, error) {
	for {
		made, err := a.createTopic(ctx, t, validateOnly)
		if !errors.Is(err, kerr.TopicAlreadyExists) || a.cluster.Topic(t.Topic) != nil {
			return made, err
		}
		if old := a.cluster.Ending(t.Topic); old != nil {
			if err := a.cluster.AwaitDeleted(ctx, old.ID); err != nil {
				return nil, err
			}
		}
	}
}

// unlessThere replaces the reason why a topic was not created by TopicAlreadyExists where
// there is one of that name. Many tools create without looking first, with configs that
// may not be possible here, and go on when they hear that the topic exists. renew has this node
// know all topics.
func (a *API) unlessThere(name string, err error, renew func()) error {
	if err == nil || errors.Is(err, kerr.TopicAlreadyExists) || kafkaError(err) == kerr.RequestTimedOut {
		return err
	}
	renew()
	if a.cluster.Topic(name) == nil {
		return err
	}
	return fmt.Errorf("topic %q already exists: %w", name, kerr.TopicAlreadyExists)
}

func (a *API) createTopic(ctx context.Context, t kmsg.CreateTopicsRequestTopic, validateOnly bool) (*controller.Topic, error) {
	if err := checkNewTopic(t.Topic); err != nil {
		return nil, err
	}
	spec := controller.TopicSpec{
		Name: t.Topic, Partitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor,
		Configs: map[string]string{}, ValidateOnly: validateOnly,
	}
	if len(t.ReplicaAssignment) > 0 {
		if t.NumPartitions != -1 || t.ReplicationFactor != -1 {
			return nil, fmt.Errorf("topic %q: give partitions and replication factor as -1 where replicas are assigned: %w", t.Topic, kerr.InvalidRequest)
		}
		assigned := make([][]int32, len(t.ReplicaAssignment))
		for _, r := range t.ReplicaAssignment {
			if int(r.Partition) >= len(assigned) || r.Partition < 0 || assigned[r.Partition] != nil {
				return nil, fmt.Errorf("topic %q: %d partitions are assigned, and %d is not the next: %w", t.Topic, len(assigned), r.Partition, kerr.InvalidReplicaAssignment)
			}
			assigned[r.Partition] = append([]int32{}, r.Replicas...)
		}
		var err error
		if spec.Shards, err = a.shardsFor(assigned); err != nil {
			return nil, err
		}
		spec.Partitions = int32(len(t.ReplicaAssignment))
	}
	set := map[string]*string{}
	for _, c := range t.Configs {
		if c.Value == nil {
			return nil, fmt.Errorf("config %q is given without a value: %w", c.Name, kerr.InvalidConfig)
		}
		set[c.Name] = c.Value
	}
	parsed, err := parseConfigs(set, nil)
	if err == nil {
		err = a.checkAppendTime(parsed)
	}
	if err != nil {
		return nil, err
	}
	for name, value := range parsed {
		spec.Configs[name] = *value
	}
	return a.cluster.CreateTopic(ctx, spec)
}

func (a *API) createdConfigs(t *controller.Topic) []kmsg.CreateTopicsResponseTopicConfig {
	var all []kmsg.CreateTopicsResponseTopicConfig
	for _, known := range topicConfigs {
		c := kmsg.NewCreateTopicsResponseTopicConfig()
		value, source := known.value(a.Config, t)
		c.Name, c.Value, c.Source = known.name, &value, int8(source)
		all = append(all, c)
	}
	return all
}
