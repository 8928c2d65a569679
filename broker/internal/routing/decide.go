package routing

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/mutant"
)

// situation is everything that decides how a Fetch of one partition is
// answered.
type situation struct {
	local       bool // came in on the local-read listener
	redirects   bool // the client understands preferred replicas: version 11 and later
	readsOn     bool // followers serve reads
	sure        bool // this replica has all that was committed when the request came
	linear      bool // the read is linearizable
	cutOffEmpty bool // a follower that is cut off answers empty instead of sending readers away

	leading bool  // this node is the leader …
	ready   bool  // … and has applied everything of earlier epochs
	leader  int32 // node id; -1 unknown
	epoch   int32 // this node's
	lagging bool  // follower: too far behind
	cutOff  bool  // follower: leader not heard for a lease
	rebuild bool  // follower: it was emptied and has yet to get everything. Where its log ends says nothing, and it may show values that compaction has removed
	heard   int32 // follower: who may lead when it is cut off, see Router.guess; -1 where there is no other replica

	overdue bool // follower: it would have what the client has read elsewhere by now

	clientEpoch int32 // the leader's, as the client knows it; -1 when it does not say
	epochWaited bool  // the client's newer epoch has been waited for

	offset                          int64 // asked for
	logStart, highWatermark, logEnd int64 // this replica's; logEnd counts on a leader that is ready
	undecided                       int64 // how many offsets below the high watermark this client may not read yet: open transactions have them
	better                          int32 // follower that should serve this client; -1 none
}

// readable is where this client's records end here.
func (s *situation) readable() int64 { return s.highWatermark - s.undecided }

// Action is the kind of an answer.
type Action uint8

// The answers.
const (
	Serve    Action = iota // committed batches from the offset on, true high watermark
	Park                   // nothing yet: wait for a change or the end of max_wait, then empty, no error, true high watermark
	Redirect               // at once: no error, empty, true high watermark, and the replica to ask instead
	Refuse                 // at once: an error; high watermark and last stable offset -1
	Confirm                // only a replica that has everything may answer: shard.ReadIndex tells; if it fails, refuse with NOT_LEADER_OR_FOLLOWER
)

// Decision is how a Fetch of one partition is answered.
type Decision struct {
	Action      Action
	Preferred   int32       // Redirect: the replica to ask instead; else -1, "stay here"
	Err         *kerr.Error // Refuse
	NamesLeader bool        // Refuse: CurrentLeader says who leads, if that is known
	Unsure      bool        // a confirmed replica may have more to say; this is the answer where none is to be had
}

var (
	doServe = Decision{Action: Serve, Preferred: -1}
	doPark  = Decision{Action: Park, Preferred: -1}
)

func doRedirect(to int32) Decision { return Decision{Action: Redirect, Preferred: to} }

func doRefuse(err *kerr.Error) Decision { return Decision{Action: Refuse, Preferred: -1, Err: err} }

func doRefuseNaming(err *kerr.Error) Decision {
	return Decision{Action: Refuse, Preferred: -1, Err: err, NamesLeader: true}
}

// decideSure is decide, unless only a confirmed replica may give that answer. For linearizable reads
// that is any answer that depends on the log's end. For everyone it is that an offset lies beyond it.
// A leader that was succeeded may not know that yet, and lack what its client has read elsewhere. Then
// the client would begin again at one end of the log.
func decideSure(s situation) Decision {
	d := decide(s)
	switch {
	case s.sure:
	case d.Err == kerr.OffsetOutOfRange && s.offset >= s.logStart,
		d.Err != kerr.OffsetOutOfRange && s.linear && (d.Action == Serve || d.Action == Park):
		return Decision{Action: Confirm, Preferred: -1}
	case s.local:
		d.Unsure = s.offset > s.highWatermark
	}
	return d
}

// decide is the heart of Fetch. It is pure: the same situation always has the
// same answer, and the table in its test has them all.
//
// The preferred replica is never this node itself: clients discard what comes
// with a preferred replica, whichever it is. It is never set beside an error,
// which it would hide.
func decide(s situation) Decision {
	if mutant.Is(mutant.ServesWhenOff) {
		s.readsOn = true
	}
	if s.local {
		return decideLocal(s)
	}
	if !s.leading && (!s.readsOn || !s.redirects) {
		return doRefuseNaming(kerr.NotLeaderForPartition)
	}
	if d, fenced := decideEpoch(s); fenced {
		return d
	}
	switch {
	case s.offset < s.logStart:
		return doRefuse(kerr.OffsetOutOfRange)
	case s.leading:
		return decideLeader(s)
	default:
		return decideFollower(s)
	}
}

// decideLocal answers clients that know of no other node: no error and no
// other replica could help them.
func decideLocal(s situation) Decision {
	switch {
	case s.offset < s.logStart:
		return doRefuse(kerr.OffsetOutOfRange)
	case s.rebuild:
		return doRefuse(kerr.NotLeaderForPartition) // an empty answer would say that the log ends here
	case s.offset < s.readable():
		return doServe
	case s.sure && s.offset > s.highWatermark:
		return doRefuse(kerr.OffsetOutOfRange) // of a topic that was made again, say: else the client would skip what comes below
	default:
		return doPark
	}
}

// decideEpoch compares what the client knows of the leader with what this node
// does (KIP-320). While nobody leads, an older epoch is no reason to turn away
// who only wants what is committed.
func decideEpoch(s situation) (d Decision, fenced bool) {
	switch {
	case s.clientEpoch < 0 || s.clientEpoch == s.epoch:
		return Decision{}, false
	case s.clientEpoch > s.epoch && !s.epochWaited:
		return doPark, true
	case s.clientEpoch > s.epoch:
		return doRefuse(kerr.UnknownLeaderEpoch), true
	case s.leader < 0:
		return Decision{}, false
	default:
		return doRefuseNaming(kerr.FencedLeaderEpoch), true
	}
}

func decideLeader(s situation) Decision {
	switch {
	case !s.ready && s.offset < s.readable():
		return doServe
	case !s.ready:
		return doPark // what it has applied may be less than what was committed before it led
	case s.offset > s.logEnd:
		return doRefuse(kerr.OffsetOutOfRange)
	case s.better >= 0:
		return doRedirect(s.better)
	case s.offset < s.readable():
		return doServe
	default:
		return doPark
	}
}

func decideFollower(s situation) Decision {
	switch {
	case (s.lagging || s.rebuild) && !s.cutOff && s.leader >= 0:
		return doRedirect(s.leader)
	case s.rebuild && s.heard >= 0:
		return doRedirect(s.heard)
	case s.rebuild:
		return doRefuse(kerr.NotLeaderForPartition)
	case s.offset < s.readable():
		return doServe
	case s.cutOff && s.cutOffEmpty:
		return doPark
	case s.cutOff && s.heard >= 0:
		// An error would be truer, but clients that were sent here come back in spite of it.
		// kafka-python 3 and librdkafka 2.0 do so for as long as they believe in this preferred
		// replica, five minutes.
		return doRedirect(s.heard)
	case s.cutOff:
		return doRefuse(kerr.NotLeaderForPartition)
	case s.overdue && s.offset > s.highWatermark && s.leader >= 0:
		return doRedirect(s.leader) // who can say whether there is such an offset: the topic may have been made again
	default:
		return doPark // also above the high watermark: others are ahead, and a reset would be wrong
	}
}
