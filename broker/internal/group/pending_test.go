package group

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestPendingOffsets runs a script against a Machine, and against one that is restored from a snapshot before each command.
func TestPendingOffsets(t *testing.T) {
	tp := TopicPartition{"t", 0}
	at := func(offset int64) map[TopicPartition]Offset { return map[TopicPartition]Offset{tp: {Offset: offset}} }
	pend := func(producer, number, offset int64) command {
		return command{op: opPend, epoch: 1, group: "g", commitAs: -1, producer: producer, number: number, commit: at(offset)}
	}
	settle := func(producer, number int64, commit bool, clock int64) command {
		return command{op: opSettle, epoch: 1, producer: producer, number: number, settled: commit, before: clock}
	}
	const none = -1
	m, restored := NewMachine(), NewMachine()
	for i, step := range []struct {
		cmd      command
		fails    error
		offset   int64 // that g has then
		unstable bool
	}{
		{pend(7, 1, 10), nil, none, true},
		{settle(7, 1, true, 100), nil, 10, false},
		{pend(7, 1, 99), kerr.InvalidTxnState, 10, false}, // late
		{settle(7, 1, true, 101), nil, 10, false},         // a copy
		{pend(7, 2, 20), nil, 10, true},
		{settle(7, 1, true, 102), nil, 10, true}, // a copy of the one before
		{settle(7, 2, false, 103), nil, 10, false},
		{pend(7, 3, 30), nil, 10, true},
		{command{op: opCommit, epoch: 1, group: "g", commitAs: -1, commit: at(25)}, nil, 25, false}, // wins
		{settle(7, 3, true, 104), nil, 25, false},
		{settle(8, 5, true, 105), nil, 25, false}, // before anything of it has come
		{pend(8, 5, 50), kerr.InvalidTxnState, 25, false},
		{pend(9, 1, 60), nil, 25, true},
		{command{op: opDelete, epoch: 1, group: "g"}, nil, none, false},
		{settle(9, 1, true, 106+settledFor), nil, none, false},
		{pend(7, 1, 70), nil, none, true}, // forgotten by now: nothing can be that late
	} {
		state, err := restored.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		restored = NewMachine()
		if err := restored.Restore(state); err != nil {
			t.Fatal(err)
		}
		for name, m := range map[string]*Machine{"machine": m, "restored": restored} {
			err, _ := m.Apply(step.cmd.encode()).(error)
			offset := int64(none)
			offsets, unstable := m.stable("g")
			if o, ok := offsets[tp]; ok {
				offset = o.Offset
			}
			if !errors.Is(err, step.fails) || (err != nil) != (step.fails != nil) || offset != step.offset || unstable[tp] != step.unstable {
				t.Errorf("step %d, %s: %v, offset %d, unstable %v", i, name, err, offset, unstable)
			}
		}
	}
}

// TestFirstOffsets: the first offsets that a producer brings for a group count at once. What may be late has to come twice.
func TestFirstOffsets(t *testing.T) {
	s := newScript(t)
	pend := func(by string, number int64, first bool) error {
		r := CommitRequest{Group: "g", Generation: -1, Offsets: map[TopicPartition]Offset{{"t", 0}: {Offset: number}}}
		return s.c.Pend(t.Context(), by, r, 7, number, first)
	}
	for i, step := range []struct {
		by     string
		number int64
		first  bool
		want   error
		then   func()
	}{
		{by: "a", number: 1, first: true},
		{by: "b", number: 1, first: true, want: kerr.CoordinatorLoadInProgress, then: func() { s.elect(s.c.machine, 2) }},
		{by: "b", number: 1, first: true, want: kerr.CoordinatorLoadInProgress}, // the offsets of a are there
		{by: "b", number: 1, first: true},
		{by: "c", number: 3, want: kerr.CoordinatorLoadInProgress},
		{by: "d", number: 4, want: kerr.CoordinatorLoadInProgress},
		{by: "d", number: 5}, // who goes on has heard the error, also without repeating the request
		{by: "c", number: 6, want: kerr.CoordinatorLoadInProgress},
	} {
		if err := pend(step.by, step.number, step.first); !errors.Is(err, step.want) || (err != nil) != (step.want != nil) {
			t.Errorf("step %d: %v, want %v", i, err, step.want)
		}
		if step.then != nil {
			step.then()
		}
	}
}

// TestStableOffsetsOfOneMoment asks for offsets while transactions bring them and end. What was pending before a question is pending in
// the answer, or committed: a consumer that got an older offset without a warning would read records twice.
func TestStableOffsetsOfOneMoment(t *testing.T) {
	tp := TopicPartition{"t", 0}
	m := NewMachine()
	var brought atomic.Int64
	done := make(chan struct{})
	go func() {
		defer close(done)
		for n := int64(1); n <= 50_000; n++ {
			m.Apply(command{op: opPend, epoch: 1, group: "g", commitAs: -1, producer: 7, number: n, commit: map[TopicPartition]Offset{tp: {Offset: n}}}.encode())
			brought.Store(n)
			m.Apply(command{op: opSettle, epoch: 1, producer: 7, number: n, settled: true, before: n}.encode())
		}
	}()
	for {
		before := brought.Load()
		offsets, unstable := m.stable("g")
		if !unstable[tp] && offsets[tp].Offset < before {
			t.Fatalf("offset %d is committed and none is pending, after %d was brought", offsets[tp].Offset, before)
		}
		select {
		case <-done:
			return
		default:
		}
	}
}
