package transaction

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// TestDue: ids that nobody has used for a week, or for as long as the node is told, are forgotten, however many there are. A transaction
// that has timed out is aborted.
func TestDue(t *testing.T) {
	t.Run("default", func(t *testing.T) { testDue(t, 0, DefaultExpiration) })
	t.Run("set", func(t *testing.T) { testDue(t, 2*time.Hour, 2*time.Hour) })
}

func testDue(t *testing.T, set, expiration time.Duration) {
	now := time.Now()
	w := &world{t: t, expiration: set, machine: NewMachine(), random: rand.New(rand.NewPCG(1, 1)), ends: map[ended]bool{}, newest: map[[2]int64]int64{}}
	ids := map[string]*Transaction{}
	add := func(name string, state State, age time.Duration) {
		at := now.Add(-age).UnixMilli()
		ids[name] = &Transaction{ProducerID: int64(len(ids)), NextProducerID: none, Number: 1, State: state, Timeout: 60_000, Since: at, Updated: at}
	}
	for i := range 2*maxTogether + 100 {
		add(fmt.Sprint("old-", i), []State{Empty, CompleteCommit, CompleteAbort}[i%3], expiration+time.Hour)
	}
	add("young", CompleteCommit, expiration-time.Hour)
	add("open", Ongoing, time.Second)
	add("late", Ongoing, time.Hour)
	w.machine.Apply(command{epoch: 1, ids: ids}.encode())
	c := w.start()
	defer c.Close()
	seen := func() string {
		all := w.machine.All()
		states := []string{fmt.Sprint(len(all))}
		for _, id := range []string{"young", "open", "late"} {
			if all[id] != nil {
				states = append(states, all[id].State.String())
			}
		}
		return strings.Join(states, " ")
	}
	const want = "3 CompleteCommit Ongoing CompleteAbort"
	for end := time.Now().Add(30 * time.Second); seen() != want; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("got %s, want %s", seen(), want)
		}
	}
}
