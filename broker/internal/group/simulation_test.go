package group

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/shard"
)

var histories = flag.Int("histories", 100, "how many seeds TestSimulation runs")

// TestSimulation has consumers come, crash, leave and be replaced. The coordinator moves, and its
// log refuses what is stored, in an order that the seed decides. Then:
//
//   - nobody begins below an offset whose commit was acknowledged;
//   - nobody is fenced who never had a rival, another process with its instance id;
//   - when it is quiet again, the group is stable and has exactly those who live.
func TestSimulation(t *testing.T) {
	for seed := range *histories {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { simulate(t, rand.New(rand.NewPCG(uint64(seed), 1))) })
		})
	}
}

// simulation is a group with its consumers. There is one partition, which the member
// with the lowest id consumes.
type simulation struct {
	t       *testing.T
	rng     *rand.Rand
	machine *Machine
	begun   time.Time

	mu    sync.Mutex // guards what follows
	c     *Coordinator
	shard *fakeShard
	epoch int32
	acked int64 // the highest offset whose commit was acknowledged
	live  []*consumer
	came  int // consumers so far
	notes []string
}

func simulate(t *testing.T, rng *rand.Rand) {
	s := &simulation{t: t, rng: rng, machine: NewMachine(), begun: time.Now()}
	s.elect()
	for range 60 {
		time.Sleep(s.upTo(4 * time.Second))
		switch s.rng.IntN(9) {
		case 0, 1:
			s.start(nil)
		case 2, 3:
			instance := fmt.Sprint("i", s.rng.IntN(3))
			s.start(&instance)
		case 4:
			s.stopOne(false)
		case 5:
			s.stopOne(true)
		case 6:
			s.elect()
		case 7:
			s.refuse([]error{kerr.NotLeaderForPartition, kerr.RequestTimedOut}[s.rng.IntN(2)])
			time.Sleep(s.upTo(3 * time.Second))
			s.refuse(nil)
		}
	}
	s.note("quiet")
	time.Sleep(90 * time.Second)
	s.mu.Lock()
	live := s.live
	for _, k := range live {
		if !k.stable.Load() || k.generation.Load() != live[0].generation.Load() {
			t.Errorf("%s is in generation %d, stable: %v", k.name, k.generation.Load(), k.stable.Load())
		}
	}
	s.mu.Unlock()
	if d, err := s.coordinator().Describe("g"); err != nil || len(d.Members) != len(live) {
		t.Errorf("%d live, and the group is %+v, %v", len(live), d, err)
	}
	if t.Failed() {
		for _, line := range s.notes {
			t.Log(line)
		}
	}
	for _, k := range live {
		k.stop()
	}
	s.coordinator().Close()
	time.Sleep(time.Minute) // for whoever still waits
}

func (s *simulation) upTo(d time.Duration) time.Duration {
	return time.Duration(s.rng.Int64N(int64(d)))
}

func (s *simulation) note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notes = append(s.notes, fmt.Sprintf("%8.3f ", time.Since(s.begun).Seconds())+fmt.Sprintf(format, args...))
}

func (s *simulation) coordinator() *Coordinator {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.c
}

// elect puts another node in charge; the last one notices somewhat later.
func (s *simulation) elect() {
	s.mu.Lock()
	old := s.c
	if s.shard != nil {
		s.shard.set(func(f *fakeShard) { f.st.Role = shard.Follower })
	}
	s.epoch++
	s.shard = &fakeShard{machine: s.machine, st: shard.Status{Role: shard.Leader, Ready: true, Epoch: s.epoch}}
	s.c = NewCoordinator(s.machine, s.shard, Options{InitialDelay: 500 * time.Millisecond})
	now := s.c
	s.mu.Unlock()
	go now.Run(s.t.Context())
	if old != nil {
		time.AfterFunc(50*time.Millisecond, old.Close)
	}
	s.note("another coordinator")
}

func (s *simulation) refuse(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shard.set(func(f *fakeShard) { f.err = err })
}

// start brings a consumer.
func (s *simulation) start(instance *string) {
	s.mu.Lock()
	s.came++
	k := &consumer{s: s, name: fmt.Sprint("consumer ", s.came), instance: instance}
	k.generation.Store(-1)
	k.ctx, k.stop = context.WithCancel(context.Background())
	for _, other := range s.live {
		if instance != nil && other.instance != nil && *other.instance == *instance {
			k.rival, other.rival = true, true
		}
	}
	s.live = append(s.live, k)
	s.mu.Unlock()
	s.note("%s comes", k.name)
	go k.run()
}

func (s *simulation) stopOne(politely bool) {
	s.mu.Lock()
	if len(s.live) == 0 {
		s.mu.Unlock()
		return
	}
	k := s.live[s.rng.IntN(len(s.live))]
	s.mu.Unlock()
	s.note("%s goes, politely: %v", k.name, politely)
	k.polite = politely
	k.stop()
}

// consumer does what client libraries do.
type consumer struct {
	s          *simulation
	name       string
	instance   *string
	ctx        context.Context
	stop       context.CancelFunc
	polite     bool // it says that it leaves
	rival      bool // there was another with its instance id; guarded by simulation.mu
	id         string
	generation atomic.Int32
	stable     atomic.Bool
}

func (k *consumer) run() {
	defer func() {
		k.s.mu.Lock()
		defer k.s.mu.Unlock()
		for i, other := range k.s.live {
			if other == k {
				k.s.live = append(k.s.live[:i:i], k.s.live[i+1:]...)
				return
			}
		}
	}()
	for k.ctx.Err() == nil {
		owner, err := k.join()
		if err == nil {
			err = k.consume(owner)
		}
		if k.ctx.Err() != nil || err != nil && k.over(err) {
			return
		}
	}
}

// over takes in an error as clients do, and says whether it is the end.
func (k *consumer) over(err error) bool {
	k.s.note("%s (%s, generation %d): %v", k.name, k.id, k.generation.Load(), err)
	k.stable.Store(false)
	switch {
	case errors.Is(err, kerr.FencedInstanceID):
		k.s.mu.Lock()
		defer k.s.mu.Unlock()
		if !k.rival {
			k.s.t.Errorf("%s was fenced, and never had a rival", k.name)
		}
		return true
	case errors.Is(err, kerr.MemberIDRequired), errors.Is(err, kerr.RebalanceInProgress):
	case errors.Is(err, kerr.UnknownMemberID):
		k.id = ""
		k.generation.Store(-1)
	case errors.Is(err, kerr.IllegalGeneration):
		k.generation.Store(-1)
	default:
		time.Sleep(100 * time.Millisecond)
	}
	return false
}

// join goes through a rebalance, and reports whether it got the partition.
func (k *consumer) join() (owner bool, err error) {
	time.Sleep(time.Millisecond) // nothing is for nothing
	joined, err := k.s.coordinator().Join(k.ctx, JoinRequest{
		Group: "g", MemberID: k.id, InstanceID: k.instance, ClientID: k.name, SessionTimeout: 10_000, RebalanceTimeout: 20_000,
		ProtocolType: "consumer", Protocols: []Protocol{{Name: "range"}}, RequireID: true, CanSkip: true,
	})
	if joined.MemberID != "" {
		k.id = joined.MemberID
	}
	if err != nil {
		return false, err
	}
	k.generation.Store(joined.Generation)
	shares := map[string][]byte{}
	if joined.Leader == k.id && !joined.Skip {
		first := k.id
		for _, m := range joined.Members {
			first = min(first, m.ID)
			shares[m.ID] = []byte("nothing")
		}
		shares[first] = []byte("partition 0")
	}
	time.Sleep(20 * time.Millisecond)
	got, err := k.s.coordinator().Sync(k.ctx, SyncRequest{Group: "g", MemberID: k.id, InstanceID: k.instance, Generation: k.generation.Load(), Assignments: shares})
	return string(got.Assignment) == "partition 0", err
}

// consume goes on until there is an error, or the consumer is stopped.
func (k *consumer) consume(owner bool) error {
	k.stable.Store(true)
	partition := TopicPartition{"t", 0}
	var at int64
	if owner {
		offsets, err := k.s.coordinator().Offsets("g")
		if err != nil {
			return err
		}
		at = offsets[partition].Offset
		k.s.mu.Lock()
		if at < k.s.acked {
			k.s.t.Errorf("%s begins at %d, and %d was acknowledged", k.name, at, k.s.acked)
		}
		k.s.mu.Unlock()
	}
	for {
		select {
		case <-k.ctx.Done():
			if k.polite {
				_, err := k.s.coordinator().Leave("g", []Leaver{{MemberID: k.id, InstanceID: k.instance}})
				return err
			}
			return nil
		case <-time.After(time.Second):
		}
		if owner {
			at++
			commit := CommitRequest{Group: "g", MemberID: k.id, InstanceID: k.instance, Generation: k.generation.Load(), Offsets: map[TopicPartition]Offset{partition: {Offset: at}}}
			if err := k.s.coordinator().Commit(k.ctx, commit); err == nil {
				k.s.mu.Lock()
				k.s.acked = max(k.s.acked, at)
				k.s.mu.Unlock()
			}
		}
		if err := k.s.coordinator().Heartbeat("g", k.id, k.instance, k.generation.Load()); err != nil {
			return err
		}
	}
}
