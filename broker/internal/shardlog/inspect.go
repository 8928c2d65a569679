package shardlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/vfs"
)

// Format names the format of segments, whose first bytes hold it.
const Format = "LSG1"

// Inspection is what lies in a log's directory. Inspect and its methods change nothing, so a node
// may run on the directory: what it writes meanwhile may be missing.
type Inspection struct {
	Term      uint64          // Raft's newest
	Committed uint64          // newest entry that the disk says to be committed
	Segments  []*SegmentFile  // oldest first, without those that a later one makes void
	Snapshots []*SnapshotFile // newest first
	Faults    []Fault         // beside those that Read finds

	fs     vfs.FS
	dir    string
	proven uint64 // newest entry that the commit checkpoint says to have been durable
}

// Fault is something in a file that is not as it was written.
type Fault struct {
	File     string
	Byte     int64
	Problem  string
	Harmless bool // a crash leaves it, and the next start of the node clears it up
	Newer    bool // a newer version wrote it, and nothing needs to be wrong
}

// FaultOf returns what err says of a file.
func FaultOf(file string, err error) Fault {
	return Fault{File: file, Problem: err.Error(), Newer: errors.Is(err, ErrUnreadable)}
}

// SegmentFile is one segment.
type SegmentFile struct {
	Name        string
	First, Last uint64 // entries; Last is First-1 when there are none
	// Terms of these entries; FirstTerm is 0 when that one cannot be read.
	FirstTerm, LastTerm uint64
	FileBytes           int64
	EntryBytes          int64 // headers included
	Sealed              bool

	seg *segment
	why string // what is behind the last entry, when that is no end mark
}

// SnapshotFile is one whole snapshot.
type SnapshotFile struct {
	Name        string
	Index, Term uint64 // of the last entry in it
	Bytes       int64  // of the state

	info *snapInfo
}

// inspections is how often Inspect looks at most.
const inspections = 10

// Inspect reads a log's directory, but not yet the entries of sealed segments. The error is for a
// directory that cannot be listed; all else that is wrong is among the Faults. What looks damaged
// while a node writes looks otherwise a moment later: only what is found twice is believed.
func Inspect(fsys vfs.FS, dir string) (*Inspection, error) {
	var before []Fault
	for n := 1; ; n++ {
		i, err := inspect(fsys, dir)
		if err != nil {
			return nil, fmt.Errorf("inspect shard log: %w", err)
		}
		if n == inspections || slices.Equal(i.Faults, before) {
			return i, nil
		}
		before = i.Faults
	}
}

func inspect(fsys vfs.FS, dir string) (*Inspection, error) {
	i := &Inspection{fs: fsys, dir: dir}
	i.readTerm()
	i.readCommitted() // before the segments: what it says was in them already
	names, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	i.findSegments(names)
	i.checkChain()
	i.findSnapshots()
	return i, nil
}

func (i *Inspection) fault(file string, at int64, format string, args ...any) {
	i.Faults = append(i.Faults, Fault{File: file, Byte: at, Problem: fmt.Sprintf(format, args...)})
}

// slots returns the newest record of a slotFile. Without one it is nil, and a fault unless there is
// no such file.
func (i *Inspection) slots(name string, size int64) []byte {
	path := filepath.Join(i.dir, name)
	f, err := i.fs.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		i.fault(path, 0, "%v", err)
		return nil
	}
	defer f.Close()
	s := slotFile{file: f, size: size}
	newest, record := uint64(0), []byte(nil)
	for n := range int64(2) {
		gen, p, err := s.read(n)
		if err != nil {
			i.fault(path, n*size, "%v", err)
		} else if p != nil && gen > newest {
			newest, record = gen, p
		}
	}
	if newest == 0 {
		i.fault(path, 0, "%v", errNoSlot)
	}
	return record
}

func (i *Inspection) readTerm() {
	values, err := decodeValues(i.slots("stable", stableSlotLen))
	if err != nil {
		i.fault(filepath.Join(i.dir, "stable"), 0, "%v", err)
	}
	if v := values["CurrentTerm"]; len(v) == 8 {
		i.Term = binary.BigEndian.Uint64([]byte(v))
	}
}

func (i *Inspection) readCommitted() {
	if record := i.slots("commit", commitSlotLen); len(record) >= 16 {
		i.Committed = binary.LittleEndian.Uint64(record)
		i.proven = binary.LittleEndian.Uint64(record[8:])
	}
}

// findSegments lists the segments that count, as loadDir and finishInstall do.
func (i *Inspection) findSegments(names []string) {
	var begin segHeader // of the segment with which the log begins
	var bad []Fault
	for _, name := range names {
		_, _, suffix, ok := parseSegName(name)
		if !ok || suffix != segSuffix && suffix != newSuffix {
			continue
		}
		s, err := i.load(name)
		switch {
		case errors.Is(err, fs.ErrNotExist): // removed meanwhile
		case err != nil && suffix == segSuffix:
			bad = append(bad, FaultOf(filepath.Join(i.dir, name), err))
		case err == nil:
			i.Segments = append(i.Segments, s)
			if suffix == segSuffix && s.seg.restart && s.seg.seq > begin.seq {
				begin = s.seg.segHeader
			}
		}
	}
	for _, f := range bad {
		if seq, _, _, _ := parseSegName(filepath.Base(f.File)); seq >= begin.seq {
			i.Faults = append(i.Faults, f)
		}
	}
	i.Segments = slices.DeleteFunc(i.Segments, func(s *SegmentFile) bool {
		unfinished := strings.HasSuffix(s.Name, newSuffix) && s.seg.seq >= begin.seq+uint64(begin.parts)
		return s.seg.seq < begin.seq || unfinished
	})
	slices.SortFunc(i.Segments, func(a, b *SegmentFile) int { return cmp.Compare(a.seg.seq, b.seg.seq) })
}

// load reads a segment's header, and where its entries end.
func (i *Inspection) load(name string) (*SegmentFile, error) {
	path := filepath.Join(i.dir, name)
	f, err := i.fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	p := make([]byte, min(size, segHeaderLen))
	if err := readFull(f, p, 0); err != nil {
		return nil, err
	}
	h, err := decodeSegHeader(p)
	if err != nil {
		return nil, err
	}
	if base, _, _ := strings.Cut(name, "."); base != segName(h.seq, h.first) {
		return nil, fmt.Errorf("the header belongs to %s", segName(h.seq, h.first)+segSuffix)
	}
	s := &SegmentFile{Name: name, FileBytes: size, First: h.first, seg: &segment{segHeader: h, path: path}}
	t, ok, err := readTrailer(f, &h)
	if err != nil {
		return nil, err
	}
	if s.Sealed = ok; ok {
		s.seg.last, s.seg.lastTerm, s.seg.commit, s.seg.end = t.last, t.lastTerm, t.commit, t.end
	} else if err := s.scan(f); err != nil {
		return nil, err
	}
	s.Last, s.LastTerm, s.EntryBytes = s.seg.last, s.seg.lastTerm, s.seg.end-segHeaderLen
	if err := readFull(f, p[:frameLen], segHeaderLen); err != nil {
		return nil, err
	}
	if first, ok := decodeFrame(p, h.salt); ok && first.kind == kindEntry {
		s.FirstTerm = first.term
	}
	i.Committed = max(i.Committed, s.seg.commit)
	return s, nil
}

// scan reads a segment without a trailer. What is behind its last intact frame is a write that was
// interrupted or is under way, or damage. If it is damage, something later says that the entry was
// durable.
func (s *SegmentFile) scan(f vfs.File) error {
	w := &window{file: f, size: min(s.FileBytes, s.seg.size)}
	found, err := scan(w, &s.seg.segHeader)
	if err != nil {
		return err
	}
	s.seg.last, s.seg.lastTerm, s.seg.commit, s.seg.end, s.why = found.last, found.lastTerm, found.commit, found.end, found.why
	s.seg.durable = max(s.seg.durable, found.durable)
	if !found.clean {
		durable, _, err := proof(w, &s.seg.segHeader, found.end)
		s.seg.durable = max(s.seg.durable, durable)
		return err
	}
	return nil
}

// checkChain finds what is missing between segments and at the end, as loadChain does.
func (i *Inspection) checkChain() {
	last := uint64(0)
	for n, s := range i.Segments {
		later := i.Segments[n+1:]
		if last = s.Last; len(later) > 0 && follows(s.seg, later[0].seg) {
			continue
		}
		durable := max(i.proven, s.seg.durable)
		for _, l := range later {
			if durable = max(durable, l.seg.durable); l.Sealed {
				durable = max(durable, l.Last)
			}
		}
		why := cmp.Or(s.why, "the log ends")
		switch {
		case durable > s.Last && len(later) > 0:
			i.fault(s.seg.path, s.seg.end, "%s after entry %d, and the next segment begins with entry %d", cmp.Or(s.why, "the segment ends"), s.Last, later[0].First)
		case durable > s.Last:
			i.fault(s.seg.path, s.seg.end, "%s after entry %d, but entry %d was durable", why, s.Last, durable)
		case s.why != "" || len(later) > 0:
			i.Faults = append(i.Faults, Fault{File: s.seg.path, Byte: s.seg.end, Problem: fmt.Sprintf("a write was interrupted, or is under way, after entry %d", s.Last), Harmless: true})
			i.Segments = i.Segments[:n+1]
			i.Committed = min(i.Committed, last)
			return
		}
	}
	if len(i.Segments) == 0 && i.proven > 0 {
		i.fault(i.dir, 0, "there is no segment, but entries up to %d were committed and durable", i.proven)
	}
	i.Committed = min(i.Committed, last)
}

// findSnapshots lists the snapshots that are whole, as SnapshotStore does.
func (i *Inspection) findSnapshots() {
	dir := filepath.Join(i.dir, "snapshots")
	names, err := i.fs.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		i.fault(dir, 0, "%v", err)
	}
	first, begin := uint64(0), segHeader{}
	if len(i.Segments) > 0 {
		first, begin = i.Segments[0].First, i.Segments[0].seg.segHeader
	}
	for _, name := range slices.Backward(names) {
		whole, unnamed := strings.CutSuffix(name, vfs.TempSuffix)
		if !strings.HasSuffix(whole, snapSuffix) {
			continue
		}
		path := filepath.Join(dir, name)
		info, err := readSnapInfo(i.fs, path)
		if unnamed && (err != nil || info.meta.Index != begin.snapIndex || info.meta.Term != begin.snapTerm) {
			continue // it was not finished
		}
		if err == nil {
			var f vfs.File
			if f, err = info.openState(i.fs); err == nil {
				err = f.Close()
			}
		}
		switch {
		case errors.Is(err, fs.ErrNotExist): // removed meanwhile
		case err != nil:
			i.fault(path, 0, "%v", err)
		default:
			i.Snapshots = append(i.Snapshots, &SnapshotFile{Name: name, Index: info.meta.Index, Term: info.meta.Term, Bytes: info.size, info: info})
		}
	}
	newest := uint64(0)
	if len(i.Snapshots) > 0 {
		newest = i.Snapshots[0].Index
	}
	if first > newest+1 {
		i.fault(dir, 0, "the log begins with entry %d, but the newest snapshot is of entry %d", first, newest)
	}
	if n := len(i.Segments); n > 0 && i.Segments[n-1].Last < newest {
		i.fault(i.dir, 0, "the log ends with entry %d, but there is a snapshot of entry %d", i.Segments[n-1].Last, newest)
	}
}

// State returns what a state machine wrote into a snapshot. The error of one that was removed
// meanwhile matches fs.ErrNotExist.
func (i *Inspection) State(s *SnapshotFile) ([]byte, error) {
	f, err := s.info.openState(i.fs)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, s.info.state, s.info.size))
}

// Read calls fn with each entry of a segment from an index on. The entry and its bytes are valid
// until fn returns. Read leaves out what is damaged and returns it. The error is fn's, or matches
// fs.ErrNotExist when a running node has removed the segment meanwhile.
func (i *Inspection) Read(s *SegmentFile, from uint64, fn func(*raft.Log) error) (damaged []Fault, err error) {
	f, err := i.fs.Open(s.seg.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err != nil {
		return []Fault{FaultOf(s.seg.path, err)}, nil
	}
	defer f.Close()
	refs, err := s.refs(f)
	if err != nil {
		damaged = append(damaged, FaultOf(s.seg.path, err))
	}
	w := &window{file: f, size: s.seg.end}
	var e raft.Log
	var bad, badTo uint64 // entries of the newest fault
	for n, ref := range refs {
		index := s.First + uint64(n)
		if index < from || index > s.Last {
			continue
		}
		h, frame, why, err := w.next(ref.offset(), s.seg.salt)
		if err != nil {
			why = err.Error()
		} else if why == "" && (h.kind != kindEntry || h.index != index) {
			why = "another entry is in its place"
		}
		if why != "" {
			if i.gone(s) {
				return nil, fmt.Errorf("%s was removed while it was read: %w", s.Name, fs.ErrNotExist)
			}
			if bad == 0 || badTo != index-1 {
				bad, damaged = index, append(damaged, Fault{File: s.seg.path, Byte: ref.offset()})
			}
			badTo = index
			which := fmt.Sprintf("entries %d to %d", bad, badTo)
			if bad == badTo {
				which = fmt.Sprintf("entry %d", bad)
			}
			damaged[len(damaged)-1].Problem = fmt.Sprintf("%s cannot be read: %s", which, why)
			continue
		}
		h.fill(&e, frame)
		if err := fn(&e); err != nil {
			return damaged, err
		}
	}
	return damaged, nil
}

// refs returns where the entries are.
func (s *SegmentFile) refs(f vfs.File) ([]frameRef, error) {
	if s.Sealed {
		refs, _, err := readRefs(f, &s.seg.segHeader, s.Last)
		return refs, err
	}
	found, err := scan(&window{file: f, size: s.seg.end}, &s.seg.segHeader)
	return found.refs, err
}

// gone reports whether the file holds this segment no more. A node recycles files.
func (i *Inspection) gone(s *SegmentFile) bool {
	f, err := i.fs.Open(s.seg.path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	defer f.Close()
	p := make([]byte, segHeaderLen)
	if err := readFull(f, p, 0); err != nil {
		return false
	}
	h, err := decodeSegHeader(p)
	return err == nil && h.salt != s.seg.salt
}
