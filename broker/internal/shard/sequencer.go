package shard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/checksum"
	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/reuse"
)

const (
	// maxBlob is the size at which a blob takes no more batches.
	maxBlob = 256 << 10
	// maxInFlight is how many blobs may wait for their commit: enough that
	// disk and network always have one, few enough that the next one grows.
	maxInFlight = 4
	// maxInFlightBytes is how many bytes of blobs may wait before another one has to. What
	// is in flight lies in the memory of all replicas.
	maxInFlightBytes = 1 << 20
	// worthwhile is the size in bytes to which a blob grows first while others, of whatever size,
	// wait for their commit. It waits for one if that takes no disk, and else for two. Each costs
	// three nodes some 15 system calls and as many wake-ups.
	worthwhile = 64 << 10
	// enqueueTimeout is how long Raft may take to accept a proposal.
	enqueueTimeout = 10 * time.Second
)

// proposal is one blob on its way through Raft.
type proposal struct {
	leadership *leadership
	refusal    error // why it takes no batches: see refusal
	future     raft.ApplyFuture
	settled    chan error // gets future.Error()
	bytes      int64      // of the blob
	ref        *reuse.Ref // of its memory
	batches    []*queuedBatch
	repeats    []*queuedBatch // copies of batches of this proposal that came again
	done       bool           // guarded by Shard.proposalMu, as repeats are
	err        error          // once done
}

// sequence takes what is queued, stamps it and proposes it, forever.
func (s *Shard) sequence(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.queue.filled:
		}
		if !s.awaitRoom(ctx) {
			return
		}
		if prop := s.prepare(ctx, s.queue.take(maxBlob)); prop != nil {
			s.proposals <- prop
		} else {
			<-s.inFlight
		}
	}
}

// awaitRoom waits until the next blob may be proposed; false when ctx ends. Waiting
// here is what lets it grow.
func (s *Shard) awaitRoom(ctx context.Context) bool {
	for {
		n := len(s.inFlight) // grows here only
		room := n == 0 || s.inFlightBytes.Load() < maxInFlightBytes
		if room && (n < s.smallInFlight || n < maxInFlight && s.queue.waiting() >= worthwhile) {
			s.inFlight <- struct{}{}
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-s.proposalDone:
		case <-s.queue.filled:
		}
	}
}

// awaitProposals waits until everything in flight has its answer, or ctx ends: what is
// appended in another leadership may depend on what became of it.
func (s *Shard) awaitProposals(ctx context.Context) {
	for len(s.inFlight) > 1 { // one is for who waits here
		select {
		case <-ctx.Done():
			return
		case <-s.proposalDone:
		}
	}
}

// prepare stamps batches and proposes them as one blob; nil if there is
// nothing to propose.
func (s *Shard) prepare(ctx context.Context, batches []*queuedBatch) *proposal {
	if len(batches) == 0 {
		return nil
	}
	l := s.leadership.Load()
	if l != nil && l.number != s.sequencing {
		s.awaitProposals(ctx)
		s.sequencing = l.number
	}
	if l == nil {
		notLeader(batches)
		return nil
	}
	size := int64(0)
	for _, p := range batches {
		size += int64(len(p.batch)) + partition.RunHeaderLen
	}
	prop := &proposal{leadership: l, refusal: s.refusal(size)}
	clock := time.Now().UnixMilli()
	l.forget(clock, func(k partition.Key) bool { return s.set.Existing(k) != nil })
	byKey := make(map[partition.Key][]*queuedBatch, 1)
	keys := make([]partition.Key, 0, 1)
	for _, p := range batches {
		if !s.stamp(l, prop, p, clock) {
			p.release()
			continue
		}
		if _, ok := byKey[p.key]; !ok {
			keys = append(keys, p.key)
		}
		byKey[p.key] = append(byKey[p.key], p)
		prop.batches = append(prop.batches, p)
	}
	if len(prop.batches) == 0 {
		return nil
	}
	blob := buildBlob(l.term, clock, keys, byKey)
	prop.ref = s.blobs.Lend(blob.Data, blob.Data)
	prop.bytes = int64(len(blob.Data))
	s.inFlightBytes.Add(prop.bytes)
	s.pace.produced.Store(clock)
	prop.future = s.raft().ApplyLog(blob, enqueueTimeout)
	for _, p := range prop.batches {
		p.release()
	}
	prop.settled = settle(prop.future)
	if mutant.Is(mutant.AckBeforeQuorum) {
		s.tell(prop.batches, nil)
	}
	return prop
}

// stamp gives a batch its offset and epoch; false if it is not to be written:
// refused, or a copy of one that was.
func (s *Shard) stamp(l *leadership, prop *proposal, p *queuedBatch, clock int64) bool {
	if s.set.Ended(p.key.Topic) {
		p.fail(errEnded)
		return false
	}
	h := l.head(p.key, s.set.GetOrCreate(p.key))
	h.know(p.batch.ProducerID())
	if _, marker := p.batch.Marker(); marker {
		return s.stampMarker(l, prop, h, p, clock)
	}
	v := h.producers.Check(p.batch, p.earlier)
	if mutant.Is(mutant.RetryDuplicates) {
		v = partition.Verdict{}
	}
	switch {
	case v.Err != nil:
		p.fail(v.Err)
		return false
	case v.Duplicate:
		s.repeat(h, p, v.Base)
		return false
	}
	if prop.refusal != nil { // what the log has already is answered all the same
		p.fail(prop.refusal)
		return false
	}
	if err := l.belongs(h, p, clock); err != nil {
		p.fail(err)
		return false
	}
	s.place(l, prop, h, p, clock)
	return true
}

// place gives a batch the next offset, and the epoch.
func (s *Shard) place(l *leadership, prop *proposal, h *head, p *queuedBatch, clock int64) {
	b := p.batch
	b.SetBaseOffset(h.next)
	if !mutant.Is(mutant.EpochNotStamped) {
		b.SetPartitionLeaderEpoch(p.epochBase + int32(l.term))
	}
	if p.appendTime {
		b.SetLogAppendTime(clock)
		p.time = clock
	}
	p.base, p.head, h.next = h.next, h, b.NextOffset()
	s.remember(h, prop, b, clock)
}

func (s *Shard) remember(h *head, prop *proposal, b recordbatch.Batch, clock int64) {
	if b.ProducerID() < 0 {
		return
	}
	h.producers.Add(b, clock)
	s.proposalMu.Lock()
	h.inFlight[b.BaseOffset()] = prop
	s.proposalMu.Unlock()
}

// repeat answers a copy of a batch as its first copy is answered: now if that
// is committed, else with it.
func (s *Shard) repeat(h *head, p *queuedBatch, base int64) {
	p.base = base
	s.proposalMu.Lock()
	prop := h.inFlight[base]
	if prop != nil && !prop.done {
		for _, first := range prop.batches {
			if first.head == h && first.base == base {
				p.time = first.time
			}
		}
		prop.repeats = append(prop.repeats, p)
		s.proposalMu.Unlock()
		return
	}
	s.proposalMu.Unlock()
	if prop != nil && prop.err != nil {
		p.fail(prop.err)
		return
	}
	if p.appendTime {
		p.time = s.set.GetOrCreate(p.key).AppendTime(base)
	}
	s.tell([]*queuedBatch{p}, nil)
}

// finishProposals waits for the proposals in their order and answers their batches.
func (s *Shard) finishProposals(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case prop := <-s.proposals:
			s.finishProposal(ctx, prop)
		}
	}
}

func (s *Shard) finishProposal(ctx context.Context, prop *proposal) {
	err := await(ctx, prop.settled)
	if err == nil {
		err, _ = prop.future.Response().(error)
	}
	s.answerProposal(prop, proposeError(err))
	s.releaseBlob(prop)
	s.inFlightBytes.Add(-prop.bytes)
	<-s.inFlight
	select {
	case s.proposalDone <- struct{}{}:
	default:
	}
}

// settle returns a channel that gets a future's error. Futures that wait in
// Raft's queue when it is shut down are never answered, so that nothing may
// rely on it.
func settle(f raft.Future) chan error {
	settled := make(chan error, 1)
	go func() { settled <- f.Error() }()
	return settled
}

// await waits for a future that settles, but not longer than ctx: then it is
// raft.ErrRaftShutdown, unless the future has settled as well.
func await(ctx context.Context, settled chan error) error {
	select {
	case err := <-settled:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-settled:
		return err
	default:
		return raft.ErrRaftShutdown
	}
}

// answerProposal answers all batches of a proposal.
func (s *Shard) answerProposal(prop *proposal, err error) {
	s.proposalMu.Lock()
	prop.done, prop.err = true, err
	repeats := prop.repeats
	if err == nil {
		for _, p := range prop.batches {
			delete(p.head.inFlight, p.base)
		}
	}
	s.proposalMu.Unlock()
	if err != nil {
		// What comes next was stamped on top of this: the leadership is void, before
		// anybody hears of it and asks who leads. If this node still leads it
		// takes it again.
		s.endLeadership(prop.leadership)
	}
	s.tell(append(prop.batches, repeats...), err)
	if err != nil {
		s.wantLeadership()
	}
}

// tell gives batches that have their offsets their answer.
func (s *Shard) tell(batches []*queuedBatch, err error) {
	for _, p := range batches {
		switch {
		case err != nil:
			p.fail(err)
			continue
		case s.set.Ended(p.key.Topic): // after this batch, or before it, and then it was passed over
			p.fail(errEnded)
			continue
		}
		p.answer(AppendResult{BaseOffset: p.base, LogStart: s.set.GetOrCreate(p.key).LogStart(), AppendTime: p.time})
	}
}

// proposeError turns Raft's error into what a client is told.
func proposeError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return kerr.RequestTimedOut
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost),
		errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrRaftShutdown),
		errors.Is(err, raft.ErrAbortedByRestore), errors.Is(err, errRefused):
		return kerr.NotLeaderForPartition
	}
	return fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
}

// buildBlob puts stamped batches together, by partition, as an entry with its
// data's checksum. That follows from the batches' own, which were verified: their
// bytes are read only to copy them.
func buildBlob(term uint64, clock int64, keys []partition.Key, byKey map[partition.Key][]*queuedBatch) raft.Log {
	count := 1 + len(keys)
	for _, k := range keys {
		count += len(byKey[k])
	}
	heads := make([]byte, 0, partition.BlobHeaderLen+len(keys)*partition.RunHeaderLen) // never grows: parts lie in it
	parts := make([][]byte, 0, count)
	heads = partition.AppendBlobHeader(heads, int32(term), clock)
	parts = append(parts, heads)
	crc := checksum.Of(heads)
	for _, k := range keys {
		length := 0
		for _, p := range byKey[k] {
			length += len(p.batch)
		}
		from := len(heads)
		heads = partition.AppendRunHeader(heads, k, length)
		parts = append(parts, heads[from:])
		crc = checksum.Update(crc, heads[from:])
		for _, p := range byKey[k] {
			parts = append(parts, p.batch)
			crc = withBatch(crc, p.batch)
		}
	}
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	data := reuse.Get(size)[:0]
	for _, p := range parts {
		data = append(data, p...)
	}
	return raft.Log{Data: data, Extensions: checksum.Attach(crc)}
}

// releaseBlob ends the lender's use of a blob that Raft has committed. (One that has failed
// may still be with Raft: its memory is not used again.)
func (s *Shard) releaseBlob(prop *proposal) {
	s.blobs.Forget(prop.ref)
	if prop.err == nil {
		prop.ref.Release()
	}
	prop.ref = nil
}

// combineAbove is the size in bytes from which combining checksums is cheaper
// than computing one.
const combineAbove = 1 << 10

// withBatch is the checksum of what crc is of, followed by a batch.
func withBatch(crc uint32, b recordbatch.Batch) uint32 {
	if len(b) < combineAbove {
		return checksum.Update(crc, b)
	}
	head := b.Unsummed()
	return checksum.Combine(checksum.Update(crc, head), b.CRC(), len(b)-len(head))
}
