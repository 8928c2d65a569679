package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"
)

// feeder hands lines to the application until it is stopped, so that faults come in the middle of the work.
type feeder struct {
	end  context.CancelFunc
	done chan struct{}
	fed  []string // all lines; to be read when stop has returned

	mu  sync.Mutex // guards the following
	n   int        // of lines
	err error
}

const (
	feedEvery = 100 * time.Millisecond
	feedLines = 10 // each time
	// ahead is how many records of the output may be missing before the application is left to catch up. A busy machine would
	// make trials long otherwise.
	ahead     = 3000
	lookEvery = 10 // times
)

func feed(ctx context.Context, t *trial) *feeder {
	stopped, end := context.WithCancel(ctx)
	f := &feeder{end: end, done: make(chan struct{})}
	go func() {
		defer close(f.done)
		tick := time.NewTicker(feedEvery)
		defer tick.Stop()
		for n := 1; stopped.Err() == nil; n++ {
			if n%lookEvery == 0 && t.app.judge(f.fed, t.watcher.seen()).missing > ahead {
				n-- // look again next time
				wait(stopped, tick)
				continue
			}
			next := lines(t.seed, len(f.fed), feedLines)
			// Once begun it is done whole: nobody could say what became of half of it.
			if err := t.app.feed(ctx, t, next); err != nil {
				f.mu.Lock()
				f.err = fmt.Errorf("feed the application: %w", err)
				f.mu.Unlock()
				return
			}
			f.fed = append(f.fed, next...)
			f.mu.Lock()
			f.n = len(f.fed)
			f.mu.Unlock()
			wait(stopped, tick)
		}
	}()
	return f
}

func wait(ctx context.Context, tick *time.Ticker) {
	select {
	case <-tick.C:
	case <-ctx.Done():
	}
}

// stop ends the feeding. It may be called more than once.
func (f *feeder) stop() error {
	f.end()
	<-f.done
	return f.failed()
}

func (f *feeder) failed() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// count is how many lines were fed.
func (f *feeder) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.n
}

// lines returns n lines from a number on. Each has its number, and some words that many lines have.
func lines(seed uint64, from, n int) (all []string) {
	for number := from; number < from+n; number++ {
		random := rand.New(rand.NewPCG(seed, uint64(number)))
		words := []string{fmt.Sprint("line-", number)}
		for range 4 {
			words = append(words, fmt.Sprint("word-", random.IntN(50)))
		}
		all = append(all, strings.Join(words, " "))
	}
	return all
}
