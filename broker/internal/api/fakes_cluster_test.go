package api

import (
	"context"
	"fmt"
	"hash/fnv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/partition"
)

// fakeCluster is the metadata.
type fakeCluster struct {
	mu      sync.Mutex
	topics  []*controller.Topic
	brokers []controller.Broker
	create  func(controller.TopicSpec) (*controller.Topic, error)
	ids     int64
	quotas  *access.Quotas
	idErr   error
	deleted map[partition.TopicID]bool
	ending  []*controller.Topic // they are being deleted; see end
	stuck   bool                // no change gets through
	unheard []*controller.Topic // if any: what the topics are in truth; the node hears of it when it asks for a change
	level   int                 // 0: 1
	behind  chan struct{}       // nil, or closed once the node is current
	lost    time.Time           // when shard 0 is found to be out of reach; zero: never
	users   map[string]*controller.User
	acls    *access.Rules
	first   string // see FirstUser
}

func (c *fakeCluster) Current() bool {
	select {
	case <-c.behind:
		return true
	default:
		return c.behind == nil
	}
}

func (c *fakeCluster) AwaitCurrent(ctx context.Context) {
	if c.behind == nil {
		return
	}
	select {
	case <-c.behind:
	case <-ctx.Done():
	}
}

// Reaching ends at lost, unless that is zero.
func (c *fakeCluster) Reaching(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.lost.IsZero() {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, c.lost)
}

func (c *fakeCluster) find(match func(*controller.Topic) bool) *controller.Topic {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.topics {
		if match(t) {
			return t
		}
	}
	return nil
}

func (c *fakeCluster) Topic(name string) *controller.Topic {
	return c.find(func(t *controller.Topic) bool { return t.Name == name })
}
func (c *fakeCluster) TopicByID(id partition.TopicID) *controller.Topic {
	return c.find(func(t *controller.Topic) bool { return t.ID == id })
}

// Version is another one for other topics; they are immutable.
func (c *fakeCluster) Version() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := fnv.New64()
	for _, t := range c.topics {
		fmt.Fprintf(h, "%p", t)
	}
	fmt.Fprintf(h, "%p", c.acls)
	return h.Sum64()
}
func (c *fakeCluster) Deleted(id partition.TopicID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.deleted[id]
}
func (c *fakeCluster) Topics() []*controller.Topic  { return c.topics }
func (c *fakeCluster) Brokers() []controller.Broker { return c.brokers }
func (c *fakeCluster) AwaitBrokers(ctx context.Context, within time.Duration) bool {
	known := func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.brokers) > 0
	}
	if !known() {
		ctx, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		c.AwaitCurrent(ctx) // which brings them
	}
	return known()
}
func (c *fakeCluster) Quotas() *access.Quotas { return c.quotas }
func (c *fakeCluster) AlterQuotas(_ context.Context, changes []access.QuotaChange) error {
	if c.stuck {
		return kerr.RequestTimedOut
	}
	c.quotas = c.quotas.With(changes)
	return nil
}
func (c *fakeCluster) ClusterID() string   { return "cluster" }
func (c *fakeCluster) Level() int          { return max(1, c.level) }
func (c *fakeCluster) ControllerID() int32 { return 2 }
func (c *fakeCluster) AllocateProducerID(context.Context) (int64, error) {
	c.ids++
	return c.ids, c.idErr
}

// wait is what becomes of a change that does not get through.
func (c *fakeCluster) wait(ctx context.Context) error {
	<-ctx.Done()
	return kerr.RequestTimedOut
}

func (c *fakeCluster) CreateTopic(ctx context.Context, s controller.TopicSpec) (*controller.Topic, error) {
	if c.stuck {
		return nil, c.wait(ctx)
	}
	if c.create == nil {
		return nil, kerr.RequestTimedOut
	}
	t, err := c.create(s)
	if err == nil {
		c.mu.Lock()
		c.topics = append(c.topics, t)
		c.mu.Unlock()
	}
	return t, err
}
