package history

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"lockstep/compat/internal/jsonline"
)

// Load reads a saved history and hands over every event, all cells', in order. It ends at a line that makes no sense. That is an error,
// unless the file ends within the line: a killed run leaves such a one.
func Load(r io.Reader, take func(*Event)) error {
	in := bufio.NewReaderSize(r, 1<<20)
	var l loader
	var line []byte
	for n := 1; ; n++ {
		var end error
		if line, end = jsonline.Read(in, line); len(line) > 1 {
			var e Event
			if err := l.event(line, &e); err != nil && errors.Is(end, io.EOF) {
				return nil
			} else if err != nil {
				return fmt.Errorf("history, line %d: %w", n, err)
			}
			take(&e)
		}
		if errors.Is(end, io.EOF) {
			return nil
		}
		if end != nil {
			return fmt.Errorf("history, line %d: %w", n, end)
		}
	}
}

// loader reads the lines of the kinds of event that there are millions of. encoding/json reads all others.
type loader struct{ scan jsonline.Scanner }

func (l *loader) event(line []byte, e *Event) error {
	if l.plain(line, e) {
		return nil
	}
	*e = Event{}
	return json.Unmarshal(line, e)
}

func (l *loader) plain(line []byte, e *Event) bool {
	s := &l.scan
	s.Reset(line)
	s.Open('{')
	for s.More('}') {
		switch string(s.Name()) {
		case "at":
			e.At = s.Int()
		case "kind":
			e.Kind = Kind(s.Word())
		case "cell":
			e.Cell = s.Word()
		case "handle":
			e.Handle = s.Word()
		case "node":
			e.Node = int(s.Int32())
		case "topic":
			e.Topic = s.Word()
		case "partition":
			e.Partition = s.Int32()
		case "n":
			e.N = s.Int()
		case "offset":
			e.Offset = s.Int()
		case "record":
			l.once(e.Record == nil)
			e.Record = l.record()
		case "batch":
			l.once(e.Batch == nil)
			e.Batch = l.batch()
		case "idempotent":
			e.Idempotent = s.True()
		case "timestamp_type":
			e.TimestampType = s.Word()
		default:
			s.Refuse()
		}
	}
	return s.Done()
}

func (l *loader) record() *Record {
	s := &l.scan
	r := &Record{}
	s.Open('{')
	for s.More('}') {
		switch string(s.Name()) {
		case "key":
			r.Key = l.bytes()
		case "value":
			r.Value = l.bytes()
		case "headers":
			l.once(r.Headers == nil)
			r.Headers = l.headers()
		case "timestamp":
			r.Timestamp = s.Int()
		case "partial":
			r.Partial = s.True()
		default:
			s.Refuse()
		}
	}
	return r
}

func (l *loader) headers() []Header {
	s := &l.scan
	headers := []Header{}
	s.Open('[')
	for s.More(']') {
		var h Header
		s.Open('{')
		for s.More('}') {
			switch string(s.Name()) {
			case "name":
				h.Name = s.Text()
			case "value":
				h.Value = l.bytes()
			default:
				s.Refuse()
			}
		}
		headers = append(headers, h)
	}
	return headers
}

func (l *loader) batch() *RawBatch {
	s := &l.scan
	b := &RawBatch{}
	s.Open('{')
	for s.More('}') {
		switch string(s.Name()) {
		case "base_offset":
			b.BaseOffset = s.Int()
		case "last_offset":
			b.LastOffset = s.Int()
		case "leader_epoch":
			b.LeaderEpoch = s.Int32()
		case "length":
			b.Length = int(s.Int32())
		case "attributes":
			b.Attributes = int16(l.below(1 << 15))
		case "crc":
			b.CRC = uint32(l.below(1 << 32))
		case "computed":
			b.Computed = uint32(l.below(1 << 32))
		case "body":
			b.Body = l.bytes()
		default:
			s.Refuse()
		}
	}
	return b
}

// once refuses a line with a field that was there before: encoding/json would put both together.
func (l *loader) once(first bool) {
	if !first {
		l.scan.Refuse()
	}
}

// below reads a number from 0 on that is less than end.
func (l *loader) below(end int64) int64 {
	n := l.scan.Int()
	if n < 0 || n >= end {
		l.scan.Refuse()
		return 0
	}
	return n
}

// bytes reads what Bytes writes.
func (l *loader) bytes() Bytes {
	s := &l.scan
	if !s.Opens('{') {
		return Of(s.Bytes())
	}
	var b Bytes
	if b.UnmarshalJSON(s.Flat()) != nil {
		s.Refuse()
	}
	return b
}
