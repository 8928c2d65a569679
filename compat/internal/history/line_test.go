package history

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

// TestLines checks that events are written as encoding/json writes them: each field by itself, all
// together, and with odd text.
func TestLines(t *testing.T) {
	check := func(e *Event) {
		t.Helper()
		var want bytes.Buffer
		if err := json.NewEncoder(&want).Encode(e); err != nil {
			t.Fatal(err)
		}
		if got := append(e.appendLine(nil), '\n'); !bytes.Equal(got, want.Bytes()) {
			t.Errorf("written as\n%s, not as\n%s", got, want.Bytes())
		}
		sameRead(t, want.Bytes())
	}
	check(&Event{})
	check(&Event{Record: &Record{}, Batch: &RawBatch{}, State: &ReplicaState{}, Answer: &Answer{}, Counts: map[string]int64{}})
	var f filler
	for range 20 { // so that each field has each kind of value
		var all Event
		v := reflect.ValueOf(&all).Elem()
		for i := range v.NumField() {
			f.fill(t, v.Field(i))
			var one Event
			reflect.ValueOf(&one).Elem().Field(i).Set(v.Field(i))
			check(&one)
		}
		check(&all)
	}
}

// sameRead checks that a line is read as encoding/json reads it.
func sameRead(t *testing.T, line []byte) {
	t.Helper()
	var want, got Event
	bad := json.Unmarshal(line, &want)
	err := new(loader).event(line, &got)
	if (err == nil) != (bad == nil) || !reflect.DeepEqual(got, want) {
		t.Fatalf("%q is read as\n%+v (%v), not as\n%+v (%v)", line, got, err, want, bad)
	}
}

// FuzzLoad checks that any line is read as encoding/json reads it.
func FuzzLoad(f *testing.F) {
	for _, line := range []string{
		`{"at":1798010142533339580,"kind":"read","cell":"6.1/x","handle":"reader","node":2,"topic":"t","partition":1,"offset":1,"record":{"key":"","value":null,"headers":[{"name":"ä","value":"MQ=="}],"timestamp":-1,"partial":true},"timestamp_type":"create"}`,
		`{"at":1,"kind":"sent","n":3,"record":{"key":{"len":2000,"sha256":"` + strings.Repeat("0a", 32) + `","head":"00"},"value":"AA=="},"idempotent":true}`,
		`{"kind":"batch","batch":{"base_offset":1,"last_offset":2,"leader_epoch":3,"length":4,"attributes":5,"crc":4294967295,"computed":7,"body":"AA=="}}`,
		`{"kind":"batch","batch":{"attributes":32768,"crc":4294967296}}`, `{"record":{"key":"AA=="},"record":{}}`, `{"record":null,"batch":null}`,
		`{"record":{"key":{"len":1,"sha256":"00"}}}`, `{"kind":"probe","answer":{"code":1}}`, `{"at":1`, `{"idempotent":false}`,
	} {
		f.Add([]byte(line))
	}
	f.Fuzz(sameRead)
}

// TestPlainLines checks that the kinds of which there are millions are read without encoding/json.
func TestPlainLines(t *testing.T) {
	r := &Record{Key: Of(nil), Value: Of(make([]byte, 2000)), Headers: []Header{{"h", Text("v")}}, Timestamp: 7}
	for _, e := range []Event{
		{At: 1, Kind: Sent, Cell: "c", Handle: "h", N: 3, Topic: "t", Partition: 1, Record: r, Idempotent: true},
		{At: 1, Kind: Acked, Cell: "c", Handle: "h", N: 3, Topic: "t", Offset: -1},
		{At: 1, Kind: Read, Cell: "c", Handle: "h", Node: 1, Offset: 3, Topic: "t", Record: r, TimestampType: "create"},
		{At: 1, Kind: Batch, Cell: "c", Handle: "h", Node: 1, Topic: "t", Batch: &RawBatch{Body: Text("b"), CRC: 1 << 31}},
	} {
		if line := e.appendLine(nil); !new(loader).plain(line, new(Event)) {
			t.Errorf("refused: %s", line)
		}
	}
}

// filler gives every field another value that is not zero.
type filler int

func (f *filler) fill(t *testing.T, v reflect.Value) {
	*f++
	texts := []string{"text", "täxt ✓", "\"a\\b\"\r\n\t\x00\u007f", "a<b>&c\u2028", "\xff broken"}
	values := []Bytes{Of(nil), Of([]byte{}), Text("v"), Of([]byte{0, 255, 254}), Of(make([]byte, wholeUpTo+1))}
	switch p := v.Addr().Interface().(type) {
	case *Bytes:
		*p = values[int(*f)%len(values)]
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(texts[int(*f)%len(texts)])
	case reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(int64(*f) * (int64(*f)%2*2 - 1))
	case reflect.Uint32:
		v.SetUint(1<<32 - uint64(*f))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(t, v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			f.fill(t, v.Field(i))
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), int(*f)%4, 4))
		for i := range v.Len() {
			f.fill(t, v.Index(i))
		}
	case reflect.Map:
		v.Set(reflect.ValueOf(map[string]int64{"b": int64(*f), "a": -1, texts[int(*f)%len(texts)]: 0}))
	default:
		t.Fatalf("no value for a %s", v.Type())
	}
}

// TestBytesAreWritten pins the three forms of a value.
func TestBytesAreWritten(t *testing.T) {
	long := "{\"len\":1025,\"sha256\":\"c55b90509b8cb9bac53fbdddfc93d4e572685c509f1218423c43a5d6013bbd48\",\"head\":\"0000000000000000000000000000000000000000000000000000000000000000\"}"
	for want, value := range map[string]Bytes{"null": Of(nil), `""`: Of([]byte{}), `"AP8="`: Of([]byte{0, 255}), long: Of(make([]byte, wholeUpTo+1))} {
		if got, err := json.Marshal(value); err != nil || string(got) != want {
			t.Errorf("written as %s (%v), not as %s", got, err, want)
		}
	}
}

func BenchmarkAppend(b *testing.B) {
	log, err := Create(b.TempDir()+"/history.jsonl", nil)
	if err != nil {
		b.Fatal(err)
	}
	value := Text("0123456789abcdef line 000123 leader epoch quorum replica offset leader epoch quorum replica offset leader")
	r := &Record{Key: Text("key-000123"), Value: value, Headers: []Header{{"h1", Text("v")}, {"h2", Of(nil)}}, Timestamp: 1798010142533}
	c := log.Cell("5.3/franz-go")
	for i := range b.N {
		c.Append(Event{At: 1798010142533339580, Kind: Read, Handle: "reader", Topic: "compat-5-3-franz-go-bb878a", Offset: int64(i), Record: r, TimestampType: "create"})
		if i%100_000 == 0 {
			c.Drop()
		}
	}
	if err := log.Close(); err != nil {
		b.Fatal(err)
	}
}
