package shardlog

import (
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/vfs"
	"lockstep/broker/internal/vfs/vfstest"
)

// section is a part of an entry's Data that is to be sent.
type section struct {
	*Held
	index  uint64
	off, n int
}

func hold(t *testing.T, l *Log, index uint64, off, n int) section {
	t.Helper()
	h, err := l.Hold(index)
	if err != nil {
		t.Fatal(err)
	}
	return section{h, index, off, n}
}

func (s section) sendTo(conn net.Conn) error {
	to := vfs.NewSender(conn, func() error { return nil })
	defer to.Close()
	return errors.Join(s.Send(to, s.index, s.off, s.n), to.Flush())
}

func sendAll(t *testing.T, s section) []byte {
	t.Helper()
	from, to := net.Pipe()
	failed := make(chan error, 1)
	go func() {
		failed <- errors.Join(s.sendTo(from), from.Close())
	}()
	all, err := io.ReadAll(to)
	if err = errors.Join(err, <-failed); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestSection(t *testing.T) {
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	store(t, l, entries(1, 30, 3, 500)...)
	for _, c := range []struct {
		index  uint64
		off, n int
	}{{1, 0, 500}, {7, 100, 399}, {29, 499, 1}, {30, 500, 0}} {
		s := hold(t, l, c.index, c.off, c.n)
		if got := sendAll(t, s); !slices.Equal(got, entry(c.index, 3, 500).Data[c.off:c.off+c.n]) {
			t.Errorf("%+v: %d other bytes", c, len(got))
		}
		s.Close()
	}
	for _, c := range []struct {
		index  uint64
		off, n int
	}{{1, 1, 500}, {1, -1, 3}, {1, 3, -1}} {
		s := hold(t, l, c.index, c.off, c.n)
		from, to := net.Pipe()
		if err := s.sendTo(from); err == nil {
			t.Errorf("%+v was sent", c)
		}
		to.Close()
		s.Close()
	}
	if _, err := l.Hold(31); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("behind the end: %v", err)
	}
}

// TestSentFilesAreNotWrittenOver: a segment that sockets were given is not recycled, and is
// readable until the end. It may be sent before or after it is dropped. One that was only read is.
func TestSentFilesAreNotWrittenOver(t *testing.T) {
	const size = 40_000 // six to a segment
	for _, c := range []struct {
		name       string
		sent       int // bytes
		afterwards bool
		recycled   bool
	}{{"never sent", 0, false, true}, {"sent before", size, false, false}, {"sent after", size, true, false}, {"read after", 500, true, true}} {
		t.Run(c.name, func(t *testing.T) {
			o := testOptions(vfstest.NewMem())
			o.SegmentBytes = 256 << 10
			l := mustOpen(t, o)
			store(t, l, entries(1, 14, 3, size)...)
			l.sealer.wait()
			l.preparing.Wait()
			l.recycled.mu.Lock()
			l.recycled.paths = nil // what was prepared
			l.recycled.mu.Unlock()
			name := strings.TrimSuffix(l.segs[0].path, segSuffix) + freeSuffix
			s := hold(t, l, 2, 0, c.sent)
			send := func() {
				if got := sendAll(t, s); !slices.Equal(got, entry(2, 3, size).Data[:c.sent]) {
					t.Error("other bytes were sent")
				}
				s.Close()
			}
			if !c.afterwards {
				send()
			}
			if err := l.DropBefore(7); err != nil { // the first segment
				t.Fatal(err)
			}
			wantBounds(t, l, 7, 14)
			if c.afterwards {
				store(t, l, entries(15, 20, 3, size)...)
				send()
			}
			_, err := l.fs.Open(name)
			if (err == nil) != c.recycled {
				t.Errorf("as a recycled file: %v", err)
			}
		})
	}
}

// TestFilesAreClosed: many readers at once open more segments than stay open, and
// leave no more than those behind.
func TestFilesAreClosed(t *testing.T) {
	disk := &openFiles{FS: vfstest.NewMem()}
	l := mustOpen(t, testOptions(disk))
	store(t, l, entries(1, 600, 1, 300)...)
	l = reopen(t, l)
	segs := l.Segments()
	const readers = maxOpenSegments + 8
	for i := 0; i+readers < len(segs); i++ {
		var held []section
		for _, s := range segs[i : i+readers] {
			held = append(held, hold(t, l, s.First, 0, 10))
		}
		for _, s := range held {
			s.Close()
		}
	}
	if n := disk.count.Load(); n > maxOpenSegments+3 { // the active one, and two of other kinds
		t.Errorf("%d files are open, of %d segments", n, len(segs))
	}
}

// openFiles counts those that Open has opened.
type openFiles struct {
	vfs.FS
	count atomic.Int64
}

func (o *openFiles) Open(name string) (vfs.File, error) {
	f, err := o.FS.Open(name)
	if err == nil {
		o.count.Add(1)
		f = &openFile{f, o}
	}
	return f, err
}

type openFile struct {
	vfs.File
	of *openFiles
}

func (f *openFile) Close() error {
	f.of.count.Add(-1)
	return f.File.Close()
}

// TestSectionsOfManyFiles: an answer of many old segments holds a few of them open, and
// all of it is sent.
func TestSectionsOfManyFiles(t *testing.T) {
	disk := &openFiles{FS: vfstest.NewMem()}
	l := mustOpen(t, testOptions(disk))
	store(t, l, entries(1, 600, 1, 300)...)
	l = reopen(t, l)
	var sections []section
	for index := uint64(1); index <= 600; index++ {
		sections = append(sections, hold(t, l, index, 10, 290))
	}
	if n := disk.count.Load(); n > maxOpenSegments+sendOpen+3 || len(l.Segments()) < int(n)+20 {
		t.Errorf("%d files are open, of %d segments", n, len(l.Segments()))
	}
	for i, s := range sections {
		if got := sendAll(t, s); !slices.Equal(got, entry(uint64(i+1), 1, 300).Data[10:]) {
			t.Fatalf("entry %d: other bytes were sent", i+1)
		}
	}
	for _, s := range sections {
		s.Close()
	}
	if n := l.files.sending.Load(); n != 0 {
		t.Errorf("%d files are held open by nobody", n)
	}
}

// TestSectionOfRemovedFile: a section that does not hold its file open says so when the
// segment has been removed.
func TestSectionOfRemovedFile(t *testing.T) {
	l := mustOpen(t, testOptions(vfstest.NewMem()))
	store(t, l, entries(1, 30, 3, 500)...)
	l.sealer.wait()
	l.files.sending.Store(sendOpen)
	s := hold(t, l, 2, 0, 500)
	defer s.Close()
	if err := l.DropBefore(7); err != nil {
		t.Fatal(err)
	}
	from, to := net.Pipe()
	defer from.Close()
	defer to.Close()
	if err := s.sendTo(from); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("sending gave %v", err)
	}
}
