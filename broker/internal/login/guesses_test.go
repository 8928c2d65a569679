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
		pause, end := now.Add(GuessingFor/2), now.Add(GuessingFor)
		if g.Many(now) != test.many || g.Many(pause) != test.many || g.Over(pause) == test.many || g.Many(end) || !g.Over(end) {
			t.Errorf("a wrong password every %v: %v, in a pause %v, and in the end %v", test.every, g.Many(now), g.Many(pause), g.Many(end))
		}
	}
}
