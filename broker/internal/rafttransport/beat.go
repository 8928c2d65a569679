package rafttransport

import "time"

// A Beat ticks like a time.Ticker, but all Beats of a period, and of its multiples, tick at the
// same moments. What wakes up together costs one waking of the process. On an idle node that is
// what looking after things costs, whatever is then looked at. A tick that nobody takes is dropped.
type Beat struct {
	C     <-chan time.Time
	timer *time.Timer
	every time.Duration
}

// NewBeat ticks every so often, first within that time.
func NewBeat(every time.Duration) *Beat {
	t := time.NewTimer(untilBeat(time.Now(), every))
	return &Beat{C: t.C, timer: t, every: every}
}

// Next has to be called after each tick, for the next one.
func (b *Beat) Next() { b.timer.Reset(untilBeat(time.Now(), b.every)) }

// Stop ends it.
func (b *Beat) Stop() { b.timer.Stop() }

// heartbeatEvery is the period of the moments at which heartbeats are sent, of all shards and nodes whose
// clocks agree. Raft waits 75 to 150 ms from one to the next.
const heartbeatEvery = 50 * time.Millisecond

// awaitBeat returns at the next moment for heartbeats, or when the shard is closed.
func (t *ShardTransport) awaitBeat() {
	timer := time.NewTimer(untilBeat(time.Now(), heartbeatEvery))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-t.closed:
	}
}

// untilBeat is the time to the next multiple of every on the clock. It is more than none, and at
// most every, also when the clock is set meanwhile.
func untilBeat(now time.Time, every time.Duration) time.Duration {
	now = now.Round(0) // the time of day decides, not when the process began
	return now.Truncate(every).Add(every).Sub(now)
}
