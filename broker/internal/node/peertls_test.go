package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/broker/internal/certs/certstest"
	"lockstep/broker/internal/config"
)

// TestTLSBetweenNodesWithoutStop restarts one node after the other until TLS is required, while a client writes. No write fails.
func TestTLSBetweenNodesWithoutStop(t *testing.T) {
	t.Parallel()
	ca := certstest.NewCA(t)
	c := startThree(t, func(cfg *config.Config) {
		cfg.Keystore, cfg.Truststore = []string{ca.NewFile(t, fmt.Sprint("host", cfg.NodeID))}, []string{ca.File}
		cfg.PeerNames = map[int32]string{1: "host1", 2: "host2", 3: "host3"}
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.cfgs[0].Listen, c.cfgs[1].Listen, c.cfgs[2].Listen), kgo.AllowAutoTopicCreation(),
		kgo.DefaultProduceTopic("t"), kgo.AlwaysRetryEOF(), kgo.RecordDeliveryTimeout(30*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, stop := context.WithCancel(t.Context())
	var written atomic.Int64
	failed := make(chan error, 1)
	go func() {
		for ctx.Err() == nil {
			if err := cl.ProduceSync(context.Background(), kgo.StringRecord("x")).FirstErr(); err != nil {
				failed <- err
				return
			}
			written.Add(1)
		}
		failed <- nil
	}()
	for _, when := range []string{config.PeerTLSAllow, config.PeerTLSRequired} {
		for i := range c.cfgs {
			before := written.Load()
			c.stop(i)
			c.cfgs[i].PeerTLS = when
			c.start(i)
			c.until(fmt.Sprintf("node %d is back with --peer-tls %s, and reaches all", i+1, when), func() bool {
				return c.nodes[i].notReady() == "" && c.nodes[i].pathTo(int32((i+1)%3+1)) == "direct" && c.nodes[i].pathTo(int32((i+2)%3+1)) == "direct"
			})
			c.until("writes go on", func() bool { return written.Load() > before })
		}
	}
	stop()
	if err := <-failed; err != nil {
		t.Error(err)
	}
}
