package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// facts are all that can be asked of a partition.
type facts struct {
	start, hw int64
	epochs    []epochStart
	producers Producers
	records   []byte
	ends      []int64 // by index
}

func factsOf(t *testing.T, s *Set) map[Key]facts {
	t.Helper()
	all := map[Key]facts{}
	for _, p := range s.All() {
		f := facts{start: p.LogStart(), hw: p.HighWatermark(), epochs: p.epochs, producers: p.Producers(), records: readAll(t, p, 700)}
		for index := range uint64(200) {
			f.ends = append(f.ends, max(f.start, p.EndAt(index)))
		}
		for _, known := range f.producers {
			known.from = 0 // a restored state may know of less
		}
		all[p.key] = f
	}
	return all
}

// same fails unless a set shows the facts.
func same(t *testing.T, s *Set, want map[Key]facts) {
	t.Helper()
	got := factsOf(t, s)
	for k, w := range want {
		g := got[k]
		if g.start != w.start || g.hw != w.hw || !slices.Equal(g.epochs, w.epochs) || !reflect.DeepEqual(g.producers, w.producers) {
			t.Errorf("%s: offsets %d to %d, epochs %v; want %d to %d, %v; or producers differ", k, g.start, g.hw, g.epochs, w.start, w.hw, w.epochs)
		}
		if !bytes.Equal(g.records, w.records) {
			t.Errorf("%s: records differ", k)
		}
		if !slices.Equal(g.ends, w.ends) {
			t.Errorf("%s: ends by index differ:\n%v\n%v", k, g.ends, w.ends)
		}
	}
	if len(got) != len(want) {
		t.Errorf("%d partitions, want %d", len(got), len(want))
	}
}

func TestRestoreEqualsTheOriginal(t *testing.T) {
	damage := func(name string) func(d *diskLog, seg uint64) error {
		return func(d *diskLog, seg uint64) error {
			switch name {
			case "damaged":
				data, err := d.ReadSidecar(seg, sidecarName, 0, -1)
				if err != nil {
					return err
				}
				data[len(data)/2] ^= 1
				return d.WriteSidecar(seg, sidecarName, data)
			case "empty":
				return d.WriteSidecar(seg, sidecarName, nil)
			}
			return nil
		}
	}
	for _, c := range []struct {
		name   string
		which  func(i, n int) bool // of the sealed segments
		damage func(d *diskLog, seg uint64) error
		lacks  bool // sidecars cannot be written while restoring
	}{
		{"all indexes there", func(int, int) bool { return false }, damage(""), false},
		{"first damaged", func(i, n int) bool { return i == 0 }, damage("damaged"), false},
		{"middle damaged", func(i, n int) bool { return i == n/2 }, damage("damaged"), false},
		{"last damaged", func(i, n int) bool { return i == n-1 }, damage("damaged"), false},
		{"every other empty", func(i, n int) bool { return i%2 == 1 }, damage("empty"), false},
		{"all empty", func(int, int) bool { return true }, damage("empty"), false},
		{"middle damaged, disk full", func(i, n int) bool { return i == n/2 }, damage("damaged"), true},
		{"all empty, disk full", func(int, int) bool { return true }, damage("empty"), true},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := openLog(t)
			d.fill(30)
			d.applyIn(1, 9, 1, part{keyA, batches(batch(d.set.GetOrCreate(keyA).HighWatermark(), 4, 0))}) // refused
			d.fill(30)
			d.set.AdvanceLogStart(keyA, 32)
			want := factsOf(t, d.set)
			sealed := d.ranges()
			sealed = sealed[:len(sealed)-1]
			for i, seg := range sealed {
				if c.which(i, len(sealed)) {
					if err := c.damage(d, seg.ID); err != nil {
						t.Fatal(err)
					}
				}
			}
			d.lacks = c.lacks
			again := NewSet(d)
			if err := again.Restore(d.set.Snapshot()); err != nil {
				t.Fatal(err)
			}
			if err := again.Reindex(d.ranges(), d.next-1, d.replay); err != nil {
				t.Fatal(err)
			}
			same(t, again, want)

			// It goes on as the original would, and can be restored once more.
			d.set = again
			d.fill(40)
			want = factsOf(t, d.set)
			third := NewSet(d)
			if err := errors.Join(third.Restore(again.Snapshot()), third.Reindex(d.ranges(), d.next-1, d.replay)); err != nil {
				t.Fatal(err)
			}
			same(t, third, want)
		})
	}
}

func TestRestoreOfAnOlderState(t *testing.T) {
	d := openLog(t)
	d.fill(35)
	old, at := d.set.Snapshot(), d.next-1
	want := readAll(t, d.set.GetOrCreate(keyA), 1000)
	d.fill(30)
	again := NewSet(d)
	if err := errors.Join(again.Restore(old), again.Reindex(d.ranges(), at, d.replay)); err != nil {
		t.Fatal(err)
	}
	if got := readAll(t, again.GetOrCreate(keyA), 1000); !bytes.Equal(got, want) {
		t.Error("records differ from those at the snapshot")
	}
	if err := d.replay(at+1, d.next-1, func(index, term uint64, payload []byte) error {
		_, err := again.Apply(index, term, bytes.Clone(payload))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	same(t, again, factsOf(t, d.set))
}

func TestRestoreFailsWithoutTheRecords(t *testing.T) {
	d := openLog(t)
	d.fill(60)
	state, all := d.set.Snapshot(), d.ranges()
	for name, segments := range map[string][]SegmentRange{
		"the first missing":  all[1:],
		"the middle missing": append(append([]SegmentRange{}, all[:2]...), all[3:]...),
		"the last missing":   all[:len(all)-1],
		"all missing":        nil,
	} {
		again := NewSet(d)
		if err := again.Restore(state); err != nil {
			t.Fatal(err)
		}
		if err := again.Reindex(segments, d.next-1, d.replay); err == nil || !strings.Contains(err.Error(), "missing") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRestoreKeepsIdentity(t *testing.T) {
	d := openLog(t)
	d.fill(4)
	p, unasked := d.set.GetOrCreate(keyA), d.set.GetOrCreate(Key{Partition: 5})
	w := NewWatcher()
	p.Watch(w)
	if err := errors.Join(d.set.Restore(d.set.Snapshot()), d.set.Reindex(d.ranges(), d.next-1, d.replay)); err != nil {
		t.Fatal(err)
	}
	d.set.Flush()
	<-w.C()
	p.Watch(w)
	if d.set.GetOrCreate(keyA) != p || d.set.GetOrCreate(Key{Partition: 5}) != unasked {
		t.Error("partitions were made anew")
	}
	d.fill(1)
	d.set.Flush()
	select {
	case <-w.C():
	default:
		t.Error("the watcher was not woken")
	}
	if err := d.set.Restore(nil); err != nil || d.set.Existing(keyA) != nil && d.set.Existing(keyA).HighWatermark() != 0 {
		t.Errorf("restoring nothing left something: %v", err)
	}
}

// TestReadWhileRestoring: the offsets are those of the snapshot already, the
// records are not there yet. That must not look like an empty partition.
func TestReadWhileRestoring(t *testing.T) {
	d := openLog(t)
	d.fill(10)
	p := d.set.GetOrCreate(keyA)
	if err := d.set.Restore(d.set.Snapshot()); err != nil {
		t.Fatal(err)
	}
	if data, err := p.Read(0, 100, true); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("read %d bytes, %v", len(data), err)
	}
	if b, err := p.OffsetForTimestamp(0, 0); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("found %v, %v", b, err)
	}
	if err := d.set.Reindex(d.ranges(), d.next-1, d.replay); err != nil {
		t.Fatal(err)
	}
	if n := recordCount(t, readAll(t, p, 100)); n != 50 {
		t.Errorf("%d records", n)
	}
}

func TestDrop(t *testing.T) {
	d := openLog(t)
	d.fill(30)
	d.set.Drop(keyA)
	if d.set.Existing(keyA) != nil {
		t.Error("still there")
	}
	again := NewSet(d)
	if err := errors.Join(again.Restore(d.set.Snapshot()), again.Reindex(d.ranges(), d.next-1, d.replay)); err != nil {
		t.Fatal(err)
	}
	same(t, again, factsOf(t, d.set))
}

// TestDropped: what is appended to a dropped partition is lost, also after a restart, as its offsets
// would begin again at 0. What comes with it is not. The same is true of a topic that has ended.
func TestDropped(t *testing.T) {
	for what, drop := range map[string]func(*Set){
		"dropped": func(s *Set) { s.Drop(keyA) },
		"ended":   func(s *Set) { s.End([]TopicID{keyA.Topic}) },
		"both":    func(s *Set) { s.Drop(keyA); s.End([]TopicID{keyA.Topic}); s.Drop(keyA) },
	} {
		t.Run(what, func(t *testing.T) { testDropped(t, drop, what != "dropped") })
	}
}

func testDropped(t *testing.T, drop func(*Set), ended bool) {
	d := openLog(t)
	d.apply(1, part{keyA, batches(batch(0, 5, 0))})
	drop(d.set)
	late := part{keyA, batches(batch(0, 2, 0))}
	if got := d.apply(2, late, part{keyB, batches(batch(0, 3, 0))}); got.Refused != 0 || got.Records != 3 || d.set.Existing(keyA) != nil {
		t.Errorf("after the drop: %+v", got)
	}
	state := d.set.Snapshot()
	d.set = NewSet(d)
	if err := d.set.Restore(state); err != nil {
		t.Fatal(err)
	}
	if err := d.set.Reindex(d.ranges(), 2, d.replay); err != nil {
		t.Fatal(err)
	}
	if got := d.apply(3, late, part{keyB, batches(batch(3, 1, 0))}); got.Refused != 0 || got.Records != 1 || d.set.Existing(keyA) != nil {
		t.Errorf("after a restart: %+v", got)
	}
	if got := d.set.Ended(keyA.Topic); got != ended || d.set.Ended(keyB.Topic) {
		t.Errorf("after a restart the topic has ended: %v", got)
	}
}

// TestStateFormat: format 2 is what commit 7c5aedd reads, and it refuses any other.
func TestStateFormat(t *testing.T) {
	d := openLog(t)
	d.fill(5)
	formatOf := func(state []byte) uint32 { return binary.BigEndian.Uint32(state) }
	restored := func(state []byte) *Set {
		t.Helper()
		s := NewSet(d)
		if err := errors.Join(s.Restore(state), s.Reindex(d.ranges(), d.next-1, d.replay)); err != nil {
			t.Fatal(err)
		}
		same(t, s, factsOf(t, d.set))
		return s
	}
	old := d.set.Snapshot()
	if got := formatOf(old); got != 2 {
		t.Errorf("level 1: format %d", got)
	}
	if got := formatOf(restored(old).Snapshot()); got != 2 {
		t.Errorf("level 1, restored: format %d", got)
	}
	d.set.SetLevel(2)
	d.set.SetLevel(1)
	state := d.set.Snapshot()
	if got := formatOf(state); got != 3 {
		t.Errorf("level 2: format %d", got)
	}
	// This replica may not have heard of the level yet, and must not lose what the format holds.
	if got := formatOf(restored(state).Snapshot()); got != 3 {
		t.Errorf("restored from format 3: format %d", got)
	}
	d.set.SetLevel(3)
	d.set.SetCleaned(keyA, 9)
	d.set.SetShown(keyA, Shown{7, 1000})
	latest := d.set.Snapshot()
	p := restored(latest).Existing(keyA)
	if got := formatOf(latest); got != 4 || p.Cleaned() != 9 || p.Shown() != (Shown{7, 1000}) {
		t.Errorf("level 3: format %d, cleaned up to %d, shown %v", got, p.Cleaned(), p.Shown())
	}
	newer := bytes.Clone(latest)
	newer[3] = 5
	for name, bad := range map[string][]byte{"format 5": newer, "more data": append(state, 0), "more data in format 2": append(old, 0)} {
		if err := NewSet(d).Restore(bad); !errors.Is(err, ErrUnreadable) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
