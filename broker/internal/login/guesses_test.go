package login

import (
	"testing"
	"time"
)

func TestGuesses(t *testing.T) {
	now := time.Now()
	for _, test := range []struct {
		every time.Duration
		many  bool
	}{{time.Second, false}, {150 * time.Millisecond, false}, {50 * time.Millisecond, true}, {time.Millisecond, true}} {
		var g Guesses
		for range 100 {
			now = now.Add(test.every)
			g.Add(now)
		}
		if g.Many(now) != test.many || g.Many(now.Add(time.Second)) {
			t.Errorf("a wrong password every %v: %v, and a second later %v", test.every, g.Many(now), g.Many(now.Add(time.Second)))
		}
	}
}
