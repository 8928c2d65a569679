package api

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/shard"
)

// TestProduceForwards sends a request of the local-read listener where its
// partitions are led.
func TestProduceForwards(t *testing.T) {
	n := newNode(t, asFollower) // of node 2
	mine := newFakeShard(asLeader)
	lost := newFakeShard(shard.Status{Leader: -1})
	theirs := newFakeShard(shard.Status{Leader: 3, Epoch: 5})
	n.api.shards = append(n.api.shards, mine, lost, theirs)
	n.topic.Shards = []uint32{0, 1, 2, 3, 0}
	peers := map[int32]*node{}
	for _, id := range []int32{2, 3} {
		peers[id] = newNode(t, asLeader)
		peers[id].fill(0, int(id))
		peers[id].fill(4, 40)
	}
	n.api.Forward = func(ctx context.Context, to int32, _ Caller, frame []byte) ([]byte, error) {
		peer := peers[to]
		if peer == nil {
			return nil, fmt.Errorf("unreachable")
		}
		peer.topic.Shards = make([]uint32, 5)
		return peer.answer(ctx, frame)
	}
	got := n.produce(Local, produceOf(n, 12, batchOf(1), batchOf(1), batchOf(1), batchOf(1), batchOf(1)))
	for i, want := range []struct {
		offset int64
		code   int16
	}{{2, 0}, {0, 0}, {-1, 6}, {0, 0}, {40, 0}} {
		if got[i].Partition != int32(i) || got[i].BaseOffset != want.offset || got[i].ErrorCode != want.code || got[i].CurrentLeader.LeaderID != -1 {
			t.Errorf("partition %d: %+v, want %+v", i, got[i], want)
		}
	}
	if hw := peers[3].shard.Log(n.key(3)).HighWatermark(); hw != 1 {
		t.Errorf("node 3 has %d records of partition 3", hw)
	}

	noAcks := produceOf(n, 12, batchOf(1))
	noAcks.Acks = 0
	resp, hangUp := n.ask(t.Context(), Local, noAcks)
	if hw := peers[2].shard.Log(n.key(0)).HighWatermark(); resp != nil || hangUp || hw != 4 {
		t.Errorf("acks=0: %v, %v, %d records", resp, hangUp, hw)
	}
	gone := make(chan struct{})
	close(gone)
	n.start(t.Context(), Local, noAcks, gone)()
	if hw := peers[2].shard.Log(n.key(0)).HighWatermark(); hw != 5 {
		t.Errorf("acks=0, and the client has gone since: %d records", hw)
	}

	// A leader that does not answer, and one that has changed.
	delete(peers, 2)
	peers[3].shard.become(func(st *shard.Status) { st.Role, st.Leader = shard.Follower, 2 })
	got = n.produce(Local, produceOf(n, 12, batchOf(1), batchOf(1), batchOf(1), batchOf(1)))
	if got[0].ErrorCode != kerr.RequestTimedOut.Code || got[1].ErrorCode != 0 || got[3].ErrorCode != 6 || got[3].CurrentLeader.LeaderID != -1 {
		t.Errorf("got %+v", got)
	}
	resp, hangUp = n.ask(t.Context(), Local, noAcks)
	if resp != nil || !hangUp {
		t.Errorf("acks=0 with an unreachable leader: %v, %v", resp, hangUp)
	}
}

// TestProduceForwardsTheTransactionalID: without it the leader refuses a transaction's batches.
func TestProduceForwardsTheTransactionalID(t *testing.T) {
	n, leader := newNode(t, asFollower), newNode(t, asLeader)
	n.cluster.level, leader.cluster.level = transactionsLevel, transactionsLevel
	var got *string
	n.api.Forward = func(ctx context.Context, _ int32, _ Caller, frame []byte) ([]byte, error) {
		req, err := ParseRequest(frame, anyMemory)
		if err != nil {
			return nil, err
		}
		got = req.Body.(*kmsg.ProduceRequest).TransactionID
		return leader.answer(ctx, frame)
	}
	req := produceOf(n, 12, batchOf(1))
	req.TransactionID = kmsg.StringPtr("x")
	if answer := n.produce(Local, req)[0]; answer.ErrorCode != 0 || got == nil || *got != "x" {
		t.Errorf("%+v, and the leader was told of %v", answer, got)
	}
}

// TestProduceAwaitsLeader: what a dead node led waits for the next leader, instead of
// being forwarded to the dead one.
func TestProduceAwaitsLeader(t *testing.T) {
	n := newNode(t, asFollower) // of node 2
	next := newNode(t, asLeader)
	n.shard.awaitLeader = func() { n.shard.become(func(st *shard.Status) { st.Leader = 3 }) }
	n.api.Forward = func(ctx context.Context, to int32, _ Caller, frame []byte) ([]byte, error) {
		if to != 3 {
			return nil, fmt.Errorf("node %d is dead", to)
		}
		return next.answer(ctx, frame)
	}
	if got := n.produce(Local, produceOf(n, 12, batchOf(1))); got[0].ErrorCode != 0 {
		t.Errorf("got %+v", got)
	}
}
