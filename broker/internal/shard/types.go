package shard

import (
	"time"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
)

// Machine is a replicated state machine that lives in a shard beside the
// partitions (the controller in shard 0, consumer groups in every shard).
// Calls come from one goroutine, in log order, and must be deterministic.
type Machine interface {
	// Apply executes one committed command; its result goes to the proposer. The node
	// ends if that is ErrUnreadable.
	Apply(cmd []byte) any
	// Snapshot returns the whole state, for Restore; nil if a snapshot needs nothing of it.
	Snapshot() ([]byte, error)
	// Restore replaces the state; nil means empty.
	Restore(state []byte) error
}

// AppendRequest is a batch that is to be appended.
type AppendRequest struct {
	Key partition.Key
	// Batch is validated. Its bytes are the shard's, which writes to them, until it calls
	// Release.
	Batch recordbatch.Batch
	// EpochBase is what the batch's leader epoch is above the shard's term.
	EpochBase int32
	// AppendTime has the leader's clock take the place of the records' timestamps.
	AppendTime bool
	// Transaction is needed for a marker, and for the first batch of a transaction in the partition.
	Transaction *InTransaction
	// Earlier says whether the producer's batches before this one may still come.
	Earlier partition.Earlier
	// Done is called once, from another goroutine or the caller's.
	Done func(AppendResult)
	// Release is called at most once, independently of Done; where it is not, memory is
	// merely not used again.
	Release func()
}

// InTransaction says to which of its producer's transactions a batch belongs, as the transaction's coordinator knows it.
type InTransaction struct {
	Number int64 // of the transaction; a producer's later ones have higher numbers
	// Leadership is the shard's when the coordinator was asked (Shard.Leadership). A transaction that has ended since is known
	// in the same one only.
	Leadership int
	// FromZero says that the producer has an epoch for each transaction (KIP-890), and so numbers its batches from 0.
	FromZero bool
	// Confirmed says of a marker that the coordinator was asked whether the transaction is ending now.
	Confirmed bool
}

// AppendResult is what became of one batch.
type AppendResult struct {
	BaseOffset int64 // offset of its first record; -1 on error, and for a marker that has nothing to end
	LogStart   int64 // log start offset of the partition
	AppendTime int64 // the leader's clock that its records have for timestamps (milliseconds since 1970); 0 or less: they have their producer's
	Err        error // nil, or a *kerr.Error: NotLeaderForPartition, RequestTimedOut, OutOfOrderSequenceNumber, InvalidProducerEpoch, …
}

// Role of this node in the shard.
type Role uint8

// Roles.
const (
	Follower Role = iota
	Candidate
	Leader
)

// String is the role's name in metrics and in the replica state.
func (r Role) String() string { return [...]string{"follower", "candidate", "leader"}[r] }

// Status is a consistent view of the shard on this node; cheap to take.
type Status struct {
	Role        Role
	Ready       bool      // leader: every earlier entry is applied, it accepts writes and its high watermark is true
	Leader      int32     // node id; -1 unknown
	Heard       int32     // who led in this epoch, when last heard; -1 nobody yet, or this node itself
	Epoch       int32     // Raft term = leader epoch
	Waiting     bool      // this replica is empty and waits until all others have told what they have
	Damaged     bool      // the disk has damaged this replica's log, and it waits until others have given what is missing
	Rebuilding  bool      // this replica was empty: it gets what the others have. In groups of three and more it does not vote yet
	LastContact time.Time // follower: leader last heard; leader: quorum last heard
	Commit      uint64    // newest commit index known (follower: as the leader said)
	Applied     uint64
	Last        uint64
	// LagEntries and LagSince say how far a follower is behind the commit index that its leader
	// told it. LagEntries counts Raft entries. LagSince is since when something has been committed
	// that it has not applied, and zero while there is nothing.
	LagEntries uint64
	LagSince   time.Time
}

// Incomplete reports whether this replica was emptied or damaged, and has yet to get what the others have. Nobody may conclude anything
// from what it has.
func (st Status) Incomplete() bool { return st.Waiting || st.Damaged || st.Rebuilding }

// Storage is what the shard takes on this node's disk.
type Storage struct {
	FirstIndex    uint64 // oldest Raft entry that is kept; 0 when there are none
	Segments      int
	LogBytes      int64  // of the entries that are kept
	DiskBytes     int64  // of the log's files, which are made before they are filled
	SnapshotIndex uint64 // newest snapshot; 0 before the first
}

// Progress is what the leader knows of a follower.
type Progress struct {
	Node        int32
	Match       uint64    // newest Raft index it has acknowledged
	LastContact time.Time // last response from it
	LagSince    time.Time // since when something has been committed that it lacks; zero while there is nothing
	// Lost is for how long there has been no connection to or from it, though
	// there was one before: 0 while there is one.
	Lost time.Duration
}
