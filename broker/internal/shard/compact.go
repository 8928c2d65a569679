package shard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"lockstep/broker/internal/compaction"
	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
)

// The leader compacts its partitions in rounds (package compaction). A round learns the newest offset of each key in the
// dirty part, which lies between the cleaned offset and the active part. Then it replaces the runs below that lose records,
// and notes the new cleaned offset. All replicas apply that at the same indexes. So whoever changes replicas
// while reading may find fewer old values than before, and never more.
//
// Tombstones wait. A reader may have got an old value from a replica that still showed it, and needs the tombstone
// to learn that it was deleted. So the time of tombstones begins when every replica has applied a whole
// round, which the leader notes as well (tombstones.go).

// Compaction is what a topic asks of compaction. Times are in milliseconds.
type Compaction struct {
	DirtyRatio      float64 // the dirty part's share from which on it is compacted
	MinLag          int64   // how old records must be
	MaxLag          int64   // how old records get before they are compacted, whatever DirtyRatio says
	ActiveTime      int64   // how old records get in the newest log file before they are compacted
	DeleteRetention int64   // how long tombstones stay
}

// forgetLevel is the cluster's level from which on the markers of aborted transactions go. Older versions would still tell
// readers of the transactions, which then pass over what the same producers have written since.
const forgetLevel = 4

// lookBytes is how much of a partition is looked at before others get a turn.
const lookBytes = 1 << 20

// compacting is a round of compaction.
type compacting struct {
	shard      *Shard
	p          *partition.Partition
	cleaner    *compaction.Cleaner
	from, to   int64 // offsets of the dirty part
	tombstones int64 // below this offset they go
	reader     partition.RunReader
	damaged    error          // what is wrong with the next run, at which clean has stopped; nil: nothing
	left       map[int64]bool // offsets of damaged runs that no replica has whole
}

// Compact has a round for k if one is due, and returns nil otherwise. Only the leader can, and from ReplaceLevel on. Nobody else
// may use the cleaner meanwhile.
func (s *Shard) Compact(ctx context.Context, k partition.Key, rules Compaction, cleaner *compaction.Cleaner) (*compaction.Stats, error) {
	p := s.set.Existing(k)
	if p == nil || p.LogStart() == p.HighWatermark() || s.leadership.Load() == nil || s.Level() < ReplaceLevel {
		return nil, nil
	}
	r := &compacting{shard: s, p: p, cleaner: cleaner}
	due, err := r.due(rules, time.Now().UnixMilli())
	if err == nil && due {
		err = r.run(ctx)
	}
	if !due || err != nil {
		if err != nil {
			err = fmt.Errorf("compact %s: %w", k, err)
		}
		return nil, err
	}
	return &cleaner.Stats, nil
}

// due finds out what a round would do, and whether there is to be one.
func (r *compacting) due(rules Compaction, now int64) (bool, error) {
	r.from = max(r.p.Cleaned(), r.p.LogStart())
	if shown := r.p.Shown(); shown.Clock > 0 && now-shown.Clock >= rules.DeleteRetention {
		r.tombstones = min(shown.Offset, r.p.Cleaned())
	}
	if end, ok := r.shard.atRest[r.p.Key()]; ok && end == r.p.HighWatermark() && r.tombstones == 0 {
		return false, nil
	}
	dirty, oldest, err := r.measure(rules, now)
	if err != nil {
		return false, err
	}
	if r.to > r.from && mutant.Is(mutant.EarlyTombstones) {
		r.tombstones = r.p.Cleaned()
	}
	clean := max(r.p.Size()-r.p.SizeFrom(r.from), 0)
	return r.tombstones > r.p.LogStart() || r.to > r.from &&
		(float64(dirty) > rules.DirtyRatio*float64(clean+dirty) || now-oldest >= rules.MaxLag), nil
}

// measure finds the end of the dirty part, its size in bytes, and when its oldest records were written.
func (r *compacting) measure(rules Compaction, now int64) (dirty, oldest int64, err error) {
	newest, old, active := r.shard.NewestSegment(), now-rules.MinLag, now-min(rules.ActiveTime, rules.MaxLag)
	r.to, oldest = r.from, now
	whole, stable := true, r.p.LastStable()
	extentErr := r.p.Extents(r.from, func(x partition.Extent) bool {
		if x.To > stable { // an open transaction may yet be aborted
			whole = false
			return false
		}
		limit := old
		if x.Index >= newest {
			limit = min(old, active)
		}
		var age int64
		if age, err = r.p.Age(x, limit); err != nil || age > limit {
			whole = false
			return false
		}
		if x.Bytes > 0 {
			oldest = min(oldest, age)
		}
		r.to, dirty = x.To, dirty+x.Bytes
		return true
	})
	if err = errors.Join(err, extentErr); err != nil || !whole || r.to <= r.from {
		return dirty, oldest, err
	}
	// The newest batch always stays.
	data, err := r.p.Read(r.to-1, 0, true)
	if err != nil {
		return dirty, oldest, err
	}
	b, _, err := recordbatch.Next(data)
	if err != nil {
		return dirty, oldest, err
	}
	if end := r.to; b.BaseOffset() <= r.from {
		r.shard.rest(r.p.Key(), end)
	}
	r.to = b.BaseOffset()
	return dirty, oldest, nil
}

// mostAtRest bounds atRest, some 50 bytes each.
const mostAtRest = 200_000

// rest notes that nothing is to be compacted before more records come than up to end. So partitions that nobody writes to cost nothing.
func (s *Shard) rest(k partition.Key, end int64) {
	if s.atRest == nil || len(s.atRest) >= mostAtRest {
		s.atRest = map[partition.Key]int64{}
	}
	s.atRest[k] = end
}

// run has the round.
func (r *compacting) run(ctx context.Context) error {
	r.cleaner.Begin(r.from, max(r.to, r.from))
	r.cleaner.ForgetsAborted = r.shard.Level() >= forgetLevel
	r.cleaner.Aborted = func(b recordbatch.Batch) bool {
		return slices.ContainsFunc(r.p.Aborted(b.BaseOffset(), b.NextOffset()), func(a partition.Aborted) bool {
			return a.Producer == b.ProducerID() && a.First <= b.BaseOffset() && b.BaseOffset() < a.Last
		})
	}
	if err := r.learn(ctx); err != nil {
		return err
	}
	r.cleaner.Filter(r.tombstones)
	for offset := r.p.LogStart(); offset < r.cleaner.Next(); {
		err := r.shard.Replace(ctx, func() (all []partition.Replacement, err error) {
			start := time.Now()
			all, offset, err = r.clean(max(offset, r.p.LogStart()))
			r.shard.pace.spent(start, 0)
			return all, err
		})
		if err == nil && r.damaged != nil {
			err = r.mend(ctx, offset, r.damaged)
		}
		if err != nil {
			return err
		}
	}
	return r.note(ctx)
}

// learn goes through the dirty part.
func (r *compacting) learn(ctx context.Context) error {
	start, looked := time.Now(), 0
	for offset := r.from; offset < r.to; {
		offset = max(offset, r.p.LogStart())
		x, batches, err := r.reader.Read(r.p, offset)
		if why := damageOf(batches, err); why != nil && !r.left[offset] {
			if err := r.mend(ctx, offset, why); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return err
		}
		if more, err := r.cleaner.Learn(batches, x.To); !more || err != nil {
			return err
		}
		offset = x.To
		if looked += len(batches); looked >= lookBytes {
			r.shard.pace.spent(start, 0)
			if err := r.shard.pace.wait(ctx); err != nil {
				return err
			}
			start, looked = time.Now(), 0
		}
	}
	return nil
}

// clean returns what takes the place of the next runs from offset on, as much as fits into an entry, and where to go on.
func (r *compacting) clean(offset int64) (all []partition.Replacement, next int64, err error) {
	var out []byte // the batches of all replacements
	j := joiner{compacts: true}
	for looked := 0; offset < r.cleaner.Next() && len(out) < ReplaceBytes && looked < lookBytes; {
		run, stored, err := r.reader.Read(r.p, offset)
		if r.damaged = damageOf(stored, err); r.damaged != nil && !r.left[offset] {
			break
		}
		if err != nil {
			return nil, offset, err
		}
		offset, looked = run.To, looked+len(stored)
		if r.damaged != nil {
			r.cleaner.Leave()
			r.damaged = nil
			continue
		}
		before, changed := len(out), false
		if out, changed, err = r.cleaner.Clean(out, stored); err != nil {
			return nil, offset, err
		}
		if !changed {
			continue
		}
		arrived, err := r.p.Arrived(run)
		if err != nil {
			return nil, offset, err
		}
		j.add(r.p.Key(), partition.Stored{From: run.From, To: run.To, Arrived: arrived, Batches: out[before:]})
	}
	return j.all, offset, nil
}

// mend has the run that holds an offset replaced by that of another replica. If none has it whole, the run stays.
func (r *compacting) mend(ctx context.Context, offset int64, why error) error {
	r.damaged = nil
	err := r.shard.Mend(ctx, r.p.Key(), offset, why)
	if damaged := (*partition.DamagedError)(nil); errors.As(err, &damaged) {
		r.shard.logger.Warn("damaged records of a compacted topic stay as they are", "error", err)
		if r.left == nil {
			r.left = map[int64]bool{}
		}
		r.left[offset] = true
		return nil
	}
	if errors.Is(err, errMended) {
		return nil
	}
	return err
}

// note notes how far the round has got, and that the tombstones which it has removed do not wait any more.
func (r *compacting) note(ctx context.Context) error {
	k, cleaned := r.p.Key(), r.cleaner.Next()
	if cleaned > r.p.Cleaned() {
		if err := r.shard.SetCleaned(ctx, k, cleaned); err != nil {
			return err
		}
	}
	shown := r.p.Shown()
	switch {
	case r.cleaner.Stats.Tombstones == 0: // nothing has to wait, so there is no round for it later
		shown = partition.Shown{Offset: cleaned}
	case r.tombstones > 0:
		shown.Clock = 0
	}
	if shown == r.p.Shown() {
		return nil
	}
	return r.shard.SetShown(ctx, k, shown)
}
