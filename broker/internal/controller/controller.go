package controller

import (
	"context"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/shard"
)

// Options is what a controller works with.
type Options struct {
	Self    Broker // this node, as it registers
	Config  *config.Config
	Machine *Machine
	Shard   *shard.Shard // shard 0
	Mux     *rafttransport.Mux
	Nodes   int            // number of nodes in the cluster
	Terms   func() []int32 // newest Raft term that this node knows of each shard
	// End has a shard take no more records for topics, and Ended tells whether this node's replica
	// knows that of one: see shard.EndTopics. Both may be nil, and then no shard has records.
	End   func(ctx context.Context, shard uint32, topics []partition.TopicID) error
	Ended func(shard uint32, topic partition.TopicID) bool
	Log   *slog.Logger
}

// Controller is this node's replica of the cluster's metadata. Reads are
// local and lock-free snapshots; changes go to the leader of shard 0, wherever
// it is, and return once this node has applied them.
type Controller struct {
	Options

	waiting sync.Mutex // guards applied
	applied chan struct{}

	current chan struct{} // closed once this node has caught up

	producers producerIDs
	reach     *reach
	tasks     *tasks // they end with Run
}

// New returns a controller; Run makes it live.
func New(o Options) *Controller {
	c := &Controller{Options: o, applied: make(chan struct{}), current: make(chan struct{}), tasks: newTasks()}
	c.reach = newReach(c.tasks, o.Shard.ReadIndex)
	o.Mux.Handle(rafttransport.ServicePropose, c.servePropose)
	o.Mux.Handle(rafttransport.ServiceLevel, c.serveLevel)
	return c
}

// Topic returns a topic by its name; nil when there is none.
func (c *Controller) Topic(name string) *Topic { return c.found(c.Machine.now.Load().topics.get(name)) }

// TopicByID returns a topic by its id; nil when there is none.
func (c *Controller) TopicByID(id partition.TopicID) *Topic {
	return c.found(c.Machine.now.Load().byID.get(id))
}

// Version differs from an earlier one if the metadata has changed since.
func (c *Controller) Version() uint64 { return c.Machine.now.Load().Version }

// Topics returns all topics, by name.
func (c *Controller) Topics() []*Topic {
	var all []*Topic
	for t := range values(c.Machine.now.Load().topics) {
		if !c.ends(t) {
			all = append(all, t)
		}
	}
	slices.SortFunc(all, func(a, b *Topic) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Deleted reports whether a topic is known to have been deleted.
func (c *Controller) Deleted(id partition.TopicID) bool { return c.Machine.now.Load().deleted.get(id) }

// Brokers returns this node and all others that are registered, ascending by id. A node that hears
// no majority of them has most likely been cut off itself. It calls nobody dead, so that its
// clients learn of the others from it and go to them.
func (c *Controller) Brokers() []Broker {
	all := []Broker{c.Self}
	for id, b := range c.Machine.now.Load().Brokers {
		if id != c.Self.ID {
			after := slices.IndexFunc(all, func(other Broker) bool { return other.ID > id })
			if after < 0 {
				after = len(all)
			}
			all = slices.Insert(all, after, b)
		}
	}
	judge(all, func(id int32) bool { return id == c.Self.ID || time.Since(c.Mux.Contact(id)) < c.Config.Lease })
	return all
}

// AwaitBrokers waits until Brokers names all that there are, and returns false when that takes too
// long. A node whose disk was emptied knows of no others until it has heard them.
func (c *Controller) AwaitBrokers(ctx context.Context, within time.Duration) bool {
	var over <-chan time.Time
	for {
		applied := c.nextChange()
		// One may never have registered: then the others are all that there are.
		if n := len(c.Machine.now.Load().Brokers); n >= c.Nodes || n > 0 && c.Current() {
			return true
		}
		if over == nil {
			over = time.After(within)
		}
		select {
		case <-applied:
		case <-over:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// judge sets Alive of each broker by whether it is heard.
func judge(all []Broker, heard func(id int32) bool) {
	alive := 0
	for i := range all {
		if all[i].Alive = heard(all[i].ID); all[i].Alive {
			alive++
		}
	}
	if alive > len(all)/2 {
		return
	}
	for i := range all {
		all[i].Alive = true
	}
}

// ClusterID is stable for the cluster's life; "" until known.
func (c *Controller) ClusterID() string { return c.Machine.ClusterID() }

// ControllerID is the node that leads shard 0, -1 when unknown.
func (c *Controller) ControllerID() int32 { return c.Shard.Status().Leader }

// Registered reports whether the cluster knows this node by its present
// addresses and has an id.
func (c *Controller) Registered() bool {
	s := c.Machine.now.Load()
	return s.ClusterID != "" && reflect.DeepEqual(s.Brokers[c.Self.ID], c.registration())
}

// registration is what the cluster is to know of this node: what every node can read.
func (c *Controller) registration() Broker {
	b := c.Self
	b.LocalListeners = nil
	if c.Level() < listenersLevel {
		b.Listeners = nil
	}
	return b
}

// Current reports whether this node knows everything that the cluster knew when
// the node was started. Until then, what it does not know of may well be there.
// (Registered does not tell: a node whose disk was emptied learns of its own
// registration long before the newest topics.)
func (c *Controller) Current() bool {
	select {
	case <-c.current:
		return true
	default:
		return false
	}
}

// AwaitCurrent waits until Current, or the end of ctx.
func (c *Controller) AwaitCurrent(ctx context.Context) {
	select {
	case <-c.current:
	case <-ctx.Done():
	}
}

// catchUp closes current when it is time to.
func (c *Controller) catchUp(ctx context.Context) {
	if c.Shard.ReadIndex(ctx) == nil {
		close(c.current)
		c.producers.stock(c)
		c.warnOfLevel(ctx)
	}
}

// awaitFormed waits until the cluster has an id, and returns false when ctx ends before. A new cluster has its level
// before its id.
func (c *Controller) awaitFormed(ctx context.Context) bool {
	for formed := c.nextChange(); c.ClusterID() == ""; formed = c.nextChange() {
		select {
		case <-formed:
		case <-ctx.Done():
			return false
		}
	}
	return ctx.Err() == nil
}

// warnOfLevel warns where the cluster's level keeps clients from the addresses that they need.
func (c *Controller) warnOfLevel(ctx context.Context) {
	if c.awaitFormed(ctx) && len(c.Self.Listeners) > 1 && c.Level() < listenersLevel {
		c.Log.Warn("until the cluster's level has risen, other nodes tell all clients the address of this node's first listener",
			"listener", c.Self.Listeners[0].Name, "level", c.Level(), "needed", listenersLevel)
	}
}

// Run keeps this node registered and wakes who waits for a change, until ctx
// ends.
func (c *Controller) Run(ctx context.Context) error {
	defer c.tasks.close()
	leaders := partition.NewWatcher() // of shard 0: with a new one it can be tried at once
	c.tasks.run(c.catchUp)
	c.tasks.run(c.watchLevel)
	c.tasks.run(c.finishDeletions)
	c.tasks.run(c.makeFirstUser)
	c.Shard.Watch(leaders)
	defer c.Shard.Unwatch(leaders)
	retry := time.NewTicker(200 * time.Millisecond)
	defer retry.Stop()
	registering := make(chan struct{}, 1)
	for {
		if !c.Registered() && c.ControllerID() >= 0 {
			select {
			case registering <- struct{}{}:
				go func() {
					c.register(ctx)
					<-registering
				}()
			default:
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-c.Machine.changed:
			c.waiting.Lock()
			close(c.applied)
			c.applied = make(chan struct{})
			c.waiting.Unlock()
		case <-leaders.C():
		case <-retry.C:
			if c.Registered() {
				retry.Reset(5 * time.Second)
			}
		}
	}
}

// register proposes this node's addresses, and an id for a cluster without.
// It is tried again until it shows.
func (c *Controller) register(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if c.ClusterID() == "" {
		if _, err := c.propose(ctx, command{Form: &formCluster{ID: newClusterID()}}); err != nil {
			c.Log.Debug("form the cluster", "error", err)
			return
		}
	}
	self := c.registration()
	if _, err := c.propose(ctx, command{Register: &self}); err != nil {
		c.Log.Debug("register this node", "error", err)
	}
}
