package group

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/mutant"
)

// A producer can commit offsets as a part of its transaction (KIP-98). They are pending until that ends: then they count, or they
// are forgotten. An ordinary commit that comes meanwhile wins.
//
// Which transaction is meant follows from its number. What comes late of one that has ended is refused, on all replicas alike:
// nobody would end it again.

// transactionsVersion is that of commands and snapshots with transactions. They are written from the cluster's level 3 on.
const transactionsVersion = 4

// settledFor is how long it is known which transaction of a producer has ended last: longer than a request may be on its way.
const settledFor = int64(time.Hour / time.Millisecond)

// pending is what the newest transaction of a producer has brought.
type pending struct {
	number  int64
	settled int64                                // when it ended, in milliseconds since 1970; 0: it is open
	offsets map[string]map[TopicPartition]Offset // by group
}

// pend notes offsets that count once their transaction is committed.
func (m *Machine) pend(c command) error {
	if err := m.overtaken(c); err != nil && c.commitAs >= 0 { // older clients do not say who they are
		return err
	}
	t := m.transactions[c.producer]
	if t != nil && (c.number < t.number || c.number == t.number && t.settled > 0) {
		return fmt.Errorf("transaction %d of producer %d has ended: %w", c.number, c.producer, kerr.InvalidTxnState)
	}
	if t == nil || t.number < c.number {
		t = &pending{number: c.number, offsets: map[string]map[TopicPartition]Offset{}}
		m.transactions[c.producer] = t
	}
	if t.offsets[c.group] == nil {
		t.offsets[c.group] = map[TopicPartition]Offset{}
	}
	maps.Copy(t.offsets[c.group], c.commit)
	if mutant.Is(mutant.OffsetsAtOnce) {
		maps.Copy(m.group(c.group).offsets, c.commit)
	}
	return nil
}

// pends reports whether a producer's transaction has brought offsets already.
func (m *Machine) pends(producer, number int64) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	t := m.transactions[producer]
	return t != nil && t.number >= number
}

// settle ends a producer's transaction, and forgets those that ended long ago.
func (m *Machine) settle(c command) {
	t := m.transactions[c.producer]
	if t != nil && t.number > c.number {
		return // a late copy
	}
	if t != nil && t.number == c.number && (c.settled || mutant.Is(mutant.OffsetsStay)) {
		for id, offsets := range t.offsets {
			maps.Copy(m.group(id).offsets, offsets)
		}
	}
	m.transactions[c.producer] = &pending{number: c.number, settled: c.before}
	maps.DeleteFunc(m.transactions, func(_ int64, t *pending) bool { return t.settled > 0 && t.settled < c.before-settledFor })
}

// unpend forgets pending offsets of a group: those of the given partitions, or all.
func (m *Machine) unpend(id string, of map[TopicPartition]Offset) {
	for _, t := range m.transactions {
		if of == nil {
			delete(t.offsets, id)
			continue
		}
		for tp := range of {
			delete(t.offsets[id], tp)
		}
	}
}

// stable returns a group's committed offsets, and the partitions for which it has pending ones. Both are of one moment: an offset that
// is committed in between would be missing from both.
func (m *Machine) stable(id string) (offsets map[TopicPartition]Offset, unstable map[TopicPartition]bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if g := m.groups[id]; g != nil {
		offsets = maps.Clone(g.offsets)
	}
	unstable = map[TopicPartition]bool{}
	for _, t := range m.transactions {
		for tp := range t.offsets[id] {
			unstable[tp] = true
		}
	}
	return offsets, unstable
}

// Pend is Commit for offsets that count once a producer's transaction is committed. by is the connection that the request came on.
// first says that no earlier transaction of the producer was about this group.
func (c *Coordinator) Pend(ctx context.Context, by string, r CommitRequest, producer, number int64, first bool) error {
	if err := c.tenure.Enter(); err != nil {
		return err
	}
	if first && c.speakers[producer] == nil && !c.machine.pends(producer, number) {
		*c.speaker(producer) = NewSpeaker(by) // it cannot be late: nothing came before it
	}
	if err := c.speaker(producer).HearsIn(by, number, func() string { return fmt.Sprint(r.Offsets) }); err != nil {
		c.tenure.Unlock()
		return err
	}
	anyone := r.Generation < 0 && r.MemberID == "" && r.InstanceID == nil // older clients do not say who they are
	if err := c.mayCommit(&r); err != nil && !anyone || len(r.Offsets) == 0 {
		c.tenure.Unlock()
		return err
	}
	for tp, o := range r.Offsets {
		o.CommitTime = c.Now().UnixMilli()
		r.Offsets[tp] = o
	}
	cmd := command{op: opPend, epoch: c.tenure.Epoch(), group: r.Group, commitAs: r.Generation, commit: r.Offsets, producer: producer, number: number}
	done := c.afterStores(r.Group, cmd)
	c.tenure.Unlock()
	if done == nil {
		return c.propose(ctx, cmd)
	}
	return outcome(ctx, done)
}

// maxSpeakers bounds what is remembered of producers' connections, some 100 bytes each.
const maxSpeakers = 10_000

// speaker is who speaks for a producer. The lock is held.
func (c *Coordinator) speaker(producer int64) *Speaker {
	s := c.speakers[producer]
	if s == nil {
		if c.speakers == nil || len(c.speakers) >= maxSpeakers {
			c.speakers = map[int64]*Speaker{}
		}
		s = &Speaker{}
		c.speakers[producer] = s
	}
	return s
}

// Settle ends a producer's transaction for all groups of the shard. When it returns nil, nothing of it is pending here, and nothing of
// it will be.
func (c *Coordinator) Settle(ctx context.Context, producer, number int64, commit bool) error {
	if err := c.tenure.Enter(); err != nil {
		return err
	}
	epoch := c.tenure.Epoch()
	c.tenure.Unlock()
	return c.propose(ctx, command{op: opSettle, epoch: epoch, producer: producer, number: number, settled: commit, before: c.Now().UnixMilli()})
}

// StableOffsets is Offsets, with the partitions for which the group has offsets of transactions that have yet to end.
func (c *Coordinator) StableOffsets(groupID string) (offsets map[TopicPartition]Offset, unstable map[TopicPartition]bool, err error) {
	if err := c.tenure.Enter(); err != nil {
		return nil, nil, err
	}
	defer c.tenure.Unlock()
	offsets, unstable = c.machine.stable(groupID)
	return offsets, unstable, nil
}

func appendTransactions(b []byte, all map[int64]*pending) []byte {
	b = kbin.AppendCompactArrayLen(b, len(all))
	for _, producer := range slices.Sorted(maps.Keys(all)) {
		t := all[producer]
		b = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt64(b, producer), t.number), t.settled)
		b = kbin.AppendCompactArrayLen(b, len(t.offsets))
		for _, id := range slices.Sorted(maps.Keys(t.offsets)) {
			b = appendOffsets(kbin.AppendCompactString(b, id), t.offsets[id])
		}
	}
	return b
}

func readTransactions(r *kbin.Reader) map[int64]*pending {
	all := map[int64]*pending{}
	for n := count(r); n > 0; n-- {
		producer := r.Int64()
		t := &pending{number: r.Int64(), settled: r.Int64(), offsets: map[string]map[TopicPartition]Offset{}}
		for k := count(r); k > 0; k-- {
			id := r.CompactString()
			t.offsets[id] = readOffsets(r)
		}
		all[producer] = t
	}
	return all
}
