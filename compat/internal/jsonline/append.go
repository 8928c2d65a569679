package jsonline

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
)

// plain are the bytes that stand for themselves in a JSON string.
var plain = func() (is [256]bool) {
	for c := ' '; c < 0x80; c++ {
		is[c] = c != '"' && c != '\\' && c != '<' && c != '>' && c != '&'
	}
	return is
}()

// AppendText appends s as a JSON string, as json.Marshal writes it.
func AppendText(b []byte, s string) []byte {
	for i := 0; i < len(s); i++ {
		if !plain[s[i]] {
			quoted, _ := json.Marshal(s) // a string has no errors
			return append(b, quoted...)
		}
	}
	b = append(b, '"')
	b = append(b, s...)
	return append(b, '"')
}

// AppendBytes appends p in base64, or null for nil.
func AppendBytes(b, p []byte) []byte {
	if p == nil {
		return append(b, "null"...)
	}
	b = append(b, '"')
	b = base64.StdEncoding.AppendEncode(b, p)
	return append(b, '"')
}

// OptionalText appends a field whose value is s, unless s is empty. name is all that stands before the value: `,"name":`.
func OptionalText(b []byte, name, s string) []byte {
	if s == "" {
		return b
	}
	return AppendText(append(b, name...), s)
}

// OptionalInt appends a field whose value is n, unless n is 0. name is as in OptionalText.
func OptionalInt(b []byte, name string, n int64) []byte {
	if n == 0 {
		return b
	}
	return AppendInt(b, name, n)
}

// AppendInt appends a field whose value is n. name is as in OptionalText.
func AppendInt(b []byte, name string, n int64) []byte {
	return strconv.AppendInt(append(b, name...), n, 10)
}
