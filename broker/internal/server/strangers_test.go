package server

import (
	"net"
	"strings"
	"testing"
	"time"

	"lockstep/broker/internal/api"
	"lockstep/broker/internal/login"
)

// guesses has so many logins from this address fail.
func (r *running) guesses(t *testing.T, n int) {
	t.Helper()
	var all []*client
	for range n {
		c := r.dial(t, api.Normal)
		c.send(request(1, 12)) // nobody who has not logged in may ask that
		all = append(all, c)
	}
	for _, c := range all {
		c.closed()
		c.Close()
	}
	eventually(t, "all are gone", func() bool { return r.connections(api.Normal) == 0 })
}

// TestGuessingAddress: an address from which logins fail again and again may have a few connections that have not logged in. Who has
// logged in goes on, and so do other addresses.
func TestGuessingAddress(t *testing.T) {
	r := asking(t, newUsers(t, "alice"))
	alice := mechanism("SCRAM-SHA-256", "alice", "alice's password")
	known := r.dial(t, api.Normal)
	logIn := func(c *client) {
		t.Helper()
		if got, err := c.logIn(alice); err != nil || got.ErrorCode != 0 {
			t.Fatalf("%+v, %v", got, err)
		}
	}
	var waiting []*client
	wait := func() {
		for range mostStrangers {
			waiting = append(waiting, r.dial(t, api.Normal))
		}
	}
	wait()
	logIn(r.dial(t, api.Normal)) // many connections alone are no guesses
	logIn(known)
	for _, c := range waiting {
		c.Close()
	}
	eventually(t, "only the known ones are there", func() bool { return r.connections(api.Normal) == 2 })

	// The address guesses for as long as this test needs.
	now := time.Now().Add(time.Hour)
	for i := range 20 {
		at := now.Add(time.Duration(i) * betweenStrangers)
		r.strangers.enter("127.0.0.1", at)
		r.strangers.leave("127.0.0.1", false, at)
	}
	r.strangers.mu.Lock()
	r.strangers.hosts["127.0.0.1"].newest = time.Time{} // it was in the future
	r.strangers.mu.Unlock()
	for range mostStrangers {
		waiting = append(waiting, r.dial(t, api.Normal))
		time.Sleep(2 * betweenStrangers)
	}
	eventually(t, "they are there", func() bool { return r.connections(api.Normal) == 2+mostStrangers })
	r.dial(t, api.Normal).closed()
	if log := r.log.String(); !strings.Contains(log, "logins from their address fail again and again") {
		t.Errorf("the log says: %s", log)
	}
	known.send(request(7, 12))
	known.receive()
	waiting[len(waiting)-1].Close()
	eventually(t, "the next has its turn", func() bool { return r.connections(api.Normal) == 1+mostStrangers })
	logIn(r.dial(t, api.Normal))
	elsewhere := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	nc, err := elsewhere.Dial("tcp", r.Addr(api.Normal).String())
	if err != nil {
		t.Skip("no second loopback address here:", err)
	}
	defer nc.Close()
	logIn(&client{t, nc})
}

// TestStrangers: failed logins are guesses when they are many, and are forgotten after a while. Successful ones are none.
func TestStrangers(t *testing.T) {
	var s strangers
	now := time.Now()
	try := func(n int, known bool) {
		for range n {
			if !s.enter("host", now) {
				t.Fatal("it was refused")
			}
			s.leave("host", known, now)
			now = now.Add(betweenStrangers)
		}
	}
	full := func() bool {
		for range mostStrangers {
			s.enter("host", now)
			now = now.Add(betweenStrangers)
		}
		refused := !s.enter("host", now)
		for range s.hosts["host"].connections {
			s.leave("host", true, now)
		}
		return refused
	}
	if try(1000, true); full() {
		t.Error("successful logins count as guesses")
	}
	if try(5, false); full() {
		t.Error("five failed logins count as guesses")
	}
	if try(100, false); !full() {
		t.Error("a hundred failed logins are no guesses")
	}
	now = now.Add(time.Second)
	if !s.enter("host", now) || s.enter("host", now) {
		t.Error("an address that guesses gets one connection after the other")
	}
	s.leave("host", true, now)
	if now = now.Add(login.GuessingFor - 3*time.Second); !full() {
		t.Error("the guesses are forgotten too early")
	}
	if now = now.Add(3 * time.Second); full() || len(s.hosts) != 0 {
		t.Errorf("%d hosts are remembered after %v", len(s.hosts), login.GuessingFor)
	}
}

// TestGuessesAreSeen: connections that end without a login count, by logins as they are.
func TestGuessesAreSeen(t *testing.T) {
	r := asking(t, newUsers(t, "alice"))
	r.guesses(t, 12)
	r.strangers.mu.Lock()
	defer r.strangers.mu.Unlock()
	if h := r.strangers.hosts["127.0.0.1"]; h == nil || h.connections != 0 { // of successful ones nothing is left
		t.Errorf("after 12 failed logins: %+v", h)
	}
}
