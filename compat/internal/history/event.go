package history

import "strings"

// Kind says what an Event tells. Which other fields are set depends on it.
type Kind string

const (
	// Sent: the suite handed a record to a producer: Handle, N, Topic, Partition, Record, Idempotent.
	Sent Kind = "sent"
	// Acked: the client said that it is stored: Handle, N, Partition, Offset (-1 where the client does not say).
	Acked Kind = "acked"
	// Failed: the client gave up on it; it may be stored or not: Handle, N, Error.
	Failed Kind = "failed"
	// Read: a client delivered a record: Handle, Topic, Partition, Offset, Record, TimestampType.
	Read Kind = "read"
	// Opened: a producer or consumer is there: Handle, Name (producer or consumer), Group for a member of a group,
	// Text with how it was opened.
	Opened Kind = "opened"
	// Sought: a consumer was told to go on from Offset of Partition.
	Sought Kind = "sought"
	// Expect: a reader was meant to read every acknowledged record in [Offset, To) of a partition. Where Handle is a group's id,
	// its members were, together.
	Expect Kind = "expect"
	// Committed: the group of the member Handle was told that everything below Offset of a
	// partition has been dealt with, and has confirmed it. No member is given any of it again.
	Committed Kind = "committed"
	// Notice: what a client library reported beside records: Handle, Name (error, reset, rebalance, eof), Error.
	Notice Kind = "notice"
	// Probe: the suite itself fetched once, as a client would, and this is the answer. It has
	// Handle (the session), Node, Topic, Partition, Offset asked for and Start. To is one above the
	// last record that came, or Offset where none did. Answer is none where none came. Error is set
	// where what came makes no sense, or nothing did. What came follows as Batch events, Read
	// events or both, with the same Handle and Node, before the session's next Probe. A session may
	// ask another node each time.
	Probe Kind = "probe"
	// Promised: the session Handle was promised more than every reader is, from here on. Name says
	// what. PromisedLinearizable: every Probe of it shows all that was acknowledged before it
	// began, and never less than another one before it. PromisedOwnWrites: the same of what the
	// producer named in Writer wrote.
	Promised Kind = "promised"
	// Batch: a batch as a replica stores it, fetched raw: Node, Topic, Partition, Batch. It belongs
	// to the last RawRange or Probe with the same Handle.
	Batch Kind = "batch"
	// RawRange: batches of [Offset, To) were fetched raw from Node, as Handle. Error is set where
	// it answered with one. Answer has what the last response said of the log (its high watermark,
	// where known). The last ones of a partition are its final copies. They are taken when nobody
	// writes any more, from Offset on to the end of the log.
	RawRange Kind = "raw"
	// Wrote: a batch that the suite itself built and produced raw, as sent: Batch, and Offset where it was stored.
	Wrote Kind = "wrote"
	// Fault, Bitten, Healed, Gone: a fault was injected, was seen to bite, was taken back, was seen
	// to be gone. Name says which, Text what was seen.
	Fault  Kind = "fault"
	Bitten Kind = "bitten"
	Healed Kind = "healed"
	Gone   Kind = "gone"
	// MustResume: after every fault named Name (empty: after every fault) the producer or reader
	// Handle has to go on within Within. That counts from On: Fault (a quorum is left, so it must
	// find another way) or Healed. It says so of the whole cell, wherever it stands. A handle that
	// had nothing to do after a fault is a violation too: nothing was seen.
	MustResume Kind = "must-resume"
	// Wiped: Node's data directory was emptied: what it said of itself before binds it no longer.
	Wiped Kind = "wiped"
	// Deleted: Topic was deleted, and made again if there is one of that name. What begins later is told of the new one.
	Deleted Kind = "deleted"
	// Served: who served how much, and what crossed the proxies, between two moments: Counts.
	Served Kind = "served"
	// Replica: a replica's state as its node tells it: Node, Topic, Partition, State.
	Replica Kind = "replica"
	// Lag: how many records of a partition a follower lacks, as its leader tells it: Node (the follower), Topic, Partition, N.
	Lag Kind = "lag"
	// Metadata: Node answered a client's question for metadata, which began at Start, and named N brokers. Answers that name as many
	// as the node's last one may be left out.
	Metadata Kind = "metadata"
	// TxnReady: the producer Handle has the transactional id Name. Whoever had it before is fenced.
	TxnReady Kind = "txn-ready"
	// TxnBegun: what Handle sends from here on is of its transaction N, until TxnEnding.
	TxnBegun Kind = "txn-begun"
	// TxnOffsets: transaction N of Handle commits offset To of a partition for Group, and its records are what came of [Offset, To).
	TxnOffsets Kind = "txn-offsets"
	// TxnEnding, TxnEnded: Handle was told to end its transaction N, by Name (Commit, Abort). Then
	// the client answered that, with Error where it could not.
	TxnEnding Kind = "txn-ending"
	TxnEnded  Kind = "txn-ended"
	// Stable: Node answered a question for committed transactions, which began at Start, for a partition from Offset on: Answer. The
	// records that came follow as Read events.
	Stable Kind = "stable"
	// MustPass: from here on, an answer's last stable offset passes every transaction whose end was answered Within ago.
	MustPass Kind = "must-pass"
	// GroupAt: asked at Start, the coordinator said that Group has committed Offset of a partition
	// (-1: nothing). No transaction is about to change it. The last one of a partition is from when
	// nobody writes any more.
	GroupAt Kind = "group-at"
	// ReadAll: the reader Handle was meant to be given every committed record in [Offset, To) of a partition, once.
	ReadAll Kind = "read-all"
	// Table: Handle has read a compacted partition from its beginning up to To, and so knows the newest value of each key. Deletions
	// stay for Within at least.
	Table Kind = "table"
	// Retried: the cell begins again, for what came before showed nothing or was only too late (Text says why).
	Retried Kind = "retried"
	// Verdict: how the cell ended, as its last event. Name is the status that the scenario's own
	// complaints make, and Text has these complaints. Counts["violations"] is how many the oracles
	// found.
	Verdict Kind = "verdict"
	// Remark: a line of text worth keeping in its place in time.
	Remark Kind = "remark"
)

// What a session can be promised: Name of a Promised event.
const (
	PromisedLinearizable = "linearizable"
	PromisedOwnWrites    = "own-writes"
)

// How a transaction ends: Name of TxnEnding and TxnEnded, and Marker of a batch.
const (
	Commit = "commit"
	Abort  = "abort"
)

// Event is one thing that happened. Unused fields are left out of the file.
type Event struct {
	At        int64            `json:"at"`              // ns since 1970; of what takes time, when it ended
	Start     int64            `json:"start,omitempty"` // when it began, where that is known: Probe, Replica
	Kind      Kind             `json:"kind"`
	Cell      string           `json:"cell,omitempty"`   // scenario/client
	Handle    string           `json:"handle,omitempty"` // producer, consumer or raw fetch, unique in its cell
	Node      int              `json:"node,omitempty"`   // 1..3
	Name      string           `json:"name,omitempty"`
	Text      string           `json:"text,omitempty"`
	Error     string           `json:"error,omitempty"`
	Topic     string           `json:"topic,omitempty"`
	Partition int32            `json:"partition,omitempty"`
	N         int64            `json:"n,omitempty"` // which record of its producer
	Offset    int64            `json:"offset,omitempty"`
	To        int64            `json:"to,omitempty"` // end of a range, exclusive
	Record    *Record          `json:"record,omitempty"`
	Batch     *RawBatch        `json:"batch,omitempty"`
	State     *ReplicaState    `json:"state,omitempty"`
	Answer    *Answer          `json:"answer,omitempty"`
	Counts    map[string]int64 `json:"counts,omitempty"`
	// Idempotent: a record sent by a producer that promises no duplicates.
	Idempotent bool `json:"idempotent,omitempty"`
	// Group is the id of the group that keeps a consumer's offsets. Its members may see records again after a rebalance.
	Group string `json:"group_id,omitempty"`
	// Committed: a consumer that reads committed transactions only (Opened).
	Committed bool `json:"committed,omitempty"`
	// Writer: the producer whose writes a session must see (Promised).
	Writer string `json:"writer,omitempty"`
	// On is the event from which Within counts: Fault or Healed (MustResume).
	On Kind `json:"on,omitempty"`
	// Within is a bound in ns (MustResume, Table).
	Within int64 `json:"within,omitempty"`
	// TimestampType is create or append for a record read.
	TimestampType string `json:"timestamp_type,omitempty"`
}

// Record is what is exchanged. Timestamp is in ms since 1970; -1 where it was left to the client.
type Record struct {
	Key       Bytes    `json:"key"`
	Value     Bytes    `json:"value"`
	Headers   []Header `json:"headers,omitempty"`
	Timestamp int64    `json:"timestamp"`
	// Partial: the client cannot show headers and timestamp (the console tools); they are not compared.
	Partial bool `json:"partial,omitempty"`
}

// Header of a record. Names may repeat, values may be null.
type Header struct {
	Name  string `json:"name"`
	Value Bytes  `json:"value"`
}

// RawBatch is a record batch (magic 2) as it lies in a replica's log.
type RawBatch struct {
	BaseOffset  int64  `json:"base_offset"`
	LastOffset  int64  `json:"last_offset"`
	LeaderEpoch int32  `json:"leader_epoch"`
	Length      int    `json:"length"` // whole batch, in bytes
	Attributes  int16  `json:"attributes"`
	CRC         uint32 `json:"crc"`      // as stored
	Computed    uint32 `json:"computed"` // CRC-32C of byte 21 to the end, computed by the suite
	Body        Bytes  `json:"body"`     // everything from byte 16 (magic) on
	// Producer is the id of whoever sent the batch, where it is of a transaction. Marker is how it
	// ends that one: Commit, Abort, or "" for records.
	Producer int64  `json:"producer,omitempty"`
	Marker   string `json:"marker,omitempty"`
}

// Answer is what a Fetch response says of a partition, beside the records. A field that the version in use does not have,
// and whatever is not known, is -1.
type Answer struct {
	Code          int16 `json:"code"` // Kafka's error code; 0 is none
	HighWatermark int64 `json:"high_watermark"`
	LogStart      int64 `json:"log_start"`
	LastStable    int64 `json:"last_stable,omitempty"` // Stable only
	Preferred     int32 `json:"preferred"`             // replica to read from instead
	Leader        int32 `json:"leader"`                // current leader, where the answer names one
	LeaderEpoch   int32 `json:"leader_epoch"`          // its epoch
}

// ReplicaState is a replica as its own node describes it.
type ReplicaState struct {
	Role          string `json:"role"`
	Leader        int    `json:"leader"`
	Epoch         int32  `json:"epoch"`
	LogStart      int64  `json:"log_start"`
	HighWatermark int64  `json:"high_watermark"`
	LogEnd        int64  `json:"log_end"`
}

// Differs names the first field in which two records differ, "" when none does. Fields that either side cannot
// show (Partial, a timestamp of -1) are left out.
func (r *Record) Differs(o *Record) string {
	switch {
	case !r.Key.Equal(o.Key):
		return "key"
	case !r.Value.Equal(o.Value):
		return "value"
	case r.Partial || o.Partial:
		return ""
	case r.Timestamp != o.Timestamp && r.Timestamp != -1 && o.Timestamp != -1:
		return "timestamp"
	case len(r.Headers) != len(o.Headers):
		return "number of headers"
	}
	for i, h := range r.Headers {
		if h.Name != o.Headers[i].Name {
			return "header name"
		}
		if !h.Value.Equal(o.Headers[i].Value) {
			return "value of header " + h.Name
		}
	}
	return ""
}

// String shows a record to a person.
func (r *Record) String() string {
	if r == nil {
		return "none"
	}
	var b strings.Builder
	b.WriteString("key " + r.Key.String() + ", value " + r.Value.String())
	for _, h := range r.Headers {
		b.WriteString(", header " + h.Name + "=" + h.Value.String())
	}
	return b.String()
}

// Size is the payload in bytes: key, value and headers.
func (r *Record) Size() int64 {
	n := int64(r.Key.Len() + r.Value.Len())
	for _, h := range r.Headers {
		n += int64(len(h.Name) + h.Value.Len())
	}
	return n
}
