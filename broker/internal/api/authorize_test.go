package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/partition"
)

var (
	topicRefused   = kerr.TopicAuthorizationFailed.Code
	clusterRefused = kerr.ClusterAuthorizationFailed.Code
)

// close has n ask for rights, in a mode. Its client is alice, who has those of allow: "READ TOPIC t".
func (n *node) close(mode string, allow ...string) {
	n.t.Helper()
	n.api.Config.Authorizer, n.api.Config.SuperUsers = mode, []string{"User:admin"}
	n.api.rights = newRights(n.api.Config, n.cluster, n.api.Metrics, n.api.Log)
	n.as, n.host = access.User("alice"), "10.0.0.1"
	n.allow(allow...)
}

// allow makes these rights all that there are.
func (n *node) allow(rights ...string) {
	n.t.Helper()
	var acls []access.ACL
	for _, right := range rights {
		f := strings.Fields(right)
		operation, err := kmsg.ParseACLOperation(f[0])
		resource, err2 := kmsg.ParseACLResourceType(f[1])
		if err != nil || err2 != nil {
			n.t.Fatal(err, err2)
		}
		acls = append(acls, access.ACL{Resource: resource, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: f[2], Principal: access.User("alice"), Host: "*", Operation: operation, Permission: kmsg.ACLPermissionTypeAllow})
	}
	slices.SortFunc(acls, access.Compare)
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	n.cluster.acls = access.NewRules(acls)
}

// closeWithMany has n ask for rights, where there are 1,000 ACLs.
func (n *node) closeWithMany() {
	all := []string{"ALL TOPIC t"}
	for i := range 999 {
		all = append(all, fmt.Sprintf("ALL TOPIC other-%d", i))
	}
	n.close(config.AuthorizerOn, all...)
}

// addTopic adds a topic like t.
func (n *node) addTopic(name string, id byte) {
	n.cluster.topics = append(n.cluster.topics, &controller.Topic{Name: name, ID: partition.TopicID{15: id}, Shards: make([]uint32, 4), Configs: map[string]string{}})
}

// TestRefusedTopicsKeepTheirPlace: clients match answers with what they asked for by position.
func TestRefusedTopicsKeepTheirPlace(t *testing.T) {
	for _, l := range []Listener{Normal, Local} {
		n := newNode(t, asLeader)
		n.addTopic("a", 8)
		n.addTopic("z", 9)
		n.close(config.AuthorizerOn, "WRITE TOPIC a", "WRITE TOPIC z")
		r := produceOf(n, 9, batchOf(1), batchOf(1))
		for _, name := range []string{"a", "nonesuch", "z"} {
			more := r.Topics[0]
			more.Topic = name
			r.Topics = append(r.Topics, more)
		}
		r.Topics[0], r.Topics[1] = r.Topics[1], r.Topics[0]
		var got []string
		for _, rt := range askFor[*kmsg.ProduceResponse](n, l, r).Topics {
			got = append(got, rt.Topic)
			for i, rp := range rt.Partitions {
				want := topicRefused
				if rt.Topic == "a" || rt.Topic == "z" {
					want = 0
				}
				if rp.Partition != int32(i) || rp.ErrorCode != want || len(rt.Partitions) != 2 {
					t.Errorf("%v: %+v", l, rt)
				}
			}
		}
		if !slices.Equal(got, []string{"a", "t", "nonesuch", "z"}) {
			t.Errorf("%v: %v", l, got)
		}
		if end := n.shard.Log(n.key(0)).HighWatermark(); end != 0 {
			t.Errorf("%v: %d records were written to t", l, end)
		}
	}
}

// TestHiddenTopics: who may not describe a topic is told the same whether there is one or not.
func TestHiddenTopics(t *testing.T) {
	n := newNode(t, asLeader)
	n.addTopic("mine", 8)
	n.cluster.ending = []*controller.Topic{{Name: "ending", ID: partition.TopicID{15: 9}, Ending: true}}
	n.close(config.AuthorizerOn, "READ TOPIC mine")
	hidden := []string{"t", "nonesuch", "ending"}
	for what, ask := range map[string]func(name string) any{
		"Metadata": func(name string) any { return askFor[*kmsg.MetadataResponse](n, Normal, metadataOf(9, name)).Topics },
		"DeleteTopics": func(name string) any {
			r := kmsg.NewPtrDeleteTopicsRequest()
			r.Version, r.Topics = 6, []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
			return askFor[*kmsg.DeleteTopicsResponse](n, Normal, r).Topics
		},
		"CreateTopics": func(name string) any {
			r := kmsg.NewPtrCreateTopicsRequest()
			r.Version, r.Topics = 7, []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: -1, ReplicationFactor: -1}}
			return askFor[*kmsg.CreateTopicsResponse](n, Normal, r).Topics
		},
		"DescribeConfigs": func(name string) any { return describe(n, kmsg.ConfigResourceTypeTopic, name) },
		"ListOffsets": func(name string) any {
			r := kmsg.NewPtrListOffsetsRequest()
			r.Version, r.Topics = 7, []kmsg.ListOffsetsRequestTopic{{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}}}
			return askFor[*kmsg.ListOffsetsResponse](n, Normal, r).Topics
		},
	} {
		answer := func(name string) string { return strings.ReplaceAll(inJSON(ask(name)), `"`+name+`"`, "TOPIC") }
		for _, name := range hidden[1:] {
			if a, b := answer(hidden[0]), answer(name); a != b || !strings.Contains(a, `"ErrorCode":29`) {
				t.Errorf("%s tells them apart:\n%s: %s\n%s: %s", what, hidden[0], a, name, b)
			}
		}
	}
	all := metadataOf(9)
	all.Topics = nil
	all.IncludeTopicAuthorizedOperations, all.Version = true, 8
	if got := askFor[*kmsg.MetadataResponse](n, Normal, all).Topics; len(got) != 1 || *got[0].Topic != "mine" || got[0].AuthorizedOperations != 1<<toRead|1<<toDescribe {
		t.Errorf("%+v", got)
	}
}

func inJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// TestFetchIsJudgedAnew takes a right away in the middle of a session, and while a request is parked.
func TestFetchIsJudgedAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, l := range []Listener{Normal, Local} {
			n := newNode(t, asFollower)
			n.fill(0, 3)
			n.close(config.AuthorizerOn, "READ TOPIC t")
			r := inSession(n, 12, 0, 0, map[int32]int64{0: 0})
			r.Rack, r.MinBytes = "r1", 1
			first := askFor[*kmsg.FetchResponse](n, l, r)
			if len(first.Topics) != 1 || len(first.Topics[0].Partitions[0].RecordBatches) == 0 {
				t.Fatalf("%+v", first)
			}
			next := func(epoch int32, offsets map[int32]int64, wait int32) []kmsg.FetchResponseTopic {
				r := inSession(n, 12, first.SessionID, epoch, offsets)
				r.Rack, r.MinBytes, r.MaxWaitMillis = "r1", 1, wait
				return askFor[*kmsg.FetchResponse](n, l, r).Topics
			}
			next(1, map[int32]int64{0: 3}, 1)
			next(2, nil, 1) // the partition is idle by now
			n.allow("WRITE TOPIC t")
			if got := next(3, nil, 1); len(got) != 1 || got[0].Partitions[0].ErrorCode != topicRefused {
				t.Errorf("%v: after the right is gone: %+v", l, got)
			}
			n.allow("READ TOPIC t")
			if got := next(4, nil, 1); len(got) > 0 && got[0].Partitions[0].ErrorCode != 0 {
				t.Errorf("%v: when it is back: %+v", l, got)
			}
			n.as = access.User("bob")
			if got := next(5, nil, 1); len(got) != 1 || got[0].Partitions[0].ErrorCode != topicRefused {
				t.Errorf("%v: somebody else in the same session: %+v", l, got)
			}
			n.as = access.User("alice")
			next(6, nil, 1)

			parked := make(chan []kmsg.FetchResponseTopic)
			go func() { parked <- next(7, nil, 10_000) }()
			synctest.Wait()
			n.allow()
			n.fill(0, 1)
			if got := <-parked; len(got) != 1 || got[0].Partitions[0].ErrorCode != topicRefused || len(got[0].Partitions[0].RecordBatches) > 0 {
				t.Errorf("%v: the right went while the request was parked: %+v", l, got)
			}
		}
	})
}

// TestOnlyTells: the node serves what it would refuse, counts it, and names it once. Rights themselves are guarded all the same.
func TestOnlyTells(t *testing.T) {
	n := newNode(t, asLeader)
	var log bytes.Buffer
	n.api.Log = slog.New(slog.NewTextHandler(&log, nil))
	n.close(config.AuthorizerLog)
	n.on = "EXTERNAL"
	for range 3 {
		if got := n.produce(Normal, produceOf(n, 9, batchOf(1))); got[0].ErrorCode != 0 {
			t.Fatalf("%+v", got)
		}
	}
	if count := n.api.Metrics.WouldRefuse.Value(); count != 3 {
		t.Errorf("%d refusals were counted", count)
	}
	const line = `msg="would refuse" principal=User:alice host=10.0.0.1 listener=EXTERNAL operation=WRITE resource=Topic:t`
	if strings.Count(log.String(), line) != 1 {
		t.Errorf("%s\nhas not once\n%s", &log, line)
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.Topics = 7, []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: -1, ReplicationFactor: -1}}
	askFor[*kmsg.CreateTopicsResponse](n, Normal, create)
	askFor[*kmsg.InitProducerIDResponse](n, Normal, kmsg.NewPtrInitProducerIDRequest())
	for _, also := range []string{"operation=CREATE resource=Topic:new", `operation=WRITE resource="any Topic"`} {
		if !strings.Contains(log.String(), also) {
			t.Errorf("%s\nhas no %s", &log, also)
		}
	}
	for _, who := range []access.Principal{access.User("alice"), {}} {
		n.as = who
		if got := askFor[*kmsg.CreateACLsResponse](n, Normal, creationOf("t")).Results[0]; got.ErrorCode != clusterRefused {
			t.Errorf("%v makes ACLs: %+v", who, got)
		}
	}
}

func creationOf(topic string) *kmsg.CreateACLsRequest {
	r := kmsg.NewPtrCreateACLsRequest()
	r.Version = 3
	r.Creations = []kmsg.CreateACLsRequestCreation{{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAllow}}
	return r
}

// TestNobodyUnknownChangesACLs: not even where everybody may do everything that no ACL is about.
func TestNobodyUnknownChangesACLs(t *testing.T) {
	for _, test := range []struct {
		mode, supers string
		want         int16
	}{
		{config.AuthorizerOff, "User:admin", kerr.SecurityDisabled.Code}, {config.AuthorizerLog, "User:admin", clusterRefused},
		{config.AuthorizerOn, "User:admin", clusterRefused}, {config.AuthorizerOn, "User:ANONYMOUS", 0}, {config.AuthorizerLog, "User:ANONYMOUS", 0},
	} {
		n := newNode(t, asLeader)
		n.api.Config.Authorizer, n.api.Config.SuperUsers, n.api.Config.AllowEveryone = test.mode, []string{test.supers}, true
		n.api.rights = newRights(n.api.Config, n.cluster, n.api.Metrics, n.api.Log)
		if got := askFor[*kmsg.CreateACLsResponse](n, Normal, creationOf("t")).Results[0]; got.ErrorCode != test.want {
			t.Errorf("%+v: %+v", test, got)
		}
	}
}

// TestACLs adds, lists and deletes some.
func TestACLs(t *testing.T) {
	n := newNode(t, asLeader)
	n.close(config.AuthorizerOn)
	n.as = access.User("admin")
	r := creationOf("a")
	r.Creations = append(r.Creations, r.Creations[0], r.Creations[0], creationOf("b").Creations[0])
	r.Creations[1].Host = "not an address"
	r.Creations[2].Operation = toRead
	for i, got := range askFor[*kmsg.CreateACLsResponse](n, Normal, r).Results {
		if bad := i == 1; (got.ErrorCode == kerr.InvalidRequest.Code) != bad || bad && !strings.Contains(*got.ErrorMessage, "address") {
			t.Errorf("%d: %+v", i, got)
		}
	}
	list := kmsg.NewPtrDescribeACLsRequest()
	list.Version, list.ResourceType, list.ResourcePatternType, list.Operation, list.PermissionType = 3, kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny, kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	if got := askFor[*kmsg.DescribeACLsResponse](n, Normal, list); got.ErrorCode != 0 || len(got.Resources) != 2 || len(got.Resources[0].ACLs) != 2 || got.Resources[0].ACLs[0].Principal != "User:alice" {
		t.Errorf("%+v", got)
	}
	drop := kmsg.NewPtrDeleteACLsRequest()
	drop.Version = 3
	drop.Filters = []kmsg.DeleteACLsRequestFilter{{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: kmsg.StringPtr("a"), ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}, {}}
	got := askFor[*kmsg.DeleteACLsResponse](n, Normal, drop)
	if len(got.Results) != 2 || got.Results[0].ErrorCode != 0 || len(got.Results[0].MatchingACLs) != 2 || got.Results[1].ErrorCode != kerr.InvalidRequest.Code || len(n.cluster.acls.ACLs()) != 1 {
		t.Errorf("%+v, left %v", got, n.cluster.acls.ACLs())
	}
}

// TestNotCurrent: who lost a right while a node was down is not let in by what the node last knew.
func TestNotCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, asLeader)
		n.close(config.AuthorizerOn, "WRITE TOPIC t")
		n.cluster.behind = make(chan struct{})
		start := func(as string) (time.Duration, error) {
			began := time.Now()
			frame := kmsg.NewRequestFormatter().AppendRequest(nil, produceOf(n, 9, batchOf(1)), 1)
			req, err := ParseRequest(frame[4:], anyMemory)
			if err != nil {
				t.Fatal(err)
			}
			req.Principal = access.User(as)
			wait, err := n.api.Start(context.Background(), req)
			if err == nil {
				wait()
			}
			return time.Since(began), err
		}
		if took, err := start("alice"); err == nil || took != currentTime {
			t.Errorf("alice: %v, after %v", err, took)
		}
		if took, err := start("admin"); err != nil || took != 0 {
			t.Errorf("admin: %v, after %v", err, took)
		}
		time.AfterFunc(currentTime/2, func() { close(n.cluster.behind) })
		if took, err := start("alice"); err != nil || took != currentTime/2 {
			t.Errorf("alice: %v, after %v", err, took)
		}
	})
}
