package transaction

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

// world has one log, in which coordinators take turns, and three shards that take part.
type world struct {
	t       *testing.T
	machine *Machine

	mu     sync.Mutex // guards what follows
	random *rand.Rand
	leader int32 // epoch of the coordinator that leads
	ids    int64
	ends   map[ended]bool     // how a transaction ended in a shard
	newest map[[2]int64]int64 // by shard and producer: the newest transaction that has ended there

	expiration time.Duration // of transactional ids; 0: the default
}

type ended struct{ shard, producer, number int64 }

// lucky is true one time in n.
func (w *world) lucky(n int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.IntN(n) == 0
}

// of is the shard as a coordinator of one epoch sees it.
type of struct {
	*world
	epoch int32
}

func (s of) Status() shard.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader != s.epoch {
		return shard.Status{Role: shard.Follower, Epoch: s.leader}
	}
	return shard.Status{Role: shard.Leader, Ready: true, Epoch: s.epoch}
}

// Propose may lose the command, or its answer.
func (s of) Propose(_ context.Context, _ byte, cmd []byte) (any, error) {
	if s.Status().Role != shard.Leader || s.lucky(30) {
		return nil, kerr.NotLeaderForPartition
	}
	result := s.machine.Apply(cmd)
	if s.lucky(30) {
		return nil, kerr.RequestTimedOut
	}
	return result, nil
}

func (s of) LocalReadIndex(context.Context) ([]byte, error) { return nil, nil }
func (s of) Watch(*partition.Watcher)                       {}
func (s of) Unwatch(*partition.Watcher)                     {}

// end ends a transaction in a shard. The call or its answer may be lost, and it may come twice.
func (w *world) end(_ context.Context, shard uint32, e End) error {
	if w.lucky(6) {
		return errors.New("lost")
	}
	for range 2 {
		w.mu.Lock()
		at := [2]int64{int64(shard), e.ID}
		if e.Number >= w.newest[at] {
			key := ended{int64(shard), e.ID, e.Number}
			if commit, known := w.ends[key]; known && commit != e.Commit {
				w.t.Errorf("transaction %d of producer %d has two ends in shard %d", e.Number, e.ID, shard)
			}
			w.ends[key], w.newest[at] = e.Commit, e.Number
		}
		w.mu.Unlock()
	}
	if w.lucky(6) {
		return errors.New("answer lost")
	}
	return nil
}

// start has a new coordinator take over.
func (w *world) start() *Coordinator {
	w.mu.Lock()
	w.leader++
	s := of{w, w.leader}
	w.mu.Unlock()
	c := NewCoordinator(w.machine, s, Options{
		End:        w.end,
		Expiration: w.expiration,
		GroupShard: func(string) uint32 { return 2 },
		NewProducerID: func(context.Context) (int64, error) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.ids++
			return w.ids, nil
		},
	})
	go c.Run(context.Background())
	return c
}

// TestSimulation has clients begin and end transactions while coordinators are replaced, commands are lost, and ends are repeated. Each
// transaction must have one end in all shards, and that is the one that its client was told.
func TestSimulation(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			w := &world{t: t, machine: NewMachine(), random: rand.New(rand.NewPCG(seed, 1)), ends: map[ended]bool{}, newest: map[[2]int64]int64{}}
			var mu sync.RWMutex // guards c
			c := w.start()
			defer func() { c.Close() }()
			var clients sync.WaitGroup
			for n := range 4 {
				clients.Go(func() {
					w.client(n%2 == 1, fmt.Sprint("id", n), func() *Coordinator { mu.RLock(); defer mu.RUnlock(); return c })
				})
			}
			done := make(chan struct{})
			go func() { clients.Wait(); close(done) }()
			for {
				select {
				case <-done:
					return
				case <-time.After(60 * time.Millisecond):
					next := w.start()
					mu.Lock()
					old := c
					c = next
					mu.Unlock()
					old.Close()
				}
			}
		})
	}
}

// client runs transactions, and checks how each has ended. With bumping it has an epoch for each.
func (w *world) client(bumping bool, id string, coordinator func() *Coordinator) {
	connections, connection := 0, id
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	repeat := func(what string, call func(*Coordinator) error) error {
		for {
			err := call(coordinator())
			var code *kerr.Error
			if err == nil || errors.As(err, &code) && !code.Retriable {
				return err
			}
			if ctx.Err() != nil {
				w.t.Errorf("%s of %s: %v", what, id, err)
				return ctx.Err()
			}
			if w.lucky(5) {
				connections++
				connection = fmt.Sprint(id, "-", connections)
			}
			time.Sleep(time.Millisecond)
		}
	}
	parts := []Part{{Key: partition.Key{Partition: 1}, Shard: 1}, {Key: partition.Key{Partition: 2}, Shard: 2}, {Key: partition.Key{Partition: 3}, Shard: 3}}
	p := unknown
	for n := 0; n < 40 && ctx.Err() == nil; n++ {
		if p == unknown {
			if err := repeat("begin", func(c *Coordinator) (err error) {
				p, err = c.Begin(ctx, connection, id, unknown, time.Minute)
				return err
			}); err != nil {
				w.t.Errorf("begin: %v", err)
				return
			}
		}
		commit := !w.lucky(3)
		number, at := int64(0), p
		var err error
		if bumping {
			err = repeat("join", func(c *Coordinator) (err error) { number, err = c.Join(ctx, &id, p, parts, nil); return err })
		} else {
			err = repeat("add", func(c *Coordinator) error { return c.Add(ctx, connection, id, p, parts, nil) })
		}
		if err == nil {
			err = repeat("verify", func(c *Coordinator) (err error) { number, _, err = c.Verify(ctx, &id, p, parts[:1], nil); return err })
		}
		if err == nil && w.lucky(8) {
			p = unknown // the client dies, and the next one fences it
			continue
		}
		switch {
		case err != nil:
		case bumping:
			err = repeat("end", func(c *Coordinator) error {
				next, err := c.EndBumping(ctx, id, at, commit)
				if err == nil {
					p = next
				}
				return err
			})
			if err == nil && p == at {
				w.t.Errorf("transaction %d of %s: the epoch has not changed", n, id)
			}
		default:
			err = repeat("end", func(c *Coordinator) error { return c.End(ctx, connection, id, p, commit) })
		}
		if err != nil {
			w.t.Errorf("transaction %d of %s: %v", n, id, err)
			return
		}
		for _, part := range parts {
			for {
				w.mu.Lock()
				got, known := w.ends[ended{int64(part.Shard), at.ID, number}]
				w.mu.Unlock()
				if known && got != commit {
					w.t.Errorf("transaction %d of %s was to end with commit=%v, and ended with %v in shard %d", n, id, commit, got, part.Shard)
				}
				if known || ctx.Err() != nil {
					break
				}
				time.Sleep(time.Millisecond) // the answer comes after a while also when a shard cannot be reached
			}
		}
	}
}
