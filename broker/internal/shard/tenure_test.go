package shard

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
)

// ledShard is a shard whose leadership a test decides.
type ledShard struct {
	mu      sync.Mutex
	st      Status
	watcher *partition.Watcher
}

func (s *ledShard) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.st
}

func (s *ledShard) Watch(w *partition.Watcher) { s.watcher = w }
func (s *ledShard) Unwatch(*partition.Watcher) { s.watcher = nil }

// becomes tells the tenure of another status, and waits until it has done all that follows at once.
func (s *ledShard) becomes(st Status) {
	s.mu.Lock()
	s.st = st
	s.mu.Unlock()
	s.watcher.Wake()
	synctest.Wait()
}

// recorded are the duties of a coordinator that notes what it is told.
type recorded struct {
	*Tenure
	shard *ledShard

	mu    sync.Mutex // guards the following: time alone wakes the tenure, too
	told  []string
	fails error // of Begin
	idle  bool  // nothing is to coordinate
}

func (r *recorded) tell(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.told = append(r.told, what)
}

// change changes what the coordinator does from here on.
func (r *recorded) change(fails error, idle bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fails, r.idle = fails, idle
}

// recording runs a Tenure in a bubble until the test ends.
func recording(t *testing.T) *recorded {
	r := &recorded{shard: &ledShard{}}
	r.Tenure = NewTenure(r.shard, Duties{
		Of: "things",
		Needed: func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			return !r.idle
		},
		Begin: func(_ context.Context, epoch int32) (func(), error) {
			r.tell("begin")
			if r.Epoch() != 0 {
				t.Errorf("epoch %d begins within epoch %d", epoch, r.Epoch())
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			return func() { r.tell("take") }, r.fails
		},
		Resign: func() { r.tell("resign") },
		Due:    func() time.Duration { return time.Minute },
		Log:    slog.New(slog.DiscardHandler),
	})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		r.Run(t.Context())
	}()
	synctest.Wait()
	t.Cleanup(func() {
		r.Close()
		<-ended
		if r.shard.watcher != nil {
			t.Error("the shard is still watched after the end")
		}
	})
	return r
}

// expect checks what the coordinator has been told since the last time, and what who comes now is told.
func (r *recorded) expect(t *testing.T, enters error, told ...string) {
	t.Helper()
	err := r.Enter()
	if err == nil {
		r.Unlock()
	}
	if !errors.Is(err, enters) {
		t.Errorf("who comes now is told %v, want %v", err, enters)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.told, told) {
		t.Errorf("the coordinator was told %q, want %q", r.told, told)
	}
	r.told = nil
}

func leads(epoch int32) Status { return Status{Role: Leader, Ready: true, Epoch: epoch} }

func TestTenureFollowsLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := recording(t)
		r.expect(t, kerr.NotCoordinator)
		r.shard.becomes(Status{Role: Leader, Epoch: 3}) // has yet to apply what is committed
		r.expect(t, kerr.CoordinatorLoadInProgress)
		r.shard.becomes(leads(3))
		r.expect(t, nil, "begin", "take")
		r.shard.becomes(leads(3))
		r.expect(t, nil)
		r.shard.becomes(leads(5)) // it was another's in between, unseen
		r.expect(t, nil, "resign", "begin", "take")
		r.shard.becomes(Status{Role: Follower, Epoch: 6})
		r.expect(t, kerr.NotCoordinator, "resign")
		r.shard.becomes(leads(7))
		r.expect(t, nil, "begin", "take")
		r.Close()
		r.expect(t, kerr.NotCoordinator, "resign")
	})
}

func TestTenureTriesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := recording(t)
		r.change(kerr.RequestTimedOut, false)
		r.shard.becomes(leads(1))
		r.expect(t, kerr.CoordinatorLoadInProgress, "begin")
		r.change(nil, false)
		time.Sleep(retryBegin)
		synctest.Wait()
		r.expect(t, nil, "begin", "take")

		r.Lock()
		r.Resign() // the coordinator has lost track
		r.Poke()
		r.Unlock()
		synctest.Wait()
		r.expect(t, nil, "resign", "begin", "take")
	})
}

func TestTenureWaitsUntilNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := recording(t)
		r.change(nil, true)
		r.shard.becomes(leads(1))
		r.expect(t, kerr.CoordinatorLoadInProgress)
		r.change(nil, false)
		r.Poke()
		synctest.Wait()
		r.expect(t, nil, "begin", "take")
	})
}

// TestTenureClosedWhileItBegins: whoever is closed meanwhile must not take over.
func TestTenureClosedWhileItBegins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun, goOn := make(chan struct{}), make(chan struct{})
		s := &ledShard{st: leads(1)}
		tenure := NewTenure(s, Duties{
			Begin: func(context.Context, int32) (func(), error) {
				close(begun)
				<-goOn
				return func() { t.Error("took over after Close") }, nil
			},
			Resign: func() { t.Error("resigned from nothing") },
			Due:    func() time.Duration { return time.Minute },
			Log:    slog.New(slog.DiscardHandler),
		})
		go tenure.Run(t.Context())
		<-begun
		tenure.Close()
		close(goOn)
		synctest.Wait()
	})
}
