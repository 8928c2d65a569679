package history

import (
	"errors"
	"io"
)

const (
	// sinkPart is how many bytes of lines are written at a time.
	sinkPart = 1 << 20
	// sinkParts is how many parts may wait. Only then does a slow disk hold up who appends.
	sinkParts = 32
)

// sink writes lines to a file, from a goroutine of its own. Its methods are not for concurrent use.
type sink struct {
	lines []byte // the part that is being filled
	parts chan []byte
	used  chan []byte // memory of written parts, for the next ones
	ended chan error
}

func newSink(file io.WriteCloser) *sink {
	s := &sink{parts: make(chan []byte, sinkParts), used: make(chan []byte, 1), ended: make(chan error, 1)}
	go s.write(file)
	return s
}

func (s *sink) append(e *Event) {
	s.lines = append(e.appendLine(s.lines), '\n')
	if len(s.lines) >= sinkPart {
		s.flush()
	}
}

// flush has all be written soon.
func (s *sink) flush() {
	s.parts <- s.lines
	select {
	case s.lines = <-s.used:
	default:
		s.lines = make([]byte, 0, sinkPart+sinkPart/8)
	}
}

// close waits until all is written, and returns the first error.
func (s *sink) close() error {
	s.flush()
	close(s.parts)
	return <-s.ended
}

func (s *sink) write(file io.WriteCloser) {
	var err error
	for part := range s.parts {
		if err == nil {
			_, err = file.Write(part)
		}
		select {
		case s.used <- part[:0]:
		default:
		}
	}
	s.ended <- errors.Join(err, file.Close())
}
