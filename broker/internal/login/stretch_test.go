package login

import (
	"bytes"
	"testing"
	"time"
)

// TestSlices: a password that is salted in slices gives the same, and the work rests.
func TestSlices(t *testing.T) {
	for _, m := range []Mechanism{SHA256, SHA512} {
		for _, iterations := range []int{1, 2, LeastIterations, MostIterations} {
			want, err := saltPassword(m, "pencil", []byte("salt"), iterations)
			if err != nil {
				t.Fatal(err)
			}
			rests := 0
			got := saltInSlices(m, "pencil", []byte("salt"), iterations, func(worked time.Duration) {
				if rests++; worked < slice {
					t.Errorf("it rests after %v", worked)
				}
			})
			if !bytes.Equal(got, want) || iterations == MostIterations && rests == 0 {
				t.Errorf("%s, %d iterations: %x after %d rests, want %x", m, iterations, got, rests, want)
			}
		}
	}
}

func BenchmarkSaltPassword(b *testing.B) {
	for _, m := range []Mechanism{SHA256, SHA512} {
		b.Run(string(m)+"/whole", func(b *testing.B) {
			for b.Loop() {
				_, _ = saltPassword(m, "pencil", []byte("salt"), LeastIterations)
			}
		})
		b.Run(string(m)+"/slices", func(b *testing.B) {
			for b.Loop() {
				saltInSlices(m, "pencil", []byte("salt"), LeastIterations, func(time.Duration) {})
			}
		})
	}
}
