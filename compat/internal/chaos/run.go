package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/report"
	"lockstep/compat/internal/report/page"
	"lockstep/compat/internal/scenario"
	"lockstep/compat/internal/scenarios"
)

// recreated is the client that deletes a topic and makes it again. The others are client libraries, by their names in the suite.
const recreated = "recreated-topic"

// transacting is the client that writes and reads transactions.
const transacting = "transactions"

// transactionsEndWithin is how long that client may take once everything is healed. One transaction after a fault may take two minutes.
const transactionsEndWithin = 5 * time.Minute

// Clients are the names that a schedule's clients can have.
var Clients = []string{"franz-go", "confluent-kafka-go", "java", recreated, transacting}

// Settings are the nodes' settings, beside the suite's own. Small files make snapshots frequent, so that replicas also catch up from these.
var Settings = map[string]string{"LOCKSTEP_SEGMENT_BYTES": "262144", "LOCKSTEP_SHARDS": fmt.Sprint(shards)}

// Runner runs schedules on a cluster.
type Runner struct {
	Cluster *cluster.Cluster
	Root    string // of the repository
	Nodes   string // where the nodes' logs lie, relative to a run's directory
	Again   string // the command that repeats the run
}

// Outcome is what became of a run.
type Outcome struct {
	Cells []report.Cell // one for each client, each life of the recreated topic, and the cluster
}

// run is one run of a schedule.
type run struct {
	*Runner
	suite *scenario.Suite
	sc    *scenario.Scenario
	start time.Time

	topics []string // to be deleted in the end

	mu    sync.Mutex // guards the following
	cells []*scenario.Cell
	told  []*scenario.Cell // those that are still told of faults
}

// clusterCell has the faults, and what nodes answer to questions for metadata.
const clusterCell = "cluster"

// Run runs a schedule and judges what its clients saw. What it leaves in dir is what a run of the suite leaves, and the schedule.
func (r *Runner) Run(ctx context.Context, s Schedule, dir string) (Outcome, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return Outcome{}, err
	}
	if err := s.Save(filepath.Join(dir, ScheduleFile)); err != nil {
		return Outcome{}, err
	}
	lines, err := os.Create(filepath.Join(dir, "cells.log"))
	if err != nil {
		return Outcome{}, err
	}
	defer lines.Close()
	log, err := history.Create(filepath.Join(dir, "history.jsonl"), time.Now)
	if err != nil {
		return Outcome{}, err
	}
	x := &run{Runner: r, start: time.Now(), sc: &scenario.Scenario{ID: "chaos", Title: s.Steps(), Faults: true}}
	results := &report.Results{Target: r.Cluster.Target().Name(), Runtime: r.Cluster.Runtime(), Seed: s.Seed,
		Run: report.RunInfo{Why: "as chaos has it", Clusters: 1, Started: x.start.UTC(), Machine: report.ThisMachine(), Again: r.Again, Engine: "toxiproxy and three local processes"}}
	x.suite = &scenario.Suite{Cluster: r.Cluster, Log: log, Root: r.Root, Out: dir, Nodes: r.Nodes, Seed: s.Seed, Term: report.NewTerminal(lines),
		Results: results, Now: time.Now}
	err = x.do(ctx, s)
	out := Outcome{Cells: x.finish(ctx)}
	results.Run.Seconds = time.Since(x.start).Seconds()
	err = errors.Join(err, log.Close(), results.Write(dir))
	if err != nil {
		return out, err
	}
	if out.Failed() {
		_, err = page.Write(dir, nil, nil)
		return out, err
	}
	return out, x.deleteTopics(ctx)
}

// deleteTopics makes room for the next run.
func (x *run) deleteTopics(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, goesOnWithin)
	defer cancel()
	err := x.Cluster.AskController(ctx, func(conn *raw.Conn) error { return conn.DeleteTopics(ctx, x.topics...) })
	if err != nil {
		return fmt.Errorf("delete the run's topics: %w", err)
	}
	return nil
}

// ScheduleFile is the name of the file in a run's directory that repeats the run.
const ScheduleFile = "schedule.json"

// cell makes a cell for a client that goes by a name.
func (x *run) cell(k clients.Kind, name string) (*scenario.Cell, error) {
	k.Name = name
	c, err := x.suite.Cell(x.sc, k)
	if err != nil {
		return nil, err
	}
	c.Result.Reproduce = x.Again
	x.mu.Lock()
	defer x.mu.Unlock()
	x.cells, x.told = append(x.cells, c), append(x.told, c)
	return c, nil
}

// do runs the schedule. Complaints are told by the cells; an error means that the run itself did not work.
func (x *run) do(ctx context.Context, s Schedule) error {
	if err := x.Cluster.WaitReady(ctx); err != nil {
		return err
	}
	whole, err := x.cell(clients.Default(), clusterCell)
	if err != nil {
		return err
	}
	var workers []*worker
	for _, k := range clients.All() {
		if !slices.Contains(s.Clients, k.Name) || k.Missing(x.Root) != nil {
			continue
		}
		c, err := x.cell(k, k.Name)
		if err != nil {
			return err
		}
		workers = append(workers, &worker{c: c})
	}
	x.mu.Lock()
	stopWatching := x.suite.Watch(ctx, x.cells...)
	x.mu.Unlock()
	defer stopWatching()

	asking, stopAsking := context.WithCancel(ctx)
	var askers sync.WaitGroup
	answers := make([]int64, cluster.Size)
	for i, n := range cluster.Nodes() {
		askers.Go(func() { answers[i] = (&asker{node: n, addr: x.Cluster.Direct(n)}).run(asking, whole.H) })
	}
	defer func() {
		stopAsking()
		askers.Wait()
		for _, n := range answers {
			whole.Result.Records += n
		}
	}()

	workers = each(workers, func(w *worker) error { return w.begin(ctx) })
	ready := time.Now()
	workers = each(workers, func(w *worker) error { return w.goOn(ctx, ready, "of its start, before any fault") })
	transactions, err := x.transact(ctx, s)
	if err != nil {
		return err
	}
	x.remark("every client is at work")
	for _, w := range workers {
		w.commit(ctx)
	}
	for _, w := range workers {
		x.topics = append(x.topics, w.topic.Name)
	}
	healed := make(chan struct{})
	var others sync.WaitGroup
	if slices.Contains(s.Clients, recreated) {
		r := x.recreator()
		x.topics = append(x.topics, r.topic)
		others.Go(func() { whole.Fail(r.run(ctx, healed)) })
	}
	strikes := &striker{cluster: x.Cluster, tell: x.tell, fail: whole.Fail}
	strikes.run(ctx, s)
	close(healed)
	now := time.Now()
	x.remark("everything is healed")
	workers = each(workers, func(w *worker) error { return w.goOn(ctx, now, "after everything was healed") })
	x.remark("every client has gone on")
	others.Go(func() { transactions(ctx) })
	each(workers, func(w *worker) error { return w.finish(ctx) })
	others.Wait()
	x.remark("every client has ended")
	whole.Fail(x.Cluster.Died())
	return ctx.Err()
}

// transact starts the client that writes transactions, if the schedule has it. What it returns has that client go on, and end.
func (x *run) transact(ctx context.Context, s Schedule) (finish func(context.Context), err error) {
	able := slices.DeleteFunc(clients.All(), func(k clients.Kind) bool { return !k.Transactions || k.OnlyTransactions || k.Missing(x.Root) != nil })
	if !slices.Contains(s.Clients, transacting) || len(able) == 0 {
		return func(context.Context) {}, nil
	}
	c, err := x.cell(able[s.Seed%uint64(len(able))], transacting)
	if err != nil {
		return nil, err
	}
	stopWatching := x.suite.Watch(ctx, c)
	t, err := scenarios.Transact(ctx, c)
	if err != nil {
		stopWatching()
		c.Fail(err)
		return func(context.Context) {}, nil
	}
	x.topics = append(x.topics, t.Topic())
	return func(ctx context.Context) {
		defer stopWatching()
		ctx, cancel := context.WithTimeout(ctx, transactionsEndWithin)
		defer cancel()
		c.Fail(t.GoOn(ctx, "everything was healed"))
		c.Fail(t.Finish(ctx))
	}, nil
}

// each does the same for all workers at the same time. It returns those that have nothing to complain of.
func each(all []*worker, do func(*worker) error) (well []*worker) {
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, w := range all {
		wg.Go(func() { errs[i] = do(w) })
	}
	wg.Wait()
	for i, w := range all {
		w.c.Fail(errs[i])
		if errs[i] == nil {
			well = append(well, w)
		}
	}
	return well
}

// tell adds an event to the history of every cell in which something still happens.
func (x *run) tell(e history.Event) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, c := range x.told {
		c.H.Append(e)
	}
}

// over has a cell told of nothing more.
func (x *run) over(c *scenario.Cell) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.told = slices.DeleteFunc(x.told, func(o *scenario.Cell) bool { return o == c })
}

func (x *run) remark(text string) { x.tell(history.Event{Kind: history.Remark, Text: text}) }

// recreator makes what deletes a topic and makes it again.
func (x *run) recreator() *recreator {
	var kinds []clients.Kind
	for _, k := range clients.All() {
		if (k.Name == "franz-go" || k.Name == "confluent-kafka-go") && k.Missing(x.Root) == nil {
			kinds = append(kinds, k)
		}
	}
	return &recreator{cluster: x.Cluster, kinds: kinds, topic: fmt.Sprintf("compat-chaos-%s-%x", recreated, x.start.UnixNano()&0xffffff),
		open: func(life int) (*scenario.Cell, error) {
			return x.cell(clients.Default(), fmt.Sprintf("%s-%d", recreated, life))
		},
		close: x.over}
}

// finish judges all cells.
func (x *run) finish(ctx context.Context) []report.Cell {
	out := make([]report.Cell, len(x.cells))
	var wg sync.WaitGroup
	for i, c := range x.cells {
		wg.Go(func() { out[i] = x.suite.Finish(ctx, c, x.start) })
	}
	wg.Wait()
	return out
}

// Missing says which clients are not here, and how to get them.
func Missing(root string) []string {
	var out []string
	for _, k := range clients.All() {
		if err := k.Missing(root); err != nil && slices.Contains(Clients, k.Name) {
			out = append(out, err.Error())
		}
	}
	return out
}

// Failed tells whether anything was wrong, or nothing was shown.
func (o Outcome) Failed() bool {
	return slices.ContainsFunc(o.Cells, func(c report.Cell) bool { return c.Status != report.Pass })
}

// Records is how many records were read and checked.
func (o Outcome) Records() (n int64) {
	for _, c := range o.Cells {
		if c.Client != clusterCell {
			n += c.Records
		}
	}
	return n
}

// Complaints are the lines that say what was wrong, the oracles' first.
func (o Outcome) Complaints() []string {
	var oracles, others []string
	for _, c := range o.Cells {
		if c.Status == report.Pass {
			continue
		}
		reason, _, _ := strings.Cut(c.Reason, "\nlogs: ")
		for line := range strings.Lines(reason) {
			line, _, _ = strings.Cut(strings.TrimSpace(line), "; expected ")
			if strings.HasPrefix(line, "oracle ") {
				oracles = append(oracles, line)
			} else {
				others = append(others, c.Client+": "+line)
			}
		}
	}
	return append(oracles, others...)
}
