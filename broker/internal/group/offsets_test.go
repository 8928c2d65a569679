package group

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/partition"
)

func TestWhoMayCommit(t *testing.T) {
	for name, c := range map[string]struct {
		prepare    func(s *script, m []one)
		id         string // "": the member's; "-": none
		generation int32
		want       error
	}{
		"member":                   {nil, "", 1, nil},
		"earlier generation":       {nil, "", 0, kerr.IllegalGeneration},
		"later generation":         {nil, "", 2, kerr.IllegalGeneration},
		"unknown member":           {nil, "x", 1, kerr.UnknownMemberID},
		"nobody, with members":     {nil, "-", -1, kerr.UnknownMemberID},
		"member, before joining":   {func(s *script, m []one) { s.join(one{}) }, "", 1, nil},
		"member, before syncing":   {func(s *script, m []one) { s.join(m[0]) }, "", 2, kerr.RebalanceInProgress},
		"nobody, without members":  {func(s *script, m []one) { s.leave(m[0]) }, "-", -1, nil},
		"gone member":              {func(s *script, m []one) { s.leave(m[0]) }, "", 1, kerr.UnknownMemberID},
		"not the coordinator":      {func(s *script, m []one) { s.shard.set(func(f *fakeShard) { f.st.Role = 0 }) }, "", 1, kerr.NotCoordinator},
		"no quorum":                {func(s *script, m []one) { s.shard.set(func(f *fakeShard) { f.err = kerr.RequestTimedOut }) }, "", 1, kerr.CoordinatorNotAvailable},
		"leadership lost meantime": {func(s *script, m []one) { s.shard.set(func(f *fakeShard) { f.err = kerr.NotLeaderForPartition }) }, "", 1, kerr.NotCoordinator},
		"the disk is broken":       {func(s *script, m []one) { s.shard.set(func(f *fakeShard) { f.err = kerr.KafkaStorageError }) }, "", 1, kerr.NotCoordinator},
		"too much at once":         {func(s *script, m []one) { s.shard.set(func(f *fakeShard) { f.err = kerr.MessageTooLarge }) }, "", 1, kerr.InvalidCommitOffsetSize},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			m := s.settle(one{})
			if c.prepare != nil {
				c.prepare(s, m)
			}
			o := one{id: c.id}
			switch c.id {
			case "":
				o.id = m[0].id
			case "-":
				o.id = ""
			}
			if err := s.commit(o, c.generation, 5); !errors.Is(err, c.want) {
				t.Fatalf("%v, want %v", err, c.want)
			}
			want := int64(-1)
			if c.want == nil {
				want = 5
			}
			if o, ok := s.shard.machine.offsets("g")[TopicPartition{"t", 0}]; ok != (want == 5) || ok && (o.Offset != want || o.CommitTime != s.now.UnixMilli()) {
				t.Errorf("committed is %+v", o)
			}
		})
	}
}

func TestCommitWithoutGroup(t *testing.T) {
	s := newScript(t)
	if err := s.commit(one{}, 3, 1); !errors.Is(err, kerr.GroupIDNotFound) {
		t.Error(err)
	}
	if err := s.commit(one{}, -1, 1); err != nil {
		t.Error(err)
	}
	if err := s.commit(one{}, 3, 1); !errors.Is(err, kerr.UnknownMemberID) {
		t.Error(err)
	}
	s.state(Empty)
	if got := s.committed(); got != 1 {
		t.Errorf("committed %d", got)
	}
	if list, err := s.c.List(); err != nil || len(list) != 1 || list[0] != (Listed{ID: "g", State: Empty}) {
		t.Error(list, err)
	}
}

// TestCommitKeepsSession: committing is a sign of life.
func TestCommitKeepsSession(t *testing.T) {
	s := newScript(t)
	m := s.settle(one{})
	s.pass(sessionTime - 1)
	if err := s.commit(m[0], 1, 1); err != nil {
		t.Fatal(err)
	}
	s.pass(sessionTime - 1)
	s.beat(m[0], 1, nil)
}

func TestDelete(t *testing.T) {
	s := newScript(t)
	ctx := t.Context()
	if err := s.c.Delete(ctx, "g"); !errors.Is(err, kerr.GroupIDNotFound) {
		t.Error(err)
	}
	m := s.settle(one{})
	if err := s.c.Delete(ctx, "g"); !errors.Is(err, kerr.NonEmptyGroup) {
		t.Error(err)
	}
	if err := s.commit(m[0], 1, 1); err != nil {
		t.Fatal(err)
	}
	s.leave(m[0])
	s.shard.set(func(f *fakeShard) { f.err = kerr.RequestTimedOut })
	if err := s.c.Delete(ctx, "g"); !errors.Is(err, kerr.CoordinatorNotAvailable) {
		t.Error(err)
	}
	s.shard.set(func(f *fakeShard) { f.err = nil })
	if err := s.c.Delete(ctx, "g"); err != nil {
		t.Error(err)
	}
	s.state(Dead)
	if got := s.committed(); got != -1 {
		t.Errorf("committed %d", got)
	}
	if s.shard.machine.exists("g") {
		t.Error("still stored")
	}
	// A group of which only offsets are known.
	if err := s.commit(one{}, -1, 1); err != nil {
		t.Fatal(err)
	}
	if err := s.c.Delete(ctx, "g"); err != nil {
		t.Error(err)
	}
	s.state(Dead)
}

// TestDeleteEndsWithLeadership: who waits for a deletion is not left alone.
func TestDeleteEndsWithLeadership(t *testing.T) {
	s := newScript(t)
	if err := s.commit(one{}, -1, 1); err != nil {
		t.Fatal(err)
	}
	hold := make(chan struct{})
	s.shard.set(func(f *fakeShard) { f.hold = hold })
	done := make(chan error, 1)
	go func() { done <- s.c.Delete(context.Background(), "g") }()
	for deadline := time.Now().Add(10 * time.Second); ; {
		s.c.tenure.Lock()
		g := s.c.groups["g"]
		s.c.tenure.Unlock()
		if g != nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the deletion does not begin")
		}
	}
	s.join(one{}).fails(kerr.CoordinatorNotAvailable)
	s.shard.set(func(f *fakeShard) { f.st.Role = 0 })
	s.c.tenure.Step(t.Context())
	close(hold)
	if err := <-done; !errors.Is(err, kerr.NotCoordinator) {
		t.Error(err)
	}
}

func TestDeleteOffsets(t *testing.T) {
	subscribe := func(topic string) []byte {
		m := kmsg.NewConsumerMemberMetadata()
		m.Topics = []string{topic}
		return m.AppendTo(nil)
	}
	for name, c := range map[string]struct {
		topic string // that a member subscribes to; "": the member is gone
		want  error
		left  int64
	}{
		"of a topic subscribed to": {"t", kerr.GroupSubscribedToTopic, 1},
		"of another topic":         {"u", nil, -1},
		"without members":          {"", nil, -1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			r := one{}.request(false)
			r.Protocols[0].Metadata = subscribe(c.topic)
			w := s.joinAs(r)
			s.pass(3 * time.Second)
			s.pass(3 * time.Second)
			m := one{id: w.ok().MemberID}
			s.share([]one{m}, 1)
			if err := s.commit(m, 1, 1); err != nil {
				t.Fatal(err)
			}
			if c.topic == "" {
				s.leave(m)
			}
			tp := TopicPartition{"t", 0}
			errs, err := s.c.DeleteOffsets(t.Context(), "g", []TopicPartition{tp})
			if err != nil || !errors.Is(errs[tp], c.want) {
				t.Fatal(errs, err)
			}
			if got := s.committed(); got != c.left {
				t.Errorf("committed %d, want %d", got, c.left)
			}
		})
	}
	if _, err := newScript(t).c.DeleteOffsets(t.Context(), "g", nil); !errors.Is(err, kerr.GroupIDNotFound) {
		t.Error(err)
	}
}

// TestEmptyGroupsGo: a group of which nothing is left is not listed for ever;
// one with offsets is.
func TestEmptyGroupsGo(t *testing.T) {
	for name, committed := range map[string]bool{"without offsets": false, "with offsets": true} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			m := s.settle(one{})
			if committed {
				if err := s.commit(m[0], 1, 1); err != nil {
					t.Fatal(err)
				}
			}
			s.leave(m[0])
			s.c.tenure.Tasks.Wait() // the empty group is stored
			s.pass(keepEmpty)
			s.c.tenure.Tasks.Wait()
			if got := s.shard.machine.exists("g"); got != committed {
				t.Errorf("stored: %v", got)
			}
			if list, _ := s.c.List(); (len(list) == 1) != committed {
				t.Errorf("listed: %v", list)
			}
		})
	}
}

// TestEmptyGroupStaysForACommit: the time of a group without offsets comes while its
// first offset is being committed.
func TestEmptyGroupStaysForACommit(t *testing.T) {
	s := newScript(t)
	s.leave(s.settle(one{})[0])
	s.c.tenure.Tasks.Wait()
	s.now = s.now.Add(keepEmpty - 1)
	ofCommit, ofDelete := make(chan struct{}), make(chan struct{})
	var before int
	s.shard.set(func(f *fakeShard) { f.hold, before = ofCommit, f.proposed })
	done := make(chan error)
	go func() { done <- s.commit(one{}, -1, 9) }()
	for proposed := before; proposed == before; time.Sleep(time.Millisecond) {
		s.shard.set(func(f *fakeShard) { proposed = f.proposed })
	}
	s.shard.set(func(f *fakeShard) { f.hold = ofDelete })
	s.pass(1)
	close(ofCommit)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	close(ofDelete)
	s.c.tenure.Tasks.Wait()
	if got := s.committed(); got != 9 {
		t.Errorf("committed and acknowledged: 9, found: %d", got)
	}
}

// TestCommitAfterLeaving: that the group is empty need not be committed yet, nor
// have worked, for offsets to be reset.
func TestCommitAfterLeaving(t *testing.T) {
	s := newScript(t)
	m := s.settle(one{})
	s.shard.set(func(f *fakeShard) { f.err = kerr.RequestTimedOut })
	s.leave(m[0])
	s.c.tenure.Tasks.Wait()
	s.shard.set(func(f *fakeShard) { f.err = nil })
	if err := s.commit(one{}, -1, 9); err != nil {
		t.Fatal(err)
	}
	if got := s.committed(); got != 9 {
		t.Errorf("committed %d", got)
	}
}

// TestOffsetsExpire: offsets stay while the group has members, however long they have nothing to
// commit. They go once it has had none for the time that is set.
func TestOffsetsExpire(t *testing.T) {
	const day = 24 * time.Hour
	s := newScript(t)
	s.c.OffsetsRetention = 7 * day
	m := s.settle(one{})
	if err := s.commit(m[0], 1, 5); err != nil {
		t.Fatal(err)
	}
	for range 10 * day / (sessionTime / 2) {
		s.now = s.now.Add(sessionTime / 2)
		s.beat(m[0], 1, nil)
	}
	s.pass(0)
	s.leave(m[0])
	for _, c := range []struct {
		pass time.Duration
		want int64
	}{{6 * day, 5}, {2 * day, -1}} {
		s.pass(c.pass)
		s.c.tenure.Tasks.Wait()
		if got := s.committed(); got != c.want {
			t.Errorf("after %v more: offset %d, want %d", c.pass, got, c.want)
		}
	}
}

// TestOffsetsOfDeletedTopics: they go although the group lives on.
func TestOffsetsOfDeletedTopics(t *testing.T) {
	s := newScript(t)
	m := s.settle(one{})
	if err := s.commit(m[0], 1, 5); err != nil {
		t.Fatal(err)
	}
	deleted := false
	s.c.Deleted = func(partition.TopicID) bool { return deleted }
	for _, want := range []int64{5, -1} {
		for range 2 * ExpireEvery / sessionTime {
			s.now = s.now.Add(sessionTime / 2)
			s.beat(m[0], 1, nil)
		}
		s.pass(0)
		s.c.tenure.Tasks.Wait()
		if got := s.committed(); got != want {
			t.Errorf("deleted %v: offset %d, want %d", deleted, got, want)
		}
		deleted = true
	}
}

// TestOvertakenCommit: what waited on a connection that has ended does not undo what was committed on the next one.
func TestOvertakenCommit(t *testing.T) {
	s := newScript(t)
	m := s.settle(one{})
	at := time.Now()
	for i, arrived := range []time.Duration{1, 3, 2} {
		err := s.c.Commit(t.Context(), CommitRequest{Group: "g", MemberID: m[0].id, Generation: 1, Arrived: at.Add(arrived),
			Offsets: map[TopicPartition]Offset{{"t", 0}: {Offset: int64(arrived)}}})
		if (err != nil) != (i == 2) {
			t.Errorf("commit %d: %v", i, err)
		}
	}
	if got := s.committed(); got != 3 {
		t.Errorf("offset %d, want 3", got)
	}
}
