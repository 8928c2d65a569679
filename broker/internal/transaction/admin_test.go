package transaction

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestDescribe: what is known of one transactional id is told without a copy of all others.
func TestDescribe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, machine: NewMachine(), leader: 1}
		ids := map[string]*Transaction{}
		for i := range 10_000 {
			ids[fmt.Sprint("id-", i)] = &Transaction{ProducerID: int64(i), NextProducerID: none, Number: 1, State: CompleteCommit, Updated: time.Now().UnixMilli()}
		}
		w.machine.Apply(command{epoch: 1, ids: ids}.encode())
		c := NewCoordinator(w.machine, &slowShard{of: of{w, 1}}, Options{})
		go c.Run(t.Context())
		defer c.Close()
		synctest.Wait() // it has taken over, and allocates nothing by itself any more
		if got, err := c.Describe("id-77"); err != nil || got.ProducerID != 77 {
			t.Fatalf("%+v, %v", got, err)
		}
		if _, err := c.Describe("nobody"); !errors.Is(err, kerr.TransactionalIDNotFound) {
			t.Errorf("an id that nobody has: %v", err)
		}
		if n := testing.AllocsPerRun(10, func() { _, _ = c.Describe("id-77") }); n > 5 {
			t.Errorf("%v allocations for one id", n)
		}
	})
}
