package rafttransport

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/reuse"
)

const (
	// queueDepth bounds the requests that wait for a shard's Raft, queueBytes
	// their size. A leader has PipelineDepth requests in flight at most; more
	// is what it gave up on.
	queueDepth = 64
	queueBytes = 64 << 20
)

var (
	errBusy    = errors.New("shard is busy")
	errNoVotes = errors.New("this replica takes no part in elections: it is being rebuilt")
)

// inbound is a request on its way through a shard's Raft.
type inbound struct {
	from   *server
	typ    frameType
	shard  uint32
	id     uint64
	size   int
	at     int64 // Mux.nanos of its arrival
	rpc    raft.RPC
	resp   chan raft.RPCResponse // capacity 1
	append *raft.AppendEntriesRequest
	stream *snapshotStream

	// ref is of the memory in which the entries of append lie. Raft holds it until
	// it has answered, and the log for longer.
	ref *reuse.Ref
}

// lend makes the memory of a request's entries known to the log.
func (t *ShardTransport) lend(in *inbound, body []byte) {
	if in.typ == typeAppend && t.keep.Load() != nil && len(in.append.Entries) > 0 {
		parts := make([][]byte, len(in.append.Entries))
		for i, e := range in.append.Entries {
			parts[i] = e.Data
		}
		in.ref = t.lent.Lend(body, parts...)
	}
}

// releaseEntries ends Raft's use of them.
func (t *ShardTransport) releaseEntries(in *inbound) {
	if in.ref != nil {
		t.lent.Forget(in.ref)
		in.ref.Release()
	}
}

// ReuseEntries has the memory of the entries that Raft is given used again. To be called before
// Raft starts, on a log that holds a reference (RefOf) for as long as it keeps an entry. keep is
// called before Raft reads entries again that are on their way to a follower already. An answer to
// the first copies says nothing of the second.
func (t *ShardTransport) ReuseEntries(keep func()) { t.keep.Store(&keep) }

// readsAgain is called where Raft gives up what it was sending.
func (t *ShardTransport) readsAgain() {
	if keep := t.keep.Load(); keep != nil {
		(*keep)()
	}
}

// RefOf returns the reference of the memory of an entry that Raft is being given, with a
// user more; nil if there is none.
func (t *ShardTransport) RefOf(data []byte) *reuse.Ref { return t.lent.Of(data) }

// reply sends the answer. resp is a pointer to a raft response, or nil with err.
func (in *inbound) reply(resp any, err error) {
	var frame []byte
	if err == nil {
		frame, err = encodeResponse(newFrame(64), resp)
	}
	if in.stream != nil {
		in.stream.finish()
	}
	in.from.reply(in.typ, in.shard, in.id, frame, err)
}

// deliver queues a request for Raft; it never blocks. An error is the answer.
func (t *ShardTransport) deliver(in *inbound) error {
	if t.noVotes.Load() && (in.typ == typeVote || in.typ == typePreVote) {
		return fmt.Errorf("shard %d: %w", t.id, errNoVotes)
	}
	if in.append != nil {
		t.leader.observe(in.from.peer.id, in.append)
		// Raft would take that for true of whatever its log has up to there. That may reach beyond
		// what this request vouches for, and may be an older leader's.
		in.append.LeaderCommitIndex = min(in.append.LeaderCommitIndex, in.append.PrevLogEntry+uint64(len(in.append.Entries)))
	}
	if in.typ == typeHeartbeat && t.heartbeatFn.Load() != nil && in.append.Term == t.beatTerm.Load() && t.beat(in) {
		return nil
	}
	t.inMu.Lock()
	defer t.inMu.Unlock()
	switch {
	case t.isClosed():
		return fmt.Errorf("shard %d: %w", t.id, ErrClosed)
	case len(t.consumer) == queueDepth, len(t.waiting) == queueDepth,
		t.inBytes.Load()+int64(in.size) > queueBytes && len(t.waiting) > 0:
		return fmt.Errorf("shard %d: %w", t.id, errBusy)
	}
	t.inBytes.Add(int64(in.size))
	// Neither blocks: only holders of inMu put anything in.
	t.waiting <- in
	t.consumer <- in.rpc
	return nil
}

// answerLoop returns Raft's answers, in the order of the requests: Raft's main
// loop works them off one at a time.
func (t *ShardTransport) answerLoop() {
	for {
		select {
		case in := <-t.waiting:
			select {
			case r := <-in.resp:
				t.releaseEntries(in)
				if resp, ok := r.Response.(*raft.AppendEntriesResponse); ok && r.Error == nil {
					r.Error = t.stored(in.append, resp)
				}
				t.answer(in, r)
			case <-t.closed:
				in.reply(nil, ErrClosed)
			}
			t.inBytes.Add(-int64(in.size))
		case <-t.closed:
			t.refuseWaiting()
			return
		}
	}
}

// refuseWaiting answers what Raft will not. deliver adds nothing afterwards: it
// looks at closed with inMu held.
func (t *ShardTransport) refuseWaiting() {
	t.inMu.Lock()
	defer t.inMu.Unlock()
	for len(t.waiting) > 0 {
		(<-t.waiting).reply(nil, ErrClosed)
	}
}

// beat gives Raft a heartbeat of the leader that it follows, past Raft's main loop. The connection's
// reader answers it, which saves much of an idle node's work. It returns false while that loop is
// entering another term: the handler would undo the new term, and a vote in it.
//
// Heartbeats of other terms go through the main loop. Raft's handler would change the term beside
// that loop. A deposed leader would then write its next entries under its successor's term
// (hashicorp/raft #695).
func (t *ShardTransport) beat(in *inbound) bool {
	t.beating.Lock()
	defer t.beating.Unlock()
	if in.append.Term != t.noted.Load() {
		return false
	}
	(*t.heartbeatFn.Load())(in.rpc)
	select {
	case r := <-in.resp: // the handler has answered when it returns ...
		t.answer(in, r)
	default: // ... unless Raft is shut down
		in.reply(nil, ErrClosed)
	}
	return true
}

// EnterTerm is to be called before Raft's stable store notes a term; without it all
// heartbeats go through Raft's main loop.
func (t *ShardTransport) EnterTerm(term uint64) {
	if term > t.noted.Load() {
		t.beating.Lock()
		t.noted.Store(term)
		t.beating.Unlock()
	}
}

// answer passes Raft's answer on, and notes the leader that it has accepted.
func (t *ShardTransport) answer(in *inbound, r raft.RPCResponse) {
	resp, ok := r.Response.(*raft.AppendEntriesResponse)
	if ok && r.Error == nil && in.append != nil && resp.Success && resp.Term == in.append.Term {
		t.leader.contacted(in.at)
		t.beatTerm.Store(resp.Term)
	}
	in.reply(r.Response, r.Error)
}
