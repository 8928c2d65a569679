package api

import (
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/partition"
)

// Incremental fetch sessions (KIP-227): a client names its partitions once, and afterwards only
// what changes. An answer within a session leaves out the partitions that have nothing new. A
// session belongs to no connection: its id is all a client needs to go on. The client counts its
// requests in the session's epoch, so that both sides notice when one of them has missed something.
// Then the client begins a new session.

const (
	maxSessions = 1000
	// A session that was used more recently is not thrown out for a new one,
	// whose client then has to do without.
	sessionKept = 2 * time.Minute

	noSession    int32 = 0  // session id: none
	finalEpoch   int32 = -1 // session epoch: no session, and an end to the one named
	initialEpoch int32 = 0  // session epoch: begin a session
)

// partitionName is how a client names a partition in Fetch: by the topic's
// name until version 12, by its id from 13 on. The other is zero.
type partitionName struct {
	topic     string
	id        partition.TopicID
	partition int32
}

// ofTopic is the name without the partition.
func (n partitionName) ofTopic() partitionName {
	n.partition = 0
	return n
}

// wanted is what a client wants of one partition.
type wanted struct {
	name partitionName
	position
	told

	turn    uint64 // partitions are served in ascending order
	list    *watchlist
	watched partitionLog // wakes this when it changes, or has done so; nil: none
	active  bool         // in list.active
}

// position is where a client is in a partition.
type position struct {
	offset      int64
	maxBytes    int32
	epoch       int32 // the leader's, as the client knows it; -1 when it does not say
	lastFetched int32 // epoch of the record before offset; -1 when it does not say
}

// told is what a client was last told in its session.
type told struct {
	highWatermark int64 // -1: whatever comes is news
	lastStable    int64
	logStart      int64
}

// session is one client's view of what it fetches.
type session struct {
	id     int32
	useIDs bool // topics are named by id
	used   time.Time

	mu    sync.Mutex // guards what follows
	epoch int32      // of the next request
	list  *watchlist
	busy  bool // a request works on list
	ended bool
}

// sessions is the cache of all sessions.
type sessions struct {
	mu   sync.Mutex // guards byID and the sessions' used
	byID map[int32]*session
	max  int
}

func newSessions() *sessions { return &sessions{byID: map[int32]*session{}, max: maxSessions} }

// open decides what a request fetches. It returns the partitions, the session that the answer
// belongs to (nil: none), and whether the answer may leave out what has not changed. The error is
// the whole answer's.
func (c *sessions) open(body *kmsg.FetchRequest, now time.Time) (l *watchlist, s *session, incremental bool, err error) {
	if body.Version < 7 || body.SessionEpoch == finalEpoch || body.SessionEpoch == initialEpoch {
		l = newWatchlist(wantedIn(body))
		if body.Version < 7 {
			return l, nil, false, nil
		}
		c.end(body.SessionID)
		if body.SessionEpoch == finalEpoch || len(l.active) == 0 {
			return l, nil, false, nil
		}
		return l, c.begin(l, body.Version >= 13, now), false, nil
	}
	s = c.find(body.SessionID, now)
	if s == nil {
		return nil, nil, false, kerr.FetchSessionIDNotFound
	}
	l, err = s.next(body)
	return l, s, true, err
}

// find returns a session and marks it as used.
func (c *sessions) find(id int32, now time.Time) *session {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.byID[id]
	if s != nil {
		s.used = now
	}
	return s
}

func (c *sessions) end(id int32) {
	if id == noSession {
		return
	}
	c.mu.Lock()
	s := c.byID[id]
	delete(c.byID, id)
	c.mu.Unlock()
	s.end()
}

// begin returns a new session that keeps l, or nil when there is no place for one.
func (c *sessions) begin(l *watchlist, useIDs bool, now time.Time) *session {
	l.index()
	s := &session{useIDs: useIDs, used: now, epoch: initialEpoch + 1, list: l, busy: true}
	var old *session
	defer func() { old.end() }() // once c is unlocked
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.byID) >= c.max {
		if old = c.evict(now); old == nil {
			return nil
		}
	}
	for s.id == noSession || c.byID[s.id] != nil {
		s.id = rand.Int32N(math.MaxInt32)
	}
	c.byID[s.id] = s
	return s
}

// evict throws out the session that was not used for longest, and returns it; nil if
// all are in use.
func (c *sessions) evict(now time.Time) *session {
	var oldest *session
	for _, s := range c.byID {
		if oldest == nil || s.used.Before(oldest.used) {
			oldest = s
		}
	}
	if oldest == nil || now.Sub(oldest.used) < sessionKept {
		return nil
	}
	delete(c.byID, oldest.id)
	return oldest
}

// end has no partition wake the session any more, which is out of the cache; nil is none.
func (s *session) end() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended = true; !s.busy {
		s.list.close()
	}
}

// next applies a request to the session and returns the list that it works on. A client that gives
// up waiting for an answer may go on with the session while the old request still runs. That
// request keeps its list to itself then.
func (s *session) next(body *kmsg.FetchRequest) (*watchlist, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return nil, kerr.FetchSessionIDNotFound
	}
	if body.SessionEpoch != s.epoch {
		return nil, kerr.InvalidFetchSessionEpoch
	}
	if s.useIDs != (body.Version >= 13) {
		return nil, kerr.FetchSessionTopicIDError
	}
	if s.epoch++; s.epoch < 0 {
		s.epoch = initialEpoch + 1
	}
	if s.busy {
		s.list = s.list.copied()
	}
	s.busy = true
	s.list.update(wantedIn(body), forgottenIn(body))
	return s.list, nil
}

// tell notes what the client is told, and gives the list back. It returns the answers that an
// incremental response must hold. These have records, an error, a replica to go to, or offsets that
// have changed.
func (s *session) tell(f *fetching, incremental bool) []*fetched {
	s.mu.Lock()
	defer s.mu.Unlock()
	var news []*fetched
	for _, p := range f.parts {
		w, r := p.want, &p.resp
		now := told{r.HighWatermark, r.LastStableOffset, r.LogStartOffset}
		if !incremental || p.records.Bytes > 0 || r.ErrorCode != 0 || r.PreferredReadReplica >= 0 || p.diverges || w.told != now {
			news = append(news, p)
		}
		w.told = now // beside an error the high watermark is -1, so its end is news too
		if p.records.Bytes > 0 {
			f.list.turns++ // after those that were not served, so that an answer's limit does not starve them
			w.turn = f.list.turns
		}
	}
	if s.ended || s.list != f.list {
		f.list.close()
	} else {
		f.list.settle(f)
		s.busy = false
	}
	return news
}

// wantedIn lists the partitions that a request names.
func wantedIn(body *kmsg.FetchRequest) []*wanted {
	var parts []*wanted
	for _, t := range body.Topics {
		for _, p := range t.Partitions {
			w := &wanted{
				name:     partitionName{topic: t.Topic, id: t.TopicID, partition: p.Partition},
				position: position{offset: p.FetchOffset, maxBytes: p.PartitionMaxBytes, epoch: -1, lastFetched: -1},
				told:     told{-1, -1, -1},
			}
			if body.Version >= 9 {
				w.epoch = p.CurrentLeaderEpoch
			}
			if body.Version >= 12 {
				w.lastFetched = p.LastFetchedEpoch
			}
			parts = append(parts, w)
		}
	}
	return parts
}

// forgottenIn lists the partitions that a request takes out of its session.
func forgottenIn(body *kmsg.FetchRequest) (names []partitionName) {
	for _, t := range body.ForgottenTopics {
		for _, p := range t.Partitions {
			names = append(names, partitionName{topic: t.Topic, id: t.TopicID, partition: p})
		}
	}
	return names
}
