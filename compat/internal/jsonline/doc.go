// Package jsonline writes and reads JSON lines without reflection, for those that the suite has millions of.
//
// append.go writes what encoding/json would write, byte for byte. Its callers put the names of
// fields between the values themselves.
//
// scan.go reads plain lines only: what a client driver usually writes. Anything else makes a
// Scanner odd, and its caller has encoding/json read the whole line. So what a line means, and
// which lines are mistakes, is said by encoding/json alone.
package jsonline
