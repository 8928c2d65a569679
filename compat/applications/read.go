package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/compat/internal/raw"
)

// watcher reads the output while the application writes it, from the replica in its rack where that lives.
type watcher struct {
	client *kgo.Client
	done   chan struct{}

	mu      sync.Mutex // guards records
	records []*kgo.Record
}

// quick is how soon franz-go asks again who leads. Its own 5 seconds would be most of what is measured.
const quick = 250 * time.Millisecond

func watch(ctx context.Context, t *trial, node int) (*watcher, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(t.cluster.Bootstrap()...), kgo.Rack(t.cluster.Rack(node)), kgo.ConsumeTopics(outputTopic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RecheckPreferredReplicaInterval(2*time.Second), // it stays with one that is dead for half an hour by default
		kgo.MetadataMinAge(quick))
	if err != nil {
		return nil, err
	}
	w := &watcher{client: client, done: make(chan struct{})}
	go func() {
		defer close(w.done)
		for {
			fetches := client.PollFetches(ctx)
			if fetches.IsClientClosed() || ctx.Err() != nil {
				return
			}
			w.mu.Lock()
			w.records = append(w.records, fetches.Records()...)
			w.mu.Unlock()
		}
	}()
	return w, nil
}

func (w *watcher) close() {
	w.client.Close()
	<-w.done
}

// seen returns what was read so far, in the order of each partition.
func (w *watcher) seen() []*kgo.Record {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.records)
}

// readFrom returns all that a node's own replica gives to readers of an isolation level, up to where the leaders' logs end.
func (t *trial) readFrom(ctx context.Context, node int, level kgo.IsolationLevel) ([]*kgo.Record, error) {
	from := map[int32]kgo.Offset{}
	ends := map[int32]int64{}
	for p := range int32(partitions) {
		end, err := t.end(ctx, p)
		if err != nil {
			return nil, err
		}
		if end > 0 {
			ends[p], from[p] = end, kgo.NewOffset().AtStart()
		}
	}
	if len(from) == 0 {
		return nil, nil
	}
	// Markers are kept, as a log may end with some.
	client, err := kgo.NewClient(kgo.SeedBrokers(t.cluster.DirectLocal(node)), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{outputTopic: from}),
		kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())
	if err != nil {
		return nil, err
	}
	defer client.Close()
	var all []*kgo.Record
	for len(ends) > 0 {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil, fmt.Errorf("node %d does not give all of %s to readers: partitions %v are not at their ends: %w", node, outputTopic, ends, context.Cause(ctx))
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
			if !r.Attrs.IsControl() {
				all = append(all, r)
			}
		})
	}
	slices.SortStableFunc(all, func(a, b *kgo.Record) int { return cmp.Compare(a.Partition, b.Partition) })
	return all, nil
}

// end is where the log of a partition of the output ends, as its leader has it.
func (t *trial) end(ctx context.Context, partition int32) (int64, error) {
	leader, err := t.leader(ctx, partition)
	if err != nil {
		return 0, err
	}
	conn, err := raw.Dial(ctx, t.cluster.Direct(leader))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	return conn.EndOffset(ctx, outputTopic, partition)
}

// leader is the node that leads a partition of the output.
func (t *trial) leader(ctx context.Context, partition int32) (int, error) {
	shard, err := t.cluster.ShardOf(ctx, outputTopic, partition)
	if err != nil {
		return 0, err
	}
	return t.cluster.ShardLeader(ctx, shard)
}

var compactions = regexp.MustCompile(`(?m)^lockstep_compaction_rounds_total (\d+)$`)

// compacted adds up how often the nodes have compacted a partition.
func (t *trial) compacted(ctx context.Context) (sum int, err error) {
	for _, node := range t.cluster.Members() {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+t.cluster.HTTP(node)+"/metrics", nil)
		if err != nil {
			return 0, err
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return 0, err
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			return 0, err
		}
		found := compactions.FindSubmatch(text)
		if found == nil {
			return 0, fmt.Errorf("node %d does not tell how often it has compacted", node)
		}
		rounds, err := strconv.Atoi(string(found[1]))
		if err != nil {
			return 0, err
		}
		sum += rounds
	}
	return sum, nil
}
