package api

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/login"
)

// TestChangesNotHeardOfYet: who describes what was changed through another node is shown the change, and
// what is known where the cluster cannot be reached.
func TestChangesNotHeardOfYet(t *testing.T) {
	for name, c := range map[string]struct {
		change func(n *node)
		shown  func(n *node) bool
	}{
		"users": {func(n *node) {
			_, _ = n.cluster.AlterUsers(t.Context(), []controller.UserChange{{User: "alice", Mechanism: login.SHA256, Credential: &login.Credential{Iterations: 4096}}})
		}, func(n *node) bool {
			return len(askFor[*kmsg.DescribeUserSCRAMCredentialsResponse](n, Normal, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()).Results) == 1
		}},
		"quotas": {func(n *node) {
			limit := 5.0
			_ = n.cluster.AlterQuotas(t.Context(), []access.QuotaChange{{Target: access.Target{User: access.Part{Name: "alice"}}, Set: map[string]*float64{"request_percentage": &limit}}})
		}, func(n *node) bool { all, _ := described(n, false, ""); return len(all) == 1 }},
		"configs": {func(n *node) { n.topic.Configs[maxMessageBytesConfig] = "77" }, func(n *node) bool {
			got := describe(n, kmsg.ConfigResourceTypeTopic, "t", maxMessageBytesConfig).Configs
			return len(got) == 1 && *got[0].Value == "77"
		}},
	} {
		n := newNode(t, asFollower)
		n.shard.readIndex = func(context.Context) error { return kerr.NotLeaderForPartition }
		if c.shown(n) {
			t.Errorf("%s: there before they are made", name)
		}
		n.shard.readIndex = func(context.Context) error { c.change(n); return nil }
		if !c.shown(n) {
			t.Errorf("%s: a change is not shown", name)
		}
		n.shard.readIndex = func(context.Context) error { return kerr.NotLeaderForPartition }
		if !c.shown(n) {
			t.Errorf("%s: nothing is shown where the cluster cannot be reached", name)
		}
	}
}

// TestRightsNotHeardOfYet: who got a right through another node is not refused for good. Who lacks it is refused at once when
// he comes again.
func TestRightsNotHeardOfYet(t *testing.T) {
	find := func(kind int8, key string) *kmsg.FindCoordinatorRequest {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.Version, req.CoordinatorType, req.CoordinatorKeys = 6, kind, []string{key}
		return req
	}
	for name, c := range map[string]struct {
		right string
		code  func(n *node) int16
	}{
		"Metadata": {"READ TOPIC t", func(n *node) int16 {
			req := kmsg.NewPtrMetadataRequest()
			req.Version, req.Topics = 12, []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("t")}}
			return askFor[*kmsg.MetadataResponse](n, Normal, req).Topics[0].ErrorCode
		}},
		"FindCoordinator of a group": {"READ GROUP g", func(n *node) int16 {
			return askFor[*kmsg.FindCoordinatorResponse](n, Normal, find(groups, "g")).Coordinators[0].ErrorCode
		}},
		"FindCoordinator of a transactional id": {"WRITE TRANSACTIONAL_ID x", func(n *node) int16 {
			return askFor[*kmsg.FindCoordinatorResponse](n, Normal, find(transactions, "x")).Coordinators[0].ErrorCode
		}},
		"InitProducerId": {"WRITE TOPIC t", func(n *node) int16 {
			return askFor[*kmsg.InitProducerIDResponse](n, Normal, kmsg.NewPtrInitProducerIDRequest()).ErrorCode
		}},
	} {
		n, heard := newNode(t, asLeader), 0
		n.cluster.level = transactionsLevel
		n.close(config.AuthorizerOn)
		n.shard.readIndex = func(context.Context) error { heard++; return nil }
		if first, again := c.code(n), c.code(n); first == 0 || again != first || heard != 1 {
			t.Errorf("%s: without the right %d and %d, and the others were heard %d times", name, first, again, heard)
		}
		n = newNode(t, asLeader)
		n.cluster.level = transactionsLevel
		n.close(config.AuthorizerOn)
		n.shard.readIndex = func(context.Context) error { n.allow(c.right); return nil }
		if err := kerr.ErrorForCode(c.code(n)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
