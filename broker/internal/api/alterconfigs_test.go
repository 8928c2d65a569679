package api

import (
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/wire"
)

func TestIncrementalAlterConfigs(t *testing.T) {
	type change struct {
		name  string
		op    kmsg.IncrementalAlterConfigOp
		value string
	}
	const (
		set, reset, add, subtract = kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpDelete, kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract
		throttled                 = "leader.replication.throttled.replicas"
	)
	before := map[string]string{"retention.ms": "5", throttled: "0:1,1:1"}
	with := func(name, value string) map[string]string {
		after := maps.Clone(before)
		after[name] = value
		return after
	}
	for what, c := range map[string]struct {
		topic   string
		changes []change
		want    int16
		after   map[string]string
	}{
		"set":                   {"t", []change{{"max.message.bytes", set, "9"}}, 0, with("max.message.bytes", "9")},
		"reset":                 {"t", []change{{"retention.ms", reset, ""}}, 0, map[string]string{throttled: "0:1,1:1"}},
		"append":                {"t", []change{{throttled, add, "1:1,2:1"}}, 0, with(throttled, "0:1,1:1,2:1")},
		"subtract":              {"t", []change{{throttled, subtract, "0:1"}}, 0, with(throttled, "1:1")},
		"append to no list":     {"t", []change{{"retention.ms", add, "1"}}, kerr.InvalidConfig.Code, before},
		"append compaction":     {"t", []change{{"cleanup.policy", add, "compact"}}, 0, with("cleanup.policy", "delete,compact")},
		"append what is barred": {"t", []change{{"cleanup.policy", add, "archive"}}, kerr.InvalidConfig.Code, before},
		"subtract everything":   {"t", []change{{"cleanup.policy", subtract, "delete"}}, 0, with("cleanup.policy", "")},
		"reset what is not set": {"t", []change{{"compression.gzip.level", reset, ""}, {"leader.replication.throttled.rate", reset, ""}}, 0, before},
		"set to a spelling":     {"t", []change{{"retention.ms", set, " +7 "}}, 0, with("retention.ms", "7")},
		"no such operation":     {"t", []change{{"retention.ms", 4, "1"}}, kerr.InvalidRequest.Code, before},
		"appended too much":     {"t", []change{{throttled, add, strings.Repeat("x", wire.MaxString)}}, kerr.InvalidConfig.Code, before},
		"unknown":               {"t", []change{{"retention", set, "1"}}, kerr.InvalidConfig.Code, before},
		"one of two is wrong":   {"t", []change{{"retention.ms", set, "1"}, {"segment.ms", set, "x"}}, kerr.InvalidConfig.Code, before},
		"twice":                 {"t", []change{{"retention.ms", set, "1"}, {"retention.ms", set, "2"}}, kerr.InvalidRequest.Code, before},
		"no such topic":         {"u", []change{{"retention.ms", set, "1"}}, kerr.UnknownTopicOrPartition.Code, before},
	} {
		t.Run(what, func(t *testing.T) {
			n := newNode(t, asFollower)
			n.topic.Configs = maps.Clone(before)
			r := kmsg.NewIncrementalAlterConfigsRequestResource()
			r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, c.topic
			for _, x := range c.changes {
				r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: x.name, Op: x.op, Value: &x.value})
			}
			req := kmsg.NewPtrIncrementalAlterConfigsRequest()
			req.Version, req.Resources = 1, []kmsg.IncrementalAlterConfigsRequestResource{r}
			for _, validate := range []bool{true, false} {
				req.ValidateOnly = validate
				got := askFor[*kmsg.IncrementalAlterConfigsResponse](n, Normal, req).Resources[0]
				if got.ErrorCode != c.want {
					t.Fatalf("error %v, %v", kerr.ErrorForCode(got.ErrorCode), got.ErrorMessage)
				}
				after := c.after
				if validate {
					after = before
				}
				if configs := n.cluster.Topic("t").Configs; !maps.Equal(configs, after) {
					t.Errorf("validate only %v: configs are %v", validate, configs)
				}
			}
		})
	}
}

// TestAlterConfigs: what is not given is reset.
func TestAlterConfigs(t *testing.T) {
	n := newNode(t, asFollower)
	n.topic.Configs = map[string]string{"retention.ms": "5", "segment.ms": "6"}
	req := kmsg.NewPtrAlterConfigsRequest()
	req.Version = 2
	value := "7"
	topic := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "segment.ms", Value: &value}}}
	broker := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}
	req.Resources = []kmsg.AlterConfigsRequestResource{topic, broker}
	got := askFor[*kmsg.AlterConfigsResponse](n, Normal, req).Resources
	if got[0].ErrorCode != 0 || got[1].ErrorCode != 0 {
		t.Errorf("%+v", got)
	}
	if configs := n.cluster.Topic("t").Configs; !maps.Equal(configs, map[string]string{"segment.ms": "7"}) {
		t.Errorf("configs are %v", configs)
	}
	req.Resources[0].Configs = nil
	askFor[*kmsg.AlterConfigsResponse](n, Normal, req)
	if configs := n.cluster.Topic("t").Configs; len(configs) != 0 {
		t.Errorf("configs are %v", configs)
	}
}

// TestConfigsOfOtherResources: nothing can be set but for topics. What is not set can be reset,
// whatever it is called, as Apache Kafka's tools do it.
func TestConfigsOfOtherResources(t *testing.T) {
	type resource = kmsg.IncrementalAlterConfigsRequestResource
	const broker, logger, metrics, group = kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeGroupConfig
	for _, c := range []struct {
		on         Listener
		kind       kmsg.ConfigResourceType
		name       string
		reset, set int16
	}{
		{Normal, broker, "1", 0, kerr.InvalidRequest.Code},
		{Normal, broker, "", 0, kerr.InvalidRequest.Code},
		{Normal, broker, "2", kerr.InvalidRequest.Code, kerr.InvalidRequest.Code},
		{Normal, broker, "x", kerr.InvalidRequest.Code, kerr.InvalidRequest.Code},
		{Local, broker, "2", 0, kerr.InvalidRequest.Code},
		{Local, broker, "9", kerr.InvalidRequest.Code, kerr.InvalidRequest.Code},
		{Normal, logger, "1", 0, kerr.InvalidRequest.Code},
		{Normal, metrics, "m", 0, kerr.InvalidRequest.Code},
		{Normal, metrics, "", kerr.InvalidRequest.Code, kerr.InvalidRequest.Code},
		{Normal, group, "g", 0, kerr.InvalidRequest.Code},
		{Normal, 77, "g", kerr.InvalidRequest.Code, kerr.InvalidRequest.Code},
	} {
		n, value := newNode(t, asFollower), "1"
		alter := func(changes ...kmsg.IncrementalAlterConfigsRequestResourceConfig) int16 {
			req := kmsg.NewPtrIncrementalAlterConfigsRequest()
			req.Resources = []resource{{ResourceType: c.kind, ResourceName: c.name, Configs: changes}}
			return askFor[*kmsg.IncrementalAlterConfigsResponse](n, c.on, req).Resources[0].ErrorCode
		}
		reset := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "leader.replication.throttled.rate", Op: kmsg.IncrementalAlterConfigOpDelete}
		set := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "log.retention.ms", Op: kmsg.IncrementalAlterConfigOpSet, Value: &value}
		if got := alter(reset); got != c.reset {
			t.Errorf("reset of %v %q on %v: %v", c.kind, c.name, c.on, kerr.ErrorForCode(got))
		}
		if got := alter(reset, set); got != c.set {
			t.Errorf("set of %v %q on %v: %v", c.kind, c.name, c.on, kerr.ErrorForCode(got))
		}
	}
}

// TestResourceGivenTwice: no order is defined between the two, so neither is changed.
func TestResourceGivenTwice(t *testing.T) {
	n := newNode(t, asFollower)
	topic := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{topic, topic}
	for _, r := range askFor[*kmsg.IncrementalAlterConfigsResponse](n, Normal, req).Resources {
		if r.ErrorCode != kerr.InvalidRequest.Code {
			t.Errorf("%+v", r)
		}
	}
	legacy := kmsg.NewPtrAlterConfigsRequest()
	legacy.Resources = []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}, {ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}}
	for _, r := range askFor[*kmsg.AlterConfigsResponse](n, Normal, legacy).Resources {
		if r.ErrorCode != kerr.InvalidRequest.Code {
			t.Errorf("%+v", r)
		}
	}
}
