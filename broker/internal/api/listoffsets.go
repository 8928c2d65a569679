package api

import (
	"context"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/shard"
)

// ListOffsets (key 2), versions 1 to 11.
//
// The leader answers, and on the local-read listener any replica from what it has; other followers
// answer NOT_LEADER_OR_FOLLOWER. A new leader that has not applied everything of earlier epochs
// does not know the latest offset yet. Nor does it know whether there is a record of some time. It
// answers OFFSET_NOT_AVAILABLE (before version 5, LEADER_NOT_AVAILABLE).
//
// A timestamp in milliseconds finds the first record that is not older. Other questions are:
//   - the latest offset: -1
//   - the log start: -2
//   - the record with the largest timestamp: -3, from version 7 on
//   - the log start on local disks, which is all there is: -4, from version 8 on
//   - the latest offset in tiered storage: -5, from version 9 on
//   - the first offset that has yet to come there: -6, from version 11 on
//
// The answer to the last two is -1, as there is no tiered storage.
//
// Version 4 brings leader epochs, 10 a timeout that only tiered storage needs. A partition that a
// request names twice is INVALID_REQUEST.
//
// The latest offset is the high watermark. Who reads committed transactions only is told the last stable offset
// instead, and no record above it.
func init() {
	register(kmsg.NewPtrListOffsetsRequest, 1, 11, "Finds offsets by time, and the first and the last.", needs{topic: toDescribe}, later((*API).listOffsets))
}

// The timestamps that are questions of another kind.
const (
	latestOffset   = -1
	earliestOffset = -2
	maxTimestamp   = -3
	earliestLocal  = -4
	latestTiered   = -5
	nextToTier     = -6
)

// offsetAnswer is what is known of the place asked for; -1 for what is not.
type offsetAnswer struct {
	offset, timestamp int64
	epoch             int32
}

var noOffset = offsetAnswer{-1, -1, -1}

func (a *API) listOffsets(ctx context.Context, req *Request, body *kmsg.ListOffsetsRequest) kmsg.Response {
	resp := body.ResponseKind().(*kmsg.ListOffsetsResponse)
	sure := newConfirmations(a, ctx)
	defer sure.end()
	find := a.finder(ctx, req, kerr.NotLeaderForPartition)
	named := map[partitionName]int{}
	for _, t := range body.Topics {
		for _, p := range t.Partitions {
			named[partitionName{topic: t.Topic, partition: p.Partition}]++
		}
	}
	for _, t := range body.Topics {
		rt := kmsg.NewListOffsetsResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewListOffsetsResponseTopicPartition()
			rp.Partition = p.Partition
			if body.Version < 4 {
				p.CurrentLeaderEpoch = -1
			}
			at, err := noOffset, error(kerr.InvalidRequest)
			if named[partitionName{topic: t.Topic, partition: p.Partition}] == 1 {
				at, err = a.listOffset(ctx, find, sure, req, t.Topic, p)
			}
			if err != nil {
				at = noOffset
			}
			rp.Offset, rp.Timestamp, rp.LeaderEpoch = at.offset, at.timestamp, at.epoch
			rp.ErrorCode = a.code(req, err)
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

func (a *API) listOffset(ctx context.Context, find *topicFinder, sure *confirmations, req *Request, topic string, p kmsg.ListOffsetsRequestTopicPartition) (offsetAnswer, error) {
	where, err := a.leading(find, req, topic, p.Partition, p.CurrentLeaderEpoch)
	if err != nil {
		return noOffset, err
	}
	if a.router.Linearizable(req.Listener.String(), where.topic.Configs[readConsistencyConfig]) {
		if err := sure.of(where.shard); err != nil {
			return noOffset, fmt.Errorf("confirm the latest offset: %w", err)
		}
	}
	log := where.log()
	ts := p.Timestamp
	if ts == latestOffset || ts == maxTimestamp || ts >= 0 {
		if st := where.shard.Status(); req.Listener != Local && !(st.Role == shard.Leader && st.Ready) {
			return noOffset, notAvailable(req)
		}
	}
	switch {
	case ts == latestOffset:
		epoch, end := latest(where)
		if committed(req) {
			end = min(end, log.LastStable())
		}
		return offsetAnswer{end, -1, epoch}, nil
	case ts == earliestOffset, ts == earliestLocal && req.Version >= 8:
		return earliest(log)
	case ts == latestTiered && req.Version >= 9, ts == nextToTier && req.Version >= 11:
		return noOffset, nil
	case ts < 0 && !(ts == maxTimestamp && req.Version >= 7):
		return noOffset, fmt.Errorf("timestamp %d in version %d: %w", ts, req.Version, kerr.UnsupportedVersion)
	default:
		stable := log.LastStable()
		at, err := a.unpacker.recordAt(ctx, log, ts)
		if committed(req) && at.offset >= stable {
			at = noOffset
		}
		return at, err
	}
}

// committed reports whether a ListOffsets request is of a client that reads committed transactions only.
func committed(req *Request) bool {
	body, ok := req.Body.(*kmsg.ListOffsetsRequest)
	return ok && body.Version >= 2 && body.IsolationLevel == 1
}

// leading finds a partition for a question that only its leader can answer
// (but any replica on the local-read listener, where epochs do not count).
func (a *API) leading(find *topicFinder, req *Request, topic string, p, clientEpoch int32) (place, error) {
	t, err := find.named(topic)
	if err != nil {
		return place{}, err
	}
	where, err := find.partition(t, p)
	if err != nil {
		return where, err
	}
	st := where.status()
	switch {
	case req.Listener == Local && st.Incomplete():
		return where, fmt.Errorf("this replica was emptied, and has yet to get its records again: %w", kerr.NotLeaderForPartition)
	case req.Listener == Local:
		return where, nil
	case st.Role != shard.Leader:
		return where, kerr.NotLeaderForPartition
	case clientEpoch >= 0 && clientEpoch < st.Epoch:
		return where, kerr.FencedLeaderEpoch
	case clientEpoch > st.Epoch:
		return where, kerr.UnknownLeaderEpoch
	}
	return where, nil
}

// notAvailable says that the latest offset is not known yet.
func notAvailable(req *Request) error {
	if req.Key == kmsg.ListOffsets.Int16() && req.Version < 5 {
		return kerr.LeaderNotAvailable
	}
	return kerr.OffsetNotAvailable
}

// latest returns the high watermark and the epoch of the record before it.
func latest(where place) (epoch int32, end int64) {
	end = where.log().HighWatermark()
	if epoch, _ = where.epochEnd(math.MaxInt32); epoch == math.MaxInt32 {
		epoch = -1 // there is no record at all
	}
	return epoch, end
}

// earliest returns the log start and the epoch of the record there.
func earliest(log partitionLog) (offsetAnswer, error) {
	start := log.LogStart()
	at := offsetAnswer{start, -1, -1}
	if start >= log.HighWatermark() {
		return at, nil
	}
	records, err := log.Read(start, 0, true)
	if err != nil {
		return at, fmt.Errorf("read the record at the log start %d: %w", start, err)
	}
	if b, _, err := recordbatch.Next(records); err == nil {
		at.epoch = b.PartitionLeaderEpoch()
	}
	return at, nil
}

// recordAt finds the first record that is not older than ts, or has the largest timestamp.
func (u unpacker) recordAt(ctx context.Context, log partitionLog, ts int64) (offsetAnswer, error) {
	if ts == maxTimestamp {
		return u.newestRecord(ctx, log)
	}
	return u.recordSince(ctx, log, ts)
}

// recordSince finds the first record that is not older than ts. Of the batch at the log
// start a part may have been deleted, and the record with it: then it is a later one.
func (u unpacker) recordSince(ctx context.Context, log partitionLog, ts int64) (offsetAnswer, error) {
	start := log.LogStart()
	look := func(b recordbatch.Batch) (stamped, bool, error) { return u.firstSince(ctx, b, ts, start) }
	b, err := log.OffsetForTimestamp(ts, start)
	if err == nil && b != nil && b.BaseOffset() < start {
		if _, found, looked := look(b); looked == nil && !found {
			b, err = log.OffsetForTimestamp(ts, b.NextOffset())
		}
	}
	return lookInto(b, err, look)
}

// newestRecord finds the first record with the largest timestamp in the same way.
func (u unpacker) newestRecord(ctx context.Context, log partitionLog) (offsetAnswer, error) {
	start := log.LogStart()
	look := func(b recordbatch.Batch) (stamped, bool, error) { return u.newest(ctx, b, start) }
	b, err := log.MaxTimestamp(start)
	if err == nil && b != nil && b.BaseOffset() < start {
		var later recordbatch.Batch
		if later, err = log.MaxTimestamp(b.NextOffset()); err == nil && later != nil {
			if left, found, looked := look(b); looked == nil && (!found || later.MaxTimestamp() > left.timestamp) {
				b = later
			}
		}
	}
	return lookInto(b, err, look)
}

// lookInto finds the record in the batch that must hold it. If it does not
// after all (a producer's header may claim what it likes), the answer is the
// offset after the batch.
func lookInto(b recordbatch.Batch, err error, look func(recordbatch.Batch) (stamped, bool, error)) (offsetAnswer, error) {
	if err != nil || b == nil {
		return noOffset, err
	}
	found, ok, err := look(b)
	if err != nil {
		return noOffset, fmt.Errorf("%w: %w", kerr.CorruptMessage, err)
	}
	if !ok {
		found = stamped{b.NextOffset(), b.MaxTimestamp()}
	}
	return offsetAnswer{found.offset, found.timestamp, b.PartitionLeaderEpoch()}, nil
}
