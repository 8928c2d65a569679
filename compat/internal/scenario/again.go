package scenario

import (
	"context"
	"fmt"
	"sync"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/report"
)

// together are cells that run at the same time, and what they do.
type together struct {
	sc    *Scenario
	who   string // as the terminal names them
	do    func(context.Context, []*Cell) error
	cells []*Cell
}

// undecided are the cells that deserve a second try. Those showed nothing. In a patient suite they
// are also those in which things only took too long. There are none when another cell has failed
// for good, and nobody gets a third try.
func (s *Suite) undecided(ctx context.Context, cells []*Cell) []*Cell {
	var out []*Cell
	for _, c := range cells {
		if c.second {
			return nil
		}
		switch status, _ := verdict(c.complaints(), 1); {
		case status == report.Unknown, status == report.Fail && s.Patient && c.onlyLate(ctx):
			out = append(out, c)
		case status == report.Fail:
			return nil
		}
	}
	return out
}

// tryAgain gives cells their second try.
func (s *Suite) tryAgain(ctx context.Context, g together, cells []*Cell) {
	if err := s.restore(ctx, true); err != nil {
		for _, c := range cells {
			c.Fail(fmt.Errorf("there was no second try: %w", err))
		}
		return
	}
	s.try(ctx, g, cells)
}

// Later are cells that wait for a second try. Safe for concurrent use.
type Later struct {
	mu    sync.Mutex
	cells []together
}

func (l *Later) add(g together, cells []*Cell) {
	l.mu.Lock()
	defer l.mu.Unlock()
	g.cells = cells
	l.cells = append(l.cells, g)
}

// RunLater gives the cells that wait their second try on this suite's cluster, one scenario after the other, and returns their results.
// Nothing else should run.
func (s *Suite) RunLater(ctx context.Context, l *Later) []report.Cell {
	l.mu.Lock()
	waiting := l.cells
	l.cells = nil
	l.mu.Unlock()
	var out []report.Cell
	for _, g := range waiting {
		var kinds []clients.Kind
		var cells []*Cell
		for _, first := range g.cells {
			c := s.cell(g.sc, first.Kind)
			c.second, c.Result.Retried = true, first.Result.Retried
			kinds, cells = append(kinds, c.Kind), append(cells, c)
		}
		if why := context.Cause(ctx); why != nil {
			out = append(out, s.notBegun(g.sc, kinds, fmt.Errorf("%w; the first try: %s", why, cells[0].Result.Retried))...)
			continue
		}
		g.cells = cells
		out = append(out, s.runCells(ctx, g)...)
	}
	return out
}
