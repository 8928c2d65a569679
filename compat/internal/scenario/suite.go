package scenario

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"lockstep/compat/drivers/protocol"
	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/oracle"
	"lockstep/compat/internal/report"
	"lockstep/compat/internal/report/timeline"
)

// Suite runs cells on one cluster.
type Suite struct {
	Cluster *cluster.Cluster
	Log     *history.Log
	Root    string          // of the repository
	Out     string          // the run's directory
	Access  protocol.Access // of clients
	Nodes   string          // where in it the nodes' logs lie
	Seed    uint64
	Term    *report.Terminal
	Results *report.Results
	// Digests takes what the report draws of each cell; nil: nobody wants it.
	Digests *timeline.Cells
	Now     func() time.Time
	// Again is the command line that repeats a cell, with %s for scenario and client.
	Again string
	// Differences are what targets are known to do otherwise.
	Differences Differences
	// Patient gives cells in which things only took too long a second try: for machines that are busy at times.
	Patient bool
	// Later keeps cells for a second try that RunLater gives them; nil: they get it at once. It is for suites with others beside them,
	// which may be why a cell was too late.
	Later *Later

	broken bool // the cluster could not be made whole after the last cells
}

// Run runs a scenario with some clients and returns their results in the same order. Cells are run one after the
// other, unless the scenario runs them all at once.
func (s *Suite) Run(ctx context.Context, sc *Scenario, kinds []clients.Kind) []report.Cell {
	if why := context.Cause(ctx); why != nil {
		return s.notBegun(sc, kinds, why)
	}
	if sc.RunAll != nil {
		return s.run(ctx, sc, kinds, fmt.Sprintf("%d clients at once", len(kinds)), sc.RunAll)
	}
	var out []report.Cell
	for _, k := range kinds {
		out = append(out, s.run(ctx, sc, []clients.Kind{k}, k.Name, func(ctx context.Context, cells []*Cell) error { return sc.Run(ctx, cells[0]) })...)
	}
	return out
}

// run runs cells at the same time.
func (s *Suite) run(ctx context.Context, sc *Scenario, kinds []clients.Kind, who string, do func(context.Context, []*Cell) error) []report.Cell {
	var cells []*Cell
	for _, k := range kinds {
		cells = append(cells, s.cell(sc, k))
	}
	return s.runCells(ctx, together{sc: sc, who: who, do: do, cells: cells})
}

// runCells runs cells, and returns the results of those that have one. Those that deserve it are given a second try, on a cluster made
// whole: at once, or when nothing else runs.
func (s *Suite) runCells(ctx context.Context, g together) []report.Cell {
	start, all := s.Now(), g.cells
	s.Term.Started(g.sc.ID, g.who, g.sc.Title)
	var able []*Cell
	whole := sync.OnceValue(func() error { return s.whole(ctx) })
	for _, c := range all {
		err := s.ready(ctx, c, whole)
		c.Fail(err)
		if err == nil {
			able = append(able, c)
		}
	}
	if len(able) > 0 {
		stop := s.Watch(ctx, able...)
		s.try(ctx, g, able)
		if again := s.undecided(ctx, able); len(again) > 0 && ctx.Err() == nil {
			for _, c := range again {
				c.Again(c.forgive())
			}
			again = slices.DeleteFunc(again, (*Cell).Failed) // after all
			switch {
			case len(again) == 0:
			case s.Later != nil:
				s.Later.add(g, again)
				all = slices.DeleteFunc(slices.Clone(all), func(c *Cell) bool { return slices.Contains(again, c) })
			default:
				s.tryAgain(ctx, g, again)
			}
		}
		stop()
	}
	var out []report.Cell
	for _, c := range all {
		c.cutShort(ctx)
		out = append(out, s.Finish(ctx, c, start))
	}
	_ = s.restore(ctx, g.sc.Faults || len(all) < len(g.cells) || slices.ContainsFunc(all, (*Cell).Failed)) // it says so, and the next cell will
	return out
}

// try runs cells once; an error is a complaint about each.
func (s *Suite) try(ctx context.Context, g together, cells []*Cell) {
	err := s.guard(ctx, g.sc, func(ctx context.Context) error { return g.do(ctx, cells) })
	died := s.Cluster.Died()
	for _, c := range cells {
		c.Fail(err)
		c.Fail(died)
	}
}

// Cell makes a cell outside of Run, for whoever decides by himself when it begins and what it does. Finish ends it.
func (s *Suite) Cell(sc *Scenario, k clients.Kind) (*Cell, error) {
	c := s.cell(sc, k)
	return c, os.MkdirAll(c.Dir, 0o755)
}

func (s *Suite) cell(sc *Scenario, k clients.Kind) *Cell {
	name := sc.ID + "/" + k.Name
	return &Cell{
		Scenario: sc, Kind: k, Cluster: s.Cluster, H: s.Log.Cell(name), Dir: filepath.Join(s.Out, dirName(name)),
		Seed: seedFor(s.Seed, name), root: s.Root, in: s.Access, now: s.Now,
		Result: report.Cell{Scenario: sc.ID, Client: k.Name, Title: sc.Title, Nodes: s.Nodes, Reproduce: fmt.Sprintf(s.Again, sc.ID, k.Name)},
	}
}

// ready says why a cell cannot begin; whole does of all that begin at the same time.
func (s *Suite) ready(ctx context.Context, c *Cell, whole func() error) error {
	if c.Scenario.Transactions {
		if err := transactional(ctx, s.Cluster); isSkip(err) {
			return err
		}
	}
	if err := c.Kind.Missing(s.Root); err != nil {
		if c.Kind.Optional {
			return skip{err}
		}
		return err
	}
	if c.Kind.Local && !s.Cluster.Features().LocalListener {
		return Skipf("%s reads from followers by the local-read listener only, which there is none of here (target %s, runtime %s)", c.Kind.Name, s.Cluster.Target().Name(), s.Cluster.Runtime())
	}
	if c.Kind.Clings && s.Cluster.Target().Name() == "kafka" && s.Cluster.Features().Logins {
		return Skipf("%s says its nonce twice when it logs in (librdkafka before 2.6.1), which Apache Kafka refuses", c.Kind.Name)
	}
	c.Fail(s.Cluster.Died()) // since the last cell's end
	if err := whole(); err != nil {
		return fmt.Errorf("the cluster was not well before the cell: %w", err)
	}
	return os.MkdirAll(c.Dir, 0o755)
}

// whole makes the cluster whole if it is not, or if that did not come off after the last cells.
func (s *Suite) whole(ctx context.Context) error {
	if !s.broken && s.Cluster.Healthy(ctx) == nil {
		return nil
	}
	err := s.Cluster.Restore(ctx)
	s.broken = err != nil
	return err
}

// guard bounds a run in time and turns a panic into an error.
func (s *Suite) guard(ctx context.Context, sc *Scenario, run func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, sc.Limit, fmt.Errorf("the cell's limit of %v", sc.Limit))
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the scenario panicked: %v\n%s", p, debug.Stack())
		}
	}()
	return run(ctx)
}

// restore makes the cluster whole after a cell that may have broken it. If that does not come off, the next cell tries it again.
func (s *Suite) restore(ctx context.Context, needed bool) error {
	if !needed || ctx.Err() != nil {
		return nil
	}
	err := s.Cluster.Restore(ctx)
	s.broken = err != nil
	if err != nil {
		s.Term.Printf("         the cluster could not be made whole: %v", err)
	}
	return err
}

// mostShown is how many violations are told in a cell's reason; the history has them all.
const mostShown = 5

// Finish ends the cell's clients, judges its history, and writes its line.
func (s *Suite) Finish(ctx context.Context, c *Cell, start time.Time) report.Cell {
	c.killAll()
	vs := c.certain(ctx, c.judge(ctx))
	events := c.H.Events()
	r := c.Result
	r.Seconds = s.Now().Sub(start).Seconds()
	if r.Records == 0 {
		r.Records, r.Bytes = distinct(events)
	}
	r.WorstLagRecords = worstLag(events)
	if c.Scenario.Faults {
		still := oracle.LongestStill(events)
		r.MaxUnavailability = still.For.Milliseconds()
		if still.For > 0 {
			r.Stop = &report.Stop{Handle: still.Handle, From: still.From, MS: r.MaxUnavailability}
		}
	}
	s.decide(c, &r, vs)
	if r.Status == report.Fail || r.Status == report.Unknown {
		s.keepStates(c)
		r.Reason += "\nlogs: " + c.Dir + "\nagain: " + r.Reproduce
	}
	if s.Digests != nil {
		s.Digests.Add(c.H.Name(), c.H.Events(), r.Status == report.Fail || r.Status == report.Unknown)
	}
	c.H.Drop()
	s.Log.Flush()
	s.Results.Add(r)
	s.Term.Finished(r)
	return r
}

// decide sets a cell's status and reason, by the scenario's complaints and the oracles', except those that a known difference
// of the target explains.
func (s *Suite) decide(c *Cell, r *report.Cell, vs []oracle.Violation) {
	all := s.Differences.Of(s.Cluster.Target().Name(), r.Scenario, r.Client)
	shown, complaints := all.Part(c.complaints())
	shownToo, wrong := all.Unexplained(vs)
	for _, d := range shownToo {
		if !slices.Contains(shown, d) {
			shown = append(shown, d)
		}
	}
	if len(complaints) == 0 && len(wrong) == 0 {
		complaints = all.Gone(shown)
	}
	own, why := verdict(complaints, r.Records)
	c.H.Append(history.Event{Kind: history.Verdict, Name: string(own), Text: why, Counts: map[string]int64{"violations": int64(len(vs))}})
	if len(wrong) > 0 {
		complaints = append(complaints, errors.New(oracle.Summary(wrong, mostShown)))
	}
	r.Status, r.Reason = verdict(complaints, r.Records)
	r.Known = shown.String()
}

// keepStates keeps what every node says of itself beside a cell's logs, for whoever looks into a failure. A node that says
// nothing leaves the error in place of it.
func (s *Suite) keepStates(c *Cell) {
	if !s.Cluster.Features().Replicas {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	for _, n := range cluster.Nodes() {
		status, err := s.Cluster.Status(ctx, n)
		body, _ := json.MarshalIndent(status, "", " ") // of numbers and strings only
		if err != nil {
			body = []byte(err.Error())
		}
		if _, err := c.WriteFile(fmt.Sprintf("node-%d-state.json", n), body); err != nil {
			s.Term.Printf("         the state of node %d could not be kept: %v", n, err)
		}
	}
}

// verdict: one real complaint makes a failure, whatever else there is; then what shows nothing; then what could not run.
func verdict(errs []error, records int64) (report.Status, string) {
	status := report.Pass
	for _, err := range errs {
		switch {
		case isSkip(err) && status == report.Pass:
			status = report.Skip
		case IsUnknown(err) && status != report.Fail:
			status = report.Unknown
		case !isSkip(err) && !IsUnknown(err):
			status = report.Fail
		}
	}
	if status == report.Pass && records == 0 {
		return report.Unknown, "no record was read, so nothing was shown"
	}
	if err := errors.Join(errs...); err != nil {
		return status, err.Error()
	}
	return status, ""
}

// distinct counts the records that clients read, each place once.
func distinct(events []history.Event) (records, bytes int64) {
	type place struct {
		topic     string
		partition int32
		offset    int64
	}
	seen := map[place]bool{}
	for _, e := range events {
		at := place{e.Topic, e.Partition, e.Offset}
		if e.Kind != history.Read || e.Node != 0 || seen[at] {
			continue
		}
		seen[at] = true
		records++
		bytes += e.Record.Size()
	}
	return records, bytes
}
