package api

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/shard"
)

// Produce (key 0), versions 3 to 13; advertised from 0, since older librdkafka
// takes a minimum of 3 for a broker without compression. Versions 0 to 2 carry
// message formats that are not stored here: every partition is answered with
// UNSUPPORTED_VERSION.
//
// Each partition carries exactly one record batch, which is checked (produce_check.go). It is
// handed to the shard that leads the partition as the request arrives, so that pipelined requests
// keep their order. acks=1 is answered like acks=all, once the batch is committed. acks=0 is not
// answered. But a failure that is known at once closes the connection, as Apache Kafka does to make
// the client look for new metadata. A batch that is not committed within the request's timeout is
// REQUEST_TIMED_OUT, and may be committed nevertheless.
//
// On the local-read listener, whatever another node leads is forwarded to it
// (produce_local.go).
//
// Later versions bring:
//   - 5: the log start offset in the answer
//   - 8: a message beside the error, and the records that are to blame (KIP-467)
//   - 9: flexible encoding
//   - 10: the current leader beside NOT_LEADER_OR_FOLLOWER (KIP-951)
//   - 13: topic ids instead of names
func init() {
	register(kmsg.NewPtrProduceRequest, 3, 13, "Writes records. Older versions are advertised for librdkafka, and refused.", needs{topic: toWrite}, (*API).startProduce, advertiseFrom(0), refuseWith((*API).refuseProduce))
}

// maxProduceTimeout bounds the timeout that a client may ask for.
const maxProduceTimeout = 5 * time.Minute

// produced is one partition of a Produce request.
type produced struct {
	topic     int // position in the request
	partition int32
	data      *kmsg.ProduceRequestTopicPartition // as it came
	batch     recordbatch.Batch                  // in data; not to be looked at once it is appended
	records   int32                              // in batch
	bytes     int                                // the same
	where     place
	forwarded bool // another node appends it
	result    shard.AppendResult

	appendTime bool // see produceRules

	order *order // nil without a producer id

	transaction *shard.InTransaction // see joins
}

// produce is a Produce request that is being answered.
type produce struct {
	a     *API
	req   *Request
	body  *kmsg.ProduceRequest
	parts []*produced // nil until all topics and partitions are looked up
	next  int         // of parts: the first that is not appended yet

	ctx    context.Context // of the appends, see bounded
	cancel context.CancelFunc

	frameUsers atomic.Int32  // who still need the request's frame: appends, and 1 until all are under way
	unknown    atomic.Int32  // appends and forwards whose result is not known, and 1 until all are under way
	known      chan struct{} // closed when unknown gets to 0
}

// startProduce checks and appends everything at once, or has that done as soon as it can be
// (produce_order.go). On the local-read listener the answer's turn comes first, for what is
// forwarded must not overtake itself.
func (a *API) startProduce(ctx context.Context, req *Request) Wait {
	p := &produce{a: a, req: req, body: req.Body.(*kmsg.ProduceRequest), known: make(chan struct{})}
	p.unknown.Store(1)
	p.frameUsers.Store(1)
	p.ctx, p.cancel = p.bounded(ctx)
	if req.Listener == Local {
		return p.local
	}
	if req.Conn != nil {
		req.Conn.line.start(p)
		return p.finish
	}
	return func() kmsg.Response { // forwarded: nothing comes after it
		p.start(true)
		return p.finish()
	}
}

// bounded returns the context of the appends, with the client's time-out from the request's
// arrival on. It outlives the request's own: a node that stops, for one, is no reason to stop
// waiting for a commit.
func (p *produce) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	timeout := min(max(named(p.body.TimeoutMillis), time.Millisecond), maxProduceTimeout)
	return context.WithDeadline(context.WithoutCancel(ctx), p.req.Arrived.Add(timeout))
}

// start checks and appends everything. It returns false where it would have to wait and may
// not, and goes on from there when it is called again.
func (p *produce) start(mayWait bool) bool {
	if p.parts == nil && !p.collect(mayWait) {
		return false
	}
	if !p.append(mayWait) {
		return false
	}
	p.releaseFrame()
	p.countDown()
	return true
}

// finish answers a request when all its results are known.
func (p *produce) finish() kmsg.Response {
	defer p.cancel()
	p.wait()
	p.awaitLeaders()
	return p.response()
}

// collect finds the partitions of the request, and checks their batches. It returns false, and
// has done nothing, where it would have to wait and may not.
func (p *produce) collect(mayWait bool) bool {
	refusal := p.refusal()
	find := p.a.finder(p.ctx, p.req, kerr.NotLeaderForPartition)
	find.mayWait = mayWait
	var parts []*produced
	for i := range p.body.Topics {
		rt := &p.body.Topics[i]
		var t *controller.Topic
		err := refusal
		switch {
		case err != nil:
		case p.body.Version >= 13:
			t, err = find.withID(rt.TopicID)
		default:
			t, err = find.toWrite(rt.Topic)
		}
		for j := range rt.Partitions {
			part := &produced{topic: i, partition: rt.Partitions[j].Partition, data: &rt.Partitions[j]}
			part.result = shard.AppendResult{BaseOffset: -1, LogStart: -1, Err: err}
			if err == nil {
				part.where, part.result.Err = find.partition(t, part.partition)
			}
			parts = append(parts, part)
		}
	}
	if find.waits || !p.check(parts, mayWait) {
		return false
	}
	p.parts = parts
	for _, part := range parts {
		if p.body.Acks != 0 { // else nobody learns what to send again
			part.order = orderOf(&p.body.Topics[part.topic], part.data)
			p.req.Conn.came(part.order)
		}
	}
	return true
}

// check looks at the batches. It returns false where it would have to unpack one, and may not wait.
func (p *produce) check(parts []*produced, mayWait bool) bool {
	var rules produceRules
	var of *controller.Topic
	for _, part := range parts {
		if part.result.Err != nil {
			continue
		}
		if t := part.where.topic; t != of {
			of, rules = t, produceRules{p.a.limitsOf(t), p.ctx, mayWait, p.body.TransactionID != nil, p.a.unpacker}
		}
		part.batch, part.result.Err = checkProduced(part.data.Records, p.body.Version, rules)
		switch {
		case part.result.Err == nil:
			part.records, part.bytes, part.appendTime = part.batch.NumRecords(), len(part.batch), rules.appendTime
		case errors.Is(part.result.Err, errUnpacks):
			return false
		}
	}
	return true
}

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// refusal is what is wrong with the request as a whole.
func (p *produce) refusal() error {
	switch {
	case p.body.Acks < -1 || p.body.Acks > 1:
		return fmt.Errorf("acks is %d, not 0, 1 or -1: %w", p.body.Acks, kerr.InvalidRequiredAcks)
	case p.body.TransactionID != nil && p.body.Acks != -1:
		return fmt.Errorf("acks is %d, and transactions need -1: %w", p.body.Acks, kerr.InvalidRequiredAcks)
	case p.body.TransactionID != nil && p.a.transactional() != nil:
		return fmt.Errorf("%w: %w", kerr.InvalidTxnState, p.a.transactional())
	case p.body.TransactionID != nil:
		return p.a.may(p.req, toWrite, kmsg.ACLResourceTypeTransactionalId, *p.body.TransactionID)
	}
	return nil
}

// append hands over every partition in which nothing is wrong so far. It returns false where
// it would have to wait and may not.
func (p *produce) append(mayWait bool) bool {
	for ; p.next < len(p.parts); p.next++ {
		part := p.parts[p.next]
		if part.forwarded || part.result.Err != nil {
			continue
		}
		if part.where.shard.Status().Role != shard.Leader {
			part.result = shard.AppendResult{BaseOffset: -1, LogStart: -1, Err: kerr.NotLeaderForPartition}
			continue
		}
		if part.batch.IsTransactional() && !p.joins(part, mayWait) {
			return false
		}
		if part.result.Err != nil {
			continue
		}
		if !p.appendOne(part, mayWait) {
			return false
		}
	}
	return true
}

func (p *produce) appendOne(part *produced, mayWait bool) bool {
	ctx := p.ctx
	request := shard.AppendRequest{Key: part.where.key, Batch: part.batch, AppendTime: part.appendTime, EpochBase: part.where.base, Release: p.releaseFrame, Earlier: part.order.before(), Transaction: part.transaction}
	if p.body.Acks != 0 {
		p.unknown.Add(1)
		request.Done = func(r shard.AppendResult) {
			part.result = r
			p.req.Conn.joined(part)
			p.countDown()
		}
	}
	p.frameUsers.Add(1)
	if mayWait {
		part.where.shard.Append(ctx, request)
		return true
	}
	if p.body.Acks == 0 {
		ctx = context.WithoutCancel(ctx) // nobody waits, so nothing but the shard bounds the time
	}
	if part.where.shard.AppendNow(ctx, request) {
		return true
	}
	p.frameUsers.Add(-1)
	if p.body.Acks != 0 {
		p.unknown.Add(-1)
	}
	return false
}

// releaseFrame gives the request's frame back when nobody needs it any more.
func (p *produce) releaseFrame() {
	if p.frameUsers.Add(-1) == 0 && p.req.ReleaseFrame != nil {
		p.req.ReleaseFrame()
	}
}

func (p *produce) countDown() {
	if p.unknown.Add(-1) == 0 {
		close(p.known)
	}
}

// wait returns when all results are known. When nobody wants them any more it
// ends the appends' context, which makes them known soon. With acks=0 nobody ever
// does: such a client says what it has to say and goes.
func (p *produce) wait() {
	select {
	case <-p.known:
		return
	case <-p.req.Gone:
	}
	if p.body.Acks == 0 {
		select {
		case <-p.known:
		case <-time.After(patience):
		}
	}
	p.cancel()
	<-p.known
}

// awaitLeaders keeps an answer that says "not me" until it can say who. Where
// nothing is answered, closing the connection at once is what helps.
func (p *produce) awaitLeaders() {
	if p.body.Acks == 0 {
		return
	}
	for _, part := range p.parts {
		if part.where.shard != nil && errors.Is(part.result.Err, kerr.NotLeaderForPartition) {
			part.where.shard.AwaitLeader(p.ctx)
		}
	}
}

// response builds the answer from the results; nil for acks=0.
func (p *produce) response() kmsg.Response {
	resp := p.body.ResponseKind().(*kmsg.ProduceResponse)
	for _, rt := range p.body.Topics {
		t := kmsg.NewProduceResponseTopic()
		t.Topic, t.TopicID = rt.Topic, rt.TopicID
		resp.Topics = append(resp.Topics, t)
	}
	leaders := leaderSet{}
	failed := false
	for _, part := range p.parts {
		if err := part.result.Err; err == nil || errors.Is(err, kerr.DuplicateSequenceNumber) {
			p.req.Conn.stored(part.order)
		}
		rp := p.partitionResponse(part, leaders)
		failed = failed || rp.ErrorCode != 0
		t := &resp.Topics[part.topic]
		t.Partitions = append(t.Partitions, rp)
	}
	if p.body.Acks == 0 {
		p.req.HangUp = failed
		return nil
	}
	if p.body.Version >= 10 && len(leaders) > 0 {
		for _, b := range p.a.endpointsOf(leaders, p.req) {
			rb := kmsg.NewProduceResponseBroker()
			rb.NodeID, rb.Host, rb.Port, rb.Rack = b.ID, b.Client.Host, b.Client.Port, optional(b.Rack)
			resp.Brokers = append(resp.Brokers, rb)
		}
	}
	return resp
}

func (p *produce) partitionResponse(part *produced, leaders leaderSet) kmsg.ProduceResponseTopicPartition {
	rp := kmsg.NewProduceResponseTopicPartition()
	rp.Partition = part.partition
	rp.BaseOffset, rp.LogStartOffset = part.result.BaseOffset, part.result.LogStart
	if part.result.AppendTime > 0 {
		rp.LogAppendTime = part.result.AppendTime
	}
	err := part.result.Err
	if err == nil && part.forwarded {
		return rp // counted where it was appended
	}
	if err == nil {
		p.a.Metrics.ProduceRecords.Add(int64(part.records))
		p.a.Metrics.ProduceBytes.Add(int64(part.bytes))
		return rp
	}
	rp.BaseOffset = -1
	rp.ErrorCode, rp.ErrorMessage, rp.ErrorRecords = p.a.code(p.req, err), message(err), recordErrors(err)
	if errors.Is(err, kerr.NotLeaderForPartition) && part.where.shard != nil {
		if st := part.where.status(); st.Leader >= 0 && p.body.Version >= 10 {
			rp.CurrentLeader.LeaderID, rp.CurrentLeader.LeaderEpoch = st.Leader, st.Epoch
			leaders.add(st.Leader)
		}
	}
	return rp
}

// refuseProduce answers versions 0 to 2.
func (a *API) refuseProduce(req *Request) kmsg.Response {
	body, ok := req.Body.(*kmsg.ProduceRequest)
	if !ok {
		return nil // a version that is not known here at all
	}
	p := &produce{a: a, req: req, body: body}
	for i, rt := range body.Topics {
		for _, rp := range rt.Partitions {
			p.parts = append(p.parts, &produced{
				topic: i, partition: rp.Partition,
				result: shard.AppendResult{BaseOffset: -1, LogStart: -1, Err: kerr.UnsupportedVersion},
			})
		}
	}
	return p.response()
}
