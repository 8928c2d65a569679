package node

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
)

// TestMetricsOfGroups has a group commit, and writes on; then a follower dies.
func TestMetricsOfGroups(t *testing.T) {
	t.Parallel()
	c := startThree(t, func(*config.Config) {})
	c.behind("g", kgo.SeedBrokers(c.cfgs[0].Listen, c.cfgs[1].Listen, c.cfgs[2].Listen))
	told := func(lines ...string) func() bool { // by nodes that run
		return func() bool {
			var all string
			for i, stop := range c.stops {
				if stop == nil {
					continue
				}
				var metrics string
				if err := get("http://"+c.cfgs[i].HTTPListen+"/metrics", &metrics); err != nil {
					t.Fatal(err)
				}
				all += metrics
			}
			for _, line := range lines {
				if !strings.Contains(all, line) {
					return false
				}
			}
			return true
		}
	}
	c.until("every node tells the cluster's level", told(fmt.Sprintf("\nlockstep_cluster_level %d\n", controller.HighestLevel)))
	c.until("the group's coordinator tells how far it is behind", told(
		`lockstep_group_offset{group="g",partition="0",topic="t"} 3`+"\n",
		`lockstep_group_lag_records{group="g",partition="0",topic="t"} 4`+"\n",
		`lockstep_group_members{group="g"} 1`+"\n", "\nlockstep_ready 1\n"))
	odd := kmsg.NewPtrOffsetCommitRequest()
	odd.Group = "caf\xe9" // no text, but a group
	ot, op := kmsg.NewOffsetCommitRequestTopic(), kmsg.NewOffsetCommitRequestTopicPartition()
	op.Offset = 1
	ot.Topic, ot.Partitions = "t", append(ot.Partitions, op)
	odd.Topics = append(odd.Topics, ot)
	client := c.client()
	c.until("a group with an odd name has committed", func() bool {
		resp, err := odd.RequestWith(t.Context(), client)
		return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
	c.until("it is among the metrics", told(`lockstep_group_offset{group="\"caf\\xe9\"",partition="0",topic="t"} 1`))
	var scrapes sync.WaitGroup
	for range 8 { // beside each other, as two monitoring systems do
		scrapes.Go(func() {
			if err := get("http://"+c.cfgs[0].HTTPListen+"/metrics", nil); err != nil {
				t.Error(err)
			}
		})
	}
	scrapes.Wait()
	c.until("requests are timed, and the process is described", told(
		`lockstep_request_seconds_count{api="Produce"} `, `process_open_fds `, `lockstep_build_info{version="test"} 1`))
	c.stop(int(c.led().Leader % 3)) // the one after the leader
	c.until("the partition's leader misses a follower", told("lockstep_under_replicated_partitions 1\n"))
}
