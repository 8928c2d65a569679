package shard

import (
	"testing"
	"time"
)

// TestPace: after an entry with old records the next one waits for the node's rate. Beside producers it also leaves them their share of the time.
func TestPace(t *testing.T) {
	const took = 20 * time.Second // so long that this test's own time does not count
	for name, test := range map[string]struct {
		produced time.Duration // from now
		bytes    int
		entry    int
		next     time.Duration // after the entry began
	}{
		"alone":                       {-time.Hour, 10 * paceRate, ReplaceBytes, 10 * time.Second},
		"beside producers":            {time.Hour, 10 * paceRate, busyBytes, paceShare * took},
		"beside them, above the rate": {time.Hour, 400 * paceRate, busyBytes, 400 * time.Second},
	} {
		p, start := &Pace{}, time.Now().Add(-took)
		p.produced.Store(time.Now().Add(test.produced).UnixMilli())
		p.spent(start, test.bytes)
		if next := p.next.Sub(start); next < test.next || next > test.next+took/2 || p.entryBytes() != test.entry {
			t.Errorf("%s: the next entry has %d bytes and begins after %v; want %d and %v", name, p.entryBytes(), next, test.entry, test.next)
		}
	}
}
