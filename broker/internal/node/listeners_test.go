package node

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/config"
)

// TestClientsHearOfTheirOwnListeners runs three nodes with two listeners each. A client of either
// is only told addresses of its kind, also by a node that was emptied and has others answer.
func TestClientsHearOfTheirOwnListeners(t *testing.T) {
	t.Parallel()
	dial := map[string][]string{} // addresses by listener, of nodes 1 to 3
	c := startThree(t, func(cfg *config.Config) {
		in, ex := freeAddr(t), freeAddr(t)
		dial["INTERNAL"], dial["EXTERNAL"] = append(dial["INTERNAL"], in), append(dial["EXTERNAL"], ex)
		cfg.Listen = fmt.Sprintf("INTERNAL://%s,EXTERNAL://%s", in, ex)
	})
	write := func(address string) {
		t.Helper()
		cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: []byte("x")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	// told are all addresses that a node names to a client.
	told := func(address string) (all []string) {
		t.Helper()
		add := func(host string, port int32) { all = append(all, fmt.Sprint(host, ":", port)) }
		for _, b := range answerFrom[*kmsg.MetadataResponse](t, address, metadataOf("t")).Brokers {
			add(b.Host, b.Port)
		}
		for _, b := range answerFrom[*kmsg.DescribeClusterResponse](t, address, kmsg.NewPtrDescribeClusterRequest()).Brokers {
			add(b.Host, b.Port)
		}
		coordinator := kmsg.NewPtrFindCoordinatorRequest()
		coordinator.Version, coordinator.CoordinatorKeys = 4, []string{"g"}
		if c := answerFrom[*kmsg.FindCoordinatorResponse](t, address, coordinator).Coordinators[0]; c.ErrorCode == 0 {
			add(c.Host, c.Port)
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	for name, addresses := range dial {
		want := slices.Sorted(slices.Values(addresses))
		for i, address := range addresses {
			write(address)
			if got := told(address); !slices.Equal(got, want) {
				t.Errorf("%s of node %d tells of %v, want %v", name, i+1, got, want)
			}
		}
	}

	c.stop(2)
	c.stop(1)
	if err := os.RemoveAll(c.cfgs[1].DataDir); err != nil {
		t.Fatal(err)
	}
	c.start(1)
	c.until("the emptied node is connected to node 1", func() bool { return c.nodes[1].pathTo(1) == "direct" })
	onlyOwn := func(when string, node int) {
		t.Helper()
		for name, addresses := range dial {
			got := told(addresses[node])
			if len(got) < 2 || slices.ContainsFunc(got, func(a string) bool { return !slices.Contains(addresses, a) }) {
				t.Errorf("%s: %s of node %d tells of %v, and there are %v", when, name, node+1, got, addresses)
			}
		}
	}
	onlyOwn("emptied", 1)
	c.start(2)
	c.until("the emptied node is ready", func() bool {
		ready := c.nodes[1].notReady() == ""
		onlyOwn("being rebuilt", 1)
		onlyOwn("while another is rebuilt", 0)
		return ready
	})
}
