package transaction

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// slowShard holds back commands for the id "slow", and loses those for "lost".
type slowShard struct {
	of
	release chan struct{}
	fences  int // how often a leadership has begun
}

func (s *slowShard) Propose(_ context.Context, _ byte, cmd []byte) (any, error) {
	c, err := decodeCommand(cmd)
	if err != nil {
		return nil, err
	}
	switch {
	case c.ids["slow"] != nil:
		<-s.release
	case c.ids["lost"] != nil:
		return nil, kerr.RequestTimedOut
	case len(c.ids) == 0:
		s.fences++
	}
	return s.machine.Apply(cmd), nil
}

// TestBeginsAfterItsOwnChanges: a coordinator that has lost a command takes over again in the same epoch, which does not fence what it has
// begun before. It waits for that: a change that comes later would undo newer ones.
func TestBeginsAfterItsOwnChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, machine: NewMachine(), leader: 1}
		w.machine.Apply(command{epoch: 1}.encode()) // somebody has used transactions
		s := &slowShard{of: of{w, 1}, release: make(chan struct{})}
		c := NewCoordinator(w.machine, s, Options{NewProducerID: func(context.Context) (int64, error) { return 7, nil }})
		go c.Run(t.Context())
		synctest.Wait()
		begin := func(id string) error {
			_, err := c.Begin(t.Context(), "connection", id, unknown, time.Minute)
			return err
		}
		go func() { _ = begin("slow") }() // it hears of another leadership
		synctest.Wait()
		if err := begin("lost"); err == nil {
			t.Error("a command was lost, and its client hears of success")
		}
		synctest.Wait()
		if s.fences != 1 {
			t.Errorf("%d leaderships have begun while a change was on its way, want 1", s.fences)
		}
		close(s.release)
		synctest.Wait()
		if err := begin("next"); err != nil || s.fences != 2 {
			t.Errorf("afterwards: %v, %d leaderships, want 2", err, s.fences)
		}
		c.Close()
		synctest.Wait()
	})
}

// TestFirstID: the first producer of a shard gets its id at once, though nobody coordinated transactions there before.
func TestFirstID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, machine: NewMachine(), leader: 1}
		c := NewCoordinator(w.machine, &slowShard{of: of{w, 1}}, Options{NewProducerID: func(context.Context) (int64, error) { return 7, nil }})
		go c.Run(t.Context())
		if p, err := c.Begin(t.Context(), "a", "x", unknown, time.Minute); p.ID != 7 || err != nil {
			t.Errorf("%+v, %v", p, err)
		}
		c.Close()
		synctest.Wait()
	})
}

// unheard is a shard whose leader may have lost its majority without noticing.
type unheard struct {
	slowShard
	deposed bool
}

func (s *unheard) LocalReadIndex(context.Context) ([]byte, error) {
	if s.deposed {
		return nil, kerr.NotLeaderForPartition
	}
	return nil, nil
}

// TestDeposedAnswersNothing: a coordinator has a successor, where its producer has begun the next transaction or epoch. What it remembers would
// have it say that this transaction is committed, or end the producer.
func TestDeposedAnswersNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, p, later := t.Context(), Producer{7, 3}, Producer{7, 4}
		w := &world{t: t, machine: NewMachine(), leader: 1}
		w.machine.Apply(command{epoch: 1, ids: map[string]*Transaction{
			"x": {ProducerID: p.ID, Epoch: p.Epoch, NextProducerID: none, Number: 1, State: CompleteCommit, Updated: time.Now().UnixMilli()},
		}}.encode())
		s := &unheard{slowShard: slowShard{of: of{w, 1}}}
		c := NewCoordinator(w.machine, s, Options{})
		go c.Run(ctx)
		defer c.Close()
		synctest.Wait()
		for _, q := range []struct {
			what    string
			ask     func() error
			leading error // the answer of one that does lead
		}{
			{"commit", func() error { return c.End(ctx, "a", "x", p, true) }, nil},
			{"add with a later epoch", func() error { return c.Add(ctx, "a", "x", later, nil, nil) }, kerr.ProducerFenced},
			{"join with a later epoch", func() error { _, err := c.Join(ctx, nil, later, nil, nil); return err }, kerr.ProducerFenced},
			{"join as a new producer", func() error { _, err := c.Join(ctx, nil, Producer{ID: 8}, nil, nil); return err }, kerr.InvalidProducerIDMapping},
		} {
			s.deposed = false
			if err := q.ask(); !errors.Is(err, q.leading) {
				t.Errorf("%s: %v, want %v", q.what, err, q.leading)
			}
			s.deposed = true
			if err := q.ask(); !errors.Is(err, kerr.NotCoordinator) {
				t.Errorf("%s, at a deposed coordinator: %v", q.what, err)
			}
		}
	})
}
