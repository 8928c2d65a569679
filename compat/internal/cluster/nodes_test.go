package cluster

import (
	"context"
	"log/slog"
	"testing"
)

// mortal is a runtime whose nodes run while the map says so.
type mortal struct {
	runtime
	runs map[int]bool
}

func (m mortal) running(node int) bool                         { return m.runs[node] }
func (m mortal) startNode(_ context.Context, n NodePlan) error { m.runs[n.ID] = true; return nil }
func (m mortal) kill(_ context.Context, node int) error        { m.runs[node] = false; return nil }

// TestDied checks that the end of a node is told once, also when somebody has started the node again before anybody asked.
func TestDied(t *testing.T) {
	m := mortal{runs: map[int]bool{}}
	c := &Cluster{rt: m, logger: slog.New(slog.DiscardHandler), up: map[int]bool{}, closed: map[int][]Edge{}, plan: plan{nodes: map[int]NodePlan{1: {ID: 1}}}}
	start := func() {
		t.Helper()
		if err := c.StartNode(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
	}
	start()
	if err := c.Died(); err != nil {
		t.Errorf("a node that runs: %v", err)
	}
	m.runs[1] = false
	start()
	if c.Died() == nil {
		t.Error("nobody is told of a node that ended by itself, and was started again")
	}
	if err := c.Died(); err != nil {
		t.Errorf("told twice: %v", err)
	}
	if err := c.Kill(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	start()
	if err := c.Died(); err != nil {
		t.Errorf("one that was killed: %v", err)
	}
}
