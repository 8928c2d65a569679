package server

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/api"
	"lockstep/broker/internal/mutant"
)

// A client that is above a quota gets its answer at once, which says for how long the client is to
// wait. The connection's reader rests for as long, as not every client waits by itself. Each node
// measures for itself, as Kafka's brokers do.

const (
	// mostRest bounds how long a reader rests, and what clients are told: the reader does not notice meanwhile that the client
	// has gone.
	mostRest = 10 * time.Minute
	// mostRequestRest is the longest rest for too much work, as in Kafka.
	mostRequestRest = time.Second
	// sweepEvery is the pause between two looks for rates that nobody needs any more.
	sweepEvery = time.Minute
	// oversleeps is the version of Produce that producers of kafka-python 2 use. Told to wait, they send nothing until their records
	// have expired, as nothing wakes them up. So who uses it is held back without being told.
	oversleeps = 8
)

// rates are how fast clients write, read and have the node work, as far as there are quotas for them.
type rates struct {
	began time.Time

	mu    sync.Mutex // guards the following
	all   map[rateOf]*access.Rate
	swept time.Duration
}

type rateOf struct {
	what access.Limit
	with access.Shared
}

func newRates() *rates { return &rates{began: time.Now(), all: map[rateOf]*access.Rate{}} }

// now is the time that rates are measured by.
func (r *rates) now() time.Duration { return time.Since(r.began) }

// count adds n to what a client and those who share its quota have done. It returns for how long the client is to rest.
func (r *rates) count(q *access.Quotas, what access.Limit, req *api.Request, n float64) time.Duration {
	limit, with := q.Of(what, req.Principal, req.ClientID)
	if limit == 0 {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now, of := r.now(), rateOf{what, with}
	rate := r.all[of]
	if rate == nil {
		r.sweep(now)
		rate = &access.Rate{}
		r.all[of] = rate
	}
	rate.Add(now, n)
	return rate.Excess(now, limit)
}

// sweep forgets rates that are zero. Called with mu held.
func (r *rates) sweep(now time.Duration) {
	if now-r.swept < sweepEvery {
		return
	}
	r.swept = now
	for of, rate := range r.all {
		if rate.Idle(now) {
			delete(r.all, of)
		}
	}
}

// throttleWriter counts a Produce request of size bytes before it is answered. So the reader rests before it takes more of what
// a client has sent ahead.
func (c *conn) throttleWriter(req *api.Request, size int) {
	if req.Key != kmsg.Produce.Int16() {
		return
	}
	if req.Version == oversleeps {
		c.untold.Store(true)
	}
	if q := c.server.Quotas(); q.Limits(access.ProducerRate) {
		c.restFor(c.server.rates.count(q, access.ProducerRate, req, float64(size)), access.ProducerRate)
	}
}

// throttle counts an answer against the client's quotas. While the client is above one, it writes into the answer, which may
// be nil, how long the client is to wait.
func (c *conn) throttle(p *startedRequest, resp kmsg.Response) {
	q := c.server.Quotas()
	if q == nil {
		return
	}
	rates, rest, why := c.server.rates, time.Duration(0), access.ConsumerRate
	if p.req.Key == kmsg.Fetch.Int16() {
		rest = rates.count(q, access.ConsumerRate, p.req, float64(api.RecordBytes(resp)))
	}
	if q.Limits(access.RequestShare) {
		spent := p.spent + c.encoding
		c.encoding = 0
		if busy := min(rates.count(q, access.RequestShare, p.req, 100*spent.Seconds()), mostRequestRest); busy > rest {
			rest, why = busy, access.RequestShare
		}
	}
	c.restFor(rest, why)
	left := time.Duration(c.restUntil.Load()) - rates.now()
	if r, ok := resp.(kmsg.SetThrottleResponse); ok && left > 0 && !c.untold.Load() {
		r.SetThrottle(int32(left.Milliseconds()))
	}
}

// restFor has the reader rest for d from now on, or longer if it has to already.
func (c *conn) restFor(d time.Duration, why access.Limit) {
	if d <= 0 {
		return
	}
	c.server.Metrics.Throttled.WithLabelValues(why.String()).Inc()
	until := int64(c.server.rates.now() + min(d, mostRest))
	for old := c.restUntil.Load(); old < until && !c.restUntil.CompareAndSwap(old, until); old = c.restUntil.Load() {
	}
}

// rest returns when the client may ask for more, or when the connection ends.
func (c *conn) rest() {
	for until := c.restUntil.Load(); until != 0 && !mutant.Is(mutant.QuotasAreAdvice); until = c.restUntil.Load() {
		left := time.Duration(until) - c.server.rates.now()
		if left <= 0 {
			return
		}
		select {
		case <-time.After(left):
		case <-c.life.parked.Done():
			return
		}
	}
}

// clock returns the time where work is limited, else the zero time.
func (s *Server) clock() (now time.Time) {
	if s.Quotas().Limits(access.RequestShare) {
		now = time.Now()
	}
	return now
}

// sinceClock returns the time since clock was called; 0 where work is not limited.
func sinceClock(begun time.Time) time.Duration {
	if begun.IsZero() {
		return 0
	}
	return time.Since(begun)
}

// computes reports whether an API's answer is worked out while it is waited for. Others wait for other nodes or clients
// then.
func computes(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.OffsetFetch, kmsg.ApiVersions, kmsg.DescribeGroups, kmsg.ListGroups,
		kmsg.DescribeConfigs, kmsg.DescribeCluster, kmsg.DescribeLogDirs, kmsg.OffsetForLeaderEpoch:
		return true
	}
	return false
}

// boundFetch has a Fetch ask for no more than the client may read in a second. So rests are short, and no client gives an
// answer up.
func (s *Server) boundFetch(req *api.Request) {
	q := s.Quotas()
	if !q.Limits(access.ConsumerRate) {
		return
	}
	if fetch, ok := req.Body.(*kmsg.FetchRequest); ok {
		if limit, _ := q.Of(access.ConsumerRate, req.Principal, req.ClientID); limit > 0 {
			fetch.MaxBytes = int32(min(float64(fetch.MaxBytes), limit))
		}
	}
}

// enter counts a new connection of a host. It returns false if the host has as many as it may. Called with mu held.
func (s *Server) enter(host string) bool {
	if s.Config.MaxConnectionsPerIP == 0 {
		return true
	}
	if s.hosts[host] < s.Config.MaxConnectionsPerIP {
		s.hosts[host]++
		return true
	}
	if now := time.Now(); now.Sub(s.crowded) > fullPause {
		s.crowded = now
		s.Log.Warn("a connection was refused: its address has as many as --max-connections-per-ip allows", "connections", s.hosts[host], "host", host)
	}
	return false
}

// leave takes back what enter has counted. Called with mu held.
func (s *Server) leave(host string) {
	if s.hosts[host]--; s.hosts[host] <= 0 {
		delete(s.hosts, host)
	}
}
