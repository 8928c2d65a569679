package compat

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"lockstep/compat/drivers/protocol"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/report"
	"lockstep/compat/internal/report/page"
	"lockstep/compat/internal/report/timeline"
	"lockstep/compat/internal/scenario"
	"lockstep/compat/internal/scenarios"
	"lockstep/compat/internal/secure"
)

// TestCompat runs every scenario that SCENARIO matches with every client that CLIENT matches, as subtests named
// scenario/client.
func TestCompat(t *testing.T) {
	if os.Getenv("LOCKSTEP_COMPAT") == "" {
		t.Skip("needs brokers, drivers and minutes: run it with `make compat`")
	}
	ctx, cancel := endingInTime(t)
	defer cancel(nil)
	s, err := readSettings(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if os.Getenv("LOCKSTEP_COMPAT") == "check" {
		return // `make compat` asks before it builds
	}
	term := report.NewTerminal(os.Stdout)
	term.Printf("compat: %s nodes%s, runtime %s (%s), seed %d", s.nodes(), s.behind(), s.runtime, s.why, s.seed)
	out, err := s.makeOut(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	ctx, in, err := s.makeSecure(ctx, filepath.Join(out, "certificates"))
	if err != nil {
		t.Fatal(err)
	}
	log, err := history.Create(filepath.Join(out, "history.jsonl"), time.Now)
	if err != nil {
		t.Fatal(err)
	}
	logger, closeLog := suiteLog(t, out)
	defer closeLog()

	start := time.Now()
	all, err := startClusters(ctx, s, out, logger)
	if err != nil {
		t.Fatalf("%v\nlogs: %s", err, out)
	}
	t.Cleanup(func() {
		if err := closeAll(all); err != nil {
			t.Errorf("clean up: %v", err)
		}
	})
	term.Printf("ready after %.1f s", time.Since(start).Seconds())

	results := &report.Results{Target: s.target.Name(), Runtime: s.runtime, Seed: s.seed, Run: runInfo(ctx, s, all[0], start)}
	digests := new(timeline.Cells)
	var suites []*scenario.Suite
	var later *scenario.Later
	if len(all) > 1 {
		later = new(scenario.Later)
	}
	for i, c := range all {
		suites = append(suites, &scenario.Suite{Cluster: c, Log: log, Root: s.root, Out: out, Access: in, Nodes: nodesOf(i), Seed: s.seed, Term: term,
			Results: results, Digests: digests, Now: time.Now, Differences: scenarios.Differences(), Patient: s.patient, Later: later,
			Again: fmt.Sprintf("make compat SCENARIO=%%s CLIENT=%%s RUNTIME=%s TARGET=%s SEED=%d%s", s.runtime, s.target.Name(), s.seed, s.where())})
	}
	finish := sync.OnceValue(func() error {
		return writeReport(term, log, results, out, digests, start)
	})
	// Also when a cell panics: what was finished is worth having.
	t.Cleanup(func() {
		if err := finish(); err != nil {
			t.Error(err)
		}
	})
	interrupted(all, cancel, finish)
	runAll(ctx, t, suites, s)
}

// endingInTime returns a context that ends a little before Go's own limit for tests (COMPAT_TIMEOUT). That limit would end the
// process at once, without a report, and leave all that the suite has started.
func endingInTime(t *testing.T) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(context.Background())
	limit, is := t.Deadline()
	if !is {
		return ctx, cancel
	}
	ctx, end := context.WithDeadlineCause(ctx, limit.Add(-min(toFinish, time.Until(limit)/5)), errors.New("the time of the whole run is up (COMPAT_TIMEOUT)"))
	return ctx, func(cause error) { cancel(cause); end() }
}

// toFinish is how long it may take to end clients, judge what they saw, write the report and end the nodes.
const toFinish = 2 * time.Minute

// writeReport writes all that the run leaves, and shows what came out.
func writeReport(term *report.Terminal, log *history.Log, results *report.Results, out string, digests *timeline.Cells, start time.Time) error {
	err := log.Close()
	results.Run.Seconds = time.Since(start).Seconds()
	results.Sort(scenarios.IDs())
	err = errors.Join(err, results.Write(out))
	lies, wrong := page.Write(out, nil, digests.All())
	if wrong != nil {
		lies = out
	}
	term.Matrix(results)
	term.Summary(results, time.Since(start), lies)
	return errors.Join(err, wrong)
}

// makeSecure has the nodes ask who connects, if SECURITY says so, and returns what lets clients in. In the context that it returns, the
// suite itself is let in. Certificates go to dir.
func (s *settings) makeSecure(ctx context.Context, dir string) (context.Context, protocol.Access, error) {
	if s.security == "" {
		return ctx, protocol.Access{}, nil
	}
	ca, err := secure.New(dir)
	if err != nil {
		return ctx, protocol.Access{}, err
	}
	in := protocol.Access{CA: ca.File()}
	var admin *secure.User
	if s.security == "SASL_SSL" {
		admin = &secure.User{Name: "admin", Password: rand.Text()}
		in.User, in.Password = admin.Name, admin.Password
	} else {
		if err := ca.Issue("client", "a-client"); err != nil {
			return ctx, in, err
		}
		in.Certificate = ca.Of("client")
	}
	target, own, err := cluster.Secure(s.target.(cluster.Securable), ca, admin)
	s.target = target
	return raw.WithAccess(ctx, own), in, err
}

// runInfo is what the report tells of the run as a whole.
func runInfo(ctx context.Context, s settings, c *cluster.Cluster, start time.Time) report.RunInfo {
	info := report.RunInfo{Why: s.why, Clusters: s.clusters, Started: start.UTC(), Machine: report.ThisMachine(), Again: s.again(), Engine: "toxiproxy and three local processes"}
	switch s.runtime {
	case "docker":
		info.Engine = "toxiproxy and three containers"
	case "external":
		info.Engine = "three nodes" + s.behind()
	}
	if c.Features().Replicas {
		if status, err := c.Status(ctx, cluster.Nodes()[0]); err == nil {
			info.TargetVersion = status.Version
		}
	}
	return info
}

// interrupted ends the run on Ctrl-C and on being told to: cells that are under way fail, their clients and the nodes end, and the
// report shows how far the run has come.
func interrupted(all []*cluster.Cluster, cancel context.CancelCauseFunc, finish func() error) {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		sig := <-signals
		fmt.Fprintf(os.Stderr, "compat: %v: cleaning up\n", sig)
		cancel(fmt.Errorf("interrupted by %v", sig))
		if err := errors.Join(closeAll(all), finish()); err != nil {
			fmt.Fprintln(os.Stderr, "compat:", err)
		}
		os.Exit(130)
	}()
}

// suiteLog is the suite's own log, suite.log in the run's directory.
func suiteLog(t *testing.T, out string) (*slog.Logger, func()) {
	t.Helper()
	f, err := os.Create(filepath.Join(out, "suite.log"))
	if err != nil {
		t.Fatal(err)
	}
	return slog.New(slog.NewTextHandler(f, nil)), func() { f.Close() }
}
