package group

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

// Shard is what a Coordinator needs of its shard; *shard.Shard is one.
type Shard interface {
	shard.Led
	// Propose returns the Machine's result once the command is applied here.
	Propose(ctx context.Context, kind byte, cmd []byte) (any, error)
}

// Limits and times of the protocol, as Kafka has them by default.
const (
	MinSessionTimeout = 6 * time.Second
	MaxSessionTimeout = 30 * time.Minute
	MaxOffsetMetadata = 4096 // bytes
	// MaxMembers bounds a group, with the ids that nobody has joined with yet.
	// (Kafka's group.max.size, which has no limit by default.)
	MaxMembers = 10_000
	// keepEmpty is how long a group without members and offsets is still
	// listed.
	keepEmpty = 10 * time.Minute
	// ExpireEvery is how often offsets are looked for that nobody uses any more.
	ExpireEvery = 10 * time.Minute
)

// DefaultInitialDelay is how long a new group waits for more members before its first rebalance
// ends. Kafka's 3 s spare rebalances when many consumers start one by one. But the wait begins
// again with each that comes. So half a second does for those that are started together, and one
// consumer alone gets its first record sooner.
const DefaultInitialDelay = 500 * time.Millisecond

const (
	proposeTimeout = 10 * time.Second
	// grain bounds how often deadlines are looked through.
	grain = 10 * time.Millisecond
	idle  = time.Minute
)

// Options are a Coordinator's settings; each zero value has a default.
type Options struct {
	InitialDelay time.Duration // DefaultInitialDelay; negative: none
	// OffsetsRetention is how long offsets are kept that nobody uses; 0: for ever.
	OffsetsRetention time.Duration
	// MaxGroupBytes bounds a group, and MaxBytes all groups of the shard; see limits.go. 0: no limit.
	MaxGroupBytes int
	MaxBytes      int64
	// Deleted reports whether a topic is known to be deleted: offsets of it go too. Nil: none.
	Deleted func(partition.TopicID) bool
	Log     *slog.Logger
	Now     func() time.Time
	NewID   func() string // random part of member ids
}

// Coordinator is a node's share in coordinating the groups of one shard. It is
// safe for concurrent use. Run must run for it to take over.
type Coordinator struct {
	machine *Machine
	shard   Shard
	Options

	tenure *shard.Tenure // its lock guards what follows, and all groups

	groups map[string]*group // nil when there is no leadership
	armed  time.Time         // when Run will look again
	tidied time.Time         // when offsets that nobody uses were last looked for
	sized  time.Time         // when bytes was measured
	bytes  int64             // what all groups take, about
	// speakers are those of producers that commit offsets with their transactions, by producer id.
	speakers map[int64]*Speaker
}

// NewCoordinator returns the coordinator of the groups in a shard, whose
// replicated state is m.
func NewCoordinator(m *Machine, s Shard, o Options) *Coordinator {
	switch {
	case o.InitialDelay == 0:
		o.InitialDelay = DefaultInitialDelay
	case o.InitialDelay < 0:
		o.InitialDelay = 0
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Deleted == nil {
		o.Deleted = func(partition.TopicID) bool { return false }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.NewID == nil {
		o.NewID = randomID
	}
	c := &Coordinator{machine: m, shard: s, Options: o}
	c.tenure = shard.NewTenure(s, shard.Duties{Of: "groups", Begin: c.begin, Resign: c.resign, Due: c.due, Log: o.Log})
	return c
}

// Close ends Run and whatever waits here, and returns when what the
// coordinator has begun has ended.
func (c *Coordinator) Close() { c.tenure.Close() }

// Run takes over and leaves it as the shard's leadership comes and goes, and
// watches over deadlines. It returns when ctx ends or Close is called, closed.
// Call it once.
func (c *Coordinator) Run(ctx context.Context) { c.tenure.Run(ctx) }

// begin fences earlier leaderships and loads what they left.
func (c *Coordinator) begin(ctx context.Context, epoch int32) (take func(), err error) {
	if err := c.propose(ctx, command{op: opFence, epoch: epoch}); err != nil {
		return nil, fmt.Errorf("fence: %w", err)
	}
	now := c.Now()
	groups := map[string]*group{}
	for id, meta := range c.machine.metas() {
		groups[id] = fromMeta(id, meta, now)
	}
	return func() {
		c.groups = groups
		c.Log.Debug("coordinating groups", "epoch", epoch, "groups", len(groups))
	}, nil
}

// resign forgets the groups and sends everybody who waits away. The lock is held.
func (c *Coordinator) resign() {
	for _, g := range c.groups {
		for _, m := range g.members {
			m.failJoin(kerr.NotCoordinator)
			m.failSync(kerr.NotCoordinator)
		}
	}
	c.groups, c.speakers = nil, nil
}

// due does whatever is due and returns how long nothing more will be.
func (c *Coordinator) due() time.Duration {
	c.tenure.Lock()
	defer c.tenure.Unlock()
	now := c.Now()
	next := now.Add(idle)
	for _, g := range c.groups {
		c.expire(g, now)
		next = earliest(next, g.deadline())
	}
	c.expireOffsets(now)
	c.armed = next
	return max(next.Sub(now), grain)
}

// abandoned is the answer to a request whose ctx has ended. A node that stops still sends it, as it
// must make the client look for the next coordinator. A bare ctx error would become
// REQUEST_TIMED_OUT, which ends the Java client.
func abandoned(ctx context.Context) error {
	return fmt.Errorf("%w: %w", kerr.NotCoordinator, ctx.Err())
}

// by makes sure that Run looks at deadlines at t, and returns it.
func (c *Coordinator) by(t time.Time) time.Time {
	if t.Before(c.armed) {
		c.armed = t
		c.tenure.Poke()
	}
	return t
}

// propose has a command committed; the error is what clients of a coordinator
// are told. Never call it with the lock held.
func (c *Coordinator) propose(ctx context.Context, cmd command) error {
	// Only the request's deadline: a node that stops, for one, still answers
	// what it has begun.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shard.Left(ctx, proposeTimeout))
	defer cancel()
	stop := context.AfterFunc(c.tenure.Closing(), cancel)
	defer stop()
	result, err := c.shard.Propose(ctx, shard.KindGroups, cmd.encode())
	if err == nil {
		err, _ = result.(error)
	}
	switch {
	case errors.Is(err, kerr.NotLeaderForPartition), errors.Is(err, kerr.KafkaStorageError): // a node with such a disk ends
		return fmt.Errorf("%w: %w", kerr.NotCoordinator, err)
	case errors.Is(err, kerr.RequestTimedOut), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return fmt.Errorf("%w: %w", kerr.CoordinatorNotAvailable, err)
	case errors.Is(err, kerr.MessageTooLarge) && cmd.op == opCommit:
		return fmt.Errorf("%w: %w", kerr.InvalidCommitOffsetSize, err)
	case errors.Is(err, kerr.MessageTooLarge):
		return fmt.Errorf("%w: %w", kerr.UnknownServerError, err)
	}
	return err
}
