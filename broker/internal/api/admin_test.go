package api

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/partition"
)

func creation(change func(t *kmsg.CreateTopicsRequestTopic)) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = "new", 2, -1
	change(&t)
	return t
}

func withConfig(name, value string) func(*kmsg.CreateTopicsRequestTopic) {
	return func(t *kmsg.CreateTopicsRequestTopic) {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = name, &value
		t.Configs = append(t.Configs, c)
	}
}

func assigned(partitions ...int32) func(*kmsg.CreateTopicsRequestTopic) {
	return func(t *kmsg.CreateTopicsRequestTopic) {
		t.NumPartitions = -1
		for _, p := range partitions {
			r := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
			r.Partition, r.Replicas = p, []int32{3, 1, 2}
			t.ReplicaAssignment = append(t.ReplicaAssignment, r)
		}
	}
}

func assignedTo(nodes ...int32) func(*kmsg.CreateTopicsRequestTopic) {
	return func(t *kmsg.CreateTopicsRequestTopic) {
		assigned(0)(t)
		t.ReplicaAssignment[0].Replicas = nodes
	}
}

func TestCreateTopics(t *testing.T) {
	for name, c := range map[string]struct {
		change     func(t *kmsg.CreateTopicsRequestTopic)
		want       *kerr.Error // nil: none
		says       string
		partitions int32
	}{
		"plain":               {func(*kmsg.CreateTopicsRequestTopic) {}, nil, "", 2},
		"config":              {withConfig("retention.ms", "1000"), nil, "", 2},
		"unknown config":      {withConfig("retention.msec", "1000"), kerr.InvalidConfig, "retention.msec", 0},
		"bad value":           {withConfig("retention.ms", "week"), kerr.InvalidConfig, "whole number", 0},
		"compaction":          {withConfig("cleanup.policy", "compact"), nil, "", 2},
		"compaction and more": {withConfig("cleanup.policy", "compact, delete"), nil, "", 2},
		"no such policy":      {withConfig("cleanup.policy", "delete,archive"), kerr.InvalidConfig, "delete, compact", 0},
		"no policy":           {withConfig("cleanup.policy", ""), nil, "", 2},
		"log append time":     {withConfig("message.timestamp.type", "LogAppendTime"), kerr.InvalidConfig, "upgrade all nodes first", 0},
		"recompression":       {withConfig("compression.type", "zstd"), nil, "", 2},
		"no value": {func(t *kmsg.CreateTopicsRequestTopic) {
			t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms"}}
		}, kerr.InvalidConfig, "without a value", 0},
		"assigned":              {assigned(1, 0, 2), nil, "", 3},
		"assigned with a gap":   {assigned(0, 2), kerr.InvalidReplicaAssignment, "2 is not the next", 0},
		"assigned and numbered": {func(t *kmsg.CreateTopicsRequestTopic) { assigned(0)(t); t.NumPartitions = 1 }, kerr.InvalidRequest, "-1", 0},
		"assigned to some":      {assignedTo(1, 2), nil, "", 1},
		"assigned to others":    {assignedTo(1, 4), kerr.InvalidReplicaAssignment, "[1 2 3]", 0},
		"assigned twice":        {assignedTo(1, 1), kerr.InvalidReplicaAssignment, "each once", 0},
		"assigned to none":      {assignedTo(), kerr.InvalidReplicaAssignment, "no node", 0},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, asFollower)
			if strings.HasPrefix(name, "assigned") {
				n.inThreeShards()
			}
			n.cluster.create = func(s controller.TopicSpec) (*controller.Topic, error) {
				return &controller.Topic{Name: s.Name, ID: partition.TopicID{1}, Shards: make([]uint32, s.Partitions), Configs: s.Configs}, nil
			}
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Version, req.Topics = 7, []kmsg.CreateTopicsRequestTopic{creation(c.change)}
			got := askFor[*kmsg.CreateTopicsResponse](n, Normal, req).Topics[0]
			if !errors.Is(kerr.ErrorForCode(got.ErrorCode), c.want) && (c.want != nil || got.ErrorCode != 0) {
				t.Fatalf("error %v, want %v", kerr.ErrorForCode(got.ErrorCode), c.want)
			}
			if c.want != nil {
				if got.ErrorMessage == nil || !strings.Contains(*got.ErrorMessage, c.says) {
					t.Errorf("message %v does not say %q", got.ErrorMessage, c.says)
				}
				return
			}
			if got.NumPartitions != c.partitions || got.ReplicationFactor != 3 || got.TopicID != (partition.TopicID{1}) || len(got.Configs) != len(topicConfigs) {
				t.Errorf("created %+v", got)
			}
		})
	}
}

// TestCreateTopicThatExists: that is the answer whatever else is wrong, also where this
// node has not heard of the topic yet.
func TestCreateTopicThatExists(t *testing.T) {
	for what, change := range map[string]func(*kmsg.CreateTopicsRequestTopic){
		"plain":      func(*kmsg.CreateTopicsRequestTopic) {},
		"bad config": withConfig("compression.type", "best"),
		"assigned":   assignedTo(4),
	} {
		for _, reachable := range []bool{true, false} {
			n := newNode(t, asFollower)
			n.unheard(reachable)
			n.cluster.create = func(controller.TopicSpec) (*controller.Topic, error) { return nil, kerr.InvalidPartitions }
			topic := creation(change)
			if !reachable {
				topic.Topic = "t"
			}
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Version, req.Topics = 7, []kmsg.CreateTopicsRequestTopic{topic}
			got := askFor[*kmsg.CreateTopicsResponse](n, Normal, req).Topics[0]
			if got.ErrorCode != kerr.TopicAlreadyExists.Code || !strings.HasSuffix(*got.ErrorMessage, "already exists") {
				t.Errorf("%s, cluster reachable %v: %v, %q", what, reachable, kerr.ErrorForCode(got.ErrorCode), *got.ErrorMessage)
			}
		}
	}
}

func TestCreateTopicTwiceInARequest(t *testing.T) {
	n := newNode(t, asFollower)
	req := kmsg.NewPtrCreateTopicsRequest()
	twice := creation(func(*kmsg.CreateTopicsRequestTopic) {})
	req.Version, req.Topics = 7, []kmsg.CreateTopicsRequestTopic{twice, twice}
	for _, got := range askFor[*kmsg.CreateTopicsResponse](n, Normal, req).Topics {
		if got.ErrorCode != kerr.InvalidRequest.Code {
			t.Errorf("error %v", kerr.ErrorForCode(got.ErrorCode))
		}
	}
}

func TestDeleteTopics(t *testing.T) {
	name, unknown := "t", "u"
	id := [16]byte{15: 7}
	for what, c := range map[string]struct {
		topic kmsg.DeleteTopicsRequestTopic
		want  int16
	}{
		"by name":          {kmsg.DeleteTopicsRequestTopic{Topic: &name}, 0},
		"by id":            {kmsg.DeleteTopicsRequestTopic{TopicID: id}, 0},
		"by both":          {kmsg.DeleteTopicsRequestTopic{Topic: &name, TopicID: id}, kerr.InvalidRequest.Code},
		"by neither":       {kmsg.DeleteTopicsRequestTopic{}, kerr.InvalidRequest.Code},
		"unknown, by name": {kmsg.DeleteTopicsRequestTopic{Topic: &unknown}, kerr.UnknownTopicOrPartition.Code},
		"unknown, by id":   {kmsg.DeleteTopicsRequestTopic{TopicID: [16]byte{1}}, kerr.UnknownTopicID.Code},
	} {
		t.Run(what, func(t *testing.T) {
			n := newNode(t, asFollower)
			req := kmsg.NewPtrDeleteTopicsRequest()
			req.Version, req.Topics = 6, []kmsg.DeleteTopicsRequestTopic{c.topic}
			got := askFor[*kmsg.DeleteTopicsResponse](n, Normal, req).Topics[0]
			if got.ErrorCode != c.want {
				t.Fatalf("error %v", kerr.ErrorForCode(got.ErrorCode))
			}
			if gone := n.cluster.Topic("t") == nil; gone != (c.want == 0) {
				t.Errorf("gone: %v", gone)
			}
			if c.want == 0 && (got.Topic == nil || *got.Topic != "t" || got.TopicID != id) {
				t.Errorf("deleted %+v", got)
			}
		})
	}
}

func TestDeleteTopicsGivenTwice(t *testing.T) {
	n := newNode(t, asFollower)
	name := "t"
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Version, req.Topics = 6, []kmsg.DeleteTopicsRequestTopic{{Topic: &name}, {TopicID: n.topic.ID}}
	for i, got := range askFor[*kmsg.DeleteTopicsResponse](n, Normal, req).Topics {
		if got.ErrorCode != kerr.InvalidRequest.Code {
			t.Errorf("%d: %+v", i, got)
		}
	}
	if n.cluster.Topic(name) == nil {
		t.Error("the topic is gone")
	}
}

// TestDeleteTopicThatWasMadeAgain: the name is now another topic's, of which this node
// has not heard.
func TestDeleteTopicThatWasMadeAgain(t *testing.T) {
	name, id, other := "t", partition.TopicID{15: 7}, partition.TopicID{15: 8}
	for what, c := range map[string]struct {
		wanted  kmsg.DeleteTopicsRequestTopic
		unheard []*controller.Topic
		want    int16
		left    int
	}{
		"by name":        {kmsg.DeleteTopicsRequestTopic{Topic: &name}, []*controller.Topic{{Name: name, ID: other}}, 0, 0},
		"by id":          {kmsg.DeleteTopicsRequestTopic{TopicID: id}, []*controller.Topic{{Name: name, ID: other}}, kerr.UnknownTopicID.Code, 1},
		"not made again": {kmsg.DeleteTopicsRequestTopic{Topic: &name}, []*controller.Topic{}, kerr.UnknownTopicOrPartition.Code, 0},
	} {
		n := newNode(t, asFollower)
		n.cluster.unheard = c.unheard
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Version, req.Topics = 6, []kmsg.DeleteTopicsRequestTopic{c.wanted}
		got := askFor[*kmsg.DeleteTopicsResponse](n, Normal, req).Topics[0]
		if got.ErrorCode != c.want || len(n.cluster.topics) != c.left {
			t.Errorf("%s: %+v, %d topics left", what, got, len(n.cluster.topics))
		}
	}
}

func TestCreatePartitions(t *testing.T) {
	all := kmsg.CreatePartitionsRequestTopicAssignment{Replicas: []int32{1, 2, 3}}
	for what, c := range map[string]struct {
		topic      string
		count      int32
		assignment []kmsg.CreatePartitionsRequestTopicAssignment
		validate   bool
		want       int16
		has        int
	}{
		"more":               {"t", 6, nil, false, 0, 6},
		"validated only":     {"t", 6, nil, true, 0, 4},
		"too many":           {"t", 100_001, nil, false, kerr.InvalidPartitions.Code, 4},
		"too many to be":     {"t", 100_001, nil, true, kerr.InvalidPartitions.Code, 4},
		"as many":            {"t", 4, nil, false, kerr.InvalidPartitions.Code, 4},
		"fewer":              {"t", 1, nil, false, kerr.InvalidPartitions.Code, 4},
		"assigned":           {"t", 5, []kmsg.CreatePartitionsRequestTopicAssignment{all}, false, 0, 5},
		"assigned too many":  {"t", 5, []kmsg.CreatePartitionsRequestTopicAssignment{all, all}, false, kerr.InvalidReplicaAssignment.Code, 4},
		"of no such topic":   {"u", 5, nil, false, kerr.UnknownTopicOrPartition.Code, 4},
		"assigned to one":    {"t", 5, []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{1}}}, false, 0, 5},
		"assigned elsewhere": {"t", 5, []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{4}}}, false, kerr.InvalidReplicaAssignment.Code, 4},
	} {
		t.Run(what, func(t *testing.T) {
			n := newNode(t, asFollower)
			n.inThreeShards()
			req := kmsg.NewPtrCreatePartitionsRequest()
			req.Version, req.ValidateOnly = 3, c.validate
			req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: c.topic, Count: c.count, Assignment: c.assignment}}
			got := askFor[*kmsg.CreatePartitionsResponse](n, Normal, req).Topics[0]
			if got.ErrorCode != c.want {
				t.Errorf("error %v", kerr.ErrorForCode(got.ErrorCode))
			}
			if has := len(n.cluster.Topic("t").Shards); has != c.has {
				t.Errorf("%d partitions, want %d", has, c.has)
			}
		})
	}
}

func TestDeleteRecords(t *testing.T) {
	for what, c := range map[string]struct {
		leads     bool
		partition int32
		offset    int64
		low       int64
		want      int16
	}{
		"some":                 {true, 0, 4, 4, 0},
		"all":                  {true, 0, -1, 10, 0},
		"too many":             {true, 0, 11, -1, kerr.OffsetOutOfRange.Code},
		"a negative number":    {true, 0, -2, -1, kerr.OffsetOutOfRange.Code},
		"of no such partition": {true, 9, 4, -1, kerr.UnknownTopicOrPartition.Code},
		"on a follower":        {false, 0, 4, -1, kerr.NotLeaderForPartition.Code},
		"compact":              {true, 0, 4, -1, kerr.PolicyViolation.Code},
		"compact,delete":       {true, 0, 4, 4, 0},
	} {
		t.Run(what, func(t *testing.T) {
			st := asFollower
			if c.leads {
				st = asLeader
			}
			n := newNode(t, st)
			if strings.HasPrefix(what, compactPolicy) {
				n.topic.Configs[cleanupPolicyConfig] = what
			}
			n.fill(0, 10)
			req := kmsg.NewPtrDeleteRecordsRequest()
			req.Version = 2
			req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: c.partition, Offset: c.offset}}}}
			got := askFor[*kmsg.DeleteRecordsResponse](n, Normal, req).Topics[0].Partitions[0]
			if got.ErrorCode != c.want || got.LowWatermark != c.low {
				t.Errorf("low watermark %d, error %v", got.LowWatermark, kerr.ErrorForCode(got.ErrorCode))
			}
		})
	}
}

// TestTimeoutsDoNotAddUp: a request has one deadline, whatever number of topics it is about.
func TestTimeoutsDoNotAddUp(t *testing.T) {
	alter, incrementally := kmsg.NewPtrAlterConfigsRequest(), kmsg.NewPtrIncrementalAlterConfigsRequest()
	topics, value := []string{"t", "u", "v"}, "1"
	for _, topic := range topics {
		alter.Resources = append(alter.Resources, kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic})
		incrementally.Resources = append(incrementally.Resources, kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: &value}},
		})
	}
	for _, c := range []struct {
		req    kmsg.Request
		within time.Duration
	}{{metadataOf(12, "a", "b", "c"), patience}, {alter, patience}, {incrementally, patience}} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t, asFollower)
			for _, topic := range topics[1:] {
				n.cluster.topics = append(n.cluster.topics, &controller.Topic{Name: topic})
			}
			n.cluster.stuck = true
			start := time.Now()
			n.ask(t.Context(), Normal, c.req)
			if took := time.Since(start); took != c.within {
				t.Errorf("%s took %v", kmsg.NameForKey(c.req.Key()), took)
			}
		})
	}
}

// unheard makes "new" a topic of which the node hears only when it asks the cluster, or,
// if that cannot be reached, not at all.
func (n *node) unheard(reachable bool) {
	later := *n.topic
	later.Name, later.ID = "new", partition.TopicID{9}
	n.shard.readIndex = func(context.Context) error {
		if !reachable {
			return kerr.NotLeaderForPartition
		}
		n.cluster.mu.Lock()
		defer n.cluster.mu.Unlock()
		if len(n.cluster.topics) == 1 {
			n.cluster.topics = append(n.cluster.topics, &later)
		}
		return nil
	}
}

// TestTopicNotHeardOfYet: whoever names a topic that was made through another node is answered as
// there, or told to come again. It is never told that there is none.
func TestTopicNotHeardOfYet(t *testing.T) {
	for name, c := range map[string]struct {
		ask  func(n *node) int16
		want error // where the cluster cannot be reached
	}{
		"ListOffsets": {func(n *node) int16 {
			req := kmsg.NewPtrListOffsetsRequest()
			req.Version = 7
			req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "new", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: earliestOffset}}}}
			return askFor[*kmsg.ListOffsetsResponse](n, Normal, req).Topics[0].Partitions[0].ErrorCode
		}, kerr.NotLeaderForPartition},
		"OffsetCommit": {func(n *node) int16 {
			n.coordinate()
			return askFor[*kmsg.OffsetCommitResponse](n, Normal, commitTo("new", 0, 1, "")).Topics[0].Partitions[0].ErrorCode
		}, kerr.CoordinatorLoadInProgress},
		"DescribeConfigs": {func(n *node) int16 {
			req := kmsg.NewPtrDescribeConfigsRequest()
			req.Version = 4
			req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "new"}}
			return askFor[*kmsg.DescribeConfigsResponse](n, Normal, req).Resources[0].ErrorCode
		}, kerr.RequestTimedOut},
		"IncrementalAlterConfigs": {func(n *node) int16 {
			req := kmsg.NewPtrIncrementalAlterConfigsRequest()
			req.Version = 1
			req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "new"}}
			return askFor[*kmsg.IncrementalAlterConfigsResponse](n, Normal, req).Resources[0].ErrorCode
		}, kerr.RequestTimedOut},
		"CreatePartitions": {func(n *node) int16 {
			req := kmsg.NewPtrCreatePartitionsRequest()
			req.Version, req.ValidateOnly = 3, true
			req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "new", Count: 5}}
			return askFor[*kmsg.CreatePartitionsResponse](n, Normal, req).Topics[0].ErrorCode
		}, kerr.RequestTimedOut},
		"DeleteTopics": {func(n *node) int16 {
			req := kmsg.NewPtrDeleteTopicsRequest()
			req.Version, req.TopicNames = 5, []string{"new"}
			return askFor[*kmsg.DeleteTopicsResponse](n, Normal, req).Topics[0].ErrorCode
		}, kerr.RequestTimedOut},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, asLeader)
			n.unheard(true)
			if err := kerr.ErrorForCode(c.ask(n)); err != nil {
				t.Errorf("got %v", err)
			}
			n = newNode(t, asLeader)
			n.unheard(false)
			if err := kerr.ErrorForCode(c.ask(n)); !errors.Is(err, c.want) {
				t.Errorf("where the cluster cannot be reached: got %v, want %v", err, c.want)
			}
		})
	}
}

// TestAskedTwice: a small request that names one thing often gets no large answer.
func TestAskedTwice(t *testing.T) {
	n := newNode(t, asLeader)
	n.coordinate()
	configs := kmsg.NewPtrDescribeConfigsRequest()
	configs.Version = 4
	groups := kmsg.NewPtrDescribeGroupsRequest()
	groups.Version = 5
	offsets := kmsg.NewPtrOffsetFetchRequest()
	offsets.Version = 8
	for range 5 {
		configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"})
		groups.Groups = append(groups.Groups, "g")
		offsets.Groups = append(offsets.Groups, kmsg.OffsetFetchRequestGroup{Group: "g"})
	}
	if got := len(askFor[*kmsg.DescribeConfigsResponse](n, Normal, configs).Resources); got != 1 {
		t.Errorf("DescribeConfigs answers %d times", got)
	}
	if got := len(askFor[*kmsg.DescribeGroupsResponse](n, Normal, groups).Groups); got != 1 {
		t.Errorf("DescribeGroups answers %d times", got)
	}
	if got := len(askFor[*kmsg.OffsetFetchResponse](n, Normal, offsets).Groups); got != 1 {
		t.Errorf("OffsetFetch answers %d times", got)
	}
}
