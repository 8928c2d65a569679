package login

import "time"

// Guesses tells whether somebody guesses, which takes more than ten failed logins a second. Clients with an old password
// are not meant. The zero value has seen none.
type Guesses struct {
	until time.Time // each failed login moves it on
}

const (
	perGuess    = 100 * time.Millisecond
	mostGuesses = 10 * perGuess
)

// Add counts a failed login.
func (g *Guesses) Add(now time.Time) {
	if g.until.Before(now) {
		g.until = now
	}
	if g.until = g.until.Add(perGuess); g.until.Sub(now) > mostGuesses {
		g.until = now.Add(mostGuesses)
	}
}

// Many reports whether somebody guesses.
func (g *Guesses) Many(now time.Time) bool { return g.until.Sub(now) > mostGuesses/2 }

// Over reports whether nothing is left of what was counted.
func (g *Guesses) Over(now time.Time) bool { return !g.until.After(now) }
