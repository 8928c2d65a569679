package node

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/config"
)

// TestEmptiedNodeNamesBrokers empties a node's disk while another node is down. The node does not
// know its cluster then. Clients that ask it learn all the same who is there, and what can be read.
func TestEmptiedNodeNamesBrokers(t *testing.T) {
	t.Parallel()
	c := startThree(t, func(*config.Config) {})
	writer, err := kgo.NewClient(kgo.SeedBrokers(c.cfgs[0].Listen), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	if err := writer.ProduceSync(t.Context(), &kgo.Record{Value: []byte("x")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c.until("node 1 has the record", func() bool { v := c.nodes[0].view().Replicas; return len(v) == 1 && v[0].HighWatermark == 1 })
	c.stop(2)
	c.stop(1)
	if err := os.RemoveAll(c.cfgs[1].DataDir); err != nil {
		t.Fatal(err)
	}
	c.start(1)
	c.until("the emptied node is connected to node 1", func() bool { return c.nodes[1].pathTo(1) == "direct" })

	metadata := metadataOf("t")
	if got := answerFrom[*kmsg.MetadataResponse](t, c.cfgs[1].Listen, metadata); len(got.Brokers) < 2 || got.Topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code {
		t.Errorf("Metadata names %v, and says of the topic: %v", got.Brokers, kerr.ErrorForCode(got.Topics[0].ErrorCode))
	}
	if got := answerFrom[*kmsg.DescribeClusterResponse](t, c.cfgs[1].Listen, kmsg.NewPtrDescribeClusterRequest()); len(got.Brokers) < 2 {
		t.Errorf("DescribeCluster names %v", got.Brokers)
	}
	coordinator := kmsg.NewPtrFindCoordinatorRequest()
	coordinator.Version, coordinator.CoordinatorKeys = 4, []string{"g"}
	c.until("FindCoordinator names one", func() bool { // node 1 guesses when it has heard no leader for a while
		got := answerFrom[*kmsg.FindCoordinatorResponse](t, c.cfgs[1].Listen, coordinator).Coordinators[0]
		return got.ErrorCode == 0 && got.Port > 0
	})
	if got := answerFrom[*kmsg.MetadataResponse](t, c.cfgs[1].LocalListen, metadata).Brokers; len(got) != 1 || got[0].NodeID != 2 {
		t.Errorf("on the local-read listener Metadata names %v", got)
	}

	// Nobody is left who knows the cluster: the connection ends, and the client asks another address.
	c.stop(0)
	w := dial(t, c.cfgs[1].Listen)
	w.send(1, metadata)
	if id, _, err := w.receive(time.Now().Add(oneBound)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("without any other node: answer %d, %v", id, err)
	}
}

func metadataOf(topic string) *kmsg.MetadataRequest {
	r := kmsg.NewPtrMetadataRequest()
	r.Version = 9
	r.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	return r
}

// answerFrom returns the answer to one request, which must come within the bound.
func answerFrom[R kmsg.Response](t *testing.T, address string, body kmsg.Request) R {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), oneBound)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	resp, err := cl.SeedBrokers()[0].Request(ctx, body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.(R)
}
