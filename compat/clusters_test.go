package compat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/report"
	"lockstep/compat/internal/scenario"
	"lockstep/compat/internal/scenarios"
)

// Most cells wait for most of their time: for an election, for a client to give up a connection. So
// scenarios run on several clusters side by side. Those that measure the machine run on the first
// one at the end, when nothing else runs.

// nodesOf is where a cluster's logs lie in the run's directory.
func nodesOf(i int) string { return fmt.Sprintf("cluster-%d", i+1) }

// startClusters starts as many as the settings say, at the same time. If one does not start, none is left.
func startClusters(ctx context.Context, s settings, out string, logger *slog.Logger) ([]*cluster.Cluster, error) {
	all, errs := make([]*cluster.Cluster, s.clusters), make([]error, s.clusters)
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() {
			all[i], errs[i] = cluster.Start(ctx, cluster.Options{Target: s.target, Runtime: s.runtime, External: s.external,
				LogDir: filepath.Join(out, nodesOf(i)), Root: s.root, Logger: logger.With("cluster", i+1)})
		})
	}
	wg.Wait()
	err := errors.Join(errs...)
	if err != nil {
		err = errors.Join(err, closeAll(all))
	}
	return all, err
}

// closeAll ends clusters; nil ones never started.
func closeAll(all []*cluster.Cluster) error {
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, c := range all {
		if c != nil {
			wg.Go(func() { errs[i] = c.Close() })
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}

// chosen are the scenarios that are asked for, apart from each other: those that may run side by side, and those that may not.
func (s *settings) chosen() (shared, alone []*scenario.Scenario) {
	for _, sc := range scenarios.All() {
		switch {
		case !s.scenario.MatchString(sc.ID) || len(s.kinds(sc)) == 0 || s.security != "" && !secured.MatchString(sc.ID):
		case sc.Alone:
			alone = append(alone, sc)
		default:
			shared = append(shared, sc)
		}
	}
	return shared, alone
}

// runAll runs the scenarios: each cluster takes the next one that none has taken. With several clusters those that may take longest
// come first, or one would still run when all others are done.
func runAll(ctx context.Context, t *testing.T, suites []*scenario.Suite, s settings) {
	shared, alone := s.chosen()
	if len(suites) > 1 {
		slices.SortStableFunc(shared, func(a, b *scenario.Scenario) int { return cmp.Compare(b.Limit, a.Limit) })
	}
	next := make(chan *scenario.Scenario, len(shared))
	for _, sc := range shared {
		next <- sc
	}
	close(next)
	var wg sync.WaitGroup
	for _, suite := range suites {
		wg.Go(func() {
			for sc := range next {
				runOne(ctx, t, suite, sc, s)
			}
		})
	}
	wg.Wait()
	for _, suite := range suites[1:] {
		if err := suite.Cluster.Close(); err != nil {
			t.Errorf("clean up a cluster: %v", err)
		}
	}
	last := suites[0]
	late := last.Later
	last.Later = nil // nothing runs beside it any more
	for _, sc := range alone {
		runOne(ctx, t, last, sc, s)
	}
	if late == nil || s.over(last.Results) {
		return
	}
	for _, r := range last.RunLater(ctx, late) {
		t.Run(r.Scenario+" again/"+r.Client, func(t *testing.T) { tell(t, r) })
	}
}

// over tells whether nothing more is to be run, since a cell has failed.
func (s *settings) over(so *report.Results) bool { return s.failFast && so.Count(report.Fail) > 0 }

// runOne runs a scenario with its clients, as subtests named scenario/client.
func runOne(ctx context.Context, t *testing.T, suite *scenario.Suite, sc *scenario.Scenario, s settings) {
	if s.over(suite.Results) {
		return
	}
	kinds := s.kinds(sc)
	t.Run(sc.ID, func(t *testing.T) {
		if sc.RunAll != nil {
			for _, r := range suite.Run(ctx, sc, kinds) {
				t.Run(r.Client, func(t *testing.T) { tell(t, r) })
			}
			return
		}
		for _, k := range kinds {
			if s.over(suite.Results) {
				return
			}
			t.Run(k.Name, func(t *testing.T) {
				for _, r := range suite.Run(ctx, sc, []clients.Kind{k}) { // none when it is tried again later
					tell(t, r)
				}
			})
		}
	})
}

// tell gives a cell's verdict to the Go test. An unknown is not green.
func tell(t *testing.T, r report.Cell) {
	switch r.Status {
	case report.Pass:
	case report.Skip:
		t.Skip(r.Reason)
	default:
		t.Errorf("%s: %s", r.Status, r.Reason)
	}
}
