package shardlog

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/vfs/vfstest"
)

// model is what the log must hold. It is driven by random operations, crashes
// in the middle of them included, and compared with the log after each.
type model struct {
	t      *testing.T
	rng    *rand.Rand
	mem    *vfstest.Mem
	log    *Log
	sync   bool
	later  bool // SyncLater
	budget int  // file operations until the crash; -1: none
	trace  []string

	first, last uint64 // of the entries; last == first-1 when there are none
	logs        map[uint64]*raft.Log
	term        uint64
	noted       uint64 // NoteCommitted
	unsure      bool   // whether the last NoteCommitted was written
	durable     uint64 // what a power loss cannot take
	crashed     int    // how often the power failed within an operation
	damaged     uint64 // entry in whose segment the disk has changed a byte; 0: none
	mended      int    // how often that was mended
}

var errPowerLoss = errors.New("power loss")

var crashSeeds = flag.Int("crashes", 300, "how many seeds TestCrash runs")

func TestCrash(t *testing.T) {
	crashed, mended := 0, 0
	defer func() { t.Logf("%d crash points, %d segments mended", crashed, mended) }()
	for seed := range most(*crashSeeds) {
		for _, how := range []struct{ sync, later bool }{{true, false}, {true, true}, {false, false}} {
			t.Run(fmt.Sprintf("seed=%d,sync=%v,later=%v", seed, how.sync, how.later), func(t *testing.T) {
				m := &model{
					t: t, rng: rand.New(rand.NewPCG(uint64(seed), 1)), mem: vfstest.NewMem(), sync: how.sync, later: how.later, budget: -1,
					first: 1, logs: map[uint64]*raft.Log{}, term: 1,
				}
				m.open()
				for range 40 {
					m.step()
				}
				m.log.Close()
				crashed, mended = crashed+m.crashed, mended+m.mended
			})
		}
	}
}

// most is how many of n crashes, or of seeds for them, a test tries: a tenth with -short, as under the race detector. It has nothing
// to find in them, as a single goroutine does it all.
func most(n int) int {
	if testing.Short() {
		return max(n/10, 1)
	}
	return n
}

func (m *model) note(format string, args ...any) {
	m.trace = append(m.trace, fmt.Sprintf(format, args...))
}

func (m *model) fatal(format string, args ...any) {
	m.t.Helper()
	for _, line := range m.trace {
		m.t.Log(line)
	}
	m.t.Fatalf(format, args...)
}

func (m *model) open() {
	fsys := vfstest.Faulty(m.mem, func(vfstest.Op) vfstest.Fault {
		if m.budget == 0 {
			return vfstest.Fault{Err: errPowerLoss, Written: m.rng.IntN(2000)}
		}
		if m.budget > 0 {
			m.budget--
		}
		return vfstest.Fault{}
	})
	o := Options{Dir: testDir, FS: fsys, SegmentBytes: 4 << 10, Sync: m.sync, SyncLater: m.later, CacheBytes: 2000, Rand: newSeeded(m.rng.Uint64()), Inline: true, Mends: true}
	l, err := Open(o)
	if m.accept(err, "open") {
		m.log = l
	}
}

// step does one operation; in one of three it crashes within it.
func (m *model) step() {
	crash := m.rng.IntN(3) == 0
	if crash {
		m.budget = m.rng.IntN(12)
	}
	switch n := m.rng.IntN(22); {
	case n >= 20:
		m.damage()
		m.mend()
	case n < 12:
		m.append()
	case n < 14:
		m.cut()
	case n < 15:
		m.drop()
	case n < 16:
		m.gap()
	case n < 19:
		if m.last >= m.first && m.noted < m.last {
			m.noted += 1 + m.rng.Uint64N(m.last-m.noted)
			m.note("note committed %d", m.noted)
			m.log.NoteCommitted(m.noted)
			m.unsure = m.budget == 0
		}
	default:
		m.note("reopen")
		if m.accept(m.log.Close(), "close") {
			m.durable = m.last
			m.open()
		}
	}
	if crash {
		if m.budget == 0 {
			m.crashed++
		}
		m.crash()
		m.mend()
		for _, s := range m.log.Segments() { // a power loss can take the positions of entries
			if _, _, err := m.log.Verify(s.First); s.Sealed && errors.Is(err, ErrDamaged) {
				m.damaged = s.First
				m.mend()
			}
		}
	}
	m.check()
}

// damage changes a byte of a sealed segment.
func (m *model) damage() {
	var sealed []*segment
	for _, s := range m.log.segs {
		if s.trailed && s.first >= m.first {
			sealed = append(sealed, s)
		}
	}
	if len(sealed) == 0 || m.damaged > 0 {
		return
	}
	s := sealed[m.rng.IntN(len(sealed))]
	at := segHeaderLen + m.rng.Int64N(s.end-segHeaderLen)
	m.note("damage %s at byte %d", s.path, at)
	flip(m.t, m.mem, filepath.Base(s.path), at)
	m.damaged = s.first
}

var errOther = errors.New("it may be another entry")

// mend mends what is damaged, unless it is gone.
func (m *model) mend() {
	if m.damaged == 0 {
		return
	}
	m.note("mend entry %d", m.damaged)
	give := func(index uint64, fits func(*raft.Log, bool) bool, e *raft.Log) error {
		if other := entry(index, m.term+1, len(m.logs[index].Data)); fits(other, false) {
			m.fatal("an entry of another term is taken for entry %d", index)
		}
		if *e = *m.logs[index]; !fits(e, true) {
			return errOther
		}
		return nil
	}
	_, err := m.log.Mend(context.Background(), m.damaged, give)
	if errors.Is(err, errOther) && m.budget != 0 { // its term is not known, nor that it is committed
		last := m.log.find(m.damaged).last
		if last <= m.log.Committed() {
			m.fatal("mend: %v", err)
		}
		m.noted = last
		m.log.NoteCommitted(last)
		m.unsure = m.budget == 0
		_, err = m.log.Mend(context.Background(), m.damaged, give)
	}
	if errors.Is(err, raft.ErrLogNotFound) || m.accept(err, "mend") {
		m.damaged = 0
		m.mended++
	}
}

// accept tells whether an operation may have failed.
func (m *model) accept(err error, what string) bool {
	if err != nil && m.budget != 0 {
		m.fatal("%s: %v", what, err)
	}
	return err == nil
}

func (m *model) append() {
	if m.rng.IntN(4) == 0 {
		m.term++
	}
	var logs []*raft.Log
	if again, before := m.logs[m.last+1], m.logs[m.last]; again != nil && (before == nil || before.Term <= again.Term) && m.rng.IntN(2) == 0 {
		logs = append(logs, again) // it was lost, or cut
	}
	for range 1 + m.rng.IntN(5) {
		size := m.rng.IntN(400)
		if m.rng.IntN(15) == 0 {
			size = m.rng.IntN(6000)
		}
		logs = append(logs, entry(m.last+1+uint64(len(logs)), m.term, size))
	}
	m.note("append %d to %d", logs[0].Index, logs[len(logs)-1].Index)
	ok := m.accept(m.log.StoreLogs(logs), "append")
	for _, e := range logs {
		m.logs[e.Index] = e
	}
	if ok && m.sync && !m.later {
		m.durable = logs[len(logs)-1].Index
	}
	if upTo := logs[m.rng.IntN(len(logs))].Index; m.later && m.rng.IntN(2) == 0 {
		m.note("sync to %d", upTo)
		if m.accept(m.log.SyncTo(upTo), "sync") {
			m.durable = upTo
		}
	}
	m.last = logs[len(logs)-1].Index
	m.settle()
}

func (m *model) cut() {
	low := max(m.first, m.noted+1)
	if low > m.last {
		return
	}
	from := low + m.rng.Uint64N(m.last-low+1)
	m.note("cut from %d", from)
	if m.accept(m.log.DeleteRange(from, m.last), "cut") {
		m.last = from - 1
	}
	m.durable = min(m.durable, from-1)
	m.settle()
}

func (m *model) drop() {
	if m.last < m.first {
		return
	}
	before := m.first + m.rng.Uint64N(m.last-m.first+2)
	m.note("drop before %d", before)
	m.accept(m.log.DropBefore(before), "drop")
	if f, _ := m.log.FirstIndex(); f > m.first {
		if f > before {
			m.fatal("dropped to %d", f)
		}
	}
	m.settle()
}

func (m *model) gap() {
	at := m.last + 2 + m.rng.Uint64N(10)
	m.note("gap: append %d", at)
	e := entry(at, m.term, m.rng.IntN(300))
	if m.accept(m.log.StoreLog(e), "gap") {
		m.logs = map[uint64]*raft.Log{at: e}
		m.first, m.last, m.noted = at, at, max(m.noted, 0)
		if m.durable = 0; m.sync && !m.later {
			m.durable = at
		}
		return
	}
	m.logs[at] = e
	m.durable = 0 // either log may be there
	m.settle()
}

// settle takes over from the log what an interrupted operation has left open,
// as far as it is allowed: fewer entries than were appended, never below what
// is durable.
func (m *model) settle() {
	f, _ := m.log.FirstIndex()
	l, _ := m.log.LastIndex()
	if m.budget == 0 {
		return // the crash is to come
	}
	if l == 0 {
		if m.last >= m.first {
			m.fatal("log is empty, want %d to %d", m.first, m.last)
		}
		return
	}
	if l != m.last {
		m.fatal("last is %d, want %d", l, m.last)
	}
	m.first = f
}

func (m *model) crash() {
	power := m.rng.IntN(2) == 0
	m.budget = -1
	if power {
		m.note("power loss, durable %d", m.durable)
		m.mem = m.mem.Crash(m.rng)
	} else {
		m.note("kill")
		m.mem = m.mem.Kill()
	}
	m.log.Close() // of the process that is gone: only its goroutine is left
	m.open()
	f, _ := m.log.FirstIndex()
	l, _ := m.log.LastIndex()
	m.note("found %d to %d, committed %d", f, l, m.log.Committed())
	if l == 0 {
		// An empty log remembers where it begins, if it ever held anything.
		m.last = m.log.tail().last
		if m.durable > m.last {
			m.fatal("lost everything up to %d", m.durable)
		}
		m.first = m.last + 1
		m.noted, m.durable, m.unsure = m.log.Committed(), m.log.Durable(), false
		return
	}
	if l < m.durable {
		m.fatal("lost entries %d to %d", l+1, m.durable)
	}
	if power && m.log.Committed() > m.noted || m.log.Committed() > l {
		m.fatal("committed is %d, noted was %d, last is %d", m.log.Committed(), m.noted, l)
	}
	if !power && !m.unsure && m.log.Committed() < min(m.noted, l) {
		m.fatal("committed is %d after a kill, noted was %d", m.log.Committed(), m.noted)
	}
	m.first, m.last, m.noted = f, l, m.log.Committed()
	if m.durable = m.log.Durable(); m.sync {
		m.durable = l // found in the page cache is not enough
	}
	m.unsure = false
}

// check compares every entry that is there.
func (m *model) check() {
	next := m.first
	if m.last < m.first {
		return
	}
	err := m.log.Replay(m.first, m.last, func(e *raft.Log) error {
		want := m.logs[next]
		if want == nil {
			return fmt.Errorf("entry %d was never stored", next)
		}
		next++
		return sameEntry(e, want)
	})
	if err != nil {
		m.fatal("%v", err)
	}
	if err := verifyAll(m.log); err != nil {
		m.fatal("%v", err)
	}
	for range 3 {
		i := m.first + m.rng.Uint64N(m.last-m.first+1)
		var e raft.Log
		if err := m.log.GetLog(i, &e); err != nil {
			m.fatal("entry %d: %v", i, err)
		}
		if err := sameEntry(&e, m.logs[i]); err != nil {
			m.fatal("%v", err)
		}
	}
}
