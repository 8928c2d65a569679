package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"lockstep/compat/internal/history"
	"lockstep/compat/internal/oracle"
	"lockstep/compat/internal/report"
	"lockstep/compat/internal/report/timeline"
	"lockstep/compat/internal/scenario"
	"lockstep/compat/internal/scenarios"
)

// unfinished is the status of a cell whose history ends before its verdict, if no violation makes it a failure.
const unfinished report.Status = "unfinished"

// cell is one cell of the run and its verdict now.
type cell struct {
	name       string
	events     []history.Event // until it is judged
	count      int             // of them
	judged     bool
	status     report.Status
	complaint  string
	violations []oracle.Violation
	still      oracle.Still

	// was is the run's own status of the cell, "" where results.json has none; wasViolations is -1 where the history
	// does not say.
	was           report.Status
	wasViolations int64

	// differences are what the run's target is known to do otherwise in this cell.
	differences scenario.Differences
}

// good tells whether a cell needs no further look.
func (c *cell) good() bool {
	return (c.status == report.Pass || c.status == report.Skip) && !c.differs()
}

// differs tells whether the verdict is another than the run's.
func (c *cell) differs() bool {
	return c.was != "" && c.was != c.status || c.wasViolations >= 0 && c.wasViolations != int64(len(c.violations))
}

// recheck judges every cell of the run in dir, in the order in which they began. digests gets what the report draws of them.
func recheck(dir string, digests *timeline.Cells) ([]*cell, error) {
	f, err := os.Open(filepath.Join(dir, "history.jsonl"))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	target, was, err := statuses(dir)
	if err != nil {
		return nil, err
	}
	all := &cells{byName: map[string]*cell{}, begin: func(name string) *cell {
		id, client, _ := strings.Cut(name, "/")
		return &cell{name: name, was: was[name], differences: scenarios.Differences().Of(target, id, client)}
	}, digests: digests}
	if err := history.Load(f, all.add); err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name(), err)
	}
	for _, c := range all.order {
		if !c.judged {
			all.judge(c)
		}
	}
	return all.order, nil
}

// cells parts the events. Each cell is judged as soon as its verdict has been read, and only the events that cards need
// are kept: a whole run has gigabytes.
type cells struct {
	begin   func(name string) *cell
	byName  map[string]*cell
	order   []*cell
	digests *timeline.Cells
}

func (cs *cells) add(e *history.Event) {
	c := cs.byName[e.Cell]
	if c == nil {
		c = cs.begin(e.Cell)
		cs.byName[e.Cell] = c
		cs.order = append(cs.order, c)
	}
	if e.Kind == history.Retried {
		c.events, c.judged = nil, false // what the cell did before does not count
	}
	if c.judged {
		return // a client said it after the verdict, and the run did not judge it either
	}
	c.events = append(c.events, *e)
	if e.Kind == history.Verdict {
		cs.judge(c)
	}
}

func (cs *cells) judge(c *cell) {
	all := c.events
	c.judge()
	cs.digests.Add(c.name, all, !c.good() || c.was == report.Fail || c.was == report.Unknown || len(c.violations) > 0)
	c.count, c.events, c.judged = len(c.events), nil, true
}

// statuses are the run's target and its own verdicts, by scenario/client; none when the run was cut off before it wrote them.
func statuses(dir string) (string, map[string]report.Status, error) {
	body, err := os.ReadFile(filepath.Join(dir, "results.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil, nil
	}
	var results report.Results
	if err == nil {
		err = json.Unmarshal(body, &results)
	}
	if err != nil {
		return "", nil, fmt.Errorf("read the run's results: %w", err)
	}
	out := map[string]report.Status{}
	for _, c := range results.Cells {
		out[c.Scenario+"/"+c.Client] = c.Status
	}
	return results.Target, out, nil
}

// judge comes to the verdict as the suite does. A violation that no known difference explains makes
// a failure. Without one the scenario's own complaints decide.
func (c *cell) judge() {
	c.status, c.wasViolations = unfinished, -1
	if last := len(c.events) - 1; c.events[last].Kind == history.Verdict {
		v := c.events[last]
		c.status, c.complaint, c.wasViolations = report.Status(v.Name), v.Text, v.Counts["violations"]
		c.events = c.events[:last]
	}
	c.violations = oracle.Judge(c.events)
	c.still = oracle.LongestStill(c.events)
	shown, wrong := c.differences.Unexplained(c.violations)
	if len(shown) > 0 {
		c.complaint = strings.TrimPrefix(c.complaint+"\nknown difference: "+shown.String(), "\n")
	}
	if len(wrong) > 0 {
		c.status = report.Fail
		c.complaint = strings.TrimPrefix(c.complaint+"\n"+oracle.Summary(wrong, mostShown), "\n")
	}
}
