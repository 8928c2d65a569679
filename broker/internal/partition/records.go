package partition

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/reuse"
	"lockstep/broker/internal/shardlog"
	"lockstep/broker/internal/vfs"
)

// Records is what a read found: whole batches, as they will be sent.
type Records struct {
	Parts []Part
	Bytes int   // in all parts
	Count int64 // records in them; of cleaned batches that were not looked at, their offsets
	Next  int64 // none of them is at or above this offset

	held reuse.Held
}

// Release ends the use of the parts' Data, which others may write to then. Not to call
// it loses memory for reuse, no more.
func (r *Records) Release() { r.held.Release() }

// Part is batches that lie in memory, or runs that are still in the log.
type Part struct {
	Data []byte // nil: in the log. Shared: never to be written to.

	log  Log
	runs []run // neighbours in one segment, all of them as a whole; shared
	size int   // of them, in bytes
}

// Len is the part's length in bytes.
func (p *Part) Len() int { return len(p.Data) + p.size }

// Opened is a part in the log that can be sent until Close, also when retention takes it meanwhile.
type Opened struct {
	runs []run
	held *shardlog.Held // the segment that they lie in
}

// Open finds a part that is in the log, and has the disk begin to read what is large in it. The error is
// raft.ErrLogNotFound if retention has taken the part.
func (p *Part) Open() (*Opened, error) {
	held, err := p.log.Hold(p.runs[0].index)
	if err != nil {
		return nil, err
	}
	for _, r := range p.runs {
		held.Expect(r.index, int(r.pos), int(r.size))
	}
	return &Opened{runs: p.runs, held: held}, nil
}

// Send sends all.
func (o *Opened) Send(to *vfs.Sender) error {
	for _, r := range o.runs {
		if r.size == 0 {
			continue
		}
		if err := o.held.Send(to, r.index, int(r.pos), int(r.size)); err != nil {
			return err
		}
	}
	return nil
}

// Close lets the segment go.
func (o *Opened) Close() { o.held.Close() }

// Find is Read without reading records: what is not in memory stays in the log.
func (p *Partition) Find(offset int64, maxBytes int, atLeastOne bool) (Records, error) {
	return p.findBelow(p.hw.Load(), offset, maxBytes, atLeastOne)
}

// FindStable is Find up to LastStable.
func (p *Partition) FindStable(offset int64, maxBytes int, atLeastOne bool) (Records, error) {
	return p.findBelow(p.LastStable(), offset, maxBytes, atLeastOne)
}

func (p *Partition) findBelow(bound, offset int64, maxBytes int, atLeastOne bool) (Records, error) {
	hw := p.hw.Load()
	if offset < p.logStart.Load() || offset > hw {
		return Records{}, p.errOutside(offset, hw)
	}
	moved := p.moved.Load()
	records, err := p.find(offset, bound, maxBytes, atLeastOne)
	if err != nil && p.moved.Load() != moved { // they lie elsewhere by now
		records.Release()
		return p.findBelow(bound, offset, maxBytes, atLeastOne)
	}
	if err != nil || len(records.Parts) > 0 && records.Parts[0].Data == nil {
		p.noteStored(offset)
	}
	if err != nil {
		return Records{}, p.overtaken(offset, hw, err)
	}
	return records, nil
}

// find is findBelow without its answers to what happens meanwhile.
func (p *Partition) find(offset, bound int64, maxBytes int, atLeastOne bool) (found Records, err error) {
	looked := 0 // bytes of the runs that were looked at
	for offset < bound {
		runs, end, err := p.runsAt(offset)
		if p.restoring.Load() {
			return found, p.errRestoring()
		}
		if err != nil || len(runs) == 0 {
			return found, err
		}
		for i, r := range ended(runs, end) {
			if r.next <= offset {
				return found, fmt.Errorf("read offset %d of %s: the run that should hold it ends at %d", offset, p.key, r.next)
			}
			room, size := maxBytes-found.Bytes, int(r.size)
			if looked > 0 && (looked >= maxBytes || looked > maxBytes/2 && looked+size > maxBytes) && found.Bytes > 0 {
				return found, nil // a part of one more run is not worth looking for
			}
			looked += size
			found.Next = r.next
			if full, err := p.findRun(&found, runs, i, r.next <= bound, r.clipper(offset, bound, room, atLeastOne && found.Bytes == 0)); full || err != nil {
				return found, err
			}
			if offset = r.next; offset >= bound {
				return found, nil
			}
		}
	}
	return found, nil
}

// findRun adds what c takes from runs[i], the whole of which may be taken or not; full says that a batch did not fit.
func (p *Partition) findRun(found *Records, runs []run, i int, whole bool, c *clipper) (full bool, err error) {
	r, size := runs[i], int(runs[i].size)
	if size == 0 {
		return false, nil
	}
	data, ref := p.log.Cached(r.index, int(r.pos), size)
	found.held.Add(ref)
	if data == nil && c.offset == r.base && size <= c.limit && whole && !r.cut {
		found.leave(p.log, runs, i)
		found.Bytes, found.Count = found.Bytes+size, found.Count+c.until-r.base
		return false, nil
	}
	if err := p.findPart(found, r, data, c); err != nil {
		return false, p.errReading(c.offset, err)
	}
	return c.full, nil
}

// leave adds runs[i], which stays in the log, to the part with its neighbours if there is one.
func (r *Records) leave(log Log, runs []run, i int) {
	if n := len(r.Parts) - 1; n >= 0 {
		last := &r.Parts[n]
		if from := i - len(last.runs); from >= 0 && from < i && &last.runs[0] == &runs[from] {
			last.runs, last.size = runs[from:i+1:i+1], last.size+int(runs[i].size)
			return
		}
	}
	r.Parts = append(r.Parts, Part{log: log, runs: runs[i : i+1 : i+1], size: int(runs[i].size)})
}

// findPart adds what c takes from a run, which lies in data, or in the log if that is nil.
func (p *Partition) findPart(found *Records, r run, data []byte, c *clipper) (err error) {
	if data == nil {
		err = p.headers(r, c.take)
	} else {
		err = c.takeAll(data)
	}
	if err != nil || c.end == 0 {
		return err
	}
	part := Part{}
	if data != nil {
		part.Data = data[c.start:c.end:c.end]
	} else {
		r.pos, r.size = r.pos+uint32(c.start), uint32(c.end-c.start)
		part = Part{log: p.log, runs: []run{r}, size: int(r.size)}
	}
	found.Parts = append(found.Parts, part)
	found.Bytes, found.Count = found.Bytes+c.end-c.start, found.Count+c.count
	return nil
}

// headersLen is how many bytes of a run headers reads at once.
const headersLen = 16 << 10

// headers calls fn with each batch of a run in the log: its header, where it begins in the run, and
// where it ends.
func (p *Partition) headers(r run, fn func(header recordbatch.Batch, start, end int)) error {
	size := int(r.size)
	var window []byte
	for pos, from := 0, 0; pos < size; {
		if pos+recordbatch.HeaderLen > from+len(window) {
			var err error
			if window, err = p.log.AppendPayload(nil, r.index, int(r.pos)+pos, min(headersLen, size-pos)); err != nil {
				return err
			}
			if from = pos; len(window) < recordbatch.HeaderLen {
				return recordbatch.ErrShort
			}
		}
		header := recordbatch.Batch(window[pos-from:][:recordbatch.HeaderLen])
		length := int(header.Length())
		if length < recordbatch.HeaderLen || length > size-pos {
			return recordbatch.ErrShort
		}
		fn(header, pos, pos+length)
		pos += length
	}
	return nil
}

// overtaken explains why a read has failed: retention may have passed by meanwhile
// and taken what was looked for.
func (p *Partition) overtaken(offset, hw int64, err error) error {
	switch start := p.logStart.Load(); {
	case p.restoring.Load():
		return p.errRestoring()
	case p.gone.Load():
		return fmt.Errorf("%s was deleted: %w", p.key, kerr.UnknownTopicOrPartition)
	case offset < start:
		return p.errOutside(offset, hw)
	}
	return err
}
