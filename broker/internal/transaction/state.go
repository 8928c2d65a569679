package transaction

import (
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/partition"
)

// State of a transactional id. The numbers are stored, and never change.
type State int8

// States, by the names that Kafka's tools show.
const (
	Empty State = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
	states // how many there are
)

// String is the state's name in Kafka's tools.
func (s State) String() string {
	return [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"}[s]
}

// States lists all states.
func States() []State {
	return []State{Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort}
}

// Decided reports whether the transaction has yet to end in the shards that take part.
func (s State) Decided() bool { return s == PrepareCommit || s == PrepareAbort }

// Part is a partition that takes part, and its shard.
type Part struct {
	Key   partition.Key
	Shard uint32
}

// Transaction is what is known of a transactional id. It is never changed once it is in a Machine.
type Transaction struct {
	ProducerID int64
	Epoch      int16
	// LastProducerID and LastEpoch are what the producer had before: it may not have heard of the present ones (KIP-360).
	LastProducerID int64
	LastEpoch      int16 // -1: none
	NextProducerID int64 // once the transaction has ended, as its producer has no epochs left; -1: the same
	Timeout        int32 // milliseconds
	State          State
	Number         int64 // of the newest transaction; the first is 1
	Parts          []Part
	Groups         []string // that get offsets with it
	Since          int64    // when it began: milliseconds since 1970, by the coordinator's clock
	Updated        int64    // when the state last changed, likewise
}

const (
	none = -1
	// lastEpoch is the highest epoch that producers get. One more fences the last of them.
	lastEpoch = math.MaxInt16 - 1
)

// Producer is a producer id with an epoch.
type Producer struct {
	ID    int64
	Epoch int16
}

// unknown is what a producer names that has neither.
var unknown = Producer{none, none}

// Unknown returns what a producer names that has neither id nor epoch yet.
func Unknown() Producer { return unknown }

// renew is what InitProducerId makes of t (nil: a new transactional id), outside of a transaction. fresh is a
// producer id that was never given before, for who needs one. The producer names what it had.
func renew(t *Transaction, had Producer, timeout int32, fresh int64, now int64) (*Transaction, error) {
	next := Transaction{ProducerID: fresh, LastProducerID: none, LastEpoch: none, NextProducerID: none, Timeout: timeout, Updated: now}
	if t == nil {
		return &next, nil
	}
	next.Number = t.Number
	repeated := had == Producer{t.LastProducerID, t.LastEpoch} && had.ID != none
	switch {
	case repeated: // it has not heard the answer
		next.ProducerID, next.Epoch, next.LastProducerID, next.LastEpoch = t.ProducerID, t.Epoch, t.LastProducerID, t.LastEpoch
		return &next, nil
	case had != unknown && had != t.producer():
		return nil, fmt.Errorf("producer %d with epoch %d, now it is %d with %d: %w", had.ID, had.Epoch, t.ProducerID, t.Epoch, kerr.ProducerFenced)
	case t.Epoch < lastEpoch:
		next.ProducerID, next.Epoch = t.ProducerID, t.Epoch+1
	}
	if had != unknown {
		next.LastProducerID, next.LastEpoch = t.ProducerID, t.Epoch
	}
	return &next, nil
}

func (t *Transaction) producer() Producer { return Producer{t.ProducerID, t.Epoch} }

// check compares a request's producer with t (nil: there is no such transactional id).
func (t *Transaction) check(p Producer) error {
	switch {
	case t == nil || t.ProducerID != p.ID:
		return fmt.Errorf("the transactional id does not have producer id %d: %w", p.ID, kerr.InvalidProducerIDMapping)
	case t.Epoch != p.Epoch && !mutant.Is(mutant.TakesOldEpoch):
		return fmt.Errorf("producer epoch %d, now it is %d: %w", p.Epoch, t.Epoch, kerr.ProducerFenced)
	}
	return nil
}

// add is t with more partitions and groups in its transaction, which begins if there is none. It is t itself if they
// take part already.
func (t *Transaction) add(parts []Part, groups []string, now int64) *Transaction {
	next := *t
	if t.State != Ongoing {
		next.State, next.Number, next.Since, next.Parts, next.Groups = Ongoing, t.Number+1, now, nil, nil
	}
	next.Parts, next.Groups = union(next.Parts, parts), union(next.Groups, groups)
	if t.State == Ongoing && len(next.Parts) == len(t.Parts) && len(next.Groups) == len(t.Groups) {
		return t
	}
	next.Updated = now
	return &next
}

// union returns a with what only b has, in time that grows with their sum. It leaves the memory of a as it is.
func union[T comparable](a, b []T) []T {
	missing := make(map[T]bool, len(b))
	for _, x := range b {
		missing[x] = true
	}
	for _, x := range a {
		delete(missing, x)
	}
	all := slices.Grow(slices.Clip(a), len(missing))
	for _, x := range b {
		if missing[x] {
			all = append(all, x)
			delete(missing, x)
		}
	}
	return all
}

// decide is t once its transaction is to be committed or aborted.
func (t *Transaction) decide(commit bool, now int64) *Transaction {
	next := *t
	next.State, next.Updated = PrepareAbort, now
	if commit {
		next.State = PrepareCommit
	}
	return &next
}

// decideBumping is decide for a producer that has an epoch for each transaction (KIP-890). fresh is a producer id that was never given
// before, for who has no epochs left.
func (t *Transaction) decideBumping(commit bool, fresh int64, now int64) *Transaction {
	next := t.decide(commit, now)
	next.Epoch, next.LastProducerID, next.LastEpoch = t.Epoch+1, t.ProducerID, t.Epoch
	if t.Epoch >= lastEpoch {
		next.NextProducerID = fresh
	}
	if t.State != Ongoing { // it was empty
		next.Number, next.Parts, next.Groups = t.Number+1, nil, nil
	}
	return next
}

// fence is t once its transaction is to be aborted, whatever its producer does: that has an old epoch from now on. Only the
// producer who has asked for it (unknown: nobody has) may learn the new one.
func (t *Transaction) fence(by Producer, now int64) *Transaction {
	next := t.decide(false, now)
	next.Epoch, next.LastProducerID, next.LastEpoch = t.Epoch+1, by.ID, by.Epoch
	return next
}

// complete is t once its transaction has ended in all shards.
func (t *Transaction) complete(now int64) *Transaction {
	next := *t
	next.State, next.Updated, next.Parts, next.Groups = t.State+CompleteCommit-PrepareCommit, now, nil, nil
	if t.NextProducerID != none {
		next.ProducerID, next.Epoch, next.NextProducerID = t.NextProducerID, 0, none
	}
	return &next
}
