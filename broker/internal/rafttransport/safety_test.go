package rafttransport

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Node 2 is a Raft; the others are played, as a busy machine has them behave once in a
// blue moon.

// slowTerm is a stable store that says when a term is entered, as the shard's does, and
// notes one only when it may.
type slowTerm struct {
	*raft.InmemStore
	enter    func(uint64)
	entering atomic.Pointer[func(uint64)]  // nil, or told first
	hold     atomic.Pointer[chan struct{}] // nil: no term is held up
}

func (s *slowTerm) SetUint64(key []byte, v uint64) error {
	if string(key) == "CurrentTerm" {
		if f := s.entering.Load(); f != nil {
			(*f)(v)
		}
		s.enter(v)
		if hold := s.hold.Swap(nil); hold != nil {
			<-*hold
		}
	}
	return s.InmemStore.SetUint64(key, v)
}

// played starts node 2 with entries after the list of members.
func played(t *testing.T, fsm raft.FSM, entries ...*raft.Log) (all map[int32]*Mux, r *raft.Raft, store *slowTerm) {
	t.Helper()
	all, _ = muxes(t, 3, nil)
	var conf raft.Configuration
	for id := int32(1); id <= 3; id++ {
		sid, addr := serverAddr(id)
		conf.Servers = append(conf.Servers, raft.Server{ID: sid, Address: addr})
		running(t, all[id])
	}
	up(t, all[1], 2)
	up(t, all[3], 2)
	trans := all[2].Shard(0)
	store = &slowTerm{InmemStore: raft.NewInmemStore(), enter: trans.EnterTerm}
	members := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(conf)}
	if err := store.StoreLogs(append([]*raft.Log{members}, entries...)); err != nil {
		t.Fatal(err)
	}
	r, err := raft.NewRaft(raftConfig(2), fsm, store.InmemStore, store, raft.NewInmemSnapshotStore(), trans)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stopped := r.Shutdown()
		_ = trans.Close()
		_ = stopped.Error()
	})
	return all, r, store
}

// appendTo2 sends node 2 a leader's request.
func appendTo2(t *testing.T, from *Mux, req raft.AppendEntriesRequest) (resp raft.AppendEntriesResponse) {
	s := from.Shard(0)
	id, addr := serverAddr(2)
	req.RPCHeader = s.rpcHeader()
	if err := s.AppendEntries(id, addr, &req, &resp); err != nil {
		t.Log(err)
	}
	return resp
}

// TestVoteIsKept: a heartbeat that is taken beside Raft's main loop makes a candidate a follower
// again, in the old leader's term. Meanwhile that loop votes in the next one. What that leader
// sends afterwards must not be accepted.
func TestVoteIsKept(t *testing.T) {
	t.Parallel()
	all, r, store := played(t, &machine{})
	beat := func() { appendTo2(t, all[1], raft.AppendEntriesRequest{Term: 5}) }
	beat()
	beat() // from the second on they pass the main loop by
	eventually(t, 5*time.Second, "node 2 is a candidate", func() bool { return r.State() == raft.Candidate })
	hold := make(chan struct{})
	release := sync.OnceFunc(func() { close(hold) })
	defer release()
	entering := func(term uint64) {
		if term == 6 { // Raft's main loop has the request for a vote
			time.AfterFunc(50*time.Millisecond, release)
		}
	}
	store.entering.Store(&entering)
	store.hold.Store(&hold)
	go beat()
	eventually(t, 5*time.Second, "the old leader is back", func() bool { return r.State() == raft.Follower })
	next := all[3].Shard(0)
	id, addr := serverAddr(2)
	var vote raft.RequestVoteResponse
	req := &raft.RequestVoteRequest{RPCHeader: next.rpcHeader(), Term: 6, LastLogIndex: 1, LastLogTerm: 1}
	if err := next.RequestVote(id, addr, req, &vote); err != nil || !vote.Granted {
		t.Fatalf("no vote in term 6: %+v, %v", vote, err)
	}
	time.Sleep(100 * time.Millisecond) // the heartbeat has been taken
	late := raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 1, PrevLogTerm: 1, Entries: []*raft.Log{{Index: 2, Term: 5, Data: []byte("x")}}}
	if resp := appendTo2(t, all[1], late); resp.Success {
		t.Errorf("node 2 voted in term 6 and accepted an entry in term 5: %+v", resp)
	}
}

// TestStaleTailIsNotCommitted: node 2 led term 2 and has an entry that nobody else got. Its
// successor's replication reads the log's end before the commit index. So it sends nothing of entry
// 3 yet, but says that it is committed: its own.
func TestStaleTailIsNotCommitted(t *testing.T) {
	applied := make(chan string, 10)
	all, _, _ := played(t, &machine{applied: func(l *raft.Log) { applied <- string(l.Data) }},
		&raft.Log{Index: 2, Term: 2, Data: []byte("everywhere")}, &raft.Log{Index: 3, Term: 2, Data: []byte("stale")})
	if resp := appendTo2(t, all[1], raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 2, PrevLogTerm: 2, LeaderCommitIndex: 3}); !resp.Success {
		t.Fatalf("%+v", resp)
	}
	if data := <-applied; data != "everywhere" {
		t.Errorf("applied %q", data)
	}
	select {
	case data := <-applied:
		t.Errorf("applied %q, which was never committed", data)
	case <-time.After(100 * time.Millisecond):
	}
}
