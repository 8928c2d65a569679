package jsonline

import (
	"encoding/json"
	"math"
	"testing"
)

var texts = []string{"", "plain text", `"quoted"`, `back\slash`, "a<b>&c", "täxt ✓ 水位", "\u2028\u2029", "\r\n\t\x00\x1f\x7f", "\xff\xc3(", "😀"}

// FuzzText checks that any text is written as encoding/json writes it, and is read back as encoding/json reads it.
func FuzzText(f *testing.F) {
	for _, text := range texts {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		want, _ := json.Marshal(text)
		if got := AppendText(nil, text); string(got) != string(want) {
			t.Fatalf("%q is written as %s, not as %s", text, got, want)
		}
		var back string
		if err := json.Unmarshal(want, &back); err != nil {
			t.Fatal(err)
		}
		var s Scanner
		s.Reset(want)
		if got := s.Text(); !s.Done() || got != back {
			t.Fatalf("%s is read as %q, not as %q", want, got, back)
		}
	})
}

func TestBytes(t *testing.T) {
	for _, p := range [][]byte{nil, {}, {0}, {255, 254}, []byte("three"), make([]byte, 5000)} {
		want, _ := json.Marshal(p)
		got := AppendBytes(nil, p)
		if string(got) != string(want) {
			t.Errorf("%d bytes are written as %s, not as %s", len(p), got, want)
		}
		var s Scanner
		s.Reset(got)
		if back := s.Bytes(); !s.Done() || string(back) != string(p) || (back == nil) != (p == nil) {
			t.Errorf("%.80s is read as %v", got, back)
		}
	}
}

// TestInt checks that a number is read as encoding/json reads it, or refused.
func TestInt(t *testing.T) {
	for text, read := range map[string]bool{
		"0": true, "-7": true, " 12 ": true, "9223372036854775807": true, "-9223372036854775807": true, "1798010178103186286": true,
		"9223372036854775808": false, "10000000000000000000": false, "99999999999999999999": false, "123456789012345678901234567890": false,
		"01": false, "-": false, "- 1": false, "1.5": false, "1e3": false, "": false, "null": false, `"1"`: false, "1 2": false, "1\x00": false,
	} {
		var s Scanner
		s.Reset([]byte(text))
		got := s.Int()
		if s.Done() != read {
			t.Errorf("%q: read %v", text, !read)
		}
		var want int64
		if err := json.Unmarshal([]byte(text), &want); read && (err != nil || got != want) {
			t.Errorf("%q is read as %d, not as %d (%v)", text, got, want, err)
		}
	}
	var s Scanner
	s.Reset([]byte("2147483648"))
	if s.Int32(); s.Done() {
		t.Errorf("a number above %d was taken", math.MaxInt32)
	}
}

// TestWordsAreBounded checks that a line with ever new words takes no memory for ever.
func TestWordsAreBounded(t *testing.T) {
	var s Scanner
	for i := range 3 * mostWords {
		s.Reset(AppendInt([]byte(`"`), "w", int64(i)))
		s.rest = append(s.rest, '"')
		if s.Word(); !s.Done() || len(s.words) > mostWords {
			t.Fatalf("word %d: %d are remembered", i, len(s.words))
		}
	}
}
