package shard

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// paceRate is how many bytes of old records a node writes again in a second, at most.
	paceRate = 20 << 20
	// paceShare is which part of the time that takes, at most, while there are producers: one in so many.
	paceShare = 8
	// busyBytes is the size of entries with old records while there are producers: what they write waits behind it.
	busyBytes = 128 << 10
	// busyFor is how long a producer counts after it has written.
	busyFor = time.Second
)

// Pace has a node's shards write old records again without getting in the producers' way.
type Pace struct {
	tight    sync.Mutex   // held by the one shard that may use the disk's last room to free some
	produced atomic.Int64 // ms since 1970: when records of producers were last written

	mu   sync.Mutex
	next time.Time // when old records may be written again
}

func (p *Pace) busy() bool {
	return time.Since(time.UnixMilli(p.produced.Load())) < busyFor
}

// entryBytes is how large the next entry should be.
func (p *Pace) entryBytes() int {
	if p.busy() {
		return busyBytes
	}
	return ReplaceBytes
}

// wait returns when an entry may be written, or ctx has ended.
func (p *Pace) wait(ctx context.Context) error {
	for {
		p.mu.Lock()
		left := time.Until(p.next)
		p.mu.Unlock()
		if left <= 0 {
			return ctx.Err()
		}
		select {
		case <-time.After(left):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// spent notes that an entry was written, which began at start.
func (p *Pace) spent(start time.Time, bytes int) {
	now := time.Now()
	turn := time.Duration(bytes) * time.Second / paceRate // from its start to that of the next one
	if p.busy() {
		turn = max(turn, paceShare*now.Sub(start))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next.Before(start) {
		p.next = start
	}
	p.next = p.next.Add(turn)
}
