package shard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/recordbatch"
)

func TestAppendGivesOffsets(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	m := c.leader()
	other := partition.Key{Topic: key.Topic, Partition: 4}
	for i, step := range []struct {
		key  partition.Key
		n    int
		want int64
	}{{key, 3, 0}, {key, 1, 3}, {other, 2, 0}, {key, 5, 4}, {other, 1, 2}} {
		if got := c.append(m, step.key, step.n); got != step.want {
			t.Errorf("append %d: offset %d, want %d", i, got, step.want)
		}
		if hw := m.Partition(step.key).HighWatermark(); hw != step.want+int64(step.n) {
			t.Errorf("append %d was acknowledged at the high watermark %d", i, hw)
		}
	}
	for _, b := range contents(t, m.Shard, key) {
		if b.PartitionLeaderEpoch() != m.Status().Epoch || b.Validate() != nil {
			t.Errorf("offset %d: epoch %d, want %d; %v", b.BaseOffset(), b.PartitionLeaderEpoch(), m.Status().Epoch, b.Validate())
		}
	}
	if end := m.LogEnd(key); end != 9 {
		t.Errorf("log end %d", end)
	}
	if len(m.Keys()) != 2 {
		t.Errorf("keys %v", m.Keys())
	}
	m.Append(context.Background(), AppendRequest{Key: key, Batch: records(1, "acks=0")})
	eventually(t, "a batch that nobody waits for is written", func() bool { return m.LogEnd(key) == 10 })
	large := records(200, strings.Repeat("large ", 100)) // its checksum is combined
	if r := c.wait(m.appending(other, large)); r.BaseOffset != 3 {
		t.Errorf("a large batch is at offset %d, %v", r.BaseOffset, r.Err)
	}
	if got := contents(t, m.Shard, other); !bytes.Equal(got[2][recordbatch.HeaderLen:], large[recordbatch.HeaderLen:]) {
		t.Error("a large batch came out otherwise than it went in")
	}
	c.kill(m.node)
	again, _ := c.opened(m.node) // reads the log, with its checksums
	if got := contents(t, again, other); len(got) != 3 || got[2].Validate() != nil {
		t.Errorf("after a restart there are %d batches", len(got))
	}
}

func TestAppendKeepsEachCallersOrder(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	m := c.leader()
	const callers, each = 8, 50
	var all sync.WaitGroup
	for caller := range callers {
		all.Go(func() {
			var results []<-chan AppendResult
			for i := range each {
				results = append(results, m.appending(key, idempotent(2, int64(caller), int32(2*i))))
			}
			last := int64(-1)
			for i, result := range results {
				r := <-result
				if r.Err != nil || r.BaseOffset <= last {
					t.Errorf("caller %d, batch %d: offset %d after %d, %v", caller, i, r.BaseOffset, last, r.Err)
				}
				last = r.BaseOffset
			}
		})
	}
	all.Wait()
	c.agree(key, callers*each*2)
	next := map[int64]int32{}
	for _, b := range contents(t, m.Shard, key) {
		if b.BaseSequence() != next[b.ProducerID()] {
			t.Errorf("offset %d: sequence %d of producer %d, want %d", b.BaseOffset(), b.BaseSequence(), b.ProducerID(), next[b.ProducerID()])
		}
		next[b.ProducerID()] += 2
	}
}

func TestAppendAgainIsAnsweredWithTheFirstOffset(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	m := c.leader()
	c.append(m, key, 1)
	var inFlight []<-chan AppendResult
	for range 5 { // the copies meet the first in flight, or just done
		inFlight = append(inFlight, m.appending(key, idempotent(3, 42, 0)))
	}
	for i, result := range inFlight {
		if r := c.wait(result); r.Err != nil || r.BaseOffset != 1 {
			t.Errorf("copy %d: %+v", i, r)
		}
	}
	if r := c.send(m, key, idempotent(3, 42, 0)); r.Err != nil || r.BaseOffset != 1 {
		t.Errorf("after the commit: %+v", r)
	}
	if r := c.wait(m.appending(key, idempotent(1, 42, 7))); !errors.Is(r.Err, kerr.OutOfOrderSequenceNumber) || r.BaseOffset != -1 {
		t.Errorf("a gap: %+v", r)
	}
	c.agree(key, 4)

	// The next leader knows it too.
	to := c.follower(m)
	if err := m.Transfer(to.node); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the other leads", func() bool { return to.Status().Ready })
	if r := c.send(to, key, idempotent(3, 42, 0)); r.Err != nil || r.BaseOffset != 1 {
		t.Errorf("at the next leader: %+v", r)
	}
	if r := c.send(to, key, idempotent(1, 42, 3)); r.Err != nil || r.BaseOffset != 4 {
		t.Errorf("next, at the next leader: %+v", r)
	}
	c.agree(key, 5)
}

// TestTooLargeToBeReplicated: an entry that does not fit a frame would stop its
// shard until another node leads.
func TestTooLargeToBeReplicated(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	m := c.leader()
	huge := records(1, strings.Repeat("x", rafttransport.MaxFrame))
	if r := c.wait(m.appending(key, huge)); !errors.Is(r.Err, kerr.MessageTooLarge) {
		t.Errorf("append: %+v", r)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if _, err := m.Propose(ctx, KindGroups, huge); !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("propose: %v", err)
	}
	c.append(c.leader(), key, 1) // a busy machine may have made another one leader meanwhile
	c.agree(key, 1)
}

func TestAppendAtAFollower(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	f := c.follower(leader)
	if r := c.wait(f.appending(key, records(1, "x"))); !errors.Is(r.Err, kerr.NotLeaderForPartition) {
		t.Errorf("append: %v", r.Err)
	}
	if _, err := f.Propose(context.Background(), KindGroups, nil); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("propose: %v", err)
	}
	if _, err := f.DeleteRecords(context.Background(), key, 0); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("delete records: %v", err)
	}
	if len(f.Followers()) != 0 || len(leader.Followers()) != 2 {
		t.Errorf("followers of the follower: %v, of the leader: %v", f.Followers(), leader.Followers())
	}
}

func TestAppendIsAnsweredWhenItsContextEnds(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	m := c.leader()
	for range 50 {
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		answers := make(chan AppendResult, 2)
		m.Append(ended, AppendRequest{Key: key, Batch: records(1, "x"), Done: func(r AppendResult) { answers <- r }})
		if r := c.wait(answers); r.Err != nil && !errors.Is(r.Err, kerr.RequestTimedOut) {
			t.Errorf("answer: %+v", r)
		}
		select {
		case r := <-answers:
			t.Errorf("a second answer: %+v", r)
		default:
		}
	}
}

func TestFollowersShowACommitAtOnce(t *testing.T) {
	c := newCluster(t, 3)
	leader := c.leader()
	c.append(leader, key, 1)
	c.agree(key, 1)
	for _, p := range leader.Followers() {
		eventually(t, "the follower's progress is known", func() bool { return leader.FollowerEnd(p.Node, key) == 1 })
	}
	var slowest time.Duration
	const rounds = 30
	took := make([]time.Duration, 0, rounds)
	for range rounds {
		hw := c.append(leader, key, 1) + 1
		acknowledged := time.Now()
		for _, m := range c.all() {
			w := partition.NewWatcher()
			for {
				m.Partition(key).Watch(w)
				if m.Partition(key).HighWatermark() >= hw {
					break
				}
				select {
				case <-w.C():
				case <-time.After(10 * time.Second):
					t.Fatalf("node %d does not show offset %d", m.node, hw-1)
				}
			}
			m.Partition(key).Unwatch(w)
		}
		took = append(took, time.Since(acknowledged))
		slowest = max(slowest, took[len(took)-1])
	}
	fast := 0
	for _, d := range took {
		if d < commitTimeout/5 { // far sooner than Raft's own timer, even where the machine is busy
			fast++
		}
	}
	if fast < rounds*2/3 {
		t.Errorf("only %d of %d commits showed at once: %v", fast, rounds, took)
	}
	t.Logf("slowest: %v", slowest)
}

func TestPropose(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	for i := range 3 {
		got, err := leader.Propose(context.Background(), KindGroups, []byte("ab"))
		if err != nil || got != 2*(i+1) {
			t.Errorf("propose: %v, %v", got, err)
		}
	}
	for _, m := range c.all() {
		eventually(t, fmt.Sprintf("node %d has applied it", m.node), func() bool { return string(m.toy.all()) == "ababab" })
	}
}

func TestDeleteRecords(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	ctx := context.Background()
	for range 4 {
		c.append(leader, key, 5)
	}
	for _, step := range []struct {
		to, want int64
		err      error
	}{{7, 7, nil}, {3, 7, nil}, {21, -1, kerr.OffsetOutOfRange}, {-1, -1, kerr.OffsetOutOfRange}, {20, 20, nil}} {
		got, err := leader.DeleteRecords(ctx, key, step.to)
		if got != step.want || !errors.Is(err, step.err) {
			t.Errorf("to %d: %d, %v", step.to, got, err)
		}
	}
	for _, m := range c.all() {
		eventually(t, fmt.Sprintf("node %d has the log start", m.node), func() bool { return m.Partition(key).LogStart() == 20 })
	}
	r := c.send(leader, key, records(1, "x"))
	if r.Err != nil || r.BaseOffset != 20 || r.LogStart != 20 {
		t.Errorf("append: %+v", r)
	}
	if err := leader.Drop(ctx, key); err != nil {
		t.Fatal(err)
	}
	for _, m := range c.all() {
		eventually(t, fmt.Sprintf("node %d has dropped it", m.node), func() bool { return m.set.Existing(key) == nil })
	}
	// A leader that has not heard of the topic's end does not fail for it.
	leadership := leader.leadership.Load()
	if r := c.wait(leader.appending(key, records(1, "late"))); r.Err != nil || leader.leadership.Load() != leadership || leader.LogEnd(key) != 0 {
		t.Errorf("append after the drop: %+v; the leader began anew: %v", r, leader.leadership.Load() != leadership)
	}
}

func TestReadIndexOnAFollower(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	f := c.follower(leader)
	for i := range int64(20) {
		c.append(leader, key, 1)
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		if err := f.ReadIndex(ctx); err != nil {
			t.Fatal(err)
		}
		cancel()
		if hw := f.Partition(key).HighWatermark(); hw < i+1 {
			t.Errorf("after the read index the follower shows %d of %d records", hw, i+1)
		}
	}
	if err := leader.ReadIndex(context.Background()); err != nil {
		t.Errorf("on the leader: %v", err)
	}
	for _, m := range c.all() {
		if m != f {
			c.kill(m.node)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second/2)
	defer cancel()
	if err := f.ReadIndex(ctx); err == nil {
		t.Error("without a quorum there was a read index")
	}
}

// TestEachBatchOnceThroughLeaderships: producers have five batches on their way while the leader
// loses its leadership and takes it again. What was in flight is refused, and may be committed all
// the same. They send again what was refused, as librdkafka does, and each batch is stored once.
func TestEachBatchOnceThroughLeaderships(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	refusals, ended := atomic.Int32{}, make(chan struct{})
	end := sync.OnceFunc(func() { close(ended) })
	defer end()
	const producers, window = 100, 5 // more than a head remembers
	var sent [producers]int32        // batches that each has had acknowledged
	var running sync.WaitGroup
	for id := range producers {
		running.Go(func() {
			for again := false; ; {
				var answers [window]<-chan AppendResult
				for i := range answers {
					earlier := partition.EarlierAwaited
					if i == 0 && again {
						earlier = partition.EarlierDone
					} else if i == 0 {
						earlier = partition.EarlierUnknown
					}
					answer := make(chan AppendResult, 1)
					leader.Append(context.Background(), AppendRequest{
						Key: key, Batch: idempotent(1, int64(id), sent[id]+int32(i)), Earlier: earlier,
						Done: func(r AppendResult) { answer <- r },
					})
					answers[i] = answer
				}
				accepted := int32(0)
				for i, answer := range answers {
					r := <-answer
					switch {
					case r.Err == nil && accepted == int32(i):
						accepted++
					case r.Err == nil:
						t.Errorf("producer %d: batch %d was taken after batch %d was refused", id, sent[id]+int32(i), sent[id]+accepted)
					case !errors.Is(r.Err, kerr.NotLeaderForPartition):
						t.Errorf("producer %d, batch %d: %v", id, sent[id]+int32(i), r.Err)
					default:
						refusals.Add(1)
					}
				}
				sent[id] += accepted
				again = accepted < window
				select {
				case <-ended:
					if !again {
						return
					}
				default:
				}
			}
		})
	}
	eventually(t, "some are refused", func() bool {
		leader.endLeadership(leader.leadership.Load())
		leader.wantLeadership()
		c.handTo(leader.node)
		return refusals.Load() > 2000
	})
	end()
	running.Wait()
	next := map[int64]int32{}
	for _, b := range contents(t, leader.Shard, key) {
		if id := b.ProducerID(); b.BaseSequence() != next[id] {
			t.Fatalf("offset %d: sequence %d of producer %d, want %d", b.BaseOffset(), b.BaseSequence(), id, next[id])
		}
		next[b.ProducerID()]++
	}
	for id, n := range sent {
		if next[int64(id)] != n {
			t.Errorf("producer %d: %d batches are stored, %d acknowledged", id, next[int64(id)], n)
		}
	}
}

// TestAppendTime has the leader's clock take the place of the producer's timestamps. A copy is
// answered with the first one's time, while that is in flight, later, and by the next leader.
func TestAppendTime(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	m := c.leader()
	before := time.Now().UnixMilli()
	send := func(m *member, b recordbatch.Batch, appendTime bool) <-chan AppendResult {
		result := make(chan AppendResult, 1)
		m.Append(context.Background(), AppendRequest{
			Key: key, Batch: slices.Clone(b), AppendTime: appendTime, Done: func(r AppendResult) { result <- r },
		})
		return result
	}
	large := idempotent(200, 42, 0) // its checksum is combined
	var inFlight []<-chan AppendResult
	for range 5 {
		inFlight = append(inFlight, send(m, large, true))
	}
	first := c.wait(inFlight[0])
	if first.Err != nil || first.AppendTime < before || first.AppendTime > time.Now().UnixMilli() {
		t.Fatalf("%+v, begun at %d", first, before)
	}
	for i, result := range inFlight[1:] {
		if r := c.wait(result); r != first {
			t.Errorf("copy %d: %+v, want %+v", i, r, first)
		}
	}
	if r := c.wait(send(m, idempotent(1, 43, 0), false)); r.Err != nil || r.AppendTime != 0 {
		t.Errorf("with the producer's timestamps: %+v", r)
	}
	c.agree(key, 201) // and the checksums are right
	for i, b := range contents(t, m.Shard, key) {
		if want := []int64{first.AppendTime, 1}[i]; b.MaxTimestamp() != want || b.LogAppendTime() != (i == 0) {
			t.Errorf("batch %d: largest timestamp %d, want %d; attributes %x", i, b.MaxTimestamp(), want, b.Attributes())
		}
	}
	eventually(t, "the clock goes on", func() bool { return time.Now().UnixMilli() > first.AppendTime })
	if r := c.wait(send(m, large, true)); r != first {
		t.Errorf("after the commit: %+v, want %+v", r, first)
	}
	next := c.handTo(c.follower(m).node)
	if r := c.wait(send(next, large, true)); r != first {
		t.Errorf("from the next leader: %+v, want %+v", r, first)
	}
}

// TestAppendNow: where Append waits, AppendNow says so and leaves the batch to its caller.
func TestAppendNow(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	m := c.leader()
	done := make(chan AppendResult, 1)
	now := func() bool {
		return m.AppendNow(context.Background(), AppendRequest{Key: key, Batch: records(1, "now"), Done: func(r AppendResult) { done <- r }})
	}
	m.queue.bytes.Add(maxQueued)
	if now() {
		t.Error("a full queue takes a batch")
	}
	m.queue.bytes.Add(-maxQueued)
	m.endLeadership(m.leadership.Load()) // as after a failed proposal: it still leads, and is not ready
	if now() {
		t.Error("a leader that is not ready takes a batch")
	}
	m.wantLeadership()
	eventually(t, "the leader is ready", func() bool { return m.Status().Ready })
	if !now() {
		t.Fatal("a leader that is ready does not take a batch")
	}
	if r := c.wait(done); r.Err != nil || r.BaseOffset != 0 {
		t.Errorf("offset %d, %v; the batches before were not to be written", r.BaseOffset, r.Err)
	}
}
