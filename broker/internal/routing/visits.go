package routing

import (
	"sync"
	"time"

	"lockstep/broker/internal/partition"
)

// A leader sends a consumer to a follower in the consumer's own rack (KIP-392).
// It must not do so when that leads nowhere. The follower may send the consumer
// straight back, or be out of its reach although the leader hears of it. Both
// look the same from here: the consumer comes back with the offset that it left
// with. Such a visit is fruitless if there was something to read, or if it was
// shorter than any wait. After a few of them the leader serves the consumer
// itself for a while, longer each time. A long one is enough by itself, for it
// has cost the consumer a timeout. Consumers are told apart by their connection,
// and known again when that has ended (closedConns).

const (
	maxFruitless = 2                      // visits to one partition's follower in a row
	shortVisit   = 200 * time.Millisecond // less than a follower waits that has nothing to send
	longVisit    = 5 * time.Second        // more than a consumer stays that gets answers
	firstRest    = 10 * time.Second       // without redirects
	longestRest  = 2 * time.Minute
	// MaxLeaving bounds how often a second a client is sent away from one
	// partition, whatever comes of it. It is above what a client reaches that
	// comes back after each answer by design, and gets on.
	MaxLeaving = 100
	// OnItsWay is how long a follower may lack a consumer's offset and still be taken to have it
	// soon. Under load one always lacks what a round trip takes. A consumer that the leader serves
	// meanwhile is ahead of it for as long as the load lasts.
	OnItsWay = 500 * time.Millisecond
)

// Visits is what is remembered of where the client of one connection was sent. Its methods may be
// called concurrently, and on nil, which remembers nothing.
type Visits struct {
	mu sync.Mutex // guards the following
	by map[partition.Key]*visit

	// Whose it is, and where its visits go when it ends; from the newest request
	// that may be sent away.
	closed       *closedConns
	host, client string
	ended        bool
}

// visit is where the client was last sent for one partition.
type visit struct {
	follower  int32
	offset    int64
	at        time.Time
	away      bool          // and has not come back yet
	fruitless int           // visits in a row
	restUntil time.Time     // no redirects before
	rest      time.Duration // how long that was

	second time.Time // began then …
	times  int       // … and the client was sent away so often in it
}

// judge takes the client's return into account.
func (v *visit) judge(offset, highWatermark int64, now time.Time) {
	v.away = false
	lasted := now.Sub(v.at)
	switch {
	case offset != v.offset:
		v.fruitless, v.rest = 0, 0 // it got somewhere
		return
	case highWatermark <= offset && lasted >= shortVisit:
		return // there was nothing to get
	case lasted >= longVisit:
		v.fruitless = maxFruitless
	default:
		v.fruitless++
	}
	if v.fruitless >= maxFruitless {
		v.rest = min(max(2*v.rest, firstRest, 4*lasted), longestRest)
		v.restUntil = now.Add(v.rest)
		v.fruitless = maxFruitless - 1 // one try after the rest
	}
}

// mayLeave reports whether the client, which asks for an offset of k, may be sent to a follower. It
// also returns to which it was sent last, -1 for none, and whether that was good.
func (c *Visits) mayLeave(k partition.Key, offset, highWatermark int64, now time.Time) (ok bool, last int32, good bool) {
	if c == nil {
		return true, -1, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.by[k]
	if v == nil {
		return true, -1, false
	}
	if v.away {
		v.judge(offset, highWatermark, now)
	}
	if now.Sub(v.second) >= time.Second {
		v.second, v.times = now, 0
	}
	ok = v.times < MaxLeaving && (v.fruitless == 0 || !now.Before(v.restUntil))
	return ok, v.follower, v.fruitless == 0
}

// left notes that the client is sent to a follower.
func (c *Visits) left(k partition.Key, follower int32, offset int64, now time.Time) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return
	}
	v := c.by[k]
	if v == nil {
		v = &visit{}
		c.set(k, v)
	}
	v.follower, v.offset, v.at, v.away = follower, offset, now, true
	v.times++
}

// A consumer that was sent to a follower may come back on another connection. franz-go closes
// connections that it has not used for 20 seconds. It takes about as long to find that it cannot
// reach the follower. If the leader had forgotten the visit by then, it would send the consumer
// there for ever. So visits outlive their connections. The leader knows a client again by its
// address, its client id, and the offset that it left with. Another client with the same three is
// treated alike, and would fare no better at that follower.

const (
	// ClosedFor is for how long a client is known again.
	ClosedFor  = longestRest
	closedMost = 10_000 // visits
)

// closedConns are visits of connections that ended before the client was back. The
// zero value is usable.
type closedConns struct {
	mu     sync.Mutex
	visits map[closedConn]*visit
}

type closedConn struct {
	host, client string
	key          partition.Key
	offset       int64
}

// keep takes a visit over. There are few, as a rule: when there are many, those
// that are over go first, and then no more are taken.
func (d *closedConns) keep(at closedConn, v *visit, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.visits) >= closedMost {
		for k, v := range d.visits {
			if now.Sub(v.at) > ClosedFor {
				delete(d.visits, k)
			}
		}
	}
	if len(d.visits) >= closedMost {
		return
	}
	if d.visits == nil {
		d.visits = map[closedConn]*visit{}
	}
	d.visits[at] = v
}

// back returns the visit from which a client comes back; nil if there is none.
func (d *closedConns) back(at closedConn, now time.Time) *visit {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := d.visits[at]
	delete(d.visits, at)
	if v == nil || now.Sub(v.at) > ClosedFor {
		return nil
	}
	return v
}

// End is to be called when the connection has ended.
func (c *Visits) End() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for k, v := range c.by {
		if v.away {
			c.closed.keep(closedConn{c.host, c.client, k, v.offset}, v, time.Now())
		}
	}
	c.by, c.ended = nil, true
}

// comesBack notes whose connection it is, and looks for a visit that began on
// another one.
func (c *Visits) comesBack(who *Client, d *closedConns, k partition.Key, offset int64, now time.Time) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed, c.host, c.client = d, who.Host, who.ID
	if c.ended || c.by[k] != nil {
		return
	}
	if v := c.closed.back(closedConn{c.host, c.client, k, offset}, now); v != nil {
		c.set(k, v)
	}
}

// set is called with mu held.
func (c *Visits) set(k partition.Key, v *visit) {
	if c.by == nil {
		c.by = map[partition.Key]*visit{}
	}
	c.by[k] = v
}
