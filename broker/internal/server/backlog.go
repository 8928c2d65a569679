package server

import (
	"slices"
	"sync"
	"time"

	"lockstep/broker/internal/api"
	"lockstep/broker/internal/mutant"
)

const (
	// maxPending bounds the requests of one connection that are started and
	// not answered. Clients keep 1 to 5 in flight unless told otherwise.
	maxPending = 64
	// maxHeld is from how many bytes of such requests on no more is read. Each may keep its frame
	// until it is answered, and so may those behind one that waits long.
	maxHeld = 32 << 20
)

// startedRequest is a request that was started.
type startedRequest struct {
	req   *api.Request
	wait  api.Wait
	size  int           // of its frame
	share share         // of the memory for requests
	spent time.Duration // on its answer, where that is limited
}

// backlog has the requests of one connection that are started and not answered, in their order.
//
// One goroutine answers them, and ends when there is none, or when the first is parked
// (api.Parked). So a client that waits for records, or asks for nothing, costs no stack.
type backlog struct {
	answer  func(*startedRequest) (parked bool)
	eased   chan struct{} // capacity 1: there is less than a moment ago
	writers sync.WaitGroup

	mu      sync.Mutex // guards the following
	all     []*startedRequest
	bytes   int         // of their frames
	writing bool        // a goroutine answers the first
	resumed bool        // since that goroutine has looked at the first
	timer   *time.Timer // calls lookAgain; nil until a request is parked
}

func newBacklog(answer func(*startedRequest) (parked bool)) *backlog {
	return &backlog{answer: answer, eased: make(chan struct{}, 1)}
}

// full reports whether there is so much that no more is to be read.
func (b *backlog) full() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.all) >= maxPending || b.bytes > maxHeld
}

// add puts a request behind the others.
func (b *backlog) add(p *startedRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all = append(b.all, p)
	b.bytes += p.size
	if len(b.all) == 1 {
		b.proceed()
	}
}

// resume has the first request looked at again if it is parked. It does not block.
func (b *backlog) resume() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.resumed = true
	if len(b.all) > 0 {
		b.proceed()
	}
}

// lookAgain is resume for a goroutine of its own, which answers the requests itself.
func (b *backlog) lookAgain() {
	b.mu.Lock()
	idle := !b.writing && len(b.all) > 0
	if idle {
		b.writing = true
		b.writers.Add(1)
	}
	b.mu.Unlock()
	if idle {
		defer b.writers.Done()
		b.write()
	}
}

// proceed has a goroutine answer the requests. Called with mu held.
func (b *backlog) proceed() {
	if !b.writing {
		b.writing = true
		b.writers.Go(b.write)
	}
}

// drain returns when all requests are answered. None is parked again that is resumed from here on, and
// no more are added.
func (b *backlog) drain() {
	b.resume()
	b.writers.Wait()
	if b.timer != nil {
		b.timer.Stop() // it would keep all this until a client's max_wait ends
	}
}

// write answers one request after the other.
func (b *backlog) write() {
	growStack(0)
	for p := b.first(); p != nil; p = b.next(b.answer(p)) {
	}
}

// first returns the first request, nil if there is none.
func (b *backlog) first() *startedRequest {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.look()
}

// next returns the request to answer after the first was answered, or parked; nil: none for now.
func (b *backlog) next(parked bool) *startedRequest {
	b.mu.Lock()
	defer b.mu.Unlock()
	if parked && !b.resumed {
		b.writing = false
		if d := b.all[0].req.LookAgain; b.timer == nil {
			b.timer = time.AfterFunc(d, b.lookAgain)
		} else {
			b.timer.Reset(d)
		}
		return nil
	}
	if !parked {
		b.bytes -= b.all[0].size
		b.all = slices.Delete(b.all, 0, 1)
		select {
		case b.eased <- struct{}{}:
		default:
		}
	}
	return b.look()
}

// look is first, called with mu held.
func (b *backlog) look() *startedRequest {
	b.resumed = false
	if len(b.all) == 0 {
		b.writing = false
		return nil
	}
	if mutant.Is(mutant.OutOfOrder) {
		mutant.Overtake(b.all)
	}
	return b.all[0]
}

// growStack gives a new goroutine the stack that an answer needs, 8 KB. Otherwise it would grow when
// there is much on it that has to be moved: that was a tenth of what a Fetch costs.
//
//go:noinline
func growStack(at int) byte {
	var room [5 << 10]byte
	return room[at]
}
