package scenarios

import (
	"context"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/report"
	"lockstep/compat/internal/scenario"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// fakeCluster is three nodes in memory, called 1 to 3, each of which serves every partition.
func fakeCluster(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	c, err := kfake.NewCluster(append(opts, kfake.NumBrokers(3))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if _, _, err := c.AddNode(3, 0); err != nil {
		t.Fatal(err)
	}
	if err := c.RemoveNode(0); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	go serveEverywhere(ctx, c, client)
	return c
}

// serveEverywhere lets followers serve new topics.
func serveEverywhere(ctx context.Context, c *kfake.Cluster, client *kgo.Client) {
	done := map[string]int{}
	for ctx.Err() == nil {
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
		if err != nil {
			return
		}
		for _, topic := range m.Topics {
			for ; done[*topic.Topic] < len(topic.Partitions); done[*topic.Topic]++ {
				c.SetFollowers(*topic.Topic, topic.Partitions[done[*topic.Topic]].Partition, []int32{1, 2, 3})
			}
		}
		_ = scenario.Hold(ctx, 10*time.Millisecond)
	}
}

// runOn runs a scenario with one client.
func runOn(t *testing.T, fake *kfake.Cluster, sc *scenario.Scenario, client string) report.Cell {
	t.Helper()
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	all := clients.All()
	kind := all[slices.IndexFunc(all, func(k clients.Kind) bool { return k.Name == client })]
	if err := kind.Missing(root); err != nil {
		t.Skip(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	out := t.TempDir()
	c, err := cluster.Start(ctx, cluster.Options{Target: cluster.Other{}, Runtime: "external", External: cluster.External{Bootstrap: fake.ListenAddrs()},
		LogDir: out, Root: root})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s := &scenario.Suite{Cluster: c, Log: history.New(time.Now), Root: root, Out: out, Seed: 1, Term: report.NewTerminal(io.Discard), Results: &report.Results{},
		Now: time.Now, Again: "%s %s"}
	return s.Run(ctx, sc, []clients.Kind{kind})[0]
}

// always has a fake broker do something to every request of a kind before it answers, or in its place.
func always[R kmsg.Request](c *kfake.Cluster, key kmsg.Key, do func(R) kmsg.Response) {
	c.ControlKey(int16(key), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		answer := do(r.(R))
		return answer, nil, answer != nil
	})
}

// forgetOffsets takes offsets for a transaction and keeps none.
func forgetOffsets(r *kmsg.TxnOffsetCommitRequest) kmsg.Response {
	answer := r.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	for _, t := range r.Topics {
		out := kmsg.NewTxnOffsetCommitResponseTopic()
		out.Topic = t.Topic
		for _, p := range t.Partitions {
			done := kmsg.NewTxnOffsetCommitResponseTopicPartition()
			done.Partition = p.Partition
			out.Partitions = append(out.Partitions, done)
		}
		answer.Topics = append(answer.Topics, out)
	}
	return answer
}

// TestTransactionScenarios runs scenarios against a broker in memory that is right, and against some that are wrong in one way.
func TestTransactionScenarios(t *testing.T) {
	none := kversion.Stable()
	none.SetMaxKeyVersion(int16(kmsg.EndTxn), -1)
	for _, test := range []struct {
		name   string
		sc     *scenario.Scenario
		client string
		opts   []kfake.Opt
		wrong  func(*kfake.Cluster)
		status report.Status
		reason string
	}{
		{"right", transactions(), "franz-go", nil, nil, report.Pass, ""},
		{"right, with offsets", transactionLoop(), "confluent-kafka-go", nil, nil, report.Pass, ""},
		{"right, while coordinators move", transactions(), "franz-go", nil, func(c *kfake.Cluster) {
			tick := time.NewTicker(50 * time.Millisecond)
			t.Cleanup(tick.Stop)
			go func() {
				for range 100 {
					<-tick.C
					c.RehashCoordinators()
				}
			}()
		}, report.Pass, ""},
		{"no transactions", transactions(), "franz-go", []kfake.Opt{kfake.MaxVersions(none)}, nil, report.Skip, "not there: transactions .*EndTxn, key 26"},
		{"an operator tears one", abortedByOperator(), "franz-go", nil, nil, report.Fail, "oracle 11, torn: "},
		{"gives everything to everybody", transactions(), "franz-go", nil, func(c *kfake.Cluster) {
			always(c, kmsg.Fetch, func(r *kmsg.FetchRequest) kmsg.Response { r.IsolationLevel = 0; return nil })
		}, report.Fail, "oracle 10, (open|aborted): "},
		{"commits what is to be aborted", transactions(), "franz-go", nil, func(c *kfake.Cluster) {
			always(c, kmsg.EndTxn, func(r *kmsg.EndTxnRequest) kmsg.Response { r.Commit = true; return nil })
		}, report.Fail, "oracle 10, aborted: "},
		{"refuses to abort, once", transactions(), "franz-go", nil, func(c *kfake.Cluster) {
			var refused atomic.Bool
			always(c, kmsg.EndTxn, func(r *kmsg.EndTxnRequest) kmsg.Response {
				if r.Commit || refused.Swap(true) {
					return nil
				}
				answer := r.ResponseKind().(*kmsg.EndTxnResponse)
				answer.ErrorCode = kerr.InvalidTxnState.Code
				return answer
			})
		}, report.Fail, "^[a-z-]+, where nothing is broken: .*\n?logs: "}, // and nothing else: the writer goes on
		{"forgets a transaction's offsets", transactionLoop(), "confluent-kafka-go", nil, func(c *kfake.Cluster) {
			always(c, kmsg.TxnOffsetCommit, forgetOffsets)
		}, report.Fail, "oracle 12, (offset|twice): "},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			fake := fakeCluster(t, test.opts...)
			if test.wrong != nil {
				test.wrong(fake)
			}
			got := runOn(t, fake, test.sc, test.client)
			if got.Status != test.status || !regexp.MustCompile(test.reason).MatchString(got.Reason) {
				t.Errorf("%s: %.2000s", got.Status, got.Reason)
			}
		})
	}
}
