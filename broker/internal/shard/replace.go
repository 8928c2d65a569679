package shard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/checksum"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/reuse"
)

// Records are replaced (partition/replace.go) by one goroutine of the leader at a time. It reads what it
// replaces after the entry before has been applied, and nothing else changes what is read. An entry whose
// outcome is open is never given up: what is read meanwhile could be older than what the entry brings.

// ReplaceLevel is the cluster's level from which on records can be replaced.
const ReplaceLevel = 3

// ReplaceBytes is how many bytes of replacements make an entry, at most, but for one that is larger by itself.
const ReplaceBytes = 1 << 20

// Replace has choose read what is stored and return what takes its place, and returns when this replica has
// applied that. Meanwhile nobody else replaces records in this shard. choose stops at ReplaceBytes:
// call Replace again for more. While there are producers that may become several entries, at the node's Pace.
//
// Only the leader can, and from level 3 on: otherwise it is kerr.NotLeaderForPartition. After any
// error, also that ctx has ended, begin again with what is stored then.
func (s *Shard) Replace(ctx context.Context, choose func() ([]partition.Replacement, error)) error {
	if err := s.pace.wait(ctx); err != nil {
		return err
	}
	select {
	case s.replacing <- struct{}{}:
		defer func() { <-s.replacing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	l := s.leadership.Load()
	if l == nil || s.Level() < ReplaceLevel {
		return kerr.NotLeaderForPartition
	}
	all, err := choose()
	for err == nil && len(all) > 0 {
		if err = s.pace.wait(ctx); err == nil {
			all, err = s.replaceSome(l, all)
		}
	}
	if damaged := (*partition.DamagedError)(nil); errors.As(err, &damaged) {
		return s.mend(ctx, l, damaged)
	}
	return err
}

// replaceSome writes an entry with the first replacements, and returns the others.
func (s *Shard) replaceSome(l *leadership, all []partition.Replacement) (rest []partition.Replacement, err error) {
	start, most := time.Now(), s.pace.entryBytes()
	size := partition.BlobHeaderLen + all[0].Size()
	for _, r := range all[1:] {
		if size+r.Size() > most {
			break
		}
		size += r.Size()
	}
	blob := partition.AppendReplacingHeader(reuse.Get(size)[:0], int32(l.term), start.UnixMilli())
	for n := 0; len(all) > 0 && (n == 0 || len(blob)+all[0].Size() <= most); n++ {
		if s.set.Existing(all[0].Key) == nil { // deleted meanwhile
			all = all[1:]
			continue
		}
		if err := s.set.CheckReplacement(all[0]); err != nil {
			return nil, fmt.Errorf("shard %d: %w", s.id, err)
		}
		blob, all = partition.AppendReplacement(blob, all[0]), all[1:]
	}
	if len(blob) == partition.BlobHeaderLen {
		return nil, nil
	}
	if len(blob) > rafttransport.MaxEntry {
		return nil, fmt.Errorf("shard %d: a replacement of %d bytes, at most %d fit: %w", s.id, len(blob), rafttransport.MaxEntry, kerr.MessageTooLarge)
	}
	err = s.proposeReplacement(l, blob)
	s.pace.spent(start, len(blob))
	return all, err
}

// proposeReplacement returns when the outcome is known, or can only be seen by a later leadership. That one
// begins when everything before is applied.
func (s *Shard) proposeReplacement(l *leadership, blob []byte) error {
	ref := s.blobs.Lend(blob, blob)
	defer s.blobs.Forget(ref)
	future := s.raft().ApplyLog(raft.Log{Data: blob, Extensions: checksum.Attach(checksum.Of(blob))}, enqueueTimeout)
	settled := settle(future)
	tick := time.NewTicker(leadAgainAfter)
	defer tick.Stop()
	for {
		select {
		case err := <-settled:
			if err == nil {
				ref.Release()
				err, _ = future.Response().(error)
			}
			return proposeError(err)
		case <-tick.C: // Raft answers nobody who waits in its queue when it is shut down
			if s.leadership.Load() != l {
				return kerr.NotLeaderForPartition
			}
		}
	}
}

// SetCleaned notes on all replicas up to which offset compaction has left one value of each key. Like
// SetShown it needs level 3, and the leader: otherwise it is kerr.NotLeaderForPartition.
func (s *Shard) SetCleaned(ctx context.Context, k partition.Key, offset int64) error {
	return s.proposeNote(ctx, ownCommand(cmdCleaned, k, offset))
}

// SetShown notes on all replicas up to which offset they all show the result of compaction, and since when.
func (s *Shard) SetShown(ctx context.Context, k partition.Key, shown partition.Shown) error {
	return s.proposeNote(ctx, kbin.AppendInt64(ownCommand(cmdShown, k, shown.Offset), shown.Clock))
}

func (s *Shard) proposeNote(ctx context.Context, command []byte) error {
	if s.Level() < ReplaceLevel {
		return kerr.NotLeaderForPartition
	}
	_, err := s.Propose(ctx, KindShard, command)
	return err
}

// NewestSegment returns the first index of the segment that entries are written to.
func (s *Shard) NewestSegment() uint64 {
	segments := s.raftLog.Segments()
	if len(segments) == 0 {
		return 0
	}
	return segments[len(segments)-1].First
}
