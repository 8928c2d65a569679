package shard

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"lockstep/broker/internal/partition"
)

// TestJoinRuns says of each row of runs what it becomes when old records move, and when a topic is compacted.
func TestJoinRuns(t *testing.T) {
	const half, second = joinedBytes / 2, 1000
	type runs []partition.Stored
	run := func(from, to int64, size int, arrived int64) partition.Stored {
		return partition.Stored{From: from, To: to, Arrived: arrived, Batches: make([]byte, size)}
	}
	for _, x := range []struct {
		name            string
		runs            runs
		moved, compacts string // offsets, bytes and arrivals
	}{
		{"small neighbours", runs{run(0, 5, half, 1), run(5, 9, half, 2)}, "0-9:65536@2", ""},
		{"too large together", runs{run(0, 5, half, 1), run(5, 9, half+1, 2)}, "0-5:32768@1 5-9:32769@2", ""},
		{"a gap", runs{run(0, 5, 10, 1), run(6, 9, 10, 2)}, "0-5:10@1 6-9:10@2", ""},
		{"a minute between them", runs{run(0, 5, 10, 0), run(5, 9, 10, 60*second)}, "0-9:20@60000", ""},
		{"more than a minute", runs{run(0, 5, 10, 0), run(5, 9, 10, 60*second+1)}, "0-5:10@0 5-9:10@60001", ""},
		{"the clock goes back", runs{run(0, 5, 10, 61*second), run(5, 9, 10, 0)}, "0-5:10@61000 5-9:10@0", ""},
		{"one each forty seconds", runs{run(0, 1, 10, 0), run(1, 2, 10, 40*second), run(2, 3, 10, 80*second)},
			"0-2:20@40000 2-3:10@80000", "0-3:30@80000"},
		{"none, then a small one", runs{run(0, 5, 0, 9), run(5, 9, 10, 100*second)}, "0-9:10@100000", ""},
		{"a small one, then none", runs{run(0, 5, 10, 9), run(5, 9, 0, 100*second)}, "0-9:10@9", ""},
		{"none, then a large one", runs{run(0, 5, 0, 1), run(5, 9, joinedBytes+1, 2)}, "0-9:65537@2", "0-5:0@1 5-9:65537@2"},
		{"none twice", runs{run(0, 5, 0, 1), run(5, 9, 0, 2)}, "0-9:0@1", "0-9:0@2"},
	} {
		for _, compacts := range []bool{false, true} {
			j := joiner{compacts: compacts}
			for _, r := range x.runs {
				j.add(key, r)
			}
			var got []string
			for _, r := range j.all {
				got = append(got, fmt.Sprintf("%d-%d:%d@%d", r.From, r.To, len(r.Batches), r.Arrived))
			}
			want := x.moved
			if compacts && x.compacts != "" {
				want = x.compacts
			}
			if got := strings.Join(got, " "); got != want {
				t.Errorf("%s, compacts %v: %s, want %s", x.name, compacts, got, want)
			}
		}
	}
}

// TestJoinKeepsBytes joins runs of two partitions, some of which lie behind each other in memory. All bytes stay in their
// order, and the memory that the runs came in stays as it was.
func TestJoinKeepsBytes(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		log := make([]byte, 400_000)
		for i := range log {
			log[i] = byte(r.Uint32())
		}
		before, want := bytes.Clone(log), map[partition.Key][]byte{}
		j, k, offset := joiner{compacts: seed%2 == 0}, key, int64(0)
		for pos := 0; pos < len(log)-20_000; {
			if r.IntN(40) == 0 {
				k = []partition.Key{key, quietKey}[r.IntN(2)]
			}
			if r.IntN(5) == 0 {
				pos += r.IntN(100) // something else lies between
			}
			batches := log[pos:][:r.IntN(1+r.IntN(20_000))]
			j.add(k, partition.Stored{From: offset, To: offset + 1, Batches: batches})
			want[k], pos, offset = append(want[k], batches...), pos+len(batches), offset+1
		}
		got, next := map[partition.Key][]byte{}, int64(0)
		for _, x := range j.all {
			if x.From != next || len(x.Batches) > joinedBytes {
				t.Errorf("seed %d: offsets %d to %d follow %d, with %d bytes", seed, x.From, x.To, next, len(x.Batches))
			}
			got[x.Key], next = append(got[x.Key], x.Batches...), x.To
		}
		if next != offset || len(j.all) > int(offset)/2 || j.bytes != len(want[key])+len(want[quietKey]) {
			t.Errorf("seed %d: %d runs became %d up to offset %d, of %d bytes", seed, offset, len(j.all), next, j.bytes)
		}
		for _, k := range []partition.Key{key, quietKey} {
			if !slices.Equal(got[k], want[k]) {
				t.Errorf("seed %d: %s has other bytes", seed, k)
			}
		}
		if !bytes.Equal(log, before) {
			t.Fatalf("seed %d: joining has written to the memory of runs", seed)
		}
	}
}
