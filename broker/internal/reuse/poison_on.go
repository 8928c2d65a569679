//go:build race || poison

package reuse

// poison overwrites what is given back at once, so that whoever still looks at it finds out. It
// does so in tests under the race detector, and in builds for it (-tags poison).
func poison(b []byte) {
	b = b[:cap(b)]
	b[0] = 0xdb
	for n := 1; n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}
