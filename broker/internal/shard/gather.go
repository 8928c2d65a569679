package shard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/reuse"
)

// Of a partition that is written in small batches beside many others, each batch lies by itself in the log. The leader
// gathers them: it writes rows of small runs again as large ones (partition/gather.go), which are read in one piece.
// Each record is gathered once, soon after it was written. What is older than gatherWindow segments stays as it is.

const (
	// gatherEvery is how often a leader looks for small runs.
	gatherEvery = 2 * time.Second
	// gatherLatest is how long small runs wait for a pause of the producers.
	gatherLatest = 20 * time.Second
	// gatherWindow is how many of the newest segments are looked at.
	gatherWindow = 8
	// gatherTogether is how many partitions are gathered at the same time: ReplaceBytes of them. They share what is read.
	gatherTogether = ReplaceBytes / joinedBytes
	// gatherRounds is how many large runs a partition gets before others have their turn.
	gatherRounds = 8
)

// gatherLoop gathers small runs until ctx ends. While there are producers it waits for a pause.
func (s *Shard) gatherLoop(ctx context.Context) {
	tick := time.NewTicker(gatherEvery)
	defer tick.Stop()
	looked, last := uint64(0), time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		applied := s.appliedIndex.Load()
		if applied == looked || s.leadership.Load() == nil || s.pace.busy() && time.Since(last) < gatherLatest {
			continue
		}
		if err := s.Gather(ctx); err != nil && !errors.Is(err, errMended) && ctx.Err() == nil && s.leadership.Load() != nil {
			s.logger.Warn("small batches stay where they are", "error", err)
		}
		looked, last = applied, time.Now()
	}
}

// Gather writes the small runs that there are now again. It does nothing on a replica that does not lead, nor where the
// disk is short of room.
func (s *Shard) Gather(ctx context.Context) error {
	gathered, to := false, s.appliedIndex.Load()
	for some := true; some; gathered = gathered || some {
		parts, in := s.scattered(to)
		small := s.set.Gatherer(in)
		for some = false; len(parts) > 0 && s.hasGatherRoom(); parts = parts[min(gatherTogether, len(parts)):] {
			more, err := s.gatherRows(ctx, small, parts[:min(gatherTogether, len(parts))])
			if err != nil {
				return err
			}
			some = some || more
		}
	}
	if !gathered {
		return nil
	}
	return s.free()
}

// scattered returns the partitions to be gathered, and the entries in which that is worth it: none above to.
func (s *Shard) scattered(to uint64) (parts []*partition.Partition, in partition.Entries) {
	if s.leadership.Load() == nil || s.Level() < ReplaceLevel || !s.hasGatherRoom() {
		return nil, in
	}
	segments := s.raftLog.Segments()
	if len(segments) == 0 {
		return nil, in
	}
	in = partition.Entries{From: segments[max(0, len(segments)-gatherWindow)].ID, To: to}
	for _, p := range s.set.Scattered(in, joinedBytes) {
		if s.lasting != nil && !s.lasting(p.Key()) {
			p.Gathered(p.HighWatermark())
			continue
		}
		parts = append(parts, p)
	}
	return parts, in
}

// hasGatherRoom reports whether the disk has room for twice what may be gathered before anything is freed: gathering must
// not fill a disk.
func (s *Shard) hasGatherRoom() bool {
	return s.spare() == plenty && (s.reserve == nil || s.reserve.Spare() >= 2*gatherWindow*s.segmentBytes)
}

// gatherRows gathers rows of a few partitions, and reports whether there were some.
func (s *Shard) gatherRows(ctx context.Context, small *partition.Gatherer, parts []*partition.Partition) (some bool, err error) {
	room := reuse.Get(len(parts) * joinedBytes)
	defer reuse.Put(room)
	for range gatherRounds {
		var ends map[*partition.Partition]int64
		err := s.Replace(ctx, func() (all []partition.Replacement, err error) {
			start := time.Now()
			all, ends, err = joined(small, parts, room)
			s.pace.spent(start, len(all)*joinedBytes) // once more than what is written: it is not urgent
			return all, err
		})
		if errors.Is(err, kerr.NotLeaderForPartition) || ctx.Err() != nil || len(ends) == 0 {
			return some, err
		}
		for p, end := range ends { // also after an error: what cannot be gathered is left alone
			p.Gathered(end)
		}
		if some = true; err != nil {
			return some, fmt.Errorf("gather small batches: %w", err)
		}
	}
	return some, nil
}

// joined returns what takes the place of the next rows of partitions, and where each ends. They have equal shares of
// room, and fill them almost.
func joined(small *partition.Gatherer, parts []*partition.Partition, room []byte) (all []partition.Replacement, ends map[*partition.Partition]int64, err error) {
	type row struct {
		joiner
		room []byte // behind what it has
	}
	share := len(room) / len(parts)
	rows, ends := make(map[*partition.Partition]*row, len(parts)), make(map[*partition.Partition]int64, len(parts))
	for i, p := range parts {
		rows[p] = &row{room: room[i*share:][:share:share]}
	}
	err = small.Read(parts, int64(share), func(p *partition.Partition, r partition.Stored) {
		at := rows[p]
		n := copy(at.room, r.Batches)
		r.Batches, at.room = at.room[:n], at.room[n:]
		at.add(p.Key(), r)
		ends[p] = r.To
	})
	for _, p := range parts {
		all = append(all, rows[p].all...)
	}
	return all, ends, err
}
