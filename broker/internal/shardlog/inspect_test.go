package shardlog

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/vfs/vfstest"
)

// FuzzInspect overwrites bytes in a log's files. Inspect must say that something is damaged whenever
// Open does, and else find the entries that Open finds. Read returns none that was not stored.
func FuzzInspect(f *testing.F) {
	f.Add(uint8(9), uint32(0), []byte(nil))
	f.Add(uint8(0), uint32(0), []byte("x"))
	f.Add(uint8(0), uint32(frameAt(2)), []byte("x"))
	f.Add(uint8(1), uint32(4096-trailerLen), make([]byte, 64))
	f.Add(uint8(2), uint32(frameAt(1)), make([]byte, 600))
	f.Add(uint8(3), uint32(0), make([]byte, 1024))
	f.Add(uint8(4), uint32(0), make([]byte, 8192))
	f.Add(uint8(5), uint32(40), []byte("x"))
	f.Fuzz(func(t *testing.T, file uint8, off uint32, p []byte) {
		mem := vfstest.NewMem()
		o := testOptions(mem)
		o.Inline = true
		l := mustOpen(t, o)
		s := mustSnapshots(t, l)
		for i := uint64(1); i <= 15; i += 3 {
			store(t, l, entries(i, i+2, 1, 500)...)
			l.NoteCommitted(i)
		}
		if err := persist(s, 10, 1); err != nil {
			t.Fatal(err)
		}
		snapshot := s.snaps[0].path
		l.Close()
		names := []string{seg1, seg2, seg3, "commit", "stable"}
		path := snapshot
		if int(file) < len(names) {
			path = filepath.Join(testDir, names[file])
		}
		g, err := mem.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		g.WriteAt(p, int64(off%5000))

		i, err := Inspect(mem, testDir)
		if err != nil {
			t.Fatal(err)
		}
		faults, last := i.Faults, uint64(0)
		for _, s := range i.Segments {
			damaged, err := i.Read(s, 0, func(e *raft.Log) error { return sameEntry(e, entry(e.Index, 1, 500)) })
			if err != nil {
				t.Fatal(err)
			}
			faults, last = append(faults, damaged...), s.Last
		}
		damaged := false
		for _, f := range faults {
			damaged = damaged || !f.Harmless
		}
		l, err = Open(o)
		if err == nil {
			defer l.Close()
			_, err = NewSnapshotStore(l)
		}
		switch {
		case errors.Is(err, ErrDamaged) && !damaged:
			t.Fatalf("nothing is said to be damaged: %+v, but %v", faults, err)
		case err == nil && last != l.end():
			t.Fatalf("the log ends with entry %d, not %d: %+v", l.end(), last, faults)
		case err == nil && i.Committed != l.Committed():
			t.Fatalf("committed up to entry %d, not %d: %+v", l.Committed(), i.Committed, faults)
		case len(p) == 0 && (len(faults) > 0 || len(i.Snapshots) != 1 || last != 15):
			t.Fatalf("a sound log: %+v, %d snapshots, last entry %d", faults, len(i.Snapshots), last)
		}
	})
}
