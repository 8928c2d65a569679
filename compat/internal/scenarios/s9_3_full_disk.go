package scenarios

import (
	"context"
	"fmt"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// 9.3: every node has a small disk. Under readers and writers a topic fills all of them. Then it is deleted.
//
// Must be seen:
//   - nodes refuse what there is no room for, and live
//   - clients read all that is there from the follower meanwhile
//   - after the deletion the same producers go on by themselves, and nothing acknowledged is lost
func fullDisk() *scenario.Scenario {
	return together(faultScenario{id: "9.3", title: "full disks are freed by deleting a topic, and clients go on", limit: 8 * time.Minute, found: onSmallDisks,
		happen: func(ctx context.Context, p *groupRun) error {
			for _, m := range p.members {
				m.c.MustResume(m.load.Handle, fullDisks, history.Healed, loudBound)
			}
			free, err := p.fillDisks(ctx, func() (acked int64) {
				for _, m := range p.members {
					acked += m.c.H.Tally(m.load.Handle).Acked
				}
				return acked
			})
			if err != nil {
				return err
			}
			p.each(func(m *member) error {
				ctx, cancel := context.WithTimeout(ctx, resumeWithin)
				defer cancel()
				all := m.c.H.Tally(m.load.Handle).Next
				return m.c.H.Until(ctx, "all that was taken before the disks were full", reader, func(x history.Tally) bool { return x.Next >= all })
			})
			if err := p.fault(ctx, free); err != nil {
				return err
			}
			p.acks(ctx, resumeWithin, "after a topic was deleted from full disks")
			return nil
		}})
}

const (
	fullDisks = "full disks" // the fault's name
	smallDisk = 96 << 20     // the size of each node's disk, in bytes
)

// onSmallDisks founds the cluster again on disks that can be filled.
func onSmallDisks(ctx context.Context, c *cluster.Cluster) error {
	if !c.Features().FullDisk {
		return scenario.Skipf("a node of %s ends when its disk is full", c.Target().Name())
	}
	return c.RefoundSmall(ctx, smallDisk, map[string]string{"LOCKSTEP_SEGMENT_BYTES": "2097152"})
}

// fillDisks has a topic fill all disks, and returns what deletes it. taken counts what the nodes take from clients, which has to stop.
func (p *groupRun) fillDisks(ctx context.Context, taken func() int64) (free func(context.Context, *history.Cell) error, err error) {
	b, err := newBallast(ctx, p.members[0].c, nil)
	if err != nil {
		return nil, err
	}
	free = func(ctx context.Context, h *history.Cell) error {
		h.Append(history.Event{Kind: history.Healed, Name: fullDisks})
		return b.remove(ctx)
	}
	return free, p.fault(ctx, func(ctx context.Context, h *history.Cell) error {
		h.Append(history.Event{Kind: history.Fault, Name: fullDisks})
		if err := b.fillUp(ctx, smallDisk); err != nil {
			return err
		}
		if err := stands(ctx, taken); err != nil {
			return err
		}
		h.Append(history.Event{Kind: history.Bitten, Name: fullDisks, Text: fmt.Sprintf("after %d bytes no partition takes more, and no client's records are taken", b.written)})
		return nil
	})
}

// stands waits until a count has not moved for a while.
func stands(ctx context.Context, taken func() int64) error {
	ctx, cancel := context.WithTimeout(ctx, resumeWithin)
	defer cancel()
	for {
		before := taken()
		if err := hold(ctx, 3*time.Second); err != nil {
			return scenario.Unknownf("the disks are full, and clients' records are still taken: %w", err)
		}
		if taken() == before {
			return nil
		}
	}
}
