package api

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

// place is where a partition is found on this node.
//
// Clients' leader epochs are above the Raft terms of the partition's shard by a base. Everything
// that compares them or tells them to clients goes through epoch, status and epochEnd.
type place struct {
	topic *controller.Topic
	key   partition.Key
	shard replica
	base  int32 // see controller.Topic.EpochBase
}

// log is this node's replica of the partition.
func (p place) log() partitionLog { return p.shard.Log(p.key) }

// epoch is the partition's leader epoch in a Raft term of its shard.
func (p place) epoch(term int32) int32 { return p.base + term }

// status is the shard's, with the partition's leader epoch as Epoch.
func (p place) status() shard.Status { return p.statusIn(p.shard.Status()) }

// statusIn is status where the shard's is known.
func (p place) statusIn(st shard.Status) shard.Status {
	st.Epoch = p.epoch(st.Epoch)
	return st
}

// epochEnd is partition.Partition.EpochEnd for leader epochs.
func (p place) epochEnd(epoch int32) (int32, int64) {
	epoch, end := p.log().EpochEnd(epoch - p.base)
	return p.epoch(epoch), end
}

// placeOf finds a partition of t; the error is kerr.UnknownTopicOrPartition.
func (a *API) placeOf(t *controller.Topic, p int32) (place, error) {
	if p < 0 || int(p) >= len(t.Shards) {
		return place{}, kerr.UnknownTopicOrPartition
	}
	s := t.Shards[p]
	if int(s) >= len(a.shards) {
		return place{}, fmt.Errorf("partition %d of %s lives in shard %d, and this node has %d", p, t.Name, s, len(a.shards))
	}
	return place{topic: t, key: partition.Key{Topic: t.ID, Partition: p}, shard: a.shards[s], base: t.EpochBase(p)}, nil
}

// topicNamed finds a topic; the error is kerr.UnknownTopicOrPartition, or errOffsetsTopic.
func (a *API) topicNamed(name string) (*controller.Topic, error) {
	if t := a.cluster.Topic(name); t != nil {
		return t, nil
	}
	if name == offsetsTopic {
		return nil, errOffsetsTopic
	}
	return nil, fmt.Errorf("there is no topic %q: %w", name, kerr.UnknownTopicOrPartition)
}

// topicWithID finds a topic; the error is kerr.UnknownTopicID.
func (a *API) topicWithID(id partition.TopicID) (*controller.Topic, error) {
	if t := a.cluster.TopicByID(id); t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("there is no topic with id %s: %w", id, kerr.UnknownTopicID)
}

// topicFinder finds the topics that one request is about. This node may have to hear of a topic
// yet. As soon as most nodes know a new one, the others' metadata sends clients here.
// Administrators go to any node. So before a topic is denied this node gets all that the cluster
// knows, once for the request.
type topicFinder struct {
	a       *API
	ctx     context.Context
	by      *Request // of the client whose rights count
	req     *Request // if set, its deadline bounds the wait, beside ctx
	unsure  error    // the answer where that cannot be had: then nobody can say that there is no such topic
	renewed bool
	err     error // of that
	mayWait bool
	waits   bool // it would have had to wait, so that what it says counts for nothing
}

// startTime is how long after its start a node makes sure that it knows the newest of a topic to
// which something is written. It does so also when it is cut off.
const startTime = 5 * time.Second

// errUnheard is what administrators are told who name a topic that this node does not
// know, and may have to hear of yet.
var errUnheard = fmt.Errorf("this node hears nothing of the cluster's topics now, and may not know all: %w", kerr.RequestTimedOut)

func (a *API) finder(ctx context.Context, req *Request, unsure error) *topicFinder {
	return &topicFinder{a: a, ctx: ctx, by: req, unsure: unsure, mayWait: true}
}

// renew has this node know all that the cluster knew when the request came; the error
// is unsure.
func (f *topicFinder) renew() error {
	if !f.mayWait {
		f.waits = true
		return f.unsure
	}
	if !f.renewed {
		f.renewed = true
		ctx := f.ctx
		if f.req != nil {
			bounded, cancel := f.req.bounded(ctx)
			defer cancel()
			ctx = bounded
		}
		ctx, cancel := f.a.cluster.Reaching(ctx)
		defer cancel()
		if f.a.shards[0].ReadIndex(ctx) != nil {
			f.err = f.unsure
		}
	}
	return f.err
}

// catchUp has this node know all changes that were made when the request came. A node that hears nothing
// of the others goes on with what it knows.
func (a *API) catchUp(ctx context.Context, req *Request) { _ = a.finder(ctx, req, errUnheard).renew() }

// named finds a topic; the error is mayTopic's, unsure, or topicNamed's.
func (f *topicFinder) named(name string) (*controller.Topic, error) {
	if err := f.a.mayTopic(f.by, name); err != nil {
		return nil, err
	}
	return f.look(name)
}

// look is named without rights.
func (f *topicFinder) look(name string) (*controller.Topic, error) {
	return f.find(func() (*controller.Topic, error) { return f.a.topicNamed(name) })
}

// withID finds a topic; the error is mayTopic's, unsure, or topicWithID's. As in Apache Kafka, clients without rights may learn
// that there is a topic of that id.
func (f *topicFinder) withID(id partition.TopicID) (*controller.Topic, error) {
	t, err := f.find(func() (*controller.Topic, error) { return f.a.topicWithID(id) })
	if err == nil {
		err = f.a.mayTopic(f.by, t.Name)
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (f *topicFinder) find(look func() (*controller.Topic, error)) (*controller.Topic, error) {
	t, err := look()
	if err == nil {
		return t, nil
	}
	stale := f.renew()
	if t, err = look(); err != nil && stale != nil {
		return nil, stale
	}
	return t, err
}

// partition finds a partition of t, which may have got it a moment ago.
func (f *topicFinder) partition(t *controller.Topic, p int32) (place, error) {
	where, err := f.a.placeOf(t, p)
	if err == nil || p < 0 {
		return where, err
	}
	stale := f.renew()
	if now := f.a.cluster.TopicByID(t.ID); now != nil {
		where, err = f.a.placeOf(now, p)
	}
	if err != nil && stale != nil {
		return where, stale
	}
	return where, err
}

// exists returns why there is no such partition, if there is none.
func (f *topicFinder) exists(topic string, p int32) error {
	t, err := f.named(topic)
	if err == nil {
		_, err = f.partition(t, p)
	}
	return err
}

// toWrite is named for what is to be kept. While this node was down a topic may have
// been deleted and made again: what went to the old one would be lost. But one that is
// cut off from where topics are decided goes on with those it knows, soon after its start.
func (f *topicFinder) toWrite(name string) (*controller.Topic, error) {
	if err := f.a.mayTopic(f.by, name); err != nil {
		return nil, err
	}
	now := time.Now()
	if !f.a.cluster.Current() && (now.Sub(f.a.opened) < startTime || !f.a.router.CutOff(f.a.shards[0].Status(), now)) {
		if err := f.renew(); err != nil {
			return nil, err
		}
	}
	return f.look(name)
}

// shardReplica is a shard seen as a replica.
type shardReplica struct{ *shard.Shard }

// Log returns this replica's view of k.
func (s shardReplica) Log(k partition.Key) partitionLog { return s.Partition(k) }
