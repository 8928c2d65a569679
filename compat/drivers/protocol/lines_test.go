package protocol

import (
	"encoding/json"
	"reflect"
	"testing"
)

// FuzzLines checks that any line is read as encoding/json reads it, and that what was read survives being written.
func FuzzLines(f *testing.F) {
	for _, line := range []string{
		`{"event":"acked","handle":"p","n":0,"partition":0,"offset":-1,"at":1798010178103186286}`,
		` { "event" : "record" , "handle":"c","partition":1,"offset":5,"timestamp_type":"create","key":"","value":null,"headers":[["ä","MQ=="],["a\n",null]],"timestamp":7,"at":9}` + "\n",
		`{"event":"record","headers":[],"headers":[["a"]]}`,
		`{"event":"failed","handle":"p","n":1,"partition":0,"error":"<e>","at":9}`,
		`{"event":"opened","id":4,"handle":"p"}`,
		`{"op":"send","handle":"p","partition":2,"first":3,"records":[{"key":"","value":null,"headers":[["a","MQ=="],["a",null],["",""]],"timestamp":7},{}]}`,
		`{"op":"send","records":[{"key":"aw=="}],"records":[{}]}`,
		`{"op":"send","records":[{"headers":[["a","MQ==","x"]]}]}`,
		`{"op":"seek","id":5,"handle":"p","offset":1.5}`, `{"Op":"send"}`, `{"op":"send"} x`, `{"op":"send",}`, `[]`, `{}`, ``,
	} {
		f.Add(line)
	}
	var lines reader
	f.Fuzz(func(t *testing.T, line string) {
		var wantEvent Event
		bad := json.Unmarshal([]byte(line), &wantEvent)
		event, err := lines.event([]byte(line))
		same(t, line, event, wantEvent, err, bad)
		var wantCommand Command
		bad = json.Unmarshal([]byte(line), &wantCommand)
		command, err := lines.command([]byte(line))
		same(t, line, command, wantCommand, err, bad)

		if written, err := appendEvent(nil, &event); err != nil || !json.Valid(written) {
			t.Fatalf("%q becomes %s (%v)", line, written, err)
		}
		written, err := appendCommand(nil, &command)
		want, _ := json.Marshal(command)
		if command.Op == OpSend {
			c := Command{Op: OpSend, ID: command.ID, Handle: command.Handle, Partition: command.Partition, First: command.First, Records: command.Records}
			written, err = appendCommand(nil, &c)
			want, _ = json.Marshal(c)
		}
		if err != nil || string(written) != string(want) {
			t.Fatalf("%q becomes %s, not %s (%v)", line, written, want, err)
		}
	})
}

func same(t *testing.T, line string, got, want any, err, bad error) {
	t.Helper()
	if (err == nil) != (bad == nil) || !reflect.DeepEqual(got, want) {
		t.Fatalf("%q is read as\n%+v (%v), not as\n%+v (%v)", line, got, err, want, bad)
	}
}

// TestPlainLines checks that what drivers write is read without encoding/json.
func TestPlainLines(t *testing.T) {
	var lines reader
	for _, line := range []string{
		`{"event":"acked","handle":"p","n":1,"partition":0,"offset":5,"at":1798010178103186286}`,
		`{"event":"record","handle":"c","partition":0,"offset":5,"timestamp":7,"timestamp_type":"create","key":"aw==","value":null,"headers":[["naïve","MQ=="]],"at":9}`,
	} {
		if !lines.fact([]byte(line), new(Event)) {
			t.Errorf("refused: %s", line)
		}
	}
	line, err := appendCommand(nil, &Command{Op: OpSend, Handle: "p", Records: []Record{{Key: []byte("k"), Headers: []Header{{"h", nil}}}}})
	if err != nil || !lines.send(line, new(Command)) {
		t.Errorf("refused: %s (%v)", line, err)
	}
}
