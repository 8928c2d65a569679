package login

import "time"

// Guesses tells whether somebody guesses, which takes more than ten failed logins a second. Clients with an old password
// are not meant. The zero value has seen none.
type Guesses struct {
	until time.Time // each failed login moves it on
	many  time.Time // until then somebody guesses
}

const (
	perGuess    = 100 * time.Millisecond
	mostGuesses = 10 * perGuess
	// GuessingFor is how long guessing counts after it has ended. So who guesses in bursts does not begin again with each.
	GuessingFor = time.Minute
)

// Add counts a failed login.
func (g *Guesses) Add(now time.Time) {
	if g.until.Before(now) {
		g.until = now
	}
	if g.until = g.until.Add(perGuess); g.until.Sub(now) > mostGuesses {
		g.until = now.Add(mostGuesses)
	}
	if g.until.Sub(now) > mostGuesses/2 {
		g.many = now.Add(GuessingFor)
	}
}

// Many reports whether somebody guesses.
func (g *Guesses) Many(now time.Time) bool { return now.Before(g.many) }

// Over reports whether nothing is left of what was counted.
func (g *Guesses) Over(now time.Time) bool { return !g.until.After(now) && !g.Many(now) }
