package cluster

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A toxiproxy that hangs is an error that says so, and from then on a quick one, until it answers again.
func TestToxiproxyHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProxies("127.0.0.1:1")
		hangs := make(chan struct{})
		defer close(hangs)
		for _, want := range []time.Duration{answersWithin, wakesWithin} {
			start := time.Now()
			err := p.tell(func() error { <-hangs; return nil })
			if took := time.Since(start); err == nil || !strings.Contains(err.Error(), "toxiproxy at 127.0.0.1:1 hangs") || took != want {
				t.Errorf("after %v: %v", took, err)
			}
		}
		refused := errors.New("refused")
		if err := p.tell(func() error { return refused }); !errors.Is(err, refused) {
			t.Errorf("an answer: %v", err)
		}
		slow := func() error { time.Sleep(answersWithin - time.Second); return nil }
		if err := p.tell(slow); err != nil {
			t.Errorf("it answers again, and slowly: %v", err)
		}
	})
}
