package shard

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch/batchtest"
)

// transactor plays a producer of KIP-98, whose transactions share one epoch, and its coordinator.
type transactor struct {
	*cluster
	sequences map[int32]int32 // the next of each partition
}

const transactorID = 7

func newTransactor(t *testing.T) *transactor {
	return &transactor{cluster: newCluster(t, 3), sequences: map[int32]int32{}}
}

func partitionOf(p int32) partition.Key { return partition.Key{Topic: key.Topic, Partition: p} }

// atLeader repeats a call until a leader has answered it.
func (x *transactor) atLeader(call func(leader *member) error) (err error) {
	x.t.Helper()
	eventually(x.t, "a leader answers", func() bool {
		err = call(x.leader())
		return !errors.Is(err, kerr.NotLeaderForPartition) && !errors.Is(err, kerr.RequestTimedOut)
	})
	return err
}

// write adds one record to a transaction.
func (x *transactor) write(number int64, p int32) {
	x.t.Helper()
	err := x.atLeader(func(leader *member) error {
		const transactional = 0x10
		b := idempotent(1, transactorID, x.sequences[p])
		batchtest.SetAttributes(b, transactional)
		result := make(chan AppendResult, 1)
		leader.Append(x.t.Context(), AppendRequest{
			Key: partitionOf(p), Batch: b, Done: func(r AppendResult) { result <- r },
			Transaction: &InTransaction{Number: number, Leadership: leader.Leadership()},
		})
		return x.wait(result).Err
	})
	if err != nil {
		x.t.Fatalf("write to partition %d in transaction %d: %v", p, number, err)
	}
	x.sequences[p]++
}

// commitAt tells a node to commit a transaction. ending is the coordinator's answer to whether that is ending now.
func (x *transactor) commitAt(m *member, number int64, ending func() bool, partitions ...int32) error {
	var parts []TransactionPart
	for _, p := range partitions {
		parts = append(parts, TransactionPart{Key: partitionOf(p)})
	}
	ctx, cancel := context.WithTimeout(x.t.Context(), 15*time.Second)
	defer cancel()
	return m.EndTransaction(ctx, TransactionEnd{
		Producer: transactorID, Number: number, Commit: true,
		Ending: func(context.Context) (bool, error) { return ending(), nil },
	}, parts)
}

// commit tells the leader.
func (x *transactor) commit(number int64, ending func() bool, partitions ...int32) {
	x.t.Helper()
	if err := x.atLeader(func(leader *member) error { return x.commitAt(leader, number, ending, partitions...) }); err != nil {
		x.t.Fatalf("commit transaction %d: %v", number, err)
	}
}

func inTime() bool  { return true }
func tooLate() bool { return false }

func (x *transactor) changeLeader() { x.handTo(x.follower(x.leader()).node) }

// endsOnlyNow checks that a transaction is open in a partition until its own end comes.
func (x *transactor) endsOnlyNow(number int64, p int32) {
	x.t.Helper()
	open := func() bool {
		log := x.leader().Partition(partitionOf(p))
		return log.LastStable() < log.HighWatermark()
	}
	if !open() {
		x.t.Fatalf("the end of an earlier transaction has committed transaction %d in partition %d", number, p)
	}
	if x.commit(number, inTime, p); open() {
		x.t.Errorf("transaction %d is open after its end", number)
	}
}

// TestLateEndAtNewLeader: copies of earlier ends reach a leader that took none of the open transaction's batches. A coordinator sends such
// copies when it wakes up after it was replaced.
func TestLateEndAtNewLeader(t *testing.T) {
	t.Parallel()
	for name, earlier := range map[string][][]int32{ // the partitions of each earlier transaction
		"of the same partition":           {{1}},
		"of an idle partition first":      {{0, 1}},
		"of an idle partition afterwards": {{1, 0}},
		"after one of an idle partition":  {{0}, {1}},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTransactor(t)
			for i, partitions := range earlier {
				for _, p := range partitions {
					x.write(int64(i+1), p)
				}
				x.commit(int64(i+1), inTime, partitions...)
			}
			open := int64(len(earlier) + 1)
			x.write(open, 1)
			x.changeLeader()
			for range 2 {
				for i, partitions := range earlier {
					x.commit(int64(i+1), tooLate, partitions...)
				}
			}
			x.endsOnlyNow(open, 1)
		})
	}
}

// TestLateConfirmation: the coordinator confirms an end. Before its answer arrives, another node leads for a while, and the next
// transaction begins there.
func TestLateConfirmation(t *testing.T) {
	t.Parallel()
	x := newTransactor(t)
	x.write(1, 0)
	x.changeLeader()
	asked := false
	x.commit(1, func() bool {
		if asked {
			return false
		}
		asked = true
		asker := x.leader().node
		x.changeLeader()
		x.commit(1, inTime, 0)
		x.write(2, 0)
		x.handTo(asker)
		return true
	}, 0)
	if !asked {
		t.Fatal("the new leader did not ask the coordinator")
	}
	x.endsOnlyNow(2, 0)
}

// TestNothingOpenNeedsMajority: a leader that hears nobody may have a successor, who has taken batches.
func TestNothingOpenNeedsMajority(t *testing.T) {
	t.Parallel()
	x := newTransactor(t)
	x.commit(1, inTime, 0)
	leader := x.leader()
	for _, m := range x.all() {
		if m != leader {
			x.kill(m.node)
		}
	}
	if err := x.commitAt(leader, 2, inTime, 0); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("a leader without a majority says that nothing is open: error %v", err)
	}
}
