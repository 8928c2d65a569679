package reuse

import (
	"sync"
	"sync/atomic"
)

// Ref is memory with several users. Put takes it back when all have released it. If one never does,
// because nobody can tell when it is done, the garbage collector has it, as any memory.
type Ref struct {
	memory []byte
	parts  [][]byte // by which a Lender finds it
	users  atomic.Int32
}

// Hold adds a user. Only who knows of one that has not released it may call it.
func (l *Ref) Hold() { l.users.Add(1) }

// Release ends one user's use.
func (l *Ref) Release() {
	if l.users.Add(-1) == 0 {
		Put(l.memory)
	}
}

// Held collects references that one user holds.
type Held []*Ref

// Add takes a use over from the caller; l may be nil.
func (h *Held) Add(l *Ref) {
	if l != nil {
		*h = append(*h, l)
	}
}

// Release ends the use of all.
func (h *Held) Release() {
	for _, l := range *h {
		l.Release()
	}
	*h = nil
}

// Lender finds the reference to some memory by its parts. Raft passes on only an entry's bytes.
type Lender struct {
	mu    sync.Mutex
	parts map[*byte]*Ref
}

// Lend returns a new reference to memory, with one user. Of finds it by any of parts until Forget.
func (d *Lender) Lend(memory []byte, parts ...[]byte) *Ref {
	l := &Ref{memory: memory, parts: parts}
	l.Hold()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.parts == nil {
		d.parts = map[*byte]*Ref{}
	}
	for _, p := range parts {
		if len(p) > 0 {
			d.parts[&p[0]] = l
		}
	}
	return l
}

// Of returns the reference to the memory that part begins in, and adds a user to it. It returns nil
// for memory that was not lent, or is forgotten.
func (d *Lender) Of(part []byte) *Ref {
	if len(part) == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.parts[&part[0]]
	if l != nil {
		l.Hold()
	}
	return l
}

// Forget ends what Lend began; the reference goes on.
func (d *Lender) Forget(l *Ref) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range l.parts {
		if len(p) > 0 {
			delete(d.parts, &p[0])
		}
	}
}
