package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/scenario"
)

// txnScenario is a scenario in which all clients write transactions at the same time, each to a topic of its own.
type txnScenario struct {
	id, title string
	txnSetup
	// found makes another cluster of it before the clients begin, or says why it cannot; unset: it stays as it is.
	found func(context.Context, *cluster.Cluster) error
	// happen has the writers write, and injects and heals. What it returns is everyone's complaint.
	happen func(context.Context, *txnGroup) error
}

// txnSetup says how a writer begins.
type txnSetup struct {
	coordinator int           // the node that coordinates its transactions; 0: any
	timeout     time.Duration // of its transactions; 0: txnTimeout
	unopened    bool          // the scenario opens its first producer
}

// txnGroup is a run of a txnScenario.
type txnGroup struct {
	*groupRun
	all []*txnMember
}

// transactTogether makes the scenario. In the end nothing is open, and the oracles get all replicas.
func transactTogether(o txnScenario) *scenario.Scenario {
	return &scenario.Scenario{ID: o.id, Title: o.title, Limit: 15 * time.Minute, Transactions: true, Faults: true,
		RunAll: func(ctx context.Context, cells []*scenario.Cell) error {
			g := &txnGroup{groupRun: &groupRun{cluster: cells[0].Cluster, leader: startLeader, follower: startFollower}}
			if o.found != nil {
				if err := o.found(ctx, g.cluster); err != nil {
					return err
				}
			}
			for _, c := range cells {
				m, err := newTxnMember(ctx, c, o.txnSetup)
				if err != nil {
					c.Fail(err)
					continue
				}
				defer m.hush()
				g.all, g.members = append(g.all, m), append(g.members, &member{c: c, topic: m.topic})
			}
			if len(g.all) == 0 {
				return nil
			}
			if err := o.happen(ctx, g); err != nil {
				return err
			}
			g.everyone(func(m *txnMember) error { return m.finish(ctx, m.w) })
			return nil
		}}
}

// everyone runs do for all members at the same time; an error is that cell's complaint.
func (g *txnGroup) everyone(do func(*txnMember) error) {
	var wg sync.WaitGroup
	for _, m := range g.all {
		wg.Go(func() { m.c.Fail(do(m)) })
	}
	wg.Wait()
}

// endure has everyone write without a pause while faults come one after the other. Each lasts so long once it bites. After each, everyone
// has to commit again.
func (g *txnGroup) endure(ctx context.Context, lasts time.Duration, list ...faults.Fault) error {
	return g.writing(ctx, func() error {
		for _, f := range list {
			if err := g.during(ctx, f, lasts); err != nil {
				return err
			}
			g.everyone(func(m *txnMember) error { return m.commits(ctx, f.Name+" was healed") })
		}
		return nil
	})
}

// writing has everyone write without a pause while something happens. After an error a fault may be left, so nobody waits for the writers.
func (g *txnGroup) writing(ctx context.Context, happen func() error) error {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	defer writeOn(ctx, g.all)()
	err := happen()
	if err != nil {
		giveUp(errAbandoned)
	}
	return err
}

// errAbandoned ends writers through no fault of theirs.
var errAbandoned = errors.New("the scenario cannot go on")

// txnMember is one client's part.
type txnMember struct {
	*txnRun
	w *txnWriter
}

func newTxnMember(ctx context.Context, c *scenario.Cell, o txnSetup) (*txnMember, error) {
	x, err := newTxnRun(ctx, c, txnPartitions)
	if err != nil {
		return nil, err
	}
	w := x.unopened(x.client, "writer")
	w.options.TransactionTimeout = cmp.Or(o.timeout, txnTimeout)
	if o.coordinator != 0 {
		w.options.TransactionalID, err = c.TransactionalIDAt(ctx, x.topic, o.coordinator)
	}
	if err == nil && !o.unopened {
		err = w.open(ctx)
	}
	if err != nil {
		x.hush()
		return nil, err
	}
	w.robust = true
	return &txnMember{x, w}, nil
}

// writeOn starts everyone's writing, and returns what ends it.
func writeOn(ctx context.Context, all []*txnMember) (end func()) {
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for _, m := range all {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if err := m.w.one(ctx); err != nil {
					if !errors.Is(context.Cause(ctx), errAbandoned) {
						m.c.Fail(fmt.Errorf("%s does not go on: %w", m.w.handle, err))
					}
					return
				}
			}
		})
	}
	return func() {
		close(stop)
		wg.Wait()
	}
}

// commits waits until the writer has committed two more transactions: one may have been under way.
func (m *txnMember) commits(ctx context.Context, after string) error {
	ctx, cancel := context.WithTimeout(ctx, txnResumeWithin)
	defer cancel()
	from := m.w.committed.Load()
	err := scenario.Every(ctx, 100*time.Millisecond, func() error {
		if n := m.w.committed.Load() - from; n < 2 {
			return fmt.Errorf("%d transactions were committed", n)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("no transaction is committed after %s: %w", after, err)
	}
	return nil
}

// txnResumeWithin is how long that may take. A transaction that was left open has to run out of
// time first. And clients wait up to a minute for an answer over a connection that fell silent.
const txnResumeWithin = 2 * time.Minute
