package transaction

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/group"
	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/shard"
)

// Shard is what a Coordinator needs of its shard; *shard.Shard is one.
type Shard interface {
	shard.Led
	// Propose returns the Machine's result once the command is applied here.
	Propose(ctx context.Context, kind byte, cmd []byte) (any, error)
	// LocalReadIndex returns once a majority has confirmed that this node leads, after the call began.
	LocalReadIndex(ctx context.Context) ([]byte, error)
}

const (
	// DefaultMaxTimeout is the longest time-out that a producer may ask for.
	DefaultMaxTimeout = time.Hour
	// DefaultExpiration is how long a transactional id is known that nobody uses. Kafka has the same.
	DefaultExpiration = 7 * 24 * time.Hour
	// patience is how long a request waits for this node to take over and for the change before it, and EndTxn for the shards that
	// take part.
	patience       = time.Second
	takesOver      = 5 * time.Millisecond
	proposeTimeout = 10 * time.Second
	lookEvery      = time.Second            // for what is due
	gather         = 100 * time.Millisecond // how long completions wait for each other
)

// Options are what a Coordinator needs of others.
type Options struct {
	// End has a shard's leader end a transaction there. It returns nil once nothing of it is open in the shard, for good.
	End func(ctx context.Context, shard uint32, e End) error
	// NewProducerID returns a producer id that was never given before, and leads to this coordinator's shard.
	NewProducerID func(ctx context.Context) (int64, error)
	// GroupShard returns the shard in which a consumer group lives.
	GroupShard func(group string) uint32
	MaxTimeout time.Duration // 0: DefaultMaxTimeout
	// Expiration is how long a transactional id is known that nobody uses; 0: DefaultExpiration. The coordinator has the log
	// commit that an id is forgotten, so all replicas forget the same ones.
	Expiration time.Duration
	// MaxIDs is how many ids the shard may have for long; 0: any number. See crowd.go.
	MaxIDs int
	Log    *slog.Logger
	Now    func() time.Time // nil: time.Now
}

// Coordinator is a node's share in coordinating the transactional ids of one shard. It is safe for concurrent use.
// Run must run for it to take over.
type Coordinator struct {
	machine *Machine
	shard   Shard
	Options

	tenure *shard.Tenure // its lock guards what follows, and all entries

	ids       map[string]*entry // nil when there is no leadership
	moving    map[string]*entry // those of ids that move; see entry.moves
	looked    time.Time         // when all ids were last looked at, for those that nobody uses
	crowd     crowd
	producers map[int64]string // transactional ids by their producer id
	changing  sync.WaitGroup   // changes on their way to the log; there are no new ones without leadership
	leading   context.Context  // ends with the leadership, by leaves
	leaves    context.CancelFunc
	wanted    bool // somebody has asked for a transactional id
}

// entry is a transactional id in the memory of its coordinator.
type entry struct {
	t        *Transaction  // nil: it has no producer yet
	busy     chan struct{} // closed when the change that is under way is over; nil: there is none
	unstored bool          // t is complete, and the log has yet to hear of it
	speaker  group.Speaker
	groups   firstOffsets
}

// moves reports whether something will be due soon: the transaction is open, or the log has yet to hear of its end.
func (e *entry) moves() bool {
	return e.t != nil && (e.t.State == Ongoing || e.t.State.Decided() || e.unstored)
}

// NewCoordinator returns the coordinator of the transactional ids in a shard, whose replicated state is m.
func NewCoordinator(m *Machine, s Shard, o Options) *Coordinator {
	if o.MaxTimeout == 0 {
		o.MaxTimeout = DefaultMaxTimeout
	}
	if o.Expiration == 0 {
		o.Expiration = DefaultExpiration
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	c := &Coordinator{machine: m, shard: s, Options: o, crowd: crowd{most: o.MaxIDs, longest: o.Expiration, keep: o.Expiration}}
	c.tenure = shard.NewTenure(s, shard.Duties{Of: "transactions", Needed: c.needed, Begin: c.begin, Resign: c.resign, Due: c.due, Log: o.Log})
	return c
}

// Close ends Run and whatever waits here, and returns when what the coordinator has begun has ended.
func (c *Coordinator) Close() { c.tenure.Close() }

// Run takes over and leaves it as the shard's leadership comes and goes, and does what is due. It returns when ctx ends
// or Close is called, closed. Call it once.
func (c *Coordinator) Run(ctx context.Context) { c.tenure.Run(ctx) }

// needed reports whether the shard has transactional ids, or is asked for one: where nobody uses transactions, nothing is
// written.
func (c *Coordinator) needed() bool {
	c.tenure.Lock()
	defer c.tenure.Unlock()
	return c.wanted || c.machine.used()
}

// begin fences earlier leaderships, loads what they left, and goes on with what they decided. The last one here may have had the same epoch,
// which fences nothing. So its changes have to be through first.
func (c *Coordinator) begin(ctx context.Context, epoch int32) (take func(), err error) {
	c.changing.Wait()
	if err := c.propose(ctx, command{epoch: epoch}); err != nil {
		return nil, fmt.Errorf("fence: %w", err)
	}
	return func() {
		c.ids, c.moving, c.producers, c.looked = map[string]*entry{}, map[string]*entry{}, map[int64]string{}, time.Time{}
		c.leading, c.leaves = context.WithCancel(c.tenure.Closing())
		for id, t := range c.machine.All() {
			switch {
			case mutant.Is(mutant.ForgetsParts):
				t = new(*t)
				t.Parts = nil
			case mutant.Is(mutant.TakesCommitBack) && t.State == PrepareCommit:
				t = t.decide(false, t.Updated)
			}
			e := &entry{t: t}
			c.ids[id], c.producers[t.ProducerID] = e, id
			if e.moves() {
				c.moving[id] = e
			}
			if t.State.Decided() {
				c.end(e)
			}
		}
		c.Log.Debug("coordinating transactions", "epoch", epoch, "ids", len(c.ids))
	}, nil
}

// resign forgets the transactional ids and sends everybody who waits away. The lock is held.
func (c *Coordinator) resign() {
	c.leaves()
	for _, e := range c.ids {
		e.free()
	}
	c.ids, c.moving, c.producers = nil, nil, nil
	c.tenure.Poke()
}

// enter takes the lock for an operation of the leadership; unless it fails, the caller unlocks. Who asks first makes Run take over.
func (c *Coordinator) enter() error {
	err := c.tenure.Enter()
	if errors.Is(err, kerr.CoordinatorLoadInProgress) {
		c.tenure.Lock()
		defer c.tenure.Unlock()
		if !c.wanted {
			c.wanted = true
			c.tenure.Poke()
		}
	}
	return err
}

// enterSoon is enter, and waits until ctx ends for this node to take over, which takes milliseconds. Clients would repeat their request
// only after a pause.
func (c *Coordinator) enterSoon(ctx context.Context) error {
	for {
		err := c.enter()
		if !errors.Is(err, kerr.CoordinatorLoadInProgress) {
			return err
		}
		select {
		case <-time.After(takesOver):
		case <-ctx.Done():
			return err
		}
	}
}

// free ends the change that is under way. The lock is held.
func (e *entry) free() {
	if e.busy != nil {
		close(e.busy)
		e.busy = nil
	}
}

// change stores what fn makes of a transactional id, and returns it. Where nothing is to change, fn returns what the id has already.
// A new id has an empty entry. change waits a while for others' changes.
func (c *Coordinator) change(ctx context.Context, id string, fn func(e *entry) (*Transaction, error)) (*Transaction, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if err := c.enterSoon(ctx); err != nil {
			return nil, err
		}
		e := c.ids[id]
		if e == nil {
			e = &entry{}
		}
		if busy := e.busy; busy != nil {
			c.tenure.Unlock()
			select {
			case <-busy:
				continue
			case <-ctx.Done():
				return nil, fmt.Errorf("its last transaction has yet to end: %w", kerr.ConcurrentTransactions)
			}
		}
		next, err := fn(e)
		if err != nil || next == e.t {
			epoch := c.tenure.Epoch()
			c.tenure.Unlock()
			return next, c.confirmed(ctx, epoch, err)
		}
		c.ids[id] = e
		changes := map[string]*Transaction{id: next}
		epoch := c.reserve(changes)
		c.tenure.Unlock()
		return next, c.commit(epoch, changes)
	}
}

// confirmed returns an answer that a leadership has made from its memory, once a majority has confirmed that leadership. A successor may
// know of later transactions and epochs. What only has the request repeated needs no majority.
func (c *Coordinator) confirmed(ctx context.Context, epoch int32, answer error) error {
	if errors.Is(answer, errNoID) || errors.Is(answer, kerr.CoordinatorLoadInProgress) {
		return answer
	}
	if _, err := c.shard.LocalReadIndex(ctx); err != nil {
		return fmt.Errorf("%w: %w", kerr.NotCoordinator, err)
	}
	if c.shard.Status().Epoch != epoch {
		return errSucceeded
	}
	return answer
}

var errSucceeded = fmt.Errorf("%w: another leadership has begun", kerr.NotCoordinator)

// reserve keeps others from changing ids until commit is through, which has to follow. The lock is held, and none of the ids is busy.
func (c *Coordinator) reserve(ids map[string]*Transaction) (epoch int32) {
	c.changing.Add(1)
	for id := range ids {
		c.ids[id].busy = make(chan struct{})
	}
	return c.tenure.Epoch()
}

// commit has what becomes of reserved ids committed, and then has decided transactions end.
func (c *Coordinator) commit(epoch int32, ids map[string]*Transaction) error {
	defer c.changing.Done()
	err := c.propose(c.tenure.Closing(), command{epoch: epoch, ids: ids})
	c.tenure.Lock()
	defer c.tenure.Unlock()
	if c.tenure.Epoch() != epoch {
		return errSucceeded
	}
	if err != nil {
		// The command may still be committed. The next leadership knows, as it begins behind it in the log.
		c.tenure.Resign()
		return err
	}
	for id, t := range ids {
		e := c.ids[id]
		c.set(id, e, t)
		if t != nil && t.State.Decided() {
			c.end(e)
		} else {
			e.free()
		}
	}
	return nil
}

// set notes what the log has of an id. The lock is held.
func (c *Coordinator) set(id string, e *entry, t *Transaction) {
	if e.t != nil {
		delete(c.producers, e.t.ProducerID)
	}
	if e.t, e.unstored = t, false; t == nil {
		delete(c.ids, id)
	} else {
		c.producers[t.ProducerID] = id
	}
	if e.moves() {
		c.moving[id] = e
	} else {
		delete(c.moving, id)
	}
}

// propose has a command committed; the error is what clients of a coordinator are told. Never call it with the lock held.
func (c *Coordinator) propose(ctx context.Context, cmd command) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	result, err := c.shard.Propose(ctx, shard.KindTransactions, cmd.encode())
	if err == nil {
		err, _ = result.(error)
	}
	switch {
	case errors.Is(err, kerr.NotLeaderForPartition), errors.Is(err, kerr.KafkaStorageError):
		return fmt.Errorf("%w: %w", kerr.NotCoordinator, err)
	case errors.Is(err, kerr.RequestTimedOut), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return fmt.Errorf("%w: %w", kerr.CoordinatorNotAvailable, err)
	}
	return err
}
