package scenario

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/oracle"
	"lockstep/compat/internal/report"
)

// over is a context whose run has ended.
func over() context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(errors.New("the time is up"))
	return ctx
}

// TestCutShort: of a cell that could not end only what can never be right is held against the broker.
func TestCutShort(t *testing.T) {
	c := &Cell{H: history.New(time.Now).Cell("x")}
	add := func(e history.Event) { e.Handle, e.Topic = "h", "t"; c.H.Append(e) }
	add(history.Event{Kind: history.Sent, Record: &history.Record{Value: history.Text("sent")}})
	add(history.Event{Kind: history.Acked})
	add(history.Event{Kind: history.Expect, To: 1}) // nobody has read it yet
	late := oracle.Judge(c.H.Events())
	if len(late) == 0 {
		t.Fatal("a record that nobody read is no violation: the test shows nothing")
	}
	if vs := c.certain(over(), slices.Clone(late)); len(vs) > 0 {
		t.Errorf("what had yet to happen is held against the broker: %v", vs)
	}
	if vs := c.certain(t.Context(), slices.Clone(late)); len(vs) != len(late) {
		t.Errorf("%d violations of %d are left in a run that goes on", len(vs), len(late))
	}
	add(history.Event{Kind: history.Read, Record: &history.Record{Value: history.Text("never sent")}})
	if vs := c.certain(over(), oracle.Judge(c.H.Events())); len(vs) == 0 {
		t.Error("a record that nobody wrote counts for nothing")
	}

	c.cutShort(over())
	if c.Failed() {
		t.Error("a cell without a complaint has one now")
	}
	c.Fail(errors.New("it does not go on"))
	c.cutShort(t.Context())
	if status, _ := verdict(c.complaints(), 1); status != report.Fail {
		t.Errorf("the cell of a run that goes on is %s", status)
	}
	c.cutShort(over())
	if status, why := verdict(c.complaints(), 1); status != report.Unknown || !strings.Contains(why, "the time is up") {
		t.Errorf("a cell that was cut short is %s: %s", status, why)
	}
}

func TestCellsThatDoNotBegin(t *testing.T) {
	s := &Suite{Log: history.New(time.Now), Results: new(report.Results), Term: report.NewTerminal(io.Discard), Again: "%s %s"}
	sc := &Scenario{ID: "1.1", Run: func(context.Context, *Cell) error { t.Error("it has begun"); return nil }}
	cells := s.Run(over(), sc, []clients.Kind{{Name: "java"}, {Name: "kcat"}})
	if len(cells) != 2 || s.Results.Count(report.Unknown) != 2 || cells[1].Client != "kcat" || !strings.Contains(cells[1].Reason, "the time is up") {
		t.Errorf("%+v", cells)
	}
}
