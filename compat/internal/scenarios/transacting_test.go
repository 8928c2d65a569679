package scenarios

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// stuck is a client whose transactions never begin.
type stuck struct {
	clients.Transactor
	asked chan struct{}
}

func (s stuck) Begin(ctx context.Context, _ string) error {
	s.asked <- struct{}{}
	<-ctx.Done()
	return ctx.Err()
}

// TestStuckTransaction checks that a transaction without an end is a failure of its client, and holds nobody up for ever.
func TestStuckTransaction(t *testing.T) {
	c := &scenario.Cell{H: history.New(time.Now).Cell("x")}
	client := stuck{asked: make(chan struct{}, 2)}
	w := &txnWriter{c: c, client: client, r: rand.New(rand.NewPCG(1, 1)), partitions: 1}
	ctx, giveUp := context.WithCancel(t.Context())
	running := transacting(ctx, giveUp, &txnMember{&txnRun{c: c, client: client, hush: func() {}}, w})
	<-client.asked
	ended := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		ended <- running.Finish(ctx)
	}()
	select {
	case err := <-ended:
		if !errors.Is(err, context.DeadlineExceeded) || !c.Failed() {
			t.Errorf("it ended with %v; complaints: %v", err, c.Failed())
		}
	case <-time.After(10 * time.Second):
		t.Error("it does not end")
	}
}
