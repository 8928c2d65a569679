package jsonline

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"math"
)

// Scanner reads a line from its beginning to its end:
//
//	s.Reset(line)
//	s.Open('{')
//	for s.More('}') {
//		switch string(s.Name()) {
//		case "n":
//			n = s.Int()
//		default:
//			s.Refuse()
//		}
//	}
//	if !s.Done() { … }
//
// What it returned of a line that it refused means nothing. The zero value is ready.
type Scanner struct {
	rest  []byte
	odd   bool
	fresh bool // nothing has been read since the last Open
	words map[string]string
}

// mostWords bounds how many words a Scanner remembers.
const mostWords = 1000

// Read reads up to a line's end, with it, into buf. It returns buf, which has more room where that was needed.
func Read(r *bufio.Reader, buf []byte) ([]byte, error) {
	buf = buf[:0]
	for {
		part, err := r.ReadSlice('\n')
		buf = append(buf, part...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			return buf, err
		}
	}
}

// Reset begins a new line.
func (s *Scanner) Reset(line []byte) { s.rest, s.odd, s.fresh = line, false, false }

// Refuse leaves the line to encoding/json.
func (s *Scanner) Refuse() { s.rest, s.odd = nil, true }

// Done tells whether the line was read to its end, and nothing was refused.
func (s *Scanner) Done() bool {
	s.next()
	return len(s.rest) == 0 && !s.odd
}

// Open reads the bracket that begins an object or an array.
func (s *Scanner) Open(bracket byte) {
	s.take(bracket)
	s.fresh = true
}

// More tells whether another field or element follows. If none does, it reads the closing bracket.
func (s *Scanner) More(bracket byte) bool {
	first := s.fresh
	s.fresh = false
	if s.next() == bracket {
		s.take(bracket)
		return false
	}
	if !first {
		s.take(',')
	}
	return !s.odd
}

// Name reads a field's name and the colon. The name is part of the line.
func (s *Scanner) Name() []byte {
	name, whole := s.quoted()
	if !whole {
		s.Refuse()
	}
	s.take(':')
	return name
}

// Opens tells whether a bracket comes next.
func (s *Scanner) Opens(bracket byte) bool { return s.next() == bracket }

// Flat reads an object without others in it, and returns it as it is written.
func (s *Scanner) Flat() []byte {
	opens := s.next() == '{'
	end := bytes.IndexByte(s.rest, '}') + 1
	if !opens || end == 0 {
		s.Refuse()
		return nil
	}
	object := s.rest[:end]
	s.rest = s.rest[end:]
	return object
}

// Null reads null, if that comes next.
func (s *Scanner) Null() bool {
	if s.next() != 'n' || !bytes.HasPrefix(s.rest, []byte("null")) {
		return false
	}
	s.rest = s.rest[len("null"):]
	return true
}

// Int reads a whole number.
func (s *Scanner) Int() int64 {
	sign := int64(1)
	if s.next() == '-' {
		sign = -1
		s.take('-')
	}
	var n int64
	i := 0
	for ; i < len(s.rest) && '0' <= s.rest[i] && s.rest[i] <= '9'; i++ {
		n = n*10 + int64(s.rest[i]-'0')
	}
	// 19 digits that do not fit come out negative. 01 is no number in JSON. 1.5 and 1e3 are refused at what follows the 1.
	if i == 0 || i > 19 || n < 0 || i > 1 && s.rest[0] == '0' {
		s.Refuse()
		return 0
	}
	s.rest = s.rest[i:]
	return sign * n
}

// Int32 reads a whole number that fits.
func (s *Scanner) Int32() int32 {
	n := s.Int()
	if n < math.MinInt32 || n > math.MaxInt32 {
		s.Refuse()
		return 0
	}
	return int32(n)
}

// True reads true.
func (s *Scanner) True() bool {
	if s.next() != 't' || !bytes.HasPrefix(s.rest, []byte("true")) {
		s.Refuse()
		return false
	}
	s.rest = s.rest[len("true"):]
	return true
}

// Text reads a string.
func (s *Scanner) Text() string {
	text, whole := s.quoted()
	if whole {
		return string(text)
	}
	var out string
	if json.Unmarshal(text, &out) != nil {
		s.Refuse()
	}
	return out
}

// Word reads a string of which there are few different ones. Each takes memory once.
func (s *Scanner) Word() string {
	text, whole := s.quoted()
	if !whole {
		s.Refuse()
		return ""
	}
	word, known := s.words[string(text)]
	if !known {
		word = string(text)
		if s.words == nil || len(s.words) == mostWords {
			s.words = map[string]string{}
		}
		s.words[word] = word
	}
	return word
}

// Bytes reads base64, or null as nil.
func (s *Scanner) Bytes() []byte {
	if s.Null() {
		return nil
	}
	s.take('"')
	end := bytes.IndexByte(s.rest, '"')
	if end < 0 {
		s.Refuse()
		return nil
	}
	text := s.rest[:end]
	s.rest = s.rest[end+1:]
	out := make([]byte, base64.StdEncoding.DecodedLen(len(text)))
	n, err := base64.StdEncoding.Decode(out, text)
	// The decoder passes over line ends, which JSON does not allow there.
	if err != nil || bytes.IndexByte(text, '\n') >= 0 || bytes.IndexByte(text, '\r') >= 0 {
		s.Refuse()
		return nil
	}
	return out[:n]
}

// quoted reads a string. A whole one stands for itself. Any other is returned as it is written, with its quotes.
func (s *Scanner) quoted() (text []byte, whole bool) {
	if s.next() != '"' {
		s.Refuse()
		return nil, false
	}
	whole = true
	for i := 1; i < len(s.rest); i++ {
		switch c := s.rest[i]; {
		case c == '"':
			text, s.rest = s.rest[:i+1], s.rest[i+1:]
			if whole {
				text = text[1:i]
			}
			return text, whole
		case c == '\\':
			whole = false
			i++
		case !plain[c]:
			whole = false
		}
	}
	s.Refuse()
	return nil, false
}

// next passes over spaces and returns the byte that follows; 0: none does.
func (s *Scanner) next() byte {
	for i, c := range s.rest {
		if c != ' ' && c != '\t' && c != '\r' && c != '\n' {
			s.rest = s.rest[i:]
			return c
		}
	}
	s.rest = nil
	return 0
}

// take reads a byte that must come next.
func (s *Scanner) take(c byte) {
	if s.next() != c {
		s.Refuse()
		return
	}
	s.rest = s.rest[1:]
}
