package shardlog

import (
	"context"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/vfs/vfstest"
)

// TestLost: with Mends a log opens though a whole file cannot be read, as long as others tell what it held. After Mend it is as before.
func TestLost(t *testing.T) {
	both := func(first, second func(*testing.T, *vfstest.Mem)) func(*testing.T, *vfstest.Mem) {
		return func(t *testing.T, fsys *vfstest.Mem) { first(t, fsys); second(t, fsys) }
	}
	for _, c := range []struct {
		name  string
		do    func(*testing.T, *vfstest.Mem)
		first uint64 // entry that is lost; 0: Open must fail
	}{
		{"the first header", flips(seg1, 20), 1},
		{"a header", flips(seg2, 20), 7},
		{"a trailer and data", both(flips(seg2, 4096-trailerLen), flips(seg2, frameAt(4)+100)), 7},
		{"a trailer and the last data", both(flips(seg2, 4096-trailerLen), flips(seg2, frameAt(5)+100)), 7},
		{"a file", removes(seg2), 7},
		{"two headers", both(flips(seg1, 20), flips(seg2, 20)), 0},
		{"the last header", flips(seg3, 20), 0},
		{"a header, and the end before it", both(both(flips(seg1, 4096-trailerLen), flips(seg1, frameAt(5)+100)), flips(seg2, 20)), 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			fsys := vfstest.NewMem()
			o := testOptions(fsys)
			l := mustOpen(t, o)
			for i := uint64(1); i <= 15; i++ {
				store(t, l, entry(i, 1+i/5, 500))
			}
			l.NoteCommitted(15)
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			c.do(t, fsys)
			if _, err := Open(o); !errors.Is(err, ErrDamaged) {
				t.Fatalf("without Mends: %v", err)
			}
			o.Mends = true
			l, err := Open(o)
			if c.first == 0 {
				if !errors.Is(err, ErrDamaged) {
					t.Fatalf("got %v", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			wantBounds(t, l, 1, 15)
			var lost *EntryError
			if err := l.Lost(); !errors.As(err, &lost) || lost.Index != c.first {
				t.Fatalf("lost: %v", err)
			}
			if err := l.Replay(1, 15, func(*raft.Log) error { return nil }); !errors.Is(err, ErrDamaged) {
				t.Errorf("Replay: %v", err)
			}
			wantEntry(t, l, entry(15, 4, 500))
			given, err := l.Mend(context.Background(), c.first, func(index uint64, fits func(*raft.Log, bool) bool, e *raft.Log) error {
				if *e = *entry(index, 1+index/5, 500); fits(e, false) {
					t.Errorf("entry %d is taken though it may not be committed", index)
				}
				return nil
			})
			if err != nil || given != 6 || l.Lost() != nil {
				t.Fatalf("%d entries, %v, lost: %v", given, err, l.Lost())
			}
			store(t, l, entry(16, 5, 500))
			l.Close()
			o.Mends = false
			l = mustOpen(t, o)
			defer l.Close()
			for i := uint64(1); i <= 15; i++ {
				wantEntry(t, l, entry(i, 1+i/5, 500))
			}
			if err := verifyAll(l); err != nil {
				t.Error(err)
			}
			if u := l.Usage(); u.EntryBytes != 16*568 {
				t.Errorf("%+v", u)
			}
		})
	}
}

// TestLostNeighbours: two files are missing beside each other. Their entries may not fit into one, so Mend could not bring them back.
func TestLostNeighbours(t *testing.T) {
	fsys := vfstest.NewMem()
	o := testOptions(fsys)
	l := mustOpen(t, o)
	for i := uint64(1); i <= 22; i++ {
		store(t, l, entry(i, 1, 500))
	}
	segs := l.Segments()
	if err := l.Close(); err != nil || len(segs) != 4 {
		t.Fatalf("%d segments, %v", len(segs), err)
	}
	removes(seg2, seg3)(t, fsys)
	o.Mends = true
	if _, err := Open(o); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

// TestLostLarge: the file that is missing was larger than its neighbours, for an entry that needed that.
func TestLostLarge(t *testing.T) {
	fsys := vfstest.NewMem()
	o := testOptions(fsys)
	l := mustOpen(t, o)
	sizes := []int{500, 500, 20_000, 500, 500}
	for i, size := range sizes {
		store(t, l, entry(uint64(i+1), 1, size))
	}
	l.NoteCommitted(5)
	segs := l.Segments()
	if err := l.Close(); err != nil || len(segs) != 3 || segs[1].First != 3 {
		t.Fatalf("%+v, %v", segs, err)
	}
	removes("0000000001-00000000000000000003.seg")(t, fsys)
	o.Mends = true
	l = mustOpen(t, o)
	defer l.Close()
	if _, err := l.Mend(context.Background(), 3, func(index uint64, _ func(*raft.Log, bool) bool, e *raft.Log) error {
		*e = *entry(index, 1, sizes[index-1])
		return nil
	}); err != nil || l.Lost() != nil {
		t.Fatalf("%v, lost: %v", err, l.Lost())
	}
	if err := verifyAll(l); err != nil {
		t.Error(err)
	}
}
