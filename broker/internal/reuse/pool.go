// Package reuse keeps the memory of large frames between uses. New memory has to be cleared, and
// what is thrown away makes the garbage collector run. On a busy machine that costs more than the
// broker's own work.
//
// Get returns memory, and Put takes it back. Memory with several users has a Ref: each user holds it,
// and releases it when done, everywhere by these words. The last one gives the memory back. A user
// who cannot say when he is done never releases it; then the garbage collector frees the memory.
package reuse

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	// smallest and Largest are the sizes in bytes of what is kept. Less costs little,
	// and more is rare: of that, one piece is kept.
	smallest = 8 << 10
	Largest  = 4 << 20
	// mostFree bounds the memory that nobody uses, in bytes, but for the huge piece, and mostPieces in
	// how many pieces it is. See Fit.
	mostFree   = 16 << 20
	mostPieces = 128
	// unused is for how long Trim leaves it alone.
	unused = 10 * time.Second
)

// free is memory that nobody uses. (Not a sync.Pool for each size: frames have all
// sizes, and each pool would keep what the others could use.)
var free struct {
	sync.Mutex
	pieces []piece // longest unused first
	bytes  int
	huge   piece // above Largest; memory is nil if there is none
	fit    int   // no more is kept, 0: mostFree, and a huge piece of any size
}

// Fit has no more than a sixteenth of the available memory kept, in bytes.
func Fit(available int64) {
	free.Lock()
	defer free.Unlock()
	if free.fit = 0; available/16 < mostFree {
		free.fit = int(available / 16)
	}
}

type piece struct {
	memory []byte
	since  time.Time
}

// Get returns n bytes, with whatever was in them.
func Get(n int) []byte {
	if n < smallest {
		return make([]byte, n)
	}
	if n > Largest {
		return getHuge(n)
	}
	if b := take(n); b != nil {
		return b[:n]
	}
	return make([]byte, n, (n+smallest-1)/smallest*smallest)
}

// getHuge returns n bytes, more than Largest.
func getHuge(n int) []byte {
	free.Lock()
	defer free.Unlock()
	if b := free.huge.memory; cap(b) >= n && cap(b) < 2*n {
		free.huge = piece{}
		return b[:n]
	}
	free.huge = piece{} // rather one of them to be collected than two in use
	return make([]byte, n)
}

// take removes the smallest piece with room for n bytes, unless it is twice as large.
func take(n int) []byte {
	free.Lock()
	defer free.Unlock()
	best := -1
	for i, p := range free.pieces {
		if size := cap(p.memory); size >= n && size < 2*n && (best < 0 || size <= cap(free.pieces[best].memory)) {
			best = i
		}
	}
	if best < 0 {
		return nil
	}
	return remove(best)
}

// remove is called with free locked.
func remove(i int) []byte {
	b := free.pieces[i].memory
	free.pieces = slices.Delete(free.pieces, i, i+1)
	free.bytes -= cap(b)
	return b
}

// Put takes memory back that Get returned, and that nobody looks at any more.
func Put(b []byte) {
	if cap(b) < smallest {
		return
	}
	poison(b)
	free.Lock()
	defer free.Unlock()
	if cap(b) > Largest {
		if free.fit == 0 || cap(b) <= free.fit {
			free.huge = piece{b, time.Now()}
		}
		return
	}
	free.pieces = append(free.pieces, piece{b, time.Now()})
	free.bytes += cap(b)
	for free.bytes > cmp.Or(free.fit, mostFree) || len(free.pieces) > mostPieces {
		remove(0)
	}
}

// Trim lets go of what nobody has used for a while.
func Trim() {
	free.Lock()
	defer free.Unlock()
	if time.Since(free.huge.since) > unused {
		free.huge = piece{}
	}
	for len(free.pieces) > 0 && time.Since(free.pieces[0].since) > unused {
		remove(0)
	}
}
