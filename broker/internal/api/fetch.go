package api

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/routing"
	"lockstep/broker/internal/shard"
)

// Fetch (key 1), versions 4 to 17.
//
// Any replica answers; how, is decided for each partition by package routing from what this node
// knows. The request is answered as soon as one partition has something to say at once, or all
// together have min_bytes. Such are an error, and a replica to go to instead. Else it is parked
// until its partitions change or max_wait ends. What a follower waits for is its own high
// watermark.
//
// Batches are sent whole, with the producer's bytes, from the one that contains the offset on;
// never above the high watermark. Clients that read committed transactions only get none above the
// last stable offset. They are told of the aborted transactions that have records in the answer,
// and pass over these. The first batch of an answer is sent even if it is larger than the limits
// allow.
//
// Versions before 4 could not carry the stored format: every partition is answered with
// UNSUPPORTED_VERSION. Later versions bring:
//   - 5: the log start offset
//   - 7: incremental sessions (fetch_session.go)
//   - 9: the leader epoch that the client knows (KIP-320)
//   - 10: nothing, but its clients know zstd (as with Apache Kafka 4, older ones get it, too)
//   - 11: the client's rack and the preferred replica (KIP-392)
//   - 12: flexible encoding, with the current leader and diverging epochs in tags
//   - 13: topic ids instead of names
//   - 16: the endpoints of the leaders named (KIP-951)
func init() {
	register(kmsg.NewPtrFetchRequest, 4, 17, "Reads records, from followers too (KIP-392).", needs{topic: toRead}, (*API).startFetch, refuseWith((*API).refuseFetch))
}

const (
	// maxFetchBytes bounds an answer, whatever the client asks for.
	maxFetchBytes = 55 << 20
	// lookAgain is how often a parked request checks what no change announces:
	// that the leader has gone silent, or that patience is at an end.
	lookAgain = 500 * time.Millisecond
)

// fetching is one Fetch request on its way to an answer. Thousands may wait at a time, so it keeps
// little while it is parked (fetch_wait.go).
type fetching struct {
	a     *API
	req   *Request
	ctx   context.Context // of the connection
	body  *kmsg.FetchRequest
	list  *watchlist // nil until the request is looked at
	parts []*fetched // the active ones of list
	find  *topicFinder
	acls  *access.Rules // by which parts were judged

	session     *session // that the answer belongs to; nil: none
	incremental bool     // the answer leaves out what has not changed

	statuses []statusOf // of one look at the partitions
	metadata uint64     // version, before any partition was looked up
	began    time.Time  // when the request arrived
	deadline time.Time  // of max_wait

	wake func() // has the request looked at again
}

// statusOf is what a replica has said.
type statusOf struct {
	replica replica
	status  shard.Status
}

// fetched is one partition of it.
type fetched struct {
	want  *wanted
	where place        // shard is nil if there is no such partition
	log   partitionLog // the same
	err   error        // why there is none, or none that can be answered from

	choice routing.Choice // of a follower
	linear bool           // its reads are linearizable
	looked bool           // it was decided on before: it is not confirmed any more
	sure   bool           // its replica was confirmed for this request (consistency.go)

	diverges bool
	leading  bool   // when reply was made
	timed    bool   // the passing of time can change reply
	parked   bool   // there is nothing to say until something changes
	stance   stance // of the shard, when reply was made
	*reply          // nil while the request is parked
}

// reply is what is answered for a partition.
type reply struct {
	decision routing.Decision // unless err or diverges says enough
	resp     kmsg.FetchResponseTopicPartition
	records  partition.Records // of resp
}

// replies holds replies between uses: a request makes them again each time that it is looked at.
var replies = sync.Pool{New: func() any { return &reply{} }}

// release lets go of all answers, and of their records.
func (f *fetching) release() {
	for _, p := range f.parts {
		if r := p.reply; r != nil {
			r.records.Release()
			*r = reply{}
			p.reply = nil
			replies.Put(r)
		}
	}
}

// place looks a partition of t up, unless there is no t.
func (f *fetching) place(find *topicFinder, w *wanted, t *controller.Topic, err error) *fetched {
	p := &fetched{want: w}
	if err == nil {
		p.where, err = find.partition(t, w.name.partition)
	}
	if p.err = err; err == nil {
		p.log = p.where.log()
		p.linear = f.a.router.Linearizable(f.req.Listener.String(), p.where.topic.Configs[readConsistencyConfig])
	}
	return p
}

// committed reports whether the client reads committed transactions only.
func (f *fetching) committed() bool {
	const readCommitted = 1
	return f.body.IsolationLevel == readCommitted
}

// gone reports whether the topic was deleted since find.
func (f *fetching) gone(p *fetched) error {
	if f.a.cluster.TopicByID(p.where.key.Topic) != nil {
		return nil
	}
	if f.body.Version >= 13 {
		return kerr.UnknownTopicID
	}
	return kerr.UnknownTopicOrPartition
}

// asked is what routing is to know of the request.
func (f *fetching) asked() routing.Request {
	return routing.Request{
		Client: routing.Client{
			Host: f.req.Host, ID: f.req.ClientID, Visits: f.req.Conn.visited(),
			Local: f.req.Listener == Local, Listener: f.req.ListenerName, Rack: f.body.Rack, Redirects: f.body.Version >= 11,
		},
		Began: f.began, Deadline: f.deadline,
	}
}

// decide decides how each active partition is answered. It reports whether replicas are to be
// confirmed first, which is done once for each partition.
func (f *fetching) decide(now time.Time) (confirm bool) {
	f.statuses = f.statuses[:0]
	q := f.asked()
	for _, p := range f.parts {
		if p.reply == nil {
			p.reply = replies.Get().(*reply)
		}
		if p.err == nil {
			p.err = f.gone(p)
		}
		if p.err != nil {
			continue
		}
		st := f.status(p.where)
		p.leading = st.Role == shard.Leader
		p.timed = !p.leading || p.want.epoch > st.Epoch
		if p.diverges = f.diverged(p, st); p.diverges {
			continue
		}
		readable := p.log.LastStable() // first: it is never above the high watermark then
		hw := p.log.HighWatermark()
		if !f.committed() {
			readable = hw
		}
		p.decision = f.a.router.Route(&q, &routing.Read{
			Replica: p.where.shard, Status: st, EpochBase: p.where.base, Key: p.where.key,
			Offset: p.want.offset, LogStart: p.log.LogStart(), HighWatermark: hw, Readable: readable, Epoch: p.want.epoch,
			Linear: p.linear, Sure: p.sure, Choice: &p.choice,
		}, now)
		confirm = confirm || !p.looked && p.unsure()
	}
	return confirm
}

// pass answers the active partitions with what there is now, and reports whether
// that is to be sent.
func (f *fetching) pass() (done bool) {
	now := time.Now()
	if f.decide(now) {
		f.confirm()
		now = time.Now()
		f.decide(now)
	}
	room := min(int(f.body.MaxBytes), maxFetchBytes)
	got, atOnce := 0, false
	for _, p := range f.parts {
		if f.answer(p, room-got, got == 0) {
			atOnce = true
		}
		got += p.records.Bytes
	}
	return atOnce || got >= min(int(f.body.MinBytes), room) || f.list.empty() || !now.Before(f.deadline) || f.ctx.Err() != nil
}

// unsure reports whether a confirmed replica may have something else to say.
func (p *fetched) unsure() bool { return p.decision.Action == routing.Confirm || p.decision.Unsure }

// refuseFetch answers versions 0 to 3.
func (a *API) refuseFetch(req *Request) kmsg.Response {
	body, ok := req.Body.(*kmsg.FetchRequest)
	if !ok {
		return nil // a version that is not known here at all
	}
	f := &fetching{a: a, req: req, body: body}
	for _, w := range wantedIn(body) {
		p := &fetched{want: w, reply: &reply{}}
		f.refuse(p, kerr.UnsupportedVersion)
		f.parts = append(f.parts, p)
	}
	resp := body.ResponseKind().(*kmsg.FetchResponse)
	return f.fill(resp, f.parts)
}
