package shard

import (
	"context"
	"encoding/binary"
	"fmt"

	"lockstep/broker/internal/partition"
)

// ProducersLevel is the cluster's level from which on leaders say which producers are forgotten.
const ProducersLevel = 4

// ForgetProducers has all replicas forget the producers that have written nothing since a time of the leaders' clocks, in milliseconds
// since 1970, and returns how many there were. Those with an open transaction stay. Only the leader does that, from level 4 on.
func (s *Shard) ForgetProducers(ctx context.Context, before int64) (int, error) {
	if s.leadership.Load() == nil || s.Level() < ProducersLevel {
		return 0, nil
	}
	result, err := s.Propose(ctx, KindShard, binary.BigEndian.AppendUint64([]byte{cmdForget}, uint64(before)))
	if err != nil {
		return 0, err
	}
	forgot, ok := result.(int)
	if !ok {
		return 0, fmt.Errorf("forget producers: %v", result)
	}
	return forgot, nil
}

// KnownProducers is how many producers the shard's partitions know. One counts in each partition that it has written to.
func (s *Shard) KnownProducers() int { return s.set.KnownProducers() }

// ProducerAges returns when they last wrote.
func (s *Shard) ProducerAges() partition.Ages { return s.set.ProducerAges() }

// ForgetsProducersItself reports whether silent producers expire without ForgetProducers, after partition.ProducerExpiry.
func (s *Shard) ForgetsProducersItself() bool { return s.set.ForgetsByItself() }

// applyForget executes cmdForget.
func (s *Shard) applyForget(clock []byte) any {
	if len(clock) != 8 {
		return fmt.Errorf("%w: a command that forgets producers with %d bytes", ErrUnreadable, len(clock))
	}
	return s.set.ForgetProducers(int64(binary.BigEndian.Uint64(clock)))
}
