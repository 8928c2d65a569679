package api

import (
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/shard"
)

// TestDefaultsAreAllowed: what DescribeConfigs shows can be set.
func TestDefaultsAreAllowed(t *testing.T) {
	n := newNode(t, asFollower)
	for _, c := range topicConfigs {
		value, source := c.value(n.api.Config, &controller.Topic{Level: 2})
		if source != kmsg.ConfigSourceDefaultConfig {
			t.Errorf("%s is from %v", c.name, source)
		}
		if got, err := parseConfig(c.name, value); err != nil || got != value {
			t.Errorf("%s=%s is stored as %s: %v", c.name, value, got, err)
		}
	}
}

// TestRetentionOf: a topic that is to be compacted, and nothing else, keeps everything.
func TestRetentionOf(t *testing.T) {
	c := config.Default()
	c.RetentionMS = 7
	for policy, want := range map[string]shard.Retention{
		"":               {MS: 7, Bytes: 5},
		"delete":         {MS: 7, Bytes: 5},
		"compact":        {MS: -1, Bytes: -1},
		",":              {MS: -1, Bytes: -1},
		"compact,delete": {MS: 7, Bytes: 5},
		"delete,compact": {MS: 7, Bytes: 5},
	} {
		topic := &controller.Topic{Configs: map[string]string{"retention.bytes": "5"}}
		if policy != "" {
			topic.Configs["cleanup.policy"] = policy
		}
		if got := RetentionOf(c, topic); got != want {
			t.Errorf("%q: %+v, want %+v", policy, got, want)
		}
	}
}

// TestCompactionOf: what a topic says, or else Kafka's defaults.
func TestCompactionOf(t *testing.T) {
	const day = 24 * 3600_000
	topic := &controller.Topic{Configs: map[string]string{}}
	if _, ok := CompactionOf(config.Default(), topic); ok {
		t.Error("a topic without a policy is compacted")
	}
	topic.Configs["cleanup.policy"] = "delete,compact"
	if got, ok := CompactionOf(config.Default(), topic); !ok || got != (shard.Compaction{DirtyRatio: 0.5, MaxLag: math.MaxInt64, ActiveTime: 7 * day, DeleteRetention: day}) {
		t.Errorf("by default: %+v, %v", got, ok)
	}
	topic.Configs = map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "min.compaction.lag.ms": "1", "max.compaction.lag.ms": "2", "segment.ms": "3", "delete.retention.ms": "4"}
	if got, _ := CompactionOf(config.Default(), topic); got != (shard.Compaction{DirtyRatio: 0.01, MinLag: 1, MaxLag: 2, ActiveTime: 3, DeleteRetention: 4}) {
		t.Errorf("as the topic says: %+v", got)
	}
}

func describe(n *node, kind kmsg.ConfigResourceType, name string, names ...string) kmsg.DescribeConfigsResponseResource {
	n.t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version, req.IncludeSynonyms, req.IncludeDocumentation = 4, true, true
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: names}}
	return askFor[*kmsg.DescribeConfigsResponse](n, Normal, req).Resources[0]
}

func TestDescribeConfigs(t *testing.T) {
	n := newNode(t, asFollower)
	n.topic.Configs["max.message.bytes"] = "77"
	n.api.Config.ReadConsistency = "linearizable"
	if got := describe(n, kmsg.ConfigResourceTypeTopic, "t"); len(got.Configs) != len(topicConfigs) {
		t.Errorf("%d configs", len(got.Configs))
	}
	if got := describe(n, kmsg.ConfigResourceTypeTopic, "t", []string{}...); len(got.Configs) != len(topicConfigs) {
		t.Errorf("%d configs of an empty list of names", len(got.Configs))
	}
	got := describe(n, kmsg.ConfigResourceTypeTopic, "t", "max.message.bytes", readConsistencyConfig, "nonsense").Configs
	if len(got) != 2 {
		t.Fatalf("%+v", got)
	}
	if c := got[0]; c.Name != readConsistencyConfig || *c.Value != "linearizable" || c.Source != kmsg.ConfigSourceStaticBrokerConfig {
		t.Errorf("%+v", c)
	}
	if c := got[1]; *c.Value != "77" || c.Source != kmsg.ConfigSourceDynamicTopicConfig || len(c.ConfigSynonyms) != 2 || *c.ConfigSynonyms[1].Value != "1048588" || *c.Documentation == "" {
		t.Errorf("%+v", c)
	}
	broker := describe(n, kmsg.ConfigResourceTypeBroker, "1", "broker.rack").Configs
	if len(broker) != 1 || *broker[0].Value != "r1" || !broker[0].ReadOnly {
		t.Errorf("%+v", broker)
	}
	for what, c := range map[string]struct {
		kind kmsg.ConfigResourceType
		name string
		want int16
	}{
		"unknown topic": {kmsg.ConfigResourceTypeTopic, "u", kerr.UnknownTopicOrPartition.Code},
		"other broker":  {kmsg.ConfigResourceTypeBroker, "2", kerr.InvalidRequest.Code},
		"whole cluster": {kmsg.ConfigResourceTypeBroker, "", 0},
		"group":         {kmsg.ConfigResourceTypeGroupConfig, "g", 0},
		"metrics":       {kmsg.ConfigResourceTypeClientMetrics, "m", 0},
		"logger":        {kmsg.ConfigResourceTypeBrokerLogger, "1", kerr.InvalidRequest.Code},
	} {
		if got := describe(n, c.kind, c.name); got.ErrorCode != c.want || len(got.Configs) != 0 {
			t.Errorf("%s: %+v", what, got)
		}
	}
	if got := describe(n, kmsg.ConfigResourceTypeBrokerLogger, "1"); got.ErrorMessage == nil || !strings.Contains(*got.ErrorMessage, "from --log") {
		t.Errorf("a broker's loggers: %+v", got)
	}
}

// TestDescribeBroker: what programs look up is there, with a value, and agrees with what topics
// without overrides have.
func TestDescribeBroker(t *testing.T) {
	n := newNode(t, asFollower)
	n.api.Config.Peers = map[int32]string{1: "a:1", 2: "b:1", 3: "c:1"}
	n.api.Config.Listen, n.api.Config.Advertised = "INTERNAL://:29092,EXTERNAL://:9092", "INTERNAL://node-1:29092"
	n.api.Config.RetentionMS = 7_200_000
	n.topic.Level = 2
	got := map[string]kmsg.DescribeConfigsResponseResourceConfig{}
	for _, c := range describe(n, kmsg.ConfigResourceTypeBroker, "1").Configs {
		if _, twice := got[c.Name]; twice || c.Value == nil || *c.Documentation == "" || !c.ReadOnly || len(c.ConfigSynonyms) == 0 {
			t.Errorf("%+v", c)
		}
		got[c.Name] = c
	}
	for name, want := range map[string]string{
		"default.replication.factor": "3", "min.insync.replicas": "2",
		"listeners": "INTERNAL://:29092,EXTERNAL://:9092", "advertised.listeners": "INTERNAL://node-1:29092,EXTERNAL://localhost:9092",
		"lockstep.local.listeners": "PLAINTEXT://:9192", "lockstep.advertised.local.listeners": "PLAINTEXT://localhost:9192",
		"listener.security.protocol.map": "INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"controller.quorum.voters":       "1@a:1,2@b:1,3@c:1", "log.retention.ms": "7200000", "log.retention.hours": "2", "log.retention.minutes": "120",
		"socket.request.max.bytes": "104857600", "lockstep.request.max.bytes": "8388608", "log.cleanup.policy": "delete", "group.max.size": "10000",
	} {
		if c := got[name]; c.Value == nil || *c.Value != want {
			t.Errorf("%s is %v, want %s", name, c.Value, want)
		}
	}
	if c := got["log.retention.ms"]; c.Source != kmsg.ConfigSourceStaticBrokerConfig || len(c.ConfigSynonyms) != 2 || *c.ConfigSynonyms[1].Value != "-1" {
		t.Errorf("%+v", c)
	}
	for _, c := range describe(n, kmsg.ConfigResourceTypeTopic, "t").Configs {
		for _, s := range c.ConfigSynonyms {
			if b, known := got[s.Name]; known && *b.Value != *c.Value {
				t.Errorf("%s is %s, and the broker's %s %s", c.Name, *c.Value, s.Name, *b.Value)
			}
		}
	}
}
