package node

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/recordbatch"
)

// asker sends requests to the only node of a cluster.
type asker struct {
	t  testing.TB
	cl *kgo.Client
}

func askerOf(t testing.TB, address string) asker {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RetryTimeout(20*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return asker{t, cl}
}

// awaitReady waits until the node says that it is ready, and the client has heard of it.
func (a asker) awaitReady(httpAddr string) {
	a.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		err := get("http://"+httpAddr+"/health/ready", nil)
		if err == nil {
			err = a.cl.Ping(a.t.Context())
		}
		if err == nil {
			_, err = a.cl.Broker(1).Request(a.t.Context(), kmsg.NewPtrListGroupsRequest())
		}
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			a.t.Fatal(err)
		}
	}
}

// ask returns the answer to a request, and ends the test if there is none.
func ask[R kmsg.Response](a asker, req kmsg.Request) R {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), 20*time.Second)
	defer cancel()
	answer, err := a.cl.Broker(1).RetriableRequest(ctx, req)
	if err != nil {
		a.t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	return answer.(R)
}

// good ends the test if an answer has an error.
func (a asker) good(what string, code int16) {
	a.t.Helper()
	if err := kerr.ErrorForCode(code); err != nil {
		a.t.Fatalf("%s: %v", what, err)
	}
}

// facts are all that clients can learn of a broker's data, one by one and sorted.
func (a asker) facts() (all []string) {
	a.t.Helper()
	for _, t := range ask[*kmsg.MetadataResponse](a, kmsg.NewPtrMetadataRequest()).Topics {
		all = append(all, fmt.Sprintf("topic %s: id %x, %d partitions, configs %v", *t.Topic, t.TopicID, len(t.Partitions), a.configs(*t.Topic)))
		for p := range int32(len(t.Partitions)) {
			all = append(all, a.partition(*t.Topic, p)...)
			if *t.Topic == "compacted" || *t.Topic == "balances" || *t.Topic == "exact" {
				all = append(all, a.newest(*t.Topic, p)...)
			}
		}
	}
	for _, g := range ask[*kmsg.ListGroupsResponse](a, kmsg.NewPtrListGroupsRequest()).Groups {
		all = append(all, a.group(g.Group)...)
	}
	all = append(append(all, a.rights()...), a.transactionalIDs()...)
	slices.Sort(all)
	return all
}

func (a asker) configs(topic string) map[string]string {
	a.t.Helper()
	req, r := kmsg.NewPtrDescribeConfigsRequest(), kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, topic
	req.Resources = append(req.Resources, r)
	found := ask[*kmsg.DescribeConfigsResponse](a, req).Resources[0]
	a.good("configs of "+topic, found.ErrorCode)
	given := map[string]string{}
	for _, c := range found.Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			given[c.Name] = *c.Value
		}
	}
	return given
}

func (a asker) offset(topic string, partition int32, timestamp int64) int64 {
	a.t.Helper()
	req, rt, rp := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
	rp.Partition, rp.Timestamp = partition, timestamp
	rt.Topic, rt.Partitions = topic, append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	found := ask[*kmsg.ListOffsetsResponse](a, req).Topics[0].Partitions[0]
	a.good("offsets of "+topic, found.ErrorCode)
	return found.Offset
}

func (a asker) partition(topic string, partition int32) (all []string) {
	a.t.Helper()
	name, start, end := fmt.Sprintf("%s-%d", topic, partition), a.offset(topic, partition, -2), a.offset(topic, partition, -1)
	all = append(all, fmt.Sprintf("%s: offsets from %d to %d", name, start, end))
	var epochs []int32
	for _, b := range a.batches(topic, partition, start, end) {
		all = append(all, name+": "+describeBatch(b))
		if e := b.PartitionLeaderEpoch(); !slices.Contains(epochs, e) {
			epochs = append(epochs, e)
		}
	}
	for _, e := range epochs {
		req, rt, rp := kmsg.NewPtrOffsetForLeaderEpochRequest(), kmsg.NewOffsetForLeaderEpochRequestTopic(), kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		rp.Partition, rp.LeaderEpoch = partition, e
		rt.Topic, rt.Partitions = topic, append(rt.Partitions, rp)
		req.Topics = append(req.Topics, rt)
		found := ask[*kmsg.OffsetForLeaderEpochResponse](a, req).Topics[0].Partitions[0]
		a.good("epochs of "+topic, found.ErrorCode)
		all = append(all, fmt.Sprintf("%s: epoch %d, or the one before it, is %d and ends at %d", name, e, found.LeaderEpoch, found.EndOffset))
	}
	return all
}

// batches are all of a partition, as they are stored.
func (a asker) batches(topic string, partition int32, from, to int64) (all []recordbatch.Batch) {
	a.t.Helper()
	for from < to {
		req, rt, rp := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
		rp.Partition, rp.FetchOffset, rp.PartitionMaxBytes = partition, from, 1<<20
		rt.Topic, rt.TopicID, rt.Partitions = topic, a.topicID(topic), append(rt.Partitions, rp)
		req.MaxBytes, req.Topics = 1<<20, append(req.Topics, rt)
		resp := ask[*kmsg.FetchResponse](a, req)
		a.good("fetch", resp.ErrorCode)
		found := resp.Topics[0].Partitions[0]
		a.good("fetch of "+topic, found.ErrorCode)
		if len(found.RecordBatches) == 0 {
			a.t.Fatalf("%s-%d has nothing at %d, and ends at %d", topic, partition, from, to)
		}
		for data := found.RecordBatches; len(data) > 0; {
			b, rest, err := recordbatch.Next(data)
			if err != nil {
				a.t.Fatal(err)
			}
			if b.BaseOffset() >= from || b.NextOffset() > from {
				all = append(all, b)
			}
			data, from = rest, b.NextOffset()
		}
	}
	return all
}

func (a asker) topicID(topic string) [16]byte {
	a.t.Helper()
	req, rt := kmsg.NewPtrMetadataRequest(), kmsg.NewMetadataRequestTopic()
	rt.Topic = kmsg.StringPtr(topic)
	req.Topics = append(req.Topics, rt)
	found := ask[*kmsg.MetadataResponse](a, req).Topics[0]
	a.good("metadata of "+topic, found.ErrorCode)
	return found.TopicID
}

// describeBatch names a batch's offsets, leader epoch, producer, first sequence number and codec, and
// the CRC-32C of what the producer sent.
func describeBatch(b recordbatch.Batch) string {
	const attributes = 21 // where the batch's own checksum begins to count
	return fmt.Sprintf("%d-%d epoch %d producer %d/%d from %d codec %d: %08x", b.BaseOffset(), b.LastOffset(), b.PartitionLeaderEpoch(),
		b.ProducerID(), b.ProducerEpoch(), b.BaseSequence(), b.Codec(), crc32.Checksum(b[attributes:], crc32.MakeTable(crc32.Castagnoli)))
}

func (a asker) group(id string) (all []string) {
	a.t.Helper()
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = append(req.Groups, id)
	g := ask[*kmsg.DescribeGroupsResponse](a, req).Groups[0]
	a.good("group "+id, g.ErrorCode)
	all = append(all, fmt.Sprintf("group %s: %s, type %q, protocol %q", id, g.State, g.ProtocolType, g.Protocol))
	for _, m := range g.Members {
		all = append(all, fmt.Sprintf("group %s: member %s, instance %s, client %s, subscription %x, assignment %x",
			id, m.MemberID, *m.InstanceID, m.ClientID, m.ProtocolMetadata, m.MemberAssignment))
	}
	offsets, rg := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewOffsetFetchRequestGroup()
	rg.Group, offsets.Group = id, id
	offsets.Groups = append(offsets.Groups, rg)
	found := ask[*kmsg.OffsetFetchResponse](a, offsets).Groups[0]
	a.good("offsets of group "+id, found.ErrorCode)
	for _, t := range found.Topics {
		for _, p := range t.Partitions {
			all = append(all, fmt.Sprintf("group %s: %s-%d at offset %d of epoch %d, %q", id, t.Topic, p.Partition, p.Offset, p.LeaderEpoch, *p.Metadata))
		}
	}
	return all
}
