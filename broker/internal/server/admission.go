package server

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/memory"
)

const (
	// unpacked is how much more memory a request takes than its frame, with its answer, if it is no Produce:
	// it has many small elements.
	unpacked = 16
	// leastUnpacked is what every request may take beside its frame, in bytes, however little memory there is.
	leastUnpacked = 2 << 20
	// answered is how many times as much memory its answer may take as the unpacked request. A
	// Metadata request for 123,000 topics that there are not takes 8 MB and has a node need 80.
	answered = 10
	// stalledAfter is for how long a client may send nothing in the middle of a request that has been
	// admitted: others wait for its memory.
	stalledAfter = 30 * time.Second
)

var errStalled = errors.New("the client has stopped in the middle of a request")

// budgets are the memory for requests above smallFrame.
type budgets struct {
	all     int64          // bytes
	largest int64          // bytes that one request may take beside its frame, once it is unpacked
	fetches *memory.Budget // a quarter of all: a Fetch waits for records, and must not hold up those who write them
	others  *memory.Budget
	logins  *memory.Budget // for clients who have not logged in
}

// loginMemory is what logins take at most, in bytes: a few that are as long as they may be.
const loginMemory = 4 << 20

// newBudgets shares out all bytes. The node may use available bytes, 0: unknown.
func newBudgets(all, available int64) budgets {
	largest := all / 2
	if available > 0 {
		largest = min(largest, available/3/answered)
	}
	return budgets{all, max(largest, leastUnpacked), memory.NewBudget(all / 4), memory.NewBudget(all - all/4), memory.NewBudget(loginMemory)}
}

// used is how many bytes are taken.
func (b *budgets) used() int64 { return b.fetches.Used() + b.others.Used() }

// unsentPart is the part of the available memory that the system may hold of what one connection has yet to send.
const unsentPart = 2048

// unsent is how many bytes that are; 0: as many as the system likes, as there is memory enough.
func unsent(available int64) int {
	const least, most = 16 << 10, 1 << 20
	if available == 0 || available/unsentPart >= most {
		return 0
	}
	return int(max(least, available/unsentPart))
}

// share is what a request has taken of a budget; the zero value is nothing.
type share struct {
	of    *memory.Budget
	bytes int64
}

func (s share) giveBack() {
	if s.of != nil {
		s.of.Give(s.bytes)
	}
}

// admission is how a large request gets its share.
type admission struct {
	conn  *conn
	share share
	brief bool        // the share is given back when the request has started
	stall *time.Timer // ends the connection; nil for a small request
}

// begin waits until there is memory for a frame of n bytes.
func (a *admission) begin(key int16, n int) error {
	a.conn.rest() // before it takes memory that others wait for
	s := a.conn.server
	if err := a.conn.session.admits(key); err != nil {
		return err
	}
	budget := s.memory.others
	if !a.conn.session.open {
		budget = s.memory.logins
	}
	switch kmsg.Key(key) {
	case kmsg.Produce, kmsg.SASLAuthenticate: // they take hardly more than their frames
	case kmsg.JoinGroup, kmsg.SyncGroup:
		a.brief = true // they wait for requests of other members, which may wait for memory
	case kmsg.Fetch:
		budget, n = s.memory.fetches, n*unpacked
	default:
		n *= unpacked
	}
	taken, err := budget.Take(a.conn.life.gone, int64(n))
	if err != nil {
		return fmt.Errorf("wait for memory: %w", err)
	}
	a.share = share{budget, taken}
	a.stall = time.AfterFunc(s.patience, func() { a.conn.nc.SetReadDeadline(time.Unix(1, 0)) })
	return nil
}

// arrived notes that the client goes on.
func (a *admission) arrived() {
	if a.stall != nil {
		a.stall.Reset(a.conn.server.patience)
	}
}

// end returns why the frame has not arrived, if err says that it has not.
func (a *admission) end(err error) error {
	if a.stall != nil && !a.stall.Stop() && err != nil {
		return fmt.Errorf("%w: %w", errStalled, err)
	}
	return err
}
