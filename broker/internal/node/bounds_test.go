package node

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/group"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/recordbatch/batchtest"
)

// oneBound is within how long everything on a connection is answered: a request has 5 s, or its
// client's time-out, which is shorter here. Each request behind it has a moment more.
const oneBound = 8 * time.Second

// questions has a request of each API that may have to wait for shard 0. Most are about a topic
// that the node has not heard of. id is a group's.
func questions(id string) map[kmsg.Key]kmsg.Request {
	const unheard, timeout = "unheard", 1500
	name, member := unheard, "m"
	topicConfig := kmsg.ConfigResourceTypeTopic
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.AllowAutoTopicCreation = true
	metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	produce := produceTo(unheard, batchtest.Make(batchtest.Record{Value: []byte("x")}))
	produce.TimeoutMillis = timeout
	fetch := fetchFrom([16]byte{1}, 0)
	offsets := kmsg.NewPtrListOffsetsRequest()
	offsets.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: unheard, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}}}
	epochs := kmsg.NewPtrOffsetForLeaderEpochRequest()
	epochs.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: unheard, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.TimeoutMillis = timeout
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: unheard, NumPartitions: -1, ReplicationFactor: -1}}
	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.TimeoutMillis = timeout
	grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 9}}
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.TimeoutMillis = timeout
	remove.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	trim := kmsg.NewPtrDeleteRecordsRequest()
	trim.TimeoutMillis = timeout
	trim.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: unheard, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}
	elect := kmsg.NewPtrElectLeadersRequest()
	elect.TimeoutMillis = timeout
	elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: unheard, Partitions: []int32{0}}}
	alter := kmsg.NewPtrAlterConfigsRequest()
	alter.Resources = []kmsg.AlterConfigsRequestResource{{ResourceType: topicConfig, ResourceName: "t"}}
	incrementally := kmsg.NewPtrIncrementalAlterConfigsRequest()
	incrementally.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: topicConfig, ResourceName: "t"}}
	configs := kmsg.NewPtrDescribeConfigsRequest()
	configs.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: topicConfig, ResourceName: unheard}}
	rate, user := kmsg.AlterClientQuotasRequestEntryOp{Key: "producer_byte_rate", Value: 1 << 30}, kmsg.AlterClientQuotasRequestEntryEntity{Type: "user"}
	users := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	users.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "alice", Mechanism: 1}}
	quotas := kmsg.NewPtrAlterClientQuotasRequest()
	quotas.Entries = []kmsg.AlterClientQuotasRequestEntry{{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{user}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{rate}}}
	quorum := kmsg.NewPtrDescribeQuorumRequest()
	quorum.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}

	allow, disallow := kmsg.NewPtrCreateACLsRequest(), kmsg.NewPtrDeleteACLsRequest()
	allow.Creations = []kmsg.CreateACLsRequestCreation{{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow}}
	disallow.Filters = []kmsg.DeleteACLsRequestFilter{{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}}

	coordinator := kmsg.NewPtrFindCoordinatorRequest()
	coordinator.CoordinatorKeys = []string{id}
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.ProtocolType = id, 6000, timeout, "consumer"
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.Generation = id, -1
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: unheard, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}}
	fetchOffsets := kmsg.NewPtrOffsetFetchRequest()
	fetchOffsets.Groups = []kmsg.OffsetFetchRequestGroup{{Group: id}}
	deleteOffsets := kmsg.NewPtrOffsetDeleteRequest()
	deleteOffsets.Group = id
	deleteOffsets.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: unheard, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}
	leave := kmsg.NewPtrLeaveGroupRequest()
	leave.Group, leave.Members = id, []kmsg.LeaveGroupRequestMember{{MemberID: member}}
	heartbeat, sync := kmsg.NewPtrHeartbeatRequest(), kmsg.NewPtrSyncGroupRequest()
	heartbeat.Group, heartbeat.MemberID, sync.Group, sync.MemberID = id, member, id, member
	describe, deleteGroups := kmsg.NewPtrDescribeGroupsRequest(), kmsg.NewPtrDeleteGroupsRequest()
	describe.Groups, deleteGroups.Groups = []string{id}, []string{id}

	addPartitions, addOffsets, end, commitInside := kmsg.NewPtrAddPartitionsToTxnRequest(), kmsg.NewPtrAddOffsetsToTxnRequest(), kmsg.NewPtrEndTxnRequest(), kmsg.NewPtrTxnOffsetCommitRequest()
	addPartitions.TransactionalID, addOffsets.TransactionalID, end.TransactionalID, commitInside.TransactionalID = id, id, id, id
	addPartitions.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: unheard, Partitions: []int32{0}}}
	addOffsets.Group, commitInside.Group, commitInside.Generation = id, id, -1
	commitInside.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: unheard, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}}}}
	abort, transactions, producers := kmsg.NewPtrWriteTxnMarkersRequest(), kmsg.NewPtrDescribeTransactionsRequest(), kmsg.NewPtrDescribeProducersRequest()
	abort.Markers = []kmsg.WriteTxnMarkersRequestMarker{{Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: unheard, Partitions: []int32{0}}}}}
	transactions.TransactionalIDs = []string{id}
	producers.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: unheard, Partitions: []int32{0}}}

	all := map[kmsg.Key]kmsg.Request{}
	for _, r := range []kmsg.Request{
		metadata, produce, fetch, offsets, epochs, create, grow, remove, trim, elect, alter, incrementally, quotas, users, configs, quorum, allow, disallow,
		coordinator, join, commit, fetchOffsets, deleteOffsets, leave, heartbeat, sync, describe, deleteGroups,
		addPartitions, addOffsets, end, commitInside, abort, transactions, producers,
		// These need nothing but an empty request.
		kmsg.NewPtrApiVersionsRequest(), kmsg.NewPtrInitProducerIDRequest(), kmsg.NewPtrDescribeClusterRequest(),
		kmsg.NewPtrListGroupsRequest(), kmsg.NewPtrDescribeLogDirsRequest(), kmsg.NewPtrListConfigResourcesRequest(),
		kmsg.NewPtrListPartitionReassignmentsRequest(), kmsg.NewPtrListTransactionsRequest(), kmsg.NewPtrDescribeACLsRequest(),
		kmsg.NewPtrDescribeClientQuotasRequest(), kmsg.NewPtrDescribeUserSCRAMCredentialsRequest(),
		kmsg.NewPtrSASLHandshakeRequest(), kmsg.NewPtrSASLAuthenticateRequest(),
		kmsg.NewPtrConsumerGroupHeartbeatRequest(), kmsg.NewPtrShareGroupHeartbeatRequest(),
	} {
		all[kmsg.Key(r.Key())] = r
	}
	return all
}

// TestOneSlowAnswerHoldsNobodyUp asks a node that has lost shard 0. For every API, five requests on
// one connection and an ApiVersions behind them are answered within one bound. An API that is not
// among the questions fails the test.
func TestOneSlowAnswerHoldsNobodyUp(t *testing.T) {
	for name, lose := range map[string]func(c *three, asked int){
		"its leader does not answer": func(c *three, _ int) { c.silenceShard0() },
		"all other nodes are down": func(c *three, asked int) {
			for i := range c.nodes {
				if i != asked {
					c.stop(i)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startThree(t, func(*config.Config) {})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := c.nodes[0].control.CreateTopic(ctx, controller.TopicSpec{Name: "t", Partitions: 2, ReplicationFactor: -1}); err != nil {
				t.Fatal(err)
			}
			asked := -1 // leads shard 1, with the group, and not shard 0
			c.until("the shards have different leaders", func() bool {
				asked = int(c.nodes[0].shards[1].Status().Leader) - 1
				first := c.nodes[0].shards[0].Status().Leader - 1
				return asked >= 0 && first >= 0 && asked != int(first) && c.nodes[asked].control.Topic("t") != nil
			})
			id := "g"
			for group.ShardOf(id, 2) != 1 {
				id += "g"
			}
			lose(c, asked)
			var asking sync.WaitGroup
			for _, address := range []string{c.cfgs[asked].Listen, c.cfgs[asked].LocalListen} {
				for key, versions := range served(t, address) {
					asking.Go(func() {
						body := questions(id)[key]
						if body == nil {
							t.Errorf("%s is not tried: add a request to questions", key.Name())
							return
						}
						body.SetVersion(versions)
						took, err := askFive(t, address, body)
						if err != nil {
							t.Errorf("%s, on %s: after %v: %v", key.Name(), address, took, err)
						}
						t.Logf("%s, on %s: %v", key.Name(), address, took)
					})
				}
			}
			asking.Wait()
		})
	}
}

// silenceShard0 has the leader of shard 0 answer nobody who asks for metadata, as on a connection
// that is cut without a sign.
func (c *three) silenceShard0() {
	c.t.Helper()
	leader := c.nodes[c.nodes[0].shards[0].Status().Leader-1]
	silent := func(ctx context.Context, _ int32, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	leader.mux.Replace(rafttransport.ServicePropose, silent)
	leader.mux.Replace(rafttransport.ServiceReadIndex, func(ctx context.Context, from int32, req []byte) ([]byte, error) {
		id := binary.BigEndian.Uint32(req)
		if id == 0 {
			return silent(ctx, from, req)
		}
		return leader.shard(id).LocalReadIndex(ctx)
	})
}

// served has the newest version of each API that a node serves.
func served(t *testing.T, address string) map[kmsg.Key]int16 {
	t.Helper()
	w := dial(t, address)
	w.send(1, kmsg.NewPtrApiVersionsRequest())
	_, rest, err := w.receive(time.Now().Add(oneBound))
	resp := kmsg.NewPtrApiVersionsResponse()
	if err == nil {
		err = resp.ReadFrom(rest)
	}
	if err != nil || len(resp.ApiKeys) == 0 {
		t.Fatalf("%d APIs are served: %v", len(resp.ApiKeys), err)
	}
	all := map[kmsg.Key]int16{}
	for _, k := range resp.ApiKeys {
		all[kmsg.Key(k.ApiKey)] = k.MaxVersion
	}
	return all
}

// askFive sends a request five times and an ApiVersions behind them, and returns when the last
// answer came.
func askFive(t *testing.T, address string, body kmsg.Request) (took time.Duration, err error) {
	w := dial(t, address)
	begin := time.Now()
	for i := range int32(5) {
		w.send(i, body)
	}
	w.send(5, kmsg.NewPtrApiVersionsRequest())
	for i := range int32(6) {
		id, _, err := w.receive(begin.Add(oneBound))
		if errors.Is(err, io.EOF) && body.Key() == kmsg.OffsetFetch.Int16() {
			return time.Since(begin), nil // its clients ask again when the connection ends
		}
		if err != nil {
			return time.Since(begin), fmt.Errorf("answer %d: %w", i+1, err)
		}
		if id != i {
			return time.Since(begin), fmt.Errorf("answer %d is to request %d", i+1, id+1)
		}
	}
	return time.Since(begin), nil
}
