package transaction

import (
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestRenew has InitProducerId's cases (KIP-360).
func TestRenew(t *testing.T) {
	known := &Transaction{NextProducerID: none, ProducerID: 7, Epoch: 3, LastProducerID: 7, LastEpoch: 2, Number: 5}
	for name, test := range map[string]struct {
		t     *Transaction
		had   Producer
		want  Producer
		fails error
	}{
		"a new id":                       {nil, unknown, Producer{100, 0}, nil},
		"a new id, whose producer hopes": {nil, Producer{7, 3}, Producer{100, 0}, nil},
		"a new producer":                 {known, unknown, Producer{7, 4}, nil},
		"the present one":                {known, Producer{7, 3}, Producer{7, 4}, nil},
		"the answer was lost":            {known, Producer{7, 2}, Producer{7, 3}, nil},
		"an earlier one":                 {known, Producer{7, 1}, unknown, kerr.ProducerFenced},
		"another id":                     {known, Producer{8, 3}, unknown, kerr.ProducerFenced},
		"no epochs left":                 {&Transaction{ProducerID: 7, Epoch: lastEpoch, LastEpoch: none}, Producer{7, lastEpoch}, Producer{100, 0}, nil},
		"none left, and the answer was lost": {&Transaction{ProducerID: 100, LastProducerID: 7, LastEpoch: lastEpoch},
			Producer{7, lastEpoch}, Producer{100, 0}, nil},
	} {
		next, err := renew(test.t, test.had, 1000, 100, 0)
		if !errors.Is(err, test.fails) || (err == nil) != (test.fails == nil) || err == nil && next.producer() != test.want {
			t.Errorf("%s: %+v, %v", name, next, err)
		}
	}
}

// TestAddNamesEachOnce: what a producer names again, in the same request or a later one, takes part once and keeps its place.
func TestAddNamesEachOnce(t *testing.T) {
	for _, n := range []int{1, 3, 1000} {
		all := manyParts(2 * n)
		first := (&Transaction{}).add(slices.Concat(all[:n], all[:n]), []string{"g", "g"}, 1)
		second := first.add(all[n/2:], []string{"h", "g"}, 2)
		if !slices.Equal(first.Parts, all[:n]) || !slices.Equal(second.Parts, all) || !slices.Equal(second.Groups, []string{"g", "h"}) {
			t.Errorf("%d partitions and then %d: %d and %d take part, and the groups %q", n, 2*n, len(first.Parts), len(second.Parts), second.Groups)
		}
		if second.add(all, []string{"g"}, 3) != second {
			t.Errorf("%d partitions that take part already change the transaction", 2*n)
		}
	}
}

// BenchmarkAdd names the partitions of a transaction, and asks whether they take part. The coordinator holds its lock meanwhile.
func BenchmarkAdd(b *testing.B) {
	for _, n := range []int{1, 10, 1000, 30_000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			parts := manyParts(n)
			for b.Loop() {
				(&Transaction{}).add(parts, nil, 1).add(parts, nil, 2)
			}
		})
	}
}

func manyParts(n int) []Part {
	parts := make([]Part, n)
	for i := range parts {
		parts[i].Key.Partition = int32(i)
	}
	return parts
}
