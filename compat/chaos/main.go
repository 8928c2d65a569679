// Command chaos runs random schedules of faults against three nodes under real clients (`make chaos`), and shortens those that
// fail. docs/suite-chaos.md says how to use it; package internal/chaos does the work.
//
// settings.go has what the environment says, and main.go has one run after the other. hunt.go has
// what is done about a run that failed. planted.go shows that a run can fail.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"lockstep/compat/internal/chaos"
	"lockstep/compat/internal/report"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	failed, err := run(ctx)
	stop()
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(2)
	case failed > 0:
		os.Exit(1)
	}
}

// run makes all runs and returns how many failed. An error is about the harness or the machine.
func run(ctx context.Context) (failed int, err error) {
	start := time.Now()
	s, err := readSettings(start)
	if err != nil {
		return 0, err
	}
	if err := s.makeOut(start); err != nil {
		return 0, err
	}
	c, err := newCampaign(s)
	if err != nil {
		return 0, err
	}
	c.results.Run = report.RunInfo{Why: "chaos runs nodes as processes", Clusters: 1, Started: start.UTC(), Machine: report.ThisMachine(),
		Engine: "toxiproxy and three local processes", Again: fmt.Sprintf("make chaos RUNS=%d SEED=%d", s.runs, s.seed)}
	for _, why := range chaos.Missing(s.root) {
		fmt.Println("left out:", why)
	}
	if s.mutant != "" {
		return c.check(ctx)
	}
	for i := range s.runs {
		bad, err := c.run(ctx, i)
		if err != nil {
			return failed, errors.Join(err, c.close())
		}
		if bad {
			failed++
		}
	}
	c.results.Run.Seconds = time.Since(start).Seconds()
	fmt.Printf("%d passed, %d failed; %.0f s\nresults: %s\n", s.runs-failed, failed, time.Since(start).Seconds(), s.named)
	return failed, errors.Join(c.results.Write(s.out), c.close())
}

// run makes one run, tells what came of it, and shortens the schedule if it failed.
func (c *campaign) run(ctx context.Context, i int) (failed bool, err error) {
	schedule, name := c.plan(i)
	fmt.Printf("%*d/%d  seed %-4d %-58s ", len(fmt.Sprint(c.runs)), i+1, c.runs, schedule.Seed, schedule)
	out, err := c.once(ctx, schedule, name, name)
	if err != nil {
		fmt.Println()
		return false, err
	}
	for _, cell := range out.Cells {
		cell.Scenario = name
		c.results.Add(cell)
	}
	if !out.Failed() {
		fmt.Printf("passed, %d records\n", out.Records())
		return false, c.tidy(name)
	}
	complaints := out.Complaints()
	fmt.Printf("FAILED, %.200s\n", complaints[0])
	for _, more := range complaints[1:min(len(complaints), mostTold)] {
		fmt.Printf("      %.200s\n", more)
	}
	if c.shorten > 0 && ctx.Err() == nil {
		if err := c.hunt(ctx, schedule, name, complaints); err != nil {
			return true, err
		}
	}
	fmt.Printf("      again: %s\n      report: %s\n", c.again(name), filepath.Join(c.named, name, "report.html"))
	return true, nil
}

// mostTold is how many complaints about a run are printed. Its report has them all.
const mostTold = 4
