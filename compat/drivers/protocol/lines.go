package protocol

import (
	"encoding/json"

	"lockstep/compat/internal/jsonline"
)

// A run has millions of lines of three kinds: records to send, what became of each, and records
// read. Those are written and read here. encoding/json does all others.

// appendCommand appends a command's line, without its end.
func appendCommand(b []byte, c *Command) ([]byte, error) {
	if c.Op != OpSend || c.ID != 0 {
		line, err := json.Marshal(c)
		return append(b, line...), err
	}
	b = append(b, `{"op":"send"`...)
	b = jsonline.OptionalText(b, `,"handle":`, c.Handle)
	b = jsonline.OptionalInt(b, `,"partition":`, int64(c.Partition))
	b = jsonline.OptionalInt(b, `,"first":`, c.First)
	for i := range c.Records {
		if i == 0 {
			b = append(b, `,"records":[`...)
		} else {
			b = append(b, ',')
		}
		b = append(b, '{')
		b = appendRecord(b, &c.Records[i])
		b = append(b, '}')
	}
	if len(c.Records) > 0 {
		b = append(b, ']')
	}
	return append(b, '}'), nil
}

// appendRecord appends a record's fields.
func appendRecord(b []byte, r *Record) []byte {
	b = jsonline.AppendBytes(append(b, `"key":`...), r.Key)
	b = jsonline.AppendBytes(append(b, `,"value":`...), r.Value)
	for i, h := range r.Headers {
		if i == 0 {
			b = append(b, `,"headers":[[`...)
		} else {
			b = append(b, `,[`...)
		}
		b = jsonline.AppendText(b, h.Name)
		b = jsonline.AppendBytes(append(b, ','), h.Value)
		b = append(b, ']')
	}
	if len(r.Headers) > 0 {
		b = append(b, ']')
	}
	return jsonline.AppendInt(b, `,"timestamp":`, r.Timestamp)
}

// appendFact appends the line of an acked, failed or record event, without its end.
func appendFact(b []byte, e *Event) []byte {
	b = jsonline.AppendText(append(b, `{"event":`...), e.Event)
	b = jsonline.OptionalInt(b, `,"id":`, e.ID)
	b = jsonline.OptionalText(b, `,"handle":`, e.Handle)
	if e.Event != EventRecord {
		b = jsonline.AppendInt(b, `,"n":`, e.N)
	}
	b = jsonline.AppendInt(b, `,"partition":`, int64(e.Partition))
	switch e.Event {
	case EventAcked:
		b = jsonline.AppendInt(b, `,"offset":`, e.Offset)
	case EventFailed:
		b = jsonline.AppendText(append(b, `,"error":`...), e.Error)
	case EventRecord:
		b = jsonline.AppendInt(b, `,"offset":`, e.Offset)
		b = jsonline.AppendText(append(b, `,"timestamp_type":`...), e.TimestampType)
		b = appendRecord(append(b, ','), &e.Record)
	}
	b = jsonline.AppendInt(b, `,"at":`, e.At)
	return append(b, '}')
}

// appendEvent appends an event's line, without its end.
func appendEvent(b []byte, e *Event) ([]byte, error) {
	switch e.Event {
	case EventAcked, EventFailed, EventRecord:
		return appendFact(b, e), nil
	}
	line, err := json.Marshal(e)
	return append(b, line...), err
}

// reader reads lines. Strings that come again and again, it makes once.
type reader struct{ scan jsonline.Scanner }

// event reads an event's line.
func (r *reader) event(line []byte) (Event, error) {
	var e Event
	if r.fact(line, &e) {
		return e, nil
	}
	var any Event
	err := json.Unmarshal(line, &any)
	return any, err
}

// fact reads the line of an acked or record event, if it is a plain one.
func (r *reader) fact(line []byte, e *Event) bool {
	s := &r.scan
	s.Reset(line)
	s.Open('{')
	for s.More('}') {
		switch name := s.Name(); string(name) {
		case "event":
			e.Event = s.Word()
		case "handle":
			e.Handle = s.Word()
		case "timestamp_type":
			e.TimestampType = s.Word()
		case "at":
			e.At = s.Int()
		case "n":
			e.N = s.Int()
		case "partition":
			e.Partition = s.Int32()
		case "offset":
			e.Offset = s.Int()
		default:
			r.record(name, &e.Record)
		}
	}
	return s.Done()
}

// record reads the value of one of a record's fields.
func (r *reader) record(name []byte, to *Record) {
	s := &r.scan
	switch string(name) {
	case "key":
		to.Key = s.Bytes()
	case "value":
		to.Value = s.Bytes()
	case "timestamp":
		to.Timestamp = s.Int()
	case "headers":
		if to.Headers != nil {
			s.Refuse()
		}
		to.Headers = r.headers()
	default:
		s.Refuse()
	}
}

func (r *reader) headers() []Header {
	s := &r.scan
	headers := []Header{}
	s.Open('[')
	for s.More(']') {
		var h Header
		s.Open('[')
		pair := s.More(']')
		h.Name = s.Text()
		pair = pair && s.More(']')
		h.Value = s.Bytes()
		if !pair || s.More(']') {
			s.Refuse()
		}
		headers = append(headers, h)
	}
	return headers
}

// command reads a command's line.
func (r *reader) command(line []byte) (Command, error) {
	var c Command
	if r.send(line, &c) {
		return c, nil
	}
	var any Command
	err := json.Unmarshal(line, &any)
	return any, err
}

// send reads the line of a send, if it is a plain one.
func (r *reader) send(line []byte, c *Command) bool {
	s := &r.scan
	s.Reset(line)
	s.Open('{')
	for s.More('}') {
		switch string(s.Name()) {
		case "op":
			c.Op = s.Word()
		case "handle":
			c.Handle = s.Word()
		case "partition":
			c.Partition = s.Int32()
		case "first":
			c.First = s.Int()
		case "records":
			if c.Records != nil {
				s.Refuse()
			}
			c.Records = r.records()
		default:
			s.Refuse()
		}
	}
	return s.Done()
}

func (r *reader) records() []Record {
	s := &r.scan
	records := []Record{}
	s.Open('[')
	for s.More(']') {
		var one Record
		s.Open('{')
		for s.More('}') {
			r.record(s.Name(), &one)
		}
		records = append(records, one)
	}
	return records
}
