package transaction

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// TestFirstOffsets: the coordinator knows in which transaction a group gets a producer's offsets for the first time, as long as it has
// seen the producer begin.
func TestFirstOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		w := &world{t: t, machine: NewMachine(), leader: 1}
		start := func(epoch int32) *Coordinator {
			w.leader = epoch
			c := NewCoordinator(w.machine, &slowShard{of: of{w, epoch}}, Options{
				NewProducerID: func(context.Context) (int64, error) { return 7, nil },
				GroupShard:    func(string) uint32 { return 0 },
				End:           func(context.Context, uint32, End) error { return nil },
			})
			go c.Run(ctx)
			for _, err := c.All(); err != nil; _, err = c.All() {
				time.Sleep(time.Millisecond)
			}
			return c
		}
		w.machine.Apply(command{epoch: 1}.encode()) // somebody has used transactions
		c := start(1)
		var p Producer
		begin := func() {
			t.Helper()
			var err error
			if p, err = c.Begin(ctx, "a", "x", unknown, time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		add := func(want string, groups ...string) {
			t.Helper()
			if err := c.Add(ctx, "a", "x", p, nil, groups); err != nil {
				t.Fatal(err)
			}
			got := ""
			for _, g := range groups {
				_, first, err := c.Verify(ctx, nil, p, nil, []string{g})
				got += fmt.Sprint(first, " ")
				if err != nil {
					t.Fatal(err)
				}
			}
			if got != want {
				t.Errorf("first time for %v: %s, want %s", groups, got, want)
			}
		}
		end := func() {
			t.Helper()
			if err := c.End(ctx, "a", "x", p, true); err != nil {
				t.Fatal(err)
			}
		}
		begin()
		add("true ", "g")
		add("true ", "g")
		end()
		add("false true ", "g", "h")
		end()
		begin() // with another epoch
		add("true ", "g")
		end()
		var many []string
		for i := range mostNamed {
			many = append(many, fmt.Sprint(i))
		}
		if err := c.Add(ctx, "a", "x", p, nil, many); err != nil {
			t.Fatal(err)
		}
		add("false ", "0") // they are too many to remember
		c.Close()
		c = start(2)
		if _, first, err := c.Verify(ctx, nil, p, nil, []string{"0"}); first || err != nil {
			t.Errorf("another coordinator: %v, %v", first, err)
		}
		c.Close()
		synctest.Wait()
	})
}
