package scenario

import (
	"context"
	"sync"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
)

// watchEvery is how often replicas are looked at while a cell runs.
const watchEvery = 250 * time.Millisecond

// watcher puts the state of the replicas of the cells' topics into their histories whenever it has
// changed. They are for the timeline, for the worst lag, and for the oracle that wants high
// watermarks and epochs to rise only.
type watcher struct {
	cancel context.CancelFunc
	wg     sync.WaitGroup
	// The goroutine's own: what is in the histories already.
	seen map[replicaKey]history.ReplicaState
	lags map[replicaKey]int64
}

type replicaKey struct {
	node      int
	topic     string
	partition int32
}

// Watch starts a watcher of the cells, unless the target does not show its replicas. The function that it returns ends it.
func (s *Suite) Watch(ctx context.Context, cells ...*Cell) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	w := &watcher{cancel: cancel, seen: map[replicaKey]history.ReplicaState{}, lags: map[replicaKey]int64{}}
	if !s.Cluster.Features().Replicas {
		return w.stop
	}
	w.wg.Go(func() {
		tick := time.NewTicker(watchEvery)
		defer tick.Stop()
		for {
			for _, n := range cluster.Nodes() {
				w.look(ctx, s.Cluster, n, cells)
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	})
	return w.stop
}

func (w *watcher) stop() {
	w.cancel()
	w.wg.Wait()
}

// look asks one node. A shard is believed when it has an epoch. Without one it has yet to read its
// log, and its numbers grow from nothing. A leader is believed only when it is ready. Before, it
// does not know how much of its log is committed.
func (w *watcher) look(ctx context.Context, c *cluster.Cluster, node int, cells []*Cell) {
	ctx, cancel := context.WithTimeout(ctx, watchEvery)
	defer cancel()
	start := time.Now().UnixNano()
	status, err := c.Status(ctx, node)
	if err != nil {
		return // it is down, or cut off, or slow: the faults say so
	}
	believed := map[int]bool{}
	for _, sh := range status.Shards {
		believed[sh.Shard] = sh.Epoch > 0 && (sh.Ready || sh.Role != "leader")
	}
	for _, r := range status.Replicas {
		if !believed[r.Shard] {
			continue
		}
		state := history.ReplicaState{Role: r.Role, Leader: r.Leader, Epoch: r.Epoch, LogStart: r.LogStart,
			HighWatermark: r.HighWatermark, LogEnd: r.LogEnd}
		note(w.seen, replicaKey{node, r.Topic, r.Partition}, state, cells, history.Event{Kind: history.Replica, Start: start, State: &state})
		for _, f := range r.Followers {
			if f.Records < 0 {
				continue // the leader is new, and has yet to hear from it
			}
			note(w.lags, replicaKey{f.Node, r.Topic, r.Partition}, f.Records, cells, history.Event{Kind: history.Lag, Start: start, N: f.Records})
		}
	}
}

// note puts what was told of a replica into the history of the cell whose topic it is of, if it is news.
func note[T comparable](last map[replicaKey]T, of replicaKey, now T, cells []*Cell, e history.Event) {
	if before, told := last[of]; told && before == now {
		return
	}
	e.Node, e.Topic, e.Partition = of.node, of.topic, of.partition
	for _, cell := range cells {
		if cell.watches(of.topic, e.Start) {
			last[of] = now
			cell.H.Append(e)
		}
	}
}

func (c *Cell) watchTopic(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topics == nil {
		c.topics = map[string]int64{}
	}
	c.topics[name] = time.Now().UnixNano()
}

func (c *Cell) unwatchTopic(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.topics, name)
}

// watches tells whether a look that began at a moment, ns since 1970, was one at the cell's topic of that name.
func (c *Cell) watches(topic string, began int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	since, own := c.topics[topic]
	return own && began >= since
}

// worstLag is how many records a follower lacked at most.
func worstLag(events []history.Event) int64 {
	var worst int64
	for _, e := range events {
		if e.Kind == history.Lag {
			worst = max(worst, e.N)
		}
	}
	return worst
}
