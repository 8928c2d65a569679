package api

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestTransactionsAreRefused while a node may not know them. librdkafka, which asks in version 2 or
// below, gives up after this error and no other that says as much. The message says why.
func TestTransactionsAreRefused(t *testing.T) {
	for version, want := range map[int16]*kerr.Error{1: kerr.TransactionalIDAuthorizationFailed, 2: kerr.TransactionalIDAuthorizationFailed, 3: kerr.UnsupportedVersion} {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.Version, req.CoordinatorType, req.CoordinatorKey = version, 1, "tx"
		got := askFor[*kmsg.FindCoordinatorResponse](newNode(t, asLeader), Normal, req)
		if got.ErrorCode != want.Code || got.ErrorMessage == nil || !strings.Contains(*got.ErrorMessage, "upgrade it first") {
			t.Errorf("version %d: %+v", version, got)
		}
	}
	for id, want := range map[string]*kerr.Error{"": kerr.InvalidRequest, "tx": kerr.UnsupportedVersion} {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.Version, req.TransactionalID = 4, &id
		if got := askFor[*kmsg.InitProducerIDResponse](newNode(t, asLeader), Normal, req); got.ErrorCode != want.Code || got.ProducerID != -1 {
			t.Errorf("id %q: %+v", id, got)
		}
	}
}

// TestGroupErrors: members, groups and partitions that there are not get the errors of Apache
// Kafka 4.3, by the version of the request.
func TestGroupErrors(t *testing.T) {
	commit := func(id string, version int16, generation int32) func(*node) int16 {
		return func(n *node) int16 {
			req := commitTo("t", 0, 1, "")
			req.Version, req.Group, req.MemberID, req.Generation = version, id, "m", generation
			return askFor[*kmsg.OffsetCommitResponse](n, Normal, req).Topics[0].Partitions[0].ErrorCode
		}
	}
	sync := func(version int16, protocol *string) func(*node) int16 {
		return func(n *node) int16 {
			req := kmsg.NewPtrSyncGroupRequest()
			req.Version, req.Group, req.MemberID, req.ProtocolType, req.Protocol = version, "g", "m", protocol, protocol
			return askFor[*kmsg.SyncGroupResponse](n, Normal, req).ErrorCode
		}
	}
	forget := func(id, topic string, partition int32) func(*node) int16 {
		return func(n *node) int16 {
			req := kmsg.NewPtrOffsetDeleteRequest()
			req.Group, req.Topics = id, []kmsg.OffsetDeleteRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: partition}}}}
			resp := askFor[*kmsg.OffsetDeleteResponse](n, Normal, req)
			if resp.ErrorCode != 0 {
				return resp.ErrorCode
			}
			return resp.Topics[0].Partitions[0].ErrorCode
		}
	}
	name := "range"
	for what, c := range map[string]struct {
		ask  func(*node) int16
		want error
	}{
		"member of no group, version 9":       {commit("none", 9, 1), kerr.GroupIDNotFound},
		"member of no group, version 8":       {commit("none", 8, 1), kerr.IllegalGeneration},
		"member of a group without":           {commit("g", 9, 1), kerr.UnknownMemberID},
		"no member, no group":                 {commit("none", 9, -1), nil},
		"no member, group without a name":     {commit("", 9, -1), nil},
		"sync without a protocol, version 5":  {sync(5, nil), kerr.InconsistentGroupProtocol},
		"sync without a protocol, version 4":  {sync(4, nil), kerr.UnknownMemberID},
		"sync":                                {sync(5, &name), kerr.UnknownMemberID},
		"forget offset":                       {forget("g", "t", 0), nil},
		"forget offset of no group":           {forget("none", "t", 0), kerr.GroupIDNotFound},
		"forget offset of group without name": {forget("", "t", 0), kerr.InvalidGroupID},
		"forget offset of no partition":       {forget("g", "t", 9), kerr.UnknownTopicOrPartition},
		"forget offset of no topic":           {forget("g", "u", 0), kerr.UnknownTopicOrPartition},
	} {
		n := newNode(t, asLeader)
		n.coordinate()
		if err := commitCode(askFor[*kmsg.OffsetCommitResponse](n, Normal, commitTo("t", 0, 5, ""))); err != nil {
			t.Fatal(err)
		}
		if got := kerr.ErrorForCode(c.ask(n)); !errors.Is(got, c.want) {
			t.Errorf("%s: %v, want %v", what, got, c.want)
		}
	}
}

// TestNewerGroupProtocolsAreRefused: clients are told so, instead of looking for a coordinator
// that knows the API.
func TestNewerGroupProtocolsAreRefused(t *testing.T) {
	n := newNode(t, asLeader)
	for version := range int16(2) {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Version, req.Group = version, "g"
		if got := askFor[*kmsg.ConsumerGroupHeartbeatResponse](n, Normal, req); got.ErrorCode != kerr.UnsupportedVersion.Code || got.ErrorMessage == nil {
			t.Errorf("ConsumerGroupHeartbeat version %d: %+v", version, got)
		}
	}
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.Version, req.GroupID = 1, "g"
	if got := askFor[*kmsg.ShareGroupHeartbeatResponse](n, Normal, req); got.ErrorCode != kerr.UnsupportedVersion.Code || got.ErrorMessage == nil {
		t.Errorf("ShareGroupHeartbeat: %+v", got)
	}
}
