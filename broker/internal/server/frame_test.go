package server

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/reuse"
)

// frameOf is readFrame where all are admitted.
func frameOf(r io.Reader, limit int32) ([]byte, error) {
	return readFrame(bufio.NewReaderSize(r, readBuffer), limit, func(int16, int) error { return nil }, func() {})
}

// TestReadFrameOfAnySize reads frames into memory that others have used, and that
// grows while they arrive.
func TestReadFrameOfAnySize(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	var kept, want [][]byte
	for _, n := range []int{8, 100, 8191, 8192, 8193, 1 << 20, 1<<20 + 1, 3<<20 + 7, 9 << 20} {
		for round := range 3 {
			body := make([]byte, n)
			random.Read(body)
			clear(body[:2]) // Produce: others are not as long
			stream := append(binary.BigEndian.AppendUint32(nil, uint32(n)), body...)
			frame, err := frameOf(iotest.HalfReader(bytes.NewReader(stream)), 10<<20)
			if err != nil || !bytes.Equal(frame, body) {
				t.Fatalf("frame of %d bytes: got %d, %v", n, len(frame), err)
			}
			if round < 2 {
				clear(frame)
				reuse.Put(frame)
				continue
			}
			kept, want = append(kept, frame), append(want, body)
		}
	}
	for i := range kept {
		if !bytes.Equal(kept[i], want[i]) {
			t.Errorf("frame of %d bytes was given out twice", len(want[i]))
		}
	}
}

// TestOnlyProduceIsLong: every other request takes much more memory once it is decoded.
func TestOnlyProduceIsLong(t *testing.T) {
	for _, c := range []struct {
		key, size int
		fits      bool
	}{{0, config.MaxOtherRequestBytes + 1, true}, {3, config.MaxOtherRequestBytes, true}, {3, config.MaxOtherRequestBytes + 1, false}, {99, config.MaxOtherRequestBytes + 1, false}} {
		stream := append(binary.BigEndian.AppendUint32(nil, uint32(c.size)), make([]byte, c.size)...)
		stream[5] = byte(c.key)
		in := bytes.NewReader(stream)
		if _, err := frameOf(in, 100<<20); (err == nil) != c.fits || !c.fits && (!errors.Is(err, errFrameSize) || in.Len() < c.size-readBuffer) {
			t.Errorf("API key %d, %d bytes: %v, %d bytes left", c.key, c.size, err, in.Len())
		}
	}
}
