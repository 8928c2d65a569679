package shardlog

import (
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"lockstep/broker/internal/vfs"
	"lockstep/broker/internal/vfs/vfstest"
)

// TestInstallCrash interrupts an install at each of its file operations, by a
// power loss and by a kill. Afterwards there is either all of the old or all of
// the new.
func TestInstallCrash(t *testing.T) {
	points := 0
	for _, diverged := range []bool{false, true} {
		done := false
		for at := 0; !done; at++ {
			for seed := range most(4) {
				done = installCrash(t, diverged, at, seed)
				points++
			}
		}
	}
	if t.Logf("%d crash points", points); points < 100 {
		t.Error("the test does not test")
	}
}

func installCrash(t *testing.T, diverged bool, at, seed int) (completed bool) {
	t.Helper()
	from := leaderLog(t, 40)
	defer from.log.Close()
	rng := rand.New(rand.NewPCG(uint64(seed), uint64(at)))
	mem := vfstest.NewMem()
	budget := -1
	o := testOptions(vfstest.Faulty(mem, func(op vfstest.Op) vfstest.Fault {
		if budget == 0 {
			return vfstest.Fault{Err: errPowerLoss, Written: rng.IntN(op.Len + 1)}
		}
		budget = max(budget-1, -1)
		return vfstest.Fault{}
	}))
	o.Rand, o.Inline = newSeeded(3), true
	l := mustOpen(t, o)
	oldTerm := uint64(1)
	if diverged {
		oldTerm = 2
	}
	old := entries(1, 80, oldTerm, 200)
	if !diverged {
		old = old[:50]
	}
	store(t, l, old...)
	to := mustSnapshots(t, l)
	budget = at
	err := send(from, to)
	completed = budget != 0
	if completed && err != nil {
		t.Fatal(err)
	}
	budget = -1
	l.Close()
	next := mem
	if seed%2 == 0 {
		next = mem.Kill()
	} else {
		next = mem.Crash(rng)
	}
	l, oerr := Open(testOptions(next))
	if oerr != nil {
		t.Fatalf("crash at %d, seed %d: %v", at, seed, oerr)
	}
	defer l.Close()
	s := mustSnapshots(t, l)
	first, _ := l.FirstIndex()
	last, _ := l.LastIndex()
	list, _ := s.List()
	switch {
	case first == 31 && last == 70 && len(list) == 1:
		for i := first; i <= last; i++ {
			wantEntry(t, l, entry(i, 1, 300))
		}
		wantSnapshots(t, s, 70)
	case err != nil && first == 1 && last == old[len(old)-1].Index && len(list) == 0:
		for _, e := range old {
			wantEntry(t, l, e)
		}
	default:
		t.Fatalf("crash at %d, seed %d: log is %d to %d with %d snapshots, error was %v", at, seed, first, last, len(list), err)
	}
	store(t, l, entry(last+1, 5, 10))
	l.Close()
	// What was found once stays found, though the power fails now.
	l, oerr = Open(testOptions(next.Crash(rng)))
	if oerr != nil {
		t.Fatalf("crash at %d, seed %d, second time: %v", at, seed, oerr)
	}
	defer l.Close()
	wantBounds(t, l, first, last+1)
	if again, _ := mustSnapshots(t, l).List(); len(again) != len(list) {
		t.Fatalf("crash at %d, seed %d, second time: %d snapshots, were %d", at, seed, len(again), len(list))
	}
	return completed
}

// TestInstallWithOneFault: a disk that fails once, and is sound afterwards, leaves the
// old log or the new one too.
func TestInstallWithOneFault(t *testing.T) {
	from := leaderLog(t, 40)
	for at := 1; ; at++ {
		mem := vfstest.NewMem()
		var left atomic.Int64 // operations until one fails; the log has goroutines of its own
		var failed vfstest.Op
		l := mustOpen(t, testOptions(vfstest.Faulty(mem, func(op vfstest.Op) vfstest.Fault {
			if left.Add(-1) == 0 {
				failed = op
				return vfstest.Fault{Err: errors.New("a bad sector")}
			}
			return vfstest.Fault{}
		})))
		store(t, l, entries(1, 20, 1, 300)...)
		l.sealer.wait()
		to := mustSnapshots(t, l)
		left.Store(int64(at))
		err := send(from, to)
		done := left.Swap(0) > 0
		l.Close()
		if done {
			return
		}
		l, oerr := Open(testOptions(mem.Kill()))
		if oerr != nil {
			t.Fatalf("%s of %s failed (%v); then: %v", failed.Kind, failed.Name, err, oerr)
		}
		mustSnapshots(t, l)
		if first, last := l.beginning(), l.end(); (first != 1 || last != 20) && last != 70 {
			t.Errorf("%s of %s failed: the log is %d to %d", failed.Kind, failed.Name, first, last)
		}
		l.Close()
	}
}

// TestSameSnapshotTorn: the leader sends a snapshot again, since the answer was lost,
// and the power fails while the second copy is written.
func TestSameSnapshotTorn(t *testing.T) {
	from := leaderLog(t, 40)
	for seed := range 60 {
		mem := vfstest.NewMem()
		again, off := false, false
		l := mustOpen(t, testOptions(vfstest.Faulty(mem, func(op vfstest.Op) vfstest.Fault {
			if off = off || again && op.Kind == vfstest.KindSync && strings.HasSuffix(op.Name, snapSuffix+vfs.TempSuffix); off {
				return vfstest.Fault{Err: errPowerLoss}
			}
			return vfstest.Fault{}
		})))
		to := mustSnapshots(t, l)
		if err := send(from, to); err != nil {
			t.Fatal(err)
		}
		again = true
		if err := send(from, to); err == nil {
			t.Fatal("the power did not fail")
		}
		next := mem.Crash(rand.New(rand.NewPCG(uint64(seed), 9)))
		l.Close()
		l = mustOpen(t, testOptions(next))
		wantSnapshots(t, mustSnapshots(t, l), 70)
		l.Close()
	}
}

// TestInstallNumbersAreNotReused: an install is completed at open by the numbers of its
// segments. Those of an earlier one that are gone must not be given to the next, which
// is not complete when the process is killed.
func TestInstallNumbersAreNotReused(t *testing.T) {
	from := leaderLog(t, 20)
	mem := vfstest.NewMem()
	l := mustOpen(t, testOptions(mem))
	to := mustSnapshots(t, l)
	store(t, l, entries(1, 80, 1, 300)...)
	l.sealer.wait()
	if err := errors.Join(persist(to, 60, 1), to.DropBefore(60), send(from, to)); err != nil {
		t.Fatal(err)
	}
	wantBounds(t, l, 11, 80)
	if err := l.DeleteRange(71, 80); err != nil { // the install's last segments
		t.Fatal(err)
	}
	l = reopen(t, l)
	to = mustSnapshots(t, l)
	wantBounds(t, l, 11, 70)

	if err := persist(from, 85, 1); err != nil {
		t.Fatal(err)
	}
	meta, rc, err := from.Open(from.snaps[0].meta.ID)
	if err != nil {
		t.Fatal(err)
	}
	defer rc.Close()
	sink, err := to.Create(1, meta.Index, meta.Term, testServers, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyN(sink, rc, meta.Size-10); err != nil {
		t.Fatal(err)
	}
	l = mustOpen(t, testOptions(mem.Kill()))
	wantBounds(t, l, 11, 70)
}
