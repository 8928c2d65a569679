package scenarios

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/report"
	"lockstep/compat/internal/scenario"
)

// lateSuite is a patient suite on a cluster that answers nothing but questions, with two clients that are never started.
func lateSuite(t *testing.T, later *scenario.Later) (*scenario.Suite, []clients.Kind) {
	t.Helper()
	root := t.TempDir()
	for _, name := range []string{"driver-franzgo", "driver-confluentgo"} {
		if err := os.MkdirAll(filepath.Join(root, ".build"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, ".build", name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	kinds := slices.DeleteFunc(clients.All(), func(k clients.Kind) bool { return k.Name != "franz-go" && k.Name != "confluent-kafka-go" })
	c, err := cluster.Start(t.Context(), cluster.Options{Target: cluster.Other{}, Runtime: "external", External: cluster.External{Bootstrap: fakeCluster(t).ListenAddrs()},
		LogDir: t.TempDir(), Root: root})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &scenario.Suite{Cluster: c, Log: history.New(time.Now), Root: root, Out: t.TempDir(), Term: report.NewTerminal(io.Discard), Results: &report.Results{},
		Now: time.Now, Again: "%s %s", Patient: true, Later: later}, kinds
}

// TestLater runs cells that are too late the first time. They have no result before RunLater, and one after it.
func TestLater(t *testing.T) {
	later := new(scenario.Later)
	s, kinds := lateSuite(t, later)
	tries := map[string]int{}
	late := &scenario.Scenario{ID: "late", Limit: time.Minute, RunAll: func(_ context.Context, cells []*scenario.Cell) error {
		for _, c := range cells {
			tries[c.Kind.Name]++
			c.Result.Records = 1
			if c.Kind.Name == "franz-go" && tries[c.Kind.Name] == 1 {
				c.Fail(context.DeadlineExceeded)
			}
		}
		return nil
	}}
	if first := s.Run(t.Context(), late, kinds); len(first) != 1 || first[0].Client != "confluent-kafka-go" || first[0].Status != report.Pass {
		t.Fatalf("after the first try: %+v", first)
	}
	if second := s.RunLater(t.Context(), later); len(second) != 1 || second[0].Client != "franz-go" || second[0].Status != report.Pass || second[0].Retried == "" {
		t.Errorf("after the second try: %+v", second)
	}
	if tries["franz-go"] != 2 || tries["confluent-kafka-go"] != 1 {
		t.Errorf("tries: %v", tries)
	}

	// Who is too late again has failed, and is not tried for ever.
	never := &scenario.Scenario{ID: "never", Limit: time.Minute, RunAll: func(context.Context, []*scenario.Cell) error { return context.DeadlineExceeded }}
	if first := s.Run(t.Context(), never, kinds[:1]); len(first) != 0 {
		t.Fatalf("after the first try: %+v", first)
	}
	if second := s.RunLater(t.Context(), later); len(second) != 1 || second[0].Status != report.Fail {
		t.Errorf("after the second try: %+v", second)
	}
	if third := s.RunLater(t.Context(), later); len(third) != 0 {
		t.Errorf("a third try: %+v", third)
	}
}

// TestNothingLeftToTry has a client that showed too little and was given a record twice. That is no second try's business, and none begins.
func TestNothingLeftToTry(t *testing.T) {
	s, kinds := lateSuite(t, nil)
	tries := 0
	doubled := &scenario.Scenario{ID: "doubled", Limit: time.Minute, RunAll: func(_ context.Context, cells []*scenario.Cell) error {
		tries++
		for range 2 {
			cells[0].H.Append(history.Event{Kind: history.Read, Handle: "reader", Topic: "t", Record: &history.Record{}})
		}
		return scenario.Unknownf("too little")
	}}
	if got := s.Run(t.Context(), doubled, kinds[:1]); len(got) != 1 || got[0].Status != report.Fail || tries != 1 {
		t.Errorf("after %d tries: %+v", tries, got)
	}
}
