package scenarios

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/scenario"
)

// 9.4: while all clients write, and read from the follower, its disk damages the first records of each. First this happens to a node that
// runs, then to one that was killed, which meets the damage when it starts.
// (A container that runs would go on with the files that it has open.)
//
// Must be seen:
//   - the follower's files hold something else than was written, and then the same again
//   - its metrics tell that it has mended files, and that none is left
//   - clients read all from it, from the first record on
func damagedFiles() *scenario.Scenario {
	return together(faultScenario{id: "9.4", title: "damaged files are mended", limit: 5 * time.Minute,
		can: func(c *cluster.Cluster) error {
			if f := c.Features(); !f.Mends || !f.Processes {
				return scenario.Skipf("a node of %s does not mend what its disk has damaged, or its files are out of reach", c.Target().Name())
			}
			return nil
		},
		found: func(ctx context.Context, c *cluster.Cluster) error {
			return c.Refound(ctx, cluster.Program{}, map[string]string{"LOCKSTEP_SEGMENT_BYTES": smallAndSwift["LOCKSTEP_SEGMENT_BYTES"]})
		},
		happen: func(ctx context.Context, p *groupRun) error {
			_, first, err := p.agedBatches(ctx)
			if err != nil {
				return err
			}
			if p.cluster.InPlace() {
				if err := p.damageRunning(ctx, first); err != nil {
					return err
				}
			}
			killed := faults.Killed(p.cluster, p.follower)
			p.mustGoOn(killed, loudBound)
			if err := p.damageDown(ctx, killed, first); err != nil {
				return err
			}
			p.readsAll(ctx, "read-after-restart")
			return nil
		}})
}

const (
	// agedBy is how many bytes are written so that the clients' first records lie in old files, and in no node's memory.
	agedBy = 8 << 20
	// checksumAt is where a batch has its checksum. Before that lies what a broker writes.
	checksumAt = 17
	// mendedWithin bounds how long a node may give damaged records.
	mendedWithin = 20 * time.Second
)

// agedBatches writes to another topic until the members' first batches lie in old files, and returns both.
func (p *groupRun) agedBatches(ctx context.Context) (b *ballast, first [][]byte, err error) {
	if b, err = newBallast(ctx, p.members[0].c, nil); err != nil {
		return nil, nil, err
	}
	if err := b.fill(ctx, agedBy); err != nil {
		return nil, nil, err
	}
	first, err = p.firstBatches(ctx)
	return b, first, err
}

// damageDown damages the first records of the follower's disk while a fault keeps that node down.
func (p *groupRun) damageDown(ctx context.Context, down faults.Fault, first [][]byte) error {
	damaged := faults.Damaged(p.cluster, p.follower, first, true)
	for _, step := range []func(context.Context, *history.Cell) error{down.Inject, damaged.Inject, down.Heal, damaged.Heal} {
		if err := p.fault(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

// damageRunning damages the first records of the follower's disk while it serves them.
func (p *groupRun) damageRunning(ctx context.Context, first [][]byte) error {
	damaged := faults.Damaged(p.cluster, p.follower, first, false)
	if err := p.fault(ctx, damaged.Inject); err != nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, mendedWithin)
	defer cancel()
	err := scenario.Every(asking, 20*time.Millisecond, func() error { // a node looks at what is read time after time
		now, err := p.firstBatches(ctx)
		if err == nil && !slices.EqualFunc(now, first, bytes.Equal) {
			err = fmt.Errorf("node %d gives damaged records", p.follower)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("damaged records are not mended, though they are read again and again: %w", err)
	}
	if err := p.fault(ctx, damaged.Heal); err != nil {
		return err
	}
	p.readsAll(ctx, "read-after-mending")
	return nil
}

// firstBatches returns the first batch of each member's topic as the follower gives it, from its checksum on.
func (p *groupRun) firstBatches(ctx context.Context) (first [][]byte, err error) {
	for _, m := range p.members {
		a, err := askAny(ctx, m.c, p.follower, func(ctx context.Context, conn *raw.Conn) (*raw.Answer, error) {
			return conn.Fetch(ctx, raw.Fetch{Topic: m.topic.Name, Partition: m.topic.Partition, MaxBytes: 1})
		})
		if err == nil && len(a.Batches) == 0 {
			err = errors.Join(fmt.Errorf("node %d gives no first batch of %s-%d", p.follower, m.topic.Name, m.topic.Partition), a.Error)
		}
		if err != nil {
			return nil, err
		}
		first = append(first, a.Body.RecordBatches[checksumAt:a.Batches[0].Length])
	}
	return first, nil
}

// readsAll sees that the follower has mended all, and has every client read from it what was written first.
func (p *groupRun) readsAll(ctx context.Context, handle string) {
	asking, cancel := context.WithTimeout(ctx, mendedWithin)
	defer cancel()
	err := scenario.Every(asking, 20*time.Millisecond, func() error { // a node counts a file once its new name is on the disk
		mended, left, err := p.cluster.Mended(asking, p.follower)
		if err == nil && (mended == 0 || left > 0) {
			err = fmt.Errorf("by its metrics node %d has mended %d damaged files, and %d are left", p.follower, mended, left)
		}
		return err
	})
	p.each(func(m *member) error {
		if err != nil {
			return err
		}
		return m.readsFirst(ctx, handle, p.follower)
	})
}
