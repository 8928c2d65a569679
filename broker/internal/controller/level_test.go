package controller

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/shard"
)

func awaitLevel(t *testing.T, all map[int32]*Controller, want int) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) {
		there := 0
		for _, c := range all {
			if c.Level() == want {
				there++
			}
		}
		if there == len(all) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d of %d nodes are at level %d", there, len(all), want)
		}
	}
}

func createSome(t *testing.T, c *Controller, name string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if _, err := c.CreateTopic(ctx, TopicSpec{Name: name, Partitions: 1, ReplicationFactor: -1}); err != nil {
		t.Fatal(err)
	}
}

// TestANewClusterBeginsAtTheHighestLevel: no other command comes before the raise.
func TestANewClusterBeginsAtTheHighestLevel(t *testing.T) {
	for _, c := range running(t, 3) {
		if got := c.Level(); got != HighestLevel {
			t.Errorf("node %d is registered at level %d", c.Self.ID, got)
		}
	}
}

// TestOneNodeHoldsTheLevelBack: as a node of an older version does, which has no such service.
func TestOneNodeHoldsTheLevelBack(t *testing.T) {
	const delay = 400 * time.Millisecond
	var rounds atomic.Int32
	all := runningWith(t, 3, func(o *Options) {
		c := o.Config
		c.LevelDelay = delay
		if c.NodeID == 3 {
			c.LevelMax = 1
		}
	})
	createSome(t, all[2], "a")
	old := all[3]
	old.Mux.Replace(rafttransport.ServiceLevel, func(context.Context, int32, []byte) ([]byte, error) {
		rounds.Add(1)
		return nil, errors.New("node 3 has no service 6")
	})
	for deadline := time.Now().Add(20 * time.Second); rounds.Load() < 10; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("nobody asks which level node 3 supports")
		}
	}
	awaitLevel(t, all, 1)
	upgraded := time.Now()
	old.Mux.Replace(rafttransport.ServiceLevel, func(context.Context, int32, []byte) ([]byte, error) { return []byte(`{"Level":2,"New":1}`), nil })
	awaitLevel(t, all, 2)
	if took := time.Since(upgraded); took < delay {
		t.Errorf("the level rose after %v, before the delay of %v", took, delay)
	}
}

func TestRaise(t *testing.T) {
	m := NewMachine()
	level := m.Kinds()[shard.KindLevel]
	for _, test := range []struct {
		cmd   string
		want  int
		fails string
	}{
		{`{"To":2}`, 2, ""},
		{`{"To":1}`, 2, ""}, // a second proposal that comes late
		{`{"To":5}`, 2, "the cluster's level is 5, and this version knows levels up to 4"},
		{`{"To":2,"Unheard":1}`, 2, `unknown field "Unheard"`},
		{`{"To":2}{}`, 2, "more data follows"},
		{`{"To":`, 2, "unexpected EOF"},
	} {
		before := m.now.Load().Version
		err, failed := level.Apply([]byte(test.cmd)).(error)
		if m.Level() != test.want || failed != (test.fails != "") {
			t.Errorf("%s: level %d, error %v", test.cmd, m.Level(), err)
		}
		if failed && (!errors.Is(err, shard.ErrUnreadable) || !strings.Contains(err.Error(), test.fails) || m.now.Load().Version != before) {
			t.Errorf("%s: %v", test.cmd, err)
		}
	}
}

// TestLevelInSnapshots: 7c5aedd's snapshots have no such field, and nor have ours at level 1.
func TestLevelInSnapshots(t *testing.T) {
	m := NewMachine()
	for _, want := range []int{1, 2} {
		if want > 1 {
			m.Kinds()[shard.KindLevel].Apply([]byte(`{"To":2}`))
		}
		state, err := m.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(state), "Level") != (want > 1) {
			t.Errorf("level %d: %s", want, state)
		}
		restored := NewMachine()
		if err := restored.Restore(state); err != nil || restored.Level() != want {
			t.Errorf("level %d came back as %d, %v", want, restored.Level(), err)
		}
	}
	if err := m.Restore([]byte(`{"Level":5}`)); !errors.Is(err, shard.ErrUnreadable) {
		t.Errorf("a snapshot of level 5: %v", err)
	}
}
