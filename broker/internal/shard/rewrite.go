package shard

import (
	"context"
	"errors"
	"math"
	"time"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shardlog"
)

// A few old records keep all segments after them on the disk. So the leader writes what can still be read in the
// oldest segments again, at the end of the log (partition/replace.go). It does so where there are as many dead
// bytes as live ones, and a segment's size more. So a disk holds at most twice the live records, and three
// segments. For each byte that is written again more than one becomes free. A segment that retention is just
// passing through is left alone: what it still has will soon be dead, too.

const (
	// mostReferences is how many bytes references to stretches take, before old ones are joined by being moved.
	mostReferences = 32 << 20
	// windowSegments is how many segments of live records are moved before the old ones are freed.
	windowSegments = 4
)

// moveOld has Rewrite free segments whenever Free has been called, until ctx ends.
func (s *Shard) moveOld(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.moveDue:
		}
		if err := s.Rewrite(ctx); err != nil && ctx.Err() == nil && s.leadership.Load() != nil {
			s.logger.Warn("old records keep files of the log, and cannot be written again", "error", err)
		}
	}
}

// Rewrite writes old records again until that frees no more segments than it fills. It does nothing on a
// replica that does not lead.
func (s *Shard) Rewrite(ctx context.Context) error {
	for s.leadership.Load() != nil && s.Level() >= ReplaceLevel {
		room := s.spare()
		if room != plenty && !s.pace.tight.TryLock() {
			return nil // another shard needs the room: the next Free tries again
		}
		old := s.toRewrite(room)
		err := s.empty(ctx, old, room)
		if room != plenty {
			s.pace.tight.Unlock()
		}
		if errors.Is(err, errMended) {
			continue
		}
		if err != nil || len(old) == 0 {
			return err
		}
	}
	return nil
}

// plenty is said of disks that are not short of room.
const plenty = math.MaxInt64

// spare is how much may be written to free more.
func (s *Shard) spare() int64 {
	switch {
	case s.reserve.Short():
		return s.reserve.Spare()
	case s.fullPeers.count(false) == 0:
		return plenty
	case s.reserve == nil:
		return 0
	}
	return s.reserve.Bytes() / 2 // which the others have as well
}

// goneTime is how long a shard that is short of room waits for a snapshot that frees some.
const goneTime = 5 * time.Second

// empty writes again what segments have, and sees to it that they go. It stops when the disk gets short of room.
func (s *Shard) empty(ctx context.Context, old []shardlog.Segment, room int64) error {
	if len(old) == 0 {
		return nil
	}
	m := s.moverOf(old)
	s.logger.Debug("writing old records again", "from", m.from, "below", m.below, "spans", len(m.spans))
	for len(m.spans) > 0 && (room != plenty || s.spare() == plenty) {
		if err := s.Replace(ctx, m.choose); err != nil {
			return err
		}
	}
	if err := s.free(); err != nil || room == plenty {
		return err
	}
	for start := time.Now(); s.Storage().FirstIndex < m.below && time.Since(start) < goneTime && ctx.Err() == nil; {
		time.Sleep(leadAgainAfter)
	}
	return ctx.Err()
}

// toRewrite returns neighbouring segments whose records are to be written again, none if that is not worth it.
// The two newest are left alone: what lies there may be gone soon by itself.
func (s *Shard) toRewrite(room int64) []shardlog.Segment {
	segments := s.raftLog.Segments()
	if len(segments) < 3 {
		return nil
	}
	live, segments := s.set.Live(), segments[:len(segments)-2]
	for len(segments) > 0 && live[segments[0].ID].Stretches == 0 { // they go as soon as a snapshot says so
		segments = segments[1:]
	}
	if room != plenty {
		return cheapest(segments, live, room)
	}
	if old := halfDead(segments, live, s.segmentBytes); len(old) > 0 {
		return old
	}
	references := 0
	for _, l := range live {
		references += l.Stretches * partition.ReferenceBytes
	}
	if references <= mostReferences {
		return nil
	}
	return joinable(segments, live, func(from, below uint64) int { return len(s.set.Between(from, below)) })
}

// halfDead returns the oldest segments to be emptied. It looks for the longest row that is half dead, and has a
// segment's size of dead bytes more. Of that it takes as many as have windowSegments of live bytes.
func halfDead(segments []shardlog.Segment, live map[uint64]partition.Live, segmentBytes int64) []shardlog.Segment {
	all, alive, n := int64(0), int64(0), 0
	for i, seg := range segments {
		all, alive = all+seg.Bytes, alive+live[seg.ID].Bytes
		if all-alive >= alive+segmentBytes {
			n = i + 1
		}
	}
	window := windowSegments * segmentBytes
	for i, seg := range segments[:n] {
		if window -= live[seg.ID].Bytes; window <= 0 {
			return segments[:i+1]
		}
	}
	return segments[:n]
}

// cheapest returns the oldest segments to be emptied on a disk that is short of room. They are the
// fewest of which an eighth is dead, if there is room for the rest.
func cheapest(segments []shardlog.Segment, live map[uint64]partition.Live, room int64) []shardlog.Segment {
	all, alive := int64(0), int64(0)
	for i, seg := range segments {
		if all, alive = all+seg.Bytes, alive+live[seg.ID].Bytes; alive > room {
			return nil
		}
		if all-alive >= all/8 {
			return segments[:i+1]
		}
	}
	return nil
}

// joinable returns the oldest segments to be emptied so that there are fewer references. They are a
// quarter of all, and at most half of their stretches would be left. spans counts these.
func joinable(segments []shardlog.Segment, live map[uint64]partition.Live, spans func(from, below uint64) int) []shardlog.Segment {
	n := (len(segments) + 3) / 4
	for ; n > 0 && len(segments) >= n; segments = segments[n:] {
		stretches := 0
		for _, seg := range segments[:n] {
			stretches += live[seg.ID].Stretches
		}
		if stretches > 0 && stretches >= 2*spans(segments[0].ID, segments[n-1].Last+1) {
			return segments[:n]
		}
	}
	return nil
}

// mover writes spans again whose records lie in entries from from on and below below.
type mover struct {
	s           *Shard
	spans       []partition.Span
	from, below uint64
}

// moverOf empties neighbouring segments.
func (s *Shard) moverOf(old []shardlog.Segment) *mover {
	m := &mover{s: s, from: old[0].ID, below: old[len(old)-1].Last + 1}
	m.spans = s.set.Between(m.from, m.below)
	return m
}

// choose is for Replace.
func (m *mover) choose() (all []partition.Replacement, err error) {
	j := joiner{}
	for j.bytes < ReplaceBytes && len(m.spans) > 0 {
		span := &m.spans[0]
		p := m.s.set.Existing(span.Key)
		if p != nil {
			span.From = max(span.From, p.LogStart())
		}
		if p == nil || span.From >= span.To {
			m.spans = m.spans[1:]
			continue
		}
		r, err := p.Stored(span.From)
		if err != nil {
			if p.LogStart() > span.From || m.s.set.Existing(span.Key) != p {
				continue // retention has taken it
			}
			return nil, &partition.DamagedError{Key: span.Key, From: span.From, To: span.From + 1, Why: err}
		}
		if span.From = r.To; r.Index >= m.from && r.Index < m.below {
			j.add(span.Key, r)
		}
	}
	return j.all, nil
}
