package scenarios

import (
	"context"
	"fmt"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/scenario"
)

// buriedUnder is how many bytes of dead records follow the buried ones, in all shards together.
const buriedUnder = 24 << 20

// buried are entries of the shards' logs that lie before many dead records. Their files can go only when the records in them have moved.
type buried struct {
	cluster *cluster.Cluster
	upTo    map[int]uint64 // the newest index, by shard
}

// bury writes a large topic behind all that there is, and deletes it. The nodes need small segments.
func (p *groupRun) bury(ctx context.Context) (*buried, error) {
	s, err := p.cluster.Status(ctx, p.leader)
	if err != nil {
		return nil, err
	}
	old := &buried{cluster: p.cluster, upTo: map[int]uint64{}}
	for _, sh := range s.Shards {
		old.upTo[sh.Shard] = sh.CommitIndex
	}
	b, err := newBallast(ctx, p.members[0].c, nil)
	if err != nil {
		return nil, err
	}
	if err := b.fill(ctx, buriedUnder); err != nil {
		return nil, err
	}
	return old, b.remove(ctx)
}

// gone returns an error while a node has any of the entries.
func (b *buried) gone(ctx context.Context) error {
	for _, n := range b.cluster.Members() {
		s, err := b.cluster.Status(ctx, n)
		if err != nil {
			return err
		}
		for _, sh := range s.Shards {
			if sh.FirstIndex <= b.upTo[sh.Shard] {
				return fmt.Errorf("on node %d the log of shard %d begins at entry %d, and not above %d", n, sh.Shard, sh.FirstIndex, b.upTo[sh.Shard])
			}
		}
	}
	return nil
}

// awaitGone waits until no node has any of them.
func (b *buried) awaitGone(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, headGoneWithin)
	defer cancel()
	if err := scenario.Every(ctx, 200*time.Millisecond, func() error { return b.gone(ctx) }); err != nil {
		return fmt.Errorf("old records keep the files of a deleted topic: %w", err)
	}
	return nil
}
