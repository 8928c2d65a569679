package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/recordbatch"
)

// Disks damage what they hold now and then. A leader that is to write damaged records again gets them from another replica, and writes
// them at the end of the log. So all replicas have them whole, and the damaged segment can go. Where no replica has them
// whole, the segment stays, and a metric says so.

// errMended says that damaged records were written again. Whoever has read them begins again with what is stored now.
var errMended = errors.New("damaged records were replaced by those of another replica: begin again")

// mendWithin bounds how long another replica may take to answer.
const mendWithin = 10 * time.Second

// damages counts damaged runs of records.
type damages struct {
	mu     sync.Mutex // guards the following
	mended int64
	left   map[place]bool // no replica has them whole
}

// place is where a run begins.
type place struct {
	key  partition.Key
	from int64
}

// mostLeft bounds damages.left.
const mostLeft = 10_000

func (d *damages) note(at place, mended bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if mended {
		d.mended++
		delete(d.left, at)
	} else if len(d.left) < mostLeft {
		if d.left == nil {
			d.left = map[place]bool{}
		}
		d.left[at] = true
	}
}

// Damages returns how many damaged runs of records this leader has replaced, and how many it has met that no replica has whole.
func (s *Shard) Damages() (mended, left int64) {
	s.damages.mu.Lock()
	defer s.damages.mu.Unlock()
	for at := range s.damages.left {
		if p := s.set.Existing(at.key); p == nil || at.from < p.LogStart() {
			delete(s.damages.left, at) // deleted since
		}
	}
	return s.damages.mended, int64(len(s.damages.left))
}

var errChecksum = errors.New("a batch does not match its checksum")

// damageOf returns what is wrong with batches that were read with an error, or without; nil: nothing.
func damageOf(batches []byte, err error) error {
	for err == nil && len(batches) > 0 {
		var b recordbatch.Batch
		if b, batches, err = recordbatch.Next(batches); err == nil && b.Damaged() {
			err = errChecksum
		}
	}
	return err
}

// Mend replaces the run that holds an offset by that of another replica, if it is damaged. It returns errMended if it was.
func (s *Shard) Mend(ctx context.Context, k partition.Key, offset int64, why error) error {
	return s.Replace(ctx, func() ([]partition.Replacement, error) {
		return nil, &partition.DamagedError{Key: k, From: offset, To: offset + 1, Why: why}
	})
}

// mend replaces the damaged runs among offsets of a partition. It returns errMended, or why that is not possible. Replace calls it,
// so nobody else replaces anything.
func (s *Shard) mend(ctx context.Context, l *leadership, d *partition.DamagedError) error {
	p := s.set.Existing(d.Key)
	if p == nil {
		return d
	}
	var reader partition.RunReader
	mended := false
	for offset := max(d.From, p.LogStart()); offset < d.To; {
		var x partition.Extent
		err := p.Extents(offset, func(first partition.Extent) bool {
			x = first
			return false
		})
		if err != nil || x.To <= offset {
			return fmt.Errorf("%w, and cannot be found: %w", d, err)
		}
		_, batches, err := reader.Read(p, offset)
		if offset = x.To; err == nil && s.set.CheckReplacement(partition.Replacement{Key: d.Key, From: x.From, To: x.To, Batches: batches}) == nil {
			continue
		}
		whole, err := s.wholeRun(ctx, d.Key, x)
		if err == nil {
			_, err = s.replaceSome(l, []partition.Replacement{whole})
		}
		s.damages.note(place{d.Key, x.From}, err == nil)
		if err != nil {
			return fmt.Errorf("%w, and no other replica gives them whole: %w", d, err)
		}
		s.logger.Warn("the disk has damaged records: they were replaced by those of another node", "partition", d.Key, "from", x.From, "to", x.To-1)
		mended = true
	}
	if !mended {
		return d
	}
	return errMended
}

// wholeRun gets a run from another replica.
func (s *Shard) wholeRun(ctx context.Context, k partition.Key, x partition.Extent) (whole partition.Replacement, err error) {
	request := binary.BigEndian.AppendUint32(nil, s.id)
	request = append(request, k.Topic[:]...)
	request = binary.BigEndian.AppendUint32(request, uint32(k.Partition))
	request = binary.BigEndian.AppendUint64(request, uint64(x.From))
	request = binary.BigEndian.AppendUint64(request, uint64(x.To))
	request = binary.BigEndian.AppendUint64(request, s.appliedIndex.Load())
	err = errors.New("there is no other node")
	for _, node := range s.replicas {
		if node == s.node {
			continue
		}
		if whole, err = s.askRun(ctx, node, request, k, x); err == nil {
			return whole, nil
		}
	}
	return whole, err
}

func (s *Shard) askRun(ctx context.Context, node int32, request []byte, k partition.Key, x partition.Extent) (whole partition.Replacement, err error) {
	ctx, cancel := context.WithTimeout(ctx, mendWithin)
	defer cancel()
	answer, err := s.mux.Call(ctx, node, rafttransport.ServiceRun, request)
	if err == nil && len(answer) < 8 {
		err = fmt.Errorf("answer of %d bytes", len(answer))
	}
	if err == nil {
		whole = partition.Replacement{Key: k, From: x.From, To: x.To, Arrived: int64(binary.BigEndian.Uint64(answer)), Batches: answer[8:]}
		err = s.set.CheckReplacement(whole)
	}
	if err != nil {
		err = fmt.Errorf("get records from node %d: %w", node, err)
	}
	return whole, err
}

// serveRun answers rafttransport.ServiceRun: request shard u32, topic id 16, partition i32, the run's first offset i64 and the one after
// its last i64, an index u64 that this replica has to apply first; answer arrival i64, batches.
func (s *Shard) serveRun(ctx context.Context, request []byte) ([]byte, error) {
	var k partition.Key
	copy(k.Topic[:], request)
	k.Partition = int32(binary.BigEndian.Uint32(request[16:]))
	from, to := int64(binary.BigEndian.Uint64(request[20:])), int64(binary.BigEndian.Uint64(request[28:]))
	if err := s.awaitApplied(ctx, binary.BigEndian.Uint64(request[36:])); err != nil {
		return nil, err
	}
	p := s.set.Existing(k)
	if p == nil {
		return nil, fmt.Errorf("there is no partition %s here", k)
	}
	run, err := p.Stored(from)
	switch {
	case err != nil:
		return nil, err
	case run.From != from || run.To != to:
		return nil, fmt.Errorf("offsets %d to %d of %s belong together here, not %d to %d", run.From, run.To-1, k, from, to-1)
	case damageOf(run.Batches, nil) != nil:
		return nil, fmt.Errorf("offsets %d to %d of %s are damaged here too", from, to-1, k)
	}
	return append(binary.BigEndian.AppendUint64(nil, uint64(run.Arrived)), run.Batches...), nil
}
