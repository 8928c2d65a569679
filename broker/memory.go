package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"lockstep/broker/internal/reuse"
)

const (
	// gcPercent is how much garbage may lie beside what is in use before it is collected. There is
	// little of it, since the memory of batches is used again (package reuse). Under full load, a
	// quarter of Go's own value has it collected a few times a second. GOGC says otherwise.
	gcPercent = 25
	// smallHeap is what Go keeps the heap within, in bytes, while less than two thirds of
	// it are in use. A limit also has it give back at once what a burst has taken,
	// a tenth of all under load. GOMEMLIMIT says otherwise.
	smallHeap = 40 << 20
)

// What Go counts for its memory limit is all but what it has given back (debug.SetMemoryLimit).
const (
	liveHeap = iota // what the last collection found in use
	total
	givenBack
	objects
	unused
	free
)

var classes = []metrics.Sample{
	liveHeap:  {Name: "/gc/heap/live:bytes"},
	total:     {Name: "/memory/classes/total:bytes"},
	givenBack: {Name: "/memory/classes/heap/released:bytes"},
	objects:   {Name: "/memory/classes/heap/objects:bytes"},
	unused:    {Name: "/memory/classes/heap/unused:bytes"},
	free:      {Name: "/memory/classes/heap/free:bytes"},
}

// limitFor returns a memory limit well above what is in use: at the limit, Go collects garbage all the
// time. Only the heap has garbage, so the stacks of thousands of connections, and what else Go counts,
// come on top. The limit stays below what is available, as the program's own pages and the kernel take
// a part of that.
func limitFor(m []metrics.Sample, available int64) int64 {
	size := func(i int) int64 { return int64(m[i].Value.Uint64()) }
	beside := size(total) - size(givenBack) - size(objects) - size(unused) - size(free)
	return min(beside+max(smallHeap, size(liveHeap)*8/5), available/10*7)
}

// tuneMemory has Go use little memory while there is little in it, and less than is available, in bytes.
func tuneMemory(available int64) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	reuse.Fit(available)
	limited := os.Getenv("GOMEMLIMIT") != ""
	if !limited {
		debug.SetMemoryLimit(smallHeap)
	}
	afterEachCollection(func() {
		reuse.Trim()
		if limited {
			return
		}
		metrics.Read(classes)
		debug.SetMemoryLimit(limitFor(classes, available))
	})
}

// afterEachCollection calls f after each garbage collection, among the first of
// which it finds that nobody uses what it has made.
func afterEachCollection(f func()) {
	type unused struct{ _ *int } // a pointer keeps it from sharing its place with others
	runtime.SetFinalizer(new(unused), func(*unused) {
		f()
		afterEachCollection(f)
	})
}
