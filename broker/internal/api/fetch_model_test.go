package api

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

// TestIdleOrNot plays random histories on two nodes. On one of them every request looks at
// all partitions of its session. Both must give the same answers at the same time.
func TestIdleOrNot(t *testing.T) {
	const steps = 120
	seeds := 100
	if testing.Short() {
		seeds = 20
	}
	idle := 0
	for seed := range uint64(seeds) {
		synctest.Test(t, func(t *testing.T) {
			h := newHistory(t, seed)
			for range steps {
				h.step()
				synctest.Wait()
				h.compare()
			}
			if h.rest(); len(h.pending) > 0 {
				h.fail("%d requests were never answered", len(h.pending))
			}
			idle += h.idle
		})
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	if idle < seeds*steps/2 {
		t.Errorf("only %d partitions were idle in all histories", idle)
	}
}

// history is the same random history of two nodes.
type history struct {
	t        *testing.T
	rng      *rand.Rand
	nodes    [2]*node // the second one knows no idle partitions
	shards   [2][]*fakeShard
	topics   byte // made so far
	sessions []*twinSession
	pending  []*twinAnswer
	idle     int // partitions that a request of the first node passed over
	log      []string
}

// twinSession is a client with a session on each node.
type twinSession struct {
	version  int16
	rack     string
	listener Listener
	conns    [2]*Conn
	ids      [2]int32
	epoch    int32
	next     map[partitionName]position // to name in the next request
	known    map[partitionName]bool
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{t: t, rng: rand.New(rand.NewPCG(seed, 1))}
	for i := range h.nodes {
		n := newNode(t, asLeader)
		second := newFakeShard(asFollower)
		second.id = 1
		n.api.shards = append(n.api.shards, second)
		h.nodes[i], h.shards[i] = n, []*fakeShard{n.shard, second}
		n.cluster.topics = nil
	}
	h.makeTopic("a")
	h.makeTopic("b")
	return h
}

// both does something to both nodes.
func (h *history) both(what string, do func(n *node, shards []*fakeShard)) {
	h.log = append(h.log, what)
	for i, n := range h.nodes {
		do(n, h.shards[i])
	}
}

// rest lets all requests end. One that waits while topics change looks up those of its partitions
// again that were idle. It goes on with what it knows of the others.
func (h *history) rest() {
	time.Sleep(time.Minute)
	synctest.Wait()
	h.compare()
}

func (h *history) makeTopic(name string) {
	h.rest()
	h.topics++
	id := partition.TopicID{h.topics}
	h.both("make topic "+name, func(n *node, _ []*fakeShard) {
		n.setTopics(append(n.topicsBut(name), &controller.Topic{Name: name, ID: id, Shards: []uint32{0, 1, 0, 1, 0}, Configs: map[string]string{}}))
	})
}

func (n *node) setTopics(topics []*controller.Topic) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	n.cluster.topics = topics
}

func (n *node) topicsBut(name string) []*controller.Topic {
	return slices.DeleteFunc(slices.Clone(n.cluster.topics), func(t *controller.Topic) bool { return t.Name == name })
}

// someTopic is one that there is, or nil.
func (h *history) someTopic() *controller.Topic {
	topics := h.nodes[0].cluster.topics
	if len(topics) == 0 {
		return nil
	}
	return topics[h.rng.IntN(len(topics))]
}

func (h *history) step() {
	p, of, r := int32(h.rng.IntN(5)), h.rng.IntN(2), h.rng.IntN(1000)
	topic := h.someTopic()
	switch k := h.rng.IntN(100); {
	case topic == nil:
		h.makeTopic("a")
	case k < 30:
		key := partition.Key{Topic: topic.ID, Partition: p}
		h.both(fmt.Sprint("commit to ", topic.Name, p), func(_ *node, shards []*fakeShard) {
			shards[topic.Shards[p]].commit(key, batchOf(1+r%3))
		})
	case k < 34:
		key := partition.Key{Topic: topic.ID, Partition: p}
		h.both(fmt.Sprint("delete records of ", topic.Name, p), func(_ *node, shards []*fakeShard) {
			set := shards[topic.Shards[p]].set
			set.AdvanceLogStart(key, int64(r%10))
			set.Flush()
		})
	case k < 40:
		h.both(fmt.Sprint("leadership of shard ", of, " ", r), func(_ *node, shards []*fakeShard) {
			s := shards[of]
			s.mu.Lock()
			s.st.Epoch += int32(r % 2)
			s.st.Role, s.st.Ready, s.st.Leader = shard.Follower, false, []int32{-1, 2, 3}[r%3]
			if r%4 == 0 {
				s.st.Role, s.st.Ready, s.st.Leader = shard.Leader, r%8 == 0, 1
			}
			s.mu.Unlock()
			time.AfterFunc(time.Duration(r%5)*50*time.Millisecond, s.set.WakeAll) // shards announce it a little later
		})
	case k < 45: // nothing announces these
		h.both(fmt.Sprint("lag or silence in shard ", of, " ", r), func(_ *node, shards []*fakeShard) {
			s := shards[of]
			s.mu.Lock()
			defer s.mu.Unlock()
			s.st.LagEntries, s.st.LastContact = 0, time.Time{}
			switch r % 4 {
			case 0:
				s.st.LagEntries = 1 << 20
			case 1:
				s.st.LastContact = time.Now()
			case 2:
				s.followers = []shard.Progress{{Node: 2, Lost: time.Duration(r / 4 % 2)}, {Node: 3}}
			}
		})
	case k < 47:
		if h.shards[0][0].readIndex != nil {
			h.rest()
		}
		h.both("delete topic "+topic.Name, func(n *node, shards []*fakeShard) {
			n.setTopics(n.topicsBut(topic.Name))
			for p, s := range topic.Shards {
				shards[s].set.Drop(partition.Key{Topic: topic.ID, Partition: int32(p)})
				shards[s].set.Flush()
			}
		})
	case k < 50:
		h.makeTopic([]string{"a", "b"}[r%2])
	case k < 52:
		h.rest()
		h.both(fmt.Sprint("read consistency of ", topic.Name, " ", r%2), func(n *node, _ []*fakeShard) {
			changed := *topic
			changed.Configs = map[string]string{readConsistencyConfig: []string{"committed", "linearizable"}[r%2]}
			n.setTopics(append(n.topicsBut(topic.Name), &changed))
		})
	case k < 54:
		h.both(fmt.Sprint("majority of shard ", of, " ", r%2), func(_ *node, shards []*fakeShard) {
			s := shards[of]
			s.mu.Lock()
			defer s.mu.Unlock()
			s.readIndex = nil
			if r%2 == 0 {
				s.readIndex = func(context.Context) error { return kerr.NotLeaderForPartition }
			}
		})
	case k < 58:
		time.Sleep(time.Duration(r) * 5 * time.Millisecond)
	case k < 63 || len(h.sessions) == 0:
		h.open()
	default:
		h.fetch(h.sessions[h.rng.IntN(len(h.sessions))])
	}
}

func (h *history) open() {
	s := &twinSession{conns: [2]*Conn{NewConn(), NewConn()}, version: []int16{7, 12, 13, 17}[h.rng.IntN(4)], next: map[partitionName]position{}, known: map[partitionName]bool{}}
	s.rack, s.listener = []string{"", "r1", "r2", "r9"}[h.rng.IntN(4)], []Listener{Normal, Normal, Local}[h.rng.IntN(3)]
	for _, t := range h.nodes[0].cluster.topics {
		for p := range t.Shards {
			s.next[s.name(t, int32(p))] = position{maxBytes: 1 << 20, epoch: -1, lastFetched: -1}
		}
	}
	h.sessions = append(h.sessions, s)
	h.fetch(s)
}

func (s *twinSession) name(t *controller.Topic, p int32) partitionName {
	if s.version >= 13 {
		return partitionName{id: t.ID, partition: p}
	}
	return partitionName{topic: t.Name, partition: p}
}

// request names what the client has to say again, and sometimes more.
func (h *history) request(s *twinSession) *kmsg.FetchRequest {
	if topic := h.someTopic(); topic != nil && h.rng.IntN(8) == 0 {
		at := position{offset: int64(h.rng.IntN(12)), maxBytes: 1 << 20, epoch: int32(h.rng.IntN(9)) - 1, lastFetched: -1}
		s.next[s.name(topic, int32(h.rng.IntN(5)))] = at
	}
	r := kmsg.NewPtrFetchRequest()
	r.Version, r.Rack, r.SessionEpoch = s.version, s.rack, s.epoch
	r.MinBytes, r.MaxBytes = []int32{0, 1, 1, 1, 1000}[h.rng.IntN(5)], []int32{1, 300, 1 << 20, 1 << 20}[h.rng.IntN(4)]
	r.MaxWaitMillis = []int32{0, 0, 700, 3000}[h.rng.IntN(4)]
	names := slices.SortedFunc(maps.Keys(s.next), func(a, b partitionName) int { return compareNames(a, b) })
	for _, name := range names {
		t, p := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
		t.Topic, t.TopicID, p.Partition = name.topic, name.id, name.partition
		at := s.next[name]
		p.FetchOffset, p.PartitionMaxBytes, p.CurrentLeaderEpoch, p.LastFetchedEpoch = at.offset, at.maxBytes, at.epoch, at.lastFetched
		t.Partitions = append(t.Partitions, p)
		r.Topics = append(r.Topics, t)
		s.known[name] = true
	}
	clear(s.next)
	known := slices.SortedFunc(maps.Keys(s.known), compareNames)
	if s.epoch > 0 && len(known) > 0 && h.rng.IntN(10) == 0 {
		name := known[h.rng.IntN(len(known))]
		f := kmsg.NewFetchRequestForgottenTopic()
		f.Topic, f.TopicID, f.Partitions = name.topic, name.id, []int32{name.partition}
		r.ForgottenTopics = append(r.ForgottenTopics, f)
		delete(s.known, name)
	}
	return r
}

func compareNames(a, b partitionName) int {
	return slices.Compare([]byte(fmt.Sprint(a)), []byte(fmt.Sprint(b)))
}

// fetch sends a request to both nodes and compares the answers. It does not always wait for them:
// a client may give up and go on with its session.
func (h *history) fetch(s *twinSession) {
	r := h.request(s)
	h.log = append(h.log, fmt.Sprintf("fetch %d of session %v, version %d, rack %q, %v, wait %d, bytes %d to %d, forget %v, positions",
		s.epoch, s.ids, s.version, s.rack, s.listener, r.MaxWaitMillis, r.MinBytes, r.MaxBytes, r.ForgottenTopics))
	for _, t := range r.Topics {
		h.log = append(h.log, fmt.Sprintf("\t%s%d%v at %d epoch %d", t.Topic, t.TopicID[0], t.Partitions[0].Partition, t.Partitions[0].FetchOffset, t.Partitions[0].CurrentLeaderEpoch))
	}
	began := time.Now()
	var answers twinAnswer
	for i, n := range h.nodes {
		request := *r
		request.SessionID = s.ids[i]
		if session := n.api.sessions.byID[s.ids[i]]; session != nil && s.epoch > 0 {
			session.mu.Lock()
			if !session.busy && i == 0 {
				h.idle += len(session.list.parts) - len(session.list.active)
			} else if !session.busy {
				for _, w := range session.list.parts {
					session.list.activate(w)
				}
			}
			session.mu.Unlock()
		}
		client := *n
		client.conn = s.conns[i]
		answers.of[i] = make(chan timedAnswer, 1)
		go func() {
			resp := askFor[*kmsg.FetchResponse](&client, s.listener, &request)
			answers.of[i] <- timedAnswer{resp, time.Since(began)}
		}()
	}
	answers.session = s
	h.pending = append(h.pending, &answers)
	s.epoch++
	if s.epoch == 1 || h.rng.IntN(5) > 0 {
		time.Sleep(time.Duration(r.MaxWaitMillis) * time.Millisecond)
	}
	synctest.Wait()
	h.compare()
}

// compare looks at the answers that have come.
func (h *history) compare() {
	h.pending = slices.DeleteFunc(h.pending, func(p *twinAnswer) bool {
		if len(p.of[0])+len(p.of[1]) == 0 {
			return false
		}
		var a, b timedAnswer
		for i, got := range []*timedAnswer{&a, &b} {
			select {
			case *got = <-p.of[i]:
			default:
				h.fail("node %d has no answer yet", i)
			}
		}
		if s := p.session; s.ids[0] == 0 {
			s.ids = [2]int32{a.resp.SessionID, b.resp.SessionID}
		}
		withoutChance(a.resp)
		withoutChance(b.resp)
		if a.took != b.took || !reflect.DeepEqual(a.resp, b.resp) {
			h.fail("after %v:\n%+v\nafter %v, with all partitions looked at:\n%+v", a.took, a.resp, b.took, b.resp)
		}
		h.read(p.session, a.resp)
		return true
	})
}

// withoutChance takes out of an answer what may differ. That is the session's id, and where the log
// of a partition began whose topic was deleted while the request waited.
func withoutChance(r *kmsg.FetchResponse) {
	r.SessionID = 0
	for _, t := range r.Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.ErrorCode == kerr.UnknownTopicOrPartition.Code || p.ErrorCode == kerr.UnknownTopicID.Code {
				p.LogStartOffset = -1
			}
		}
	}
}

func (h *history) fail(format string, args ...any) {
	h.t.Helper()
	for _, line := range h.log {
		h.t.Log(line)
	}
	h.t.Fatalf(format, args...)
}

// twinAnswer is what two nodes say to one request.
type twinAnswer struct {
	session *twinSession
	of      [2]chan timedAnswer
}

type timedAnswer struct {
	resp *kmsg.FetchResponse
	took time.Duration
}

// read has the client go on behind what it got.
func (h *history) read(s *twinSession, resp *kmsg.FetchResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			name := partitionName{topic: t.Topic, id: t.TopicID, partition: p.Partition}
			switch {
			case len(p.RecordBatches) > 0 && h.rng.IntN(4) > 0:
				epoch := h.shards[0][p.Partition%2].Status().Epoch
				s.next[name] = position{offset: p.HighWatermark, maxBytes: 1 << 20, epoch: epoch, lastFetched: -1}
			case p.ErrorCode != 0: // also of epochs
				s.next[name] = position{offset: max(0, p.LogStartOffset), maxBytes: 1 << 20, epoch: -1, lastFetched: -1}
			}
		}
	}
}
