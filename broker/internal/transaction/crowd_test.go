package transaction

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestCrowd: where there are too many ids, those go that were unused for long, and new ones wait.
func TestCrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, machine: NewMachine(), leader: 1}
		const most = 1000
		ids := map[string]*Transaction{}
		for i := range 2 * most {
			at := time.Now().Add(-time.Duration(i) * time.Minute).UnixMilli()
			ids[fmt.Sprint(i)] = &Transaction{ProducerID: int64(i), NextProducerID: none, Number: 1, State: CompleteCommit, Updated: at}
		}
		ids["open"] = &Transaction{ProducerID: 2 * most, NextProducerID: none, Number: 1, State: Ongoing, Timeout: 3_600_000, Since: time.Now().UnixMilli()}
		w.machine.Apply(command{epoch: 1, ids: ids}.encode())
		c := NewCoordinator(w.machine, &slowShard{of: of{w, 1}}, Options{MaxIDs: most, NewProducerID: func(context.Context) (int64, error) { return 1 << 20, nil }})
		go c.Run(t.Context())
		begin := func() error {
			_, err := c.Begin(t.Context(), "a", "new", unknown, time.Minute)
			return err
		}
		time.Sleep(time.Millisecond)
		if err := begin(); !errors.Is(err, kerr.CoordinatorLoadInProgress) {
			t.Errorf("one id more: %v", err)
		}
		time.Sleep(30 * time.Second)
		all := w.machine.All()
		if len(all) > most || len(all) < most/2 {
			t.Errorf("%d ids are left of %d, and %d may be", len(all), len(ids), most)
		}
		for i := range most / 2 {
			if all[fmt.Sprint(i)] == nil {
				t.Fatalf("id %d is gone, which was used lately", i)
			}
		}
		if all["open"] == nil {
			t.Error("an open transaction is gone")
		}
		if err := begin(); err != nil {
			t.Errorf("a new id afterwards: %v", err)
		}
		c.Close()
		synctest.Wait()
	})
}
