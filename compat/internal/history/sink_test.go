package history

import (
	"bytes"
	"errors"
	"testing"
)

// disk is a file that takes nothing until it is let, and then fails with err.
type disk struct {
	bytes.Buffer
	let chan struct{}
	err error
}

func (d *disk) Write(p []byte) (int, error) {
	<-d.let
	if d.err != nil {
		return 0, d.err
	}
	return d.Buffer.Write(p)
}

func (d *disk) Close() error { return nil }

// TestSlowDisk checks that events are taken while the disk stands still, and are all written in the end.
func TestSlowDisk(t *testing.T) {
	d := &disk{let: make(chan struct{})}
	s := newSink(d)
	e := &Event{Text: string(make([]byte, sinkPart/8))} // three quarters of a part: a NUL takes six bytes
	var want []byte
	for range sinkParts / 2 {
		s.append(e)
		want = append(e.appendLine(want), '\n')
	}
	close(d.let)
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(d.Bytes(), want) {
		t.Errorf("%d bytes were written, not %d", d.Len(), len(want))
	}
}

// TestFullDisk checks that a failure is told at the end, and holds nobody up.
func TestFullDisk(t *testing.T) {
	d := &disk{let: make(chan struct{}), err: errors.New("no space left")}
	close(d.let)
	s := newSink(d)
	for range 3 * sinkParts {
		s.append(&Event{Text: string(make([]byte, sinkPart/8))})
	}
	if err := s.close(); !errors.Is(err, d.err) {
		t.Errorf("got %v", err)
	}
}
