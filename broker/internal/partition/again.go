package partition

import "sync/atomic"

// again notices consumers that read the same records from the disk time after time. The disk may have damaged them: then
// consumers refuse them, and ask again.
type again struct {
	next  atomic.Int64 // offset after the one of the last read from the disk
	times atomic.Int64 // that the reads before it were for the same offset
}

// OnSuspect has fn called with entries whose records may be damaged. It is called by readers, and must not wait. Nobody may
// read yet.
func (s *Set) OnSuspect(fn func(index uint64)) { s.log.suspect = fn }

// noteStored is called with an offset from which records were read from the disk.
func (p *Partition) noteStored(offset int64) {
	if p.again.next.Swap(offset+1) != offset+1 {
		p.again.times.Store(0)
		return
	}
	if n := p.again.times.Add(1); n&(n-1) != 0 || p.log.suspect == nil { // ever more rarely, should all be well
		return
	}
	if r, _, ok, err := p.runAt(offset); ok && err == nil {
		p.log.suspect(r.index)
	}
}
