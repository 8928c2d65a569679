package group

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/mutant"
)

// Speaker is the connection that speaks for a transactional producer. A client that has waited too long gives its connection up and
// repeats the request on another one. What the first connection still brings must not count then: the producer has gone on. (Clients
// of KIP-890 have an epoch for each transaction instead.) The zero value is nobody.
type Speaker struct {
	connection string
	next       string   // another connection
	asked      []string // what that has asked once, the newest last: clients repeat several requests in turn
	since      int64    // in which transaction that asked first; only HearsIn sets it
}

// mostAsked is how many requests of a new connection are remembered.
const mostAsked = 32

// NewSpeaker is for a connection that speaks from now on.
func NewSpeaker(connection string) Speaker { return Speaker{connection: connection} }

// Hears returns an error unless the connection speaks for the producer. Another one has to ask twice: a client repeats what gets this
// error, and nobody repeats what comes late. what names the request.
func (s *Speaker) Hears(connection string, what func() string) error {
	if s.connection == connection || mutant.Is(mutant.HearsEverybody) {
		return nil
	}
	if s.next != connection {
		s.next, s.asked = connection, nil
	}
	if what := what(); !slices.Contains(s.asked, what) {
		s.asked = append(s.asked[max(0, len(s.asked)+1-mostAsked):], what)
		return fmt.Errorf("another connection spoke for this producer: %w", kerr.CoordinatorLoadInProgress)
	}
	*s = NewSpeaker(connection)
	return nil
}

// HearsIn is Hears for requests of which a client sends one after the other. number is that of the producer's transaction. Whoever
// comes with a later one than before has heard the error: not all clients repeat a request after it, but they go on with the next.
func (s *Speaker) HearsIn(connection string, number int64, what func() string) error {
	switch {
	case s.next != connection:
		s.since = number
	case s.since < number:
		*s = NewSpeaker(connection)
	}
	return s.Hears(connection, what)
}
