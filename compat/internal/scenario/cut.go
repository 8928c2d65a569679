package scenario

import (
	"context"
	"slices"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/oracle"
	"lockstep/compat/internal/report"
)

// A run may end before its last cell has: somebody interrupts it, or its time is up. Nothing is wrong with a broker for that. So the
// cells that are left are unknown, but what can never be right still counts.

// notBegun notes cells for which no time is left. They are not green: nothing was shown.
func (s *Suite) notBegun(sc *Scenario, kinds []clients.Kind, why error) []report.Cell {
	var out []report.Cell
	for _, k := range kinds {
		r := s.cell(sc, k).Result
		r.Status, r.Reason = report.Unknown, "not begun: "+why.Error()
		s.Results.Add(r)
		s.Term.Finished(r)
		out = append(out, r)
	}
	return out
}

// cutShort takes back what speaks against a cell that could not end, since the run did.
func (c *Cell) cutShort(ctx context.Context) {
	if why := context.Cause(ctx); why != nil && c.Failed() {
		_ = c.forgive()
		c.Fail(Unknownf("cut short: %w", why))
	}
}

// certain leaves out what the end of the run explains: that something had yet to happen.
func (c *Cell) certain(ctx context.Context, vs []oracle.Violation) []oracle.Violation {
	if ctx.Err() == nil {
		return vs
	}
	return slices.DeleteFunc(vs, func(v oracle.Violation) bool { return !v.Always() })
}
