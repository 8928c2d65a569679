package shardlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/vfs/vfstest"
)

func mustSnapshots(t testing.TB, l *Log) *SnapshotStore {
	t.Helper()
	s, err := NewSnapshotStore(l)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

var testServers = raft.Configuration{Servers: []raft.Server{{ID: "1", Address: "1"}, {ID: "2", Address: "2"}}}

func snapState(index uint64) []byte {
	return bytes.Repeat([]byte(fmt.Sprintf("state at %d;", index)), int(index)*3000/20)
}

// persist writes a snapshot as a state machine does.
func persist(s *SnapshotStore, index, term uint64) error {
	k, err := s.Create(1, index, term, testServers, 1, nil)
	if err != nil {
		return err
	}
	for part := range bytes.SplitAfterSeq(snapState(index), []byte(";")) {
		if _, err := k.Write(part); err != nil {
			return errors.Join(err, k.Cancel())
		}
	}
	return k.Close()
}

func readState(s *SnapshotStore, id string) ([]byte, error) {
	_, rc, err := s.Open(id)
	if err != nil {
		return nil, err
	}
	defer rc.Close()
	r, err := StateReader(rc)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// send does to a follower what Raft does with the leader's newest snapshot.
func send(from, to *SnapshotStore) error {
	list, err := from.List()
	if err != nil || len(list) == 0 {
		return fmt.Errorf("no snapshot: %v", err)
	}
	meta, rc, err := from.Open(list[0].ID)
	if err != nil {
		return err
	}
	defer rc.Close()
	k, err := to.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	n, err := io.CopyBuffer(struct{ io.Writer }{k}, struct{ io.Reader }{rc}, make([]byte, 1000))
	if err != nil {
		return errors.Join(err, k.Cancel())
	}
	if n != meta.Size {
		return errors.Join(fmt.Errorf("stream of %d bytes, size is %d", n, meta.Size), k.Cancel())
	}
	return k.Close()
}

func wantSnapshots(t *testing.T, s *SnapshotStore, indexes ...uint64) {
	t.Helper()
	list, err := s.List()
	if err != nil {
		t.Fatal(err)
	}
	var got []uint64
	for _, m := range list {
		got = append(got, m.Index)
		state, err := readState(s, m.ID)
		if err != nil || !bytes.Equal(state, snapState(m.Index)) {
			t.Fatalf("snapshot %s: %d bytes, %v", m.ID, len(state), err)
		}
		if m.Term != 1 || m.ConfigurationIndex != 1 || len(m.Configuration.Servers) != 2 {
			t.Fatalf("snapshot %s: %+v", m.ID, m)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(indexes) {
		t.Fatalf("snapshots of %v, want %v", got, indexes)
	}
}

func TestSnapshotsAreKept(t *testing.T) {
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	store(t, l, entries(1, 40, 1, 300)...)
	s := mustSnapshots(t, l)
	wantSnapshots(t, s)
	for i, want := range [][]uint64{{10}, {20, 10}, {30, 20}, {30, 30}} {
		if err := persist(s, []uint64{10, 20, 30, 30}[i], 1); err != nil {
			t.Fatal(err)
		}
		wantSnapshots(t, s, want...)
		if c := l.Committed(); c != want[0] {
			t.Fatalf("committed is %d after a snapshot of %d", c, want[0])
		}
		l = reopen(t, l)
		s = mustSnapshots(t, l)
		wantSnapshots(t, s, want...)
	}
	k, err := s.Create(1, 40, 1, testServers, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	k.Write([]byte("half"))
	if err := k.Cancel(); err != nil {
		t.Fatal(err)
	}
	wantSnapshots(t, s, 30, 30)
	if names, _ := l.fs.ReadDir(s.dir); len(names) != 2 {
		t.Fatalf("files %v", names)
	}
}

// TestOvertakenSnapshot: Raft takes what was stored last for its last entry.
func TestOvertakenSnapshot(t *testing.T) {
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	store(t, l, entries(1, 40, 1, 300)...)
	s := mustSnapshots(t, l)
	k, err := s.Create(1, 10, 1, testServers, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	k.Write(snapState(10))
	if err := persist(s, 20, 1); err != nil {
		t.Fatal(err)
	}
	if err := k.Close(); err == nil {
		t.Error("an older snapshot was stored after a newer one")
	}
	wantSnapshots(t, s, 20)
}

func TestDamagedSnapshots(t *testing.T) {
	for _, c := range []struct {
		name string
		off  int64 // from the end if negative
	}{{"meta", 20}, {"magic", 5}, {"trailer", -3}, {"state", -500}} {
		t.Run(c.name, func(t *testing.T) {
			l := mustOpen(t, testOptions(vfstest.NewMem()))
			store(t, l, entries(1, 40, 1, 300)...)
			s := mustSnapshots(t, l)
			if err := errors.Join(persist(s, 10, 1), persist(s, 20, 1)); err != nil {
				t.Fatal(err)
			}
			path := s.snaps[0].path
			if c.off < 0 {
				p, _ := vfstest.ReadFile(l.fs, path)
				c.off += int64(len(p))
			}
			flip(t, l.fs, strings.TrimPrefix(path, testDir+"/"), c.off)
			s = mustSnapshots(t, l)
			list, _ := s.List()
			if len(list) != 1 {
				t.Fatalf("%d snapshots, want the first", len(list))
			}
			if _, err := readState(s, list[0].ID); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestSnapshotCrash(t *testing.T) {
	crashed := 0
	defer func() {
		if t.Logf("%d crash points", crashed); crashed < most(100) {
			t.Error("the test does not test")
		}
	}()
	for seed := range most(300) {
		rng := rand.New(rand.NewPCG(uint64(seed), 7))
		mem := vfstest.NewMem()
		budget := -1
		o := testOptions(vfstest.Faulty(mem, func(op vfstest.Op) vfstest.Fault {
			if budget == 0 {
				return vfstest.Fault{Err: errPowerLoss, Written: rng.IntN(op.Len + 1)}
			}
			budget = max(budget-1, -1)
			return vfstest.Fault{}
		}))
		o.Inline = true
		l := mustOpen(t, o)
		store(t, l, entries(1, 40, 1, 300)...)
		s := mustSnapshots(t, l)
		if err := persist(s, 10, 1); err != nil {
			t.Fatal(err)
		}
		budget = rng.IntN(12)
		newest := uint64(10)
		for i := uint64(11); i < 14; i++ {
			if persist(s, i, 1) == nil {
				newest = i
			}
		}
		if budget == 0 {
			crashed++
		}
		budget = -1
		l.Close()
		if seed%2 == 0 { // a process in between has seen the newest
			mem = mem.Kill()
			l = mustOpen(t, testOptions(mem))
			list, _ := mustSnapshots(t, l).List()
			newest = list[0].Index
			l.Close()
		}
		l, err := Open(testOptions(mem.Crash(rng)))
		if err != nil {
			t.Fatal(err)
		}
		s = mustSnapshots(t, l)
		list, _ := s.List()
		if len(list) == 0 || list[0].Index < newest {
			t.Fatalf("seed %d: snapshot of %d is lost", seed, newest)
		}
		state, err := readState(s, list[0].ID)
		if err != nil || !bytes.Equal(state, snapState(list[0].Index)) {
			t.Fatalf("seed %d: %v", seed, err)
		}
		l.Close()
	}
}

// TestSnapshotSyncsTheLog: without Options.Sync too, a power loss leaves no snapshot
// of entries that are lost.
func TestSnapshotSyncsTheLog(t *testing.T) {
	for seed := range 50 {
		rng := rand.New(rand.NewPCG(uint64(seed), 7))
		mem := vfstest.NewMem()
		o := testOptions(mem)
		o.Sync = false
		l := mustOpen(t, o)
		s := mustSnapshots(t, l)
		for i := uint64(1); i <= 40; i++ {
			store(t, l, entry(i, 1, 300))
			if i%20 != 0 {
				continue
			}
			if err := errors.Join(persist(s, i, 1), s.DropBefore(i-5)); err != nil {
				t.Fatal(err)
			}
		}
		next := mem.Crash(rng)
		l.Close()
		l = mustOpen(t, testOptions(next))
		if newest := mustSnapshots(t, l).Newest(); newest != 40 || l.end() < newest {
			t.Fatalf("seed %d: the snapshot is of entry %d, the log ends with %d", seed, newest, l.end())
		}
		l.Close()
	}
}

func TestSnapshotMissing(t *testing.T) {
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	store(t, l, entries(1, 40, 1, 300)...)
	l.sealer.wait()
	if err := l.DropBefore(30); err != nil {
		t.Fatal(err)
	}
	if _, err := NewSnapshotStore(l); !errors.Is(err, ErrDamaged) {
		t.Fatalf("got %v", err)
	}
}

// TestSnapshotBeyondTheLog: a snapshot is stored when the log is durable up to there. If
// the log ends earlier it is damaged, though nothing in it tells.
func TestSnapshotBeyondTheLog(t *testing.T) {
	mem := vfstest.NewMem()
	o := testOptions(mem)
	o.SyncLater = true
	l := mustOpen(t, o)
	s := mustSnapshots(t, l)
	store(t, l, entries(1, 50, 1, 300)...)
	l.NoteCommitted(50) // which is durable later, and that is not noted
	if err := persist(s, 50, 1); err != nil {
		t.Fatal(err)
	}
	path, end := l.active.path, l.active.end
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := mem.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("rot"), end-100); err != nil {
		t.Fatal(err)
	}
	l = mustOpen(t, testOptions(mem))
	if _, err := NewSnapshotStore(l); !errors.Is(err, ErrDamaged) {
		t.Fatalf("the log ends with entry %d, the snapshot is of 50: %v", l.end(), err)
	}
}

func TestStateReader(t *testing.T) {
	head := (&streamHeader{state: 5}).encode()
	for _, c := range []struct {
		name, in, out string
		err           error
	}{
		{"bare", "hello", "hello", nil},
		{"empty", "", "", nil},
		{"long", strings.Repeat("x", 1000), strings.Repeat("x", 1000), nil},
		{"stream", string(head) + "helloparts", "hello", nil},
		{"cut", string(head) + "hell", "hell", io.ErrUnexpectedEOF},
		{"cut in the header", string(head[:40]), "", io.ErrUnexpectedEOF},
	} {
		var got []byte
		r, err := StateReader(strings.NewReader(c.in))
		if err == nil {
			got, err = io.ReadAll(r)
		}
		if string(got) != c.out || !errors.Is(err, c.err) {
			t.Errorf("%s: %q, %v", c.name, got, err)
		}
	}
	head[20]++
	if _, err := StateReader(bytes.NewReader(head)); err == nil {
		t.Error("read a damaged header")
	}
}
