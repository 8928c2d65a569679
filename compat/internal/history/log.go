package history

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

// Log is the history of a run. Safe for concurrent use.
//
// Events go to the file at once (buffered) and stay in memory until their cell is dropped. Oracles
// look at one cell at a time, and a long run must not grow without bound.
type Log struct {
	now func() time.Time

	mu    sync.Mutex // guards all below
	cells map[string]*cellLog
	out   *sink // nil: the log lives in memory only, or is closed
}

type cellLog struct {
	events  []Event   // but for the newest ones
	newest  [][]Event // in pieces of a fixed size, so that they are copied once only, when somebody asks for all
	count   int       // of both
	handles map[string]*progress
	changed chan struct{} // closed at the next append; nil: nobody waits for one
	since   int64         // when the cell began again; 0: it never did
}

// progress is how far a handle has come, and who waits for it to come further.
type progress struct {
	Tally
	awaited []*await
}

type await struct {
	wanted func(Tally) bool
	seen   chan struct{} // closed once the tally is as wanted
}

// Tally is how far a handle of a cell has come.
type Tally struct {
	Sent, Acked, Failed int64 // of a producer
	Read                int64 // records delivered to a consumer, repetitions included
	Next                int64 // one above the highest offset acknowledged, or delivered
}

func (p *progress) add(e *Event) {
	switch e.Kind {
	case Sent:
		p.Sent++
	case Failed:
		p.Failed++
	case Acked:
		p.Acked++
		p.Next = max(p.Next, e.Offset+1)
	case Read:
		p.Read++
		p.Next = max(p.Next, e.Offset+1)
	default:
		return
	}
	p.awaited = slices.DeleteFunc(p.awaited, func(a *await) bool {
		if !a.wanted(p.Tally) {
			return false
		}
		close(a.seen)
		return true
	})
}

// New makes a log that lives in memory only, for tests.
func New(now func() time.Time) *Log {
	return &Log{now: now, cells: map[string]*cellLog{}}
}

// Create makes a log that is saved to the file at path as it grows.
func Create(path string, now func() time.Time) (*Log, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, fmt.Errorf("create history: %w", err)
	}
	l := New(now)
	l.out = newSink(f)
	return l, nil
}

// Close writes out what is buffered and tells the first error of the file.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.out == nil {
		return nil
	}
	err := l.out.close()
	l.out = nil
	return err
}

// Flush has what is buffered be written, so that a killed run leaves all of its finished cells.
func (l *Log) Flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.out != nil {
		l.out.flush()
	}
}

// Cell gives a view of the log for one cell: what is appended through it carries the cell's name.
func (l *Log) Cell(name string) *Cell { return &Cell{log: l, name: name} }

func (l *Log) cell(name string) *cellLog {
	c := l.cells[name]
	if c == nil {
		c = &cellLog{handles: map[string]*progress{}}
		l.cells[name] = c
	}
	return c
}

// piece is how many events are allocated at a time.
const piece = 256

func (c *cellLog) add(e *Event) {
	c.count++
	last := len(c.newest) - 1
	if last < 0 || len(c.newest[last]) == piece {
		c.newest = append(c.newest, make([]Event, 0, piece))
		last++
	}
	c.newest[last] = append(c.newest[last], *e)
}

// all returns every event in one slice.
func (c *cellLog) all() []Event {
	c.events = slices.Grow(c.events, c.count-len(c.events))
	for _, events := range c.newest {
		c.events = append(c.events, events...)
	}
	if len(c.newest) > 0 {
		c.newest = [][]Event{c.newest[0][:0]} // used again
	}
	return c.events[:c.count:c.count]
}

func (c *cellLog) progress(handle string) *progress {
	p := c.handles[handle]
	if p == nil {
		p = &progress{}
		c.handles[handle] = p
	}
	return p
}

func (l *Log) append(e *Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.At == 0 {
		e.At = l.now().UnixNano()
	}
	c := l.cell(e.Cell)
	if e.At < c.since {
		return // of what came before: a client that was ended said it, and it was read only now
	}
	if l.out != nil {
		l.out.append(e)
	}
	c.add(e)
	if e.Handle != "" {
		c.progress(e.Handle).add(e)
	}
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// Cell is one cell's part of a Log.
type Cell struct {
	log  *Log
	name string
}

// Name is the cell's name, scenario/client.
func (c *Cell) Name() string { return c.name }

// Append adds an event; its Cell is set, and its time when it has none.
func (c *Cell) Append(e Event) {
	e.Cell = c.name
	c.log.append(&e)
}

// Logf adds a line of text.
func (c *Cell) Logf(format string, args ...any) {
	c.Append(Event{Kind: Remark, Text: fmt.Sprintf(format, args...)})
}

// Events are the cell's events so far, in order. The slice must not be changed.
func (c *Cell) Events() []Event {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.log.cell(c.name).all()
}

// Changed is closed at the next append to this cell; it comes with how many events there are now.
func (c *Cell) Changed() (int, <-chan struct{}) {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	cell := c.log.cell(c.name)
	if cell.changed == nil {
		cell.changed = make(chan struct{})
	}
	return cell.count, cell.changed
}

// Tally is how far a handle has come.
func (c *Cell) Tally(handle string) Tally {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.log.cell(c.name).progress(handle).Tally
}

// Until waits until the handle's tally is as wanted, or ctx ends. wanted must not use the log. The error wraps ctx's and says
// how far the handle came.
func (c *Cell) Until(ctx context.Context, what, handle string, wanted func(Tally) bool) error {
	c.log.mu.Lock()
	p, a := c.log.cell(c.name).progress(handle), &await{wanted, make(chan struct{})}
	if wanted(p.Tally) {
		c.log.mu.Unlock()
		return nil
	}
	p.awaited = append(p.awaited, a)
	c.log.mu.Unlock()
	select {
	case <-a.seen:
		return nil
	case <-ctx.Done():
		c.log.mu.Lock()
		defer c.log.mu.Unlock()
		p.awaited = slices.DeleteFunc(p.awaited, func(other *await) bool { return other == a })
		return fmt.Errorf("waiting for %s (%s, so far %+v): %w", what, handle, p.Tally, ctx.Err())
	}
}

// Drop forgets the cell's events; the file keeps them.
func (c *Cell) Drop() {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	delete(c.log.cells, c.name)
}

// Restart forgets the cell's events, as Drop does, and notes that the cell begins again and why. Events from before that
// are learnt of later, from clients that have been ended, are left out.
func (c *Cell) Restart(why string) {
	c.log.mu.Lock()
	now := c.log.now().UnixNano()
	delete(c.log.cells, c.name)
	c.log.cell(c.name).since = now
	c.log.mu.Unlock()
	c.Append(Event{At: now, Kind: Retried, Text: why})
}

// Wait feeds every event of the cell, past and coming, to saw until it returns true, or ctx ends. The error
// wraps ctx's and says what was waited for.
func (c *Cell) Wait(ctx context.Context, what string, saw func(Event) bool) error {
	next := 0
	for {
		_, changed := c.Changed()
		events := c.Events()
		for ; next < len(events); next++ {
			if saw(events[next]) {
				return nil
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", what, ctx.Err())
		}
	}
}
