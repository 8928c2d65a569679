package api

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/recordbatch/batchtest"
	"lockstep/broker/internal/shard"
)

// TestProduceReaderNeverWaits: a request for a topic that this node has to hear of starts at
// once, and so does the one behind it. The batches reach the log in the order in which they came.
func TestProduceReaderNeverWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, asLeader)
		made := &controller.Topic{Name: "new", ID: [16]byte{9}, Shards: []uint32{0}}
		n.shard.readIndex = func(context.Context) error {
			time.Sleep(500 * time.Millisecond)
			n.cluster.mu.Lock()
			defer n.cluster.mu.Unlock()
			n.cluster.topics = append(slices.Clip(n.cluster.topics), made)
			return nil
		}
		var order []string
		n.shard.onAppend = func(_ context.Context, r shard.AppendRequest) {
			order = append(order, n.cluster.TopicByID(r.Key.Topic).Name)
			r.Done(shard.AppendResult{})
		}
		begin := time.Now()
		unheard := produceOf(n, 12, batchOf(1))
		unheard.Topics[0].Topic = "new"
		var answers []Wait
		for _, r := range []*kmsg.ProduceRequest{unheard, produceOf(n, 12, batchOf(1)), unheard} {
			answers = append(answers, n.start(t.Context(), Normal, r, nil))
		}
		if took := time.Since(begin); took != 0 {
			t.Errorf("the connection's reader waited for %v", took)
		}
		for i, answer := range answers {
			if p := answer().(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
				t.Errorf("request %d: error %d", i+1, p.ErrorCode)
			}
		}
		if want := []string{"new", "t", "new"}; !slices.Equal(order, want) {
			t.Errorf("appended to %v, want %v", order, want)
		}
		n.conn.End()
	})
}

// TestProduceUnpacksBesideTheReader: a batch that has to be unpacked waits for memory. Requests behind it
// start at once, those for records are answered, and no batch overtakes it.
func TestProduceUnpacksBesideTheReader(t *testing.T) {
	noTime := compressed(t, stampedBatch(1000, 3000, 2000), kgo.GzipCompression())
	noTime.SetMaxTimestamp(-1)
	for name, packed := range map[string]recordbatch.Batch{
		"no largest timestamp": noTime, "many records": tinyRecords(t, 1_000_000),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, asLeader)
				all := n.api.unpacker.memory
				taken, err := all.Take(t.Context(), all.Size())
				if err != nil {
					t.Fatal(err)
				}
				var got []int32
				n.shard.onAppend = func(_ context.Context, r shard.AppendRequest) {
					got = append(got, r.Batch.NumRecords())
					r.Done(shard.AppendResult{})
				}
				late := n.start(t.Context(), Normal, produceOf(n, 12, batchOf(1), packed), nil)
				if code := late().(*kmsg.ProduceResponse).Topics[0].Partitions[1].ErrorCode; code != kerr.RequestTimedOut.Code {
					t.Errorf("without memory: error %d", code)
				}
				got = nil
				first := n.start(t.Context(), Normal, produceOf(n, 12, packed), nil)
				second := n.start(t.Context(), Normal, produceOf(n, 12, batchOf(2)), nil)
				if askFor[*kmsg.ApiVersionsResponse](n, Normal, kmsg.NewPtrApiVersionsRequest()); len(got) > 0 {
					t.Errorf("batches of %d records have overtaken the one that waits", got)
				}
				all.Give(taken)
				for i, answer := range []Wait{first, second} {
					if code := answer().(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
						t.Errorf("request %d: error %d", i+1, code)
					}
				}
				if want := []int32{packed.NumRecords(), 2}; !slices.Equal(got, want) {
					t.Errorf("batches of %d records were appended, want %d", got, want)
				}
				n.conn.End()
			})
		})
	}
}

// TestProduceOrderInLine: the shard takes batches at once or has them wait, by chance, and each
// partition gets them in the order in which they came.
func TestProduceOrderInLine(t *testing.T) {
	n := newNode(t, asLeader)
	var mu sync.Mutex
	got := map[int32][]int64{}
	n.shard.onAppend = func(_ context.Context, r shard.AppendRequest) {
		if rand.IntN(4) == 0 {
			time.Sleep(time.Duration(rand.IntN(100)) * time.Microsecond)
		}
		mu.Lock()
		defer mu.Unlock()
		got[r.Key.Partition] = append(got[r.Key.Partition], r.Batch.FirstTimestamp())
		r.Done(shard.AppendResult{})
	}
	var answers sync.WaitGroup
	const requests = 3000
	waited := 0
	for i := range requests {
		n.shard.busy.Store(rand.IntN(10) == 0)
		if n.conn.line.waits.Load() {
			waited++
		}
		batch := batchtest.Make(batchtest.Record{Timestamp: int64(i)})
		answer := n.start(t.Context(), Normal, produceOf(n, 12, batch, batch, batch), nil)
		answers.Go(func() { answer() })
	}
	answers.Wait()
	n.conn.End()
	for p := range int32(3) {
		if len(got[p]) != requests || !slices.IsSorted(got[p]) {
			t.Errorf("partition %d has %d batches of %d, in order: %v", p, len(got[p]), requests, slices.IsSorted(got[p]))
		}
	}
	if waited == 0 || waited == requests {
		t.Errorf("%d of %d requests came while others waited: nothing was tried", waited, requests)
	}
}

// TestProduceLineEnds: who waits for room in a shard's queue is answered when the client's time-out
// or the connection ends. The time-out counts from the request's arrival.
func TestProduceLineEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, asLeader)
		n.shard.busy.Store(true)
		n.shard.onAppend = func(ctx context.Context, r shard.AppendRequest) {
			<-ctx.Done()
			r.Done(shard.AppendResult{BaseOffset: -1, Err: kerr.RequestTimedOut})
		}
		begin := time.Now()
		var answers []Wait
		for range 5 {
			answers = append(answers, n.start(t.Context(), Normal, produceOf(n, 12, batchOf(1)), nil))
		}
		for i, answer := range answers {
			code := answer().(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
			if took := time.Since(begin); code != kerr.RequestTimedOut.Code || took != time.Second {
				t.Errorf("request %d: error %d after %v", i+1, code, took)
			}
		}
		begin = time.Now()
		n.start(t.Context(), Normal, produceOf(n, 12, batchOf(1)), nil)
		n.start(t.Context(), Normal, produceOf(n, 12, batchOf(1)), nil)
		if n.conn.End(); time.Since(begin) != 0 {
			t.Errorf("the connection's end waited for %v", time.Since(begin))
		}
	})
}
