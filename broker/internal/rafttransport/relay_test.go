package rafttransport

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"lockstep/broker/internal/rafttransport/linktest"
)

// relaying starts n nodes that relay, and waits until all are connected. tune may be nil.
func relaying(t *testing.T, n int, tune func(*Config)) (map[int32]*Mux, map[[2]int32]*linktest.Proxy) {
	t.Helper()
	all, proxies := muxes(t, n, func(c *Config) {
		c.Relay = true
		if tune != nil {
			tune(c)
		}
	})
	for _, m := range all {
		m.Handle(1, func(_ context.Context, _ int32, req []byte) ([]byte, error) { return req, nil })
		running(t, m)
	}
	for id, m := range all {
		for other := range all {
			if other != id {
				up(t, m, other)
			}
		}
	}
	return all, proxies
}

// via returns the node through which m reaches peer on both lanes. It is 0 for none, and -1 where
// there is no connection, or not the same path for both.
func via(m *Mux, peer int32) int32 {
	paths := [numLanes]int32{}
	for i, l := range m.peers[peer].links {
		cl := l.get()
		switch {
		case cl == nil:
			return -1
		case cl.via != nil:
			paths[i] = cl.via.id
		}
	}
	if paths[urgent] != paths[bulk] {
		return -1
	}
	return paths[urgent]
}

func goesThrough(t *testing.T, m *Mux, peer, third int32) {
	t.Helper()
	eventually(t, 10*time.Second, "the path is the one that is expected", func() bool { return via(m, peer) == third })
}

// TestThroughAThird cuts one directed link. The connection goes through the third node, carries
// calls, counts as contact between the two ends, and returns to the direct path.
func TestThroughAThird(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		cut  func(*linktest.Proxy)
	}{
		{"refused", (*linktest.Proxy).Sever},
		{"silent", (*linktest.Proxy).Silence},
		{"silent one way", func(p *linktest.Proxy) { p.Back.Shut() }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			// A silent connection is to be replaced long before it is given up.
			all, proxies := relaying(t, 3, func(c *Config) { c.PeerTimeout = time.Minute })
			cut := time.Now()
			tt.cut(proxies[[2]int32{1, 2}])
			eventually(t, 10*time.Second, "a call goes through again", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				_, err := all[1].Call(ctx, 2, 1, []byte("hello"))
				return err == nil && via(all[1], 2) == 3
			})
			t.Logf("through the third node after %v", time.Since(cut).Round(time.Millisecond))
			if got, err := all[1].Call(t.Context(), 2, 1, make([]byte, 3<<20)); err != nil || len(got) != 3<<20 {
				t.Errorf("a large call: %d bytes, %v", len(got), err)
			}
			if via(all[2], 1) != 0 || via(all[1], 3) != 0 {
				t.Error("other connections have left the direct path as well")
			}
			heard := all[2].Contact(1)
			eventually(t, 5*time.Second, "the far end hears this one", func() bool { return all[2].Contact(1).After(heard) })
			if lost := all[2].Lost(1) + all[1].Lost(2); lost != 0 {
				t.Errorf("the ends have lost each other for %v", lost)
			}
			proxies[[2]int32{1, 2}].Heal()
			goesThrough(t, all[1], 2, 0)
			eventually(t, 5*time.Second, "nothing is relayed any more", func() bool { return len(all[3].relays.places) == 0 })
		})
	}
}

// TestThirdLosesItsPathToo takes away the path of two nodes at once. One goes through the other,
// whose link falls silent just when the first one's own is healed. The first returns to its own,
// and the second, which it has turned away till then, goes through it.
func TestThirdLosesItsPathToo(t *testing.T) {
	t.Parallel()
	var logs logBuffer
	all, proxies := relaying(t, 3, func(c *Config) {
		// Neither the silent connection nor an attempt on the silent path ends by itself.
		c.PeerTimeout, c.DialTimeout = time.Minute, time.Minute
		if c.LocalID == 1 {
			c.Logger = slog.New(slog.NewTextHandler(&logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
		}
	})
	proxies[[2]int32{1, 2}].Sever()
	goesThrough(t, all[1], 2, 3)
	proxies[[2]int32{3, 2}].Silence()
	eventually(t, 10*time.Second, "node 1 turns node 3 away", func() bool { return logs.has("refused to relay a connection", "to=2") })
	proxies[[2]int32{1, 2}].Heal()
	goesThrough(t, all[3], 2, 1)
}

// TestOneHopOnly has two of four nodes without a direct path to node 2: neither goes through
// the other.
func TestOneHopOnly(t *testing.T) {
	all, proxies := relaying(t, 4, nil)
	proxies[[2]int32{1, 2}].Sever()
	proxies[[2]int32{3, 2}].Sever()
	goesThrough(t, all[1], 2, 4)
	goesThrough(t, all[3], 2, 4)
	if _, err := all[1].peers[2].links[urgent].greeted(t.Context(), all[1].peers[3]); err == nil || !strings.Contains(err.Error(), "does not reach that node") {
		t.Errorf("node 3, which goes through node 4 itself, relays to node 2: %v", err)
	}
	proxies[[2]int32{4, 2}].Sever()
	for _, id := range []int32{1, 3, 4} {
		eventually(t, 10*time.Second, "nobody reaches node 2", func() bool { return all[id].peers[2].links[urgent].get() == nil })
	}
}

// TestCutOffRelaysNothing: one of six nodes relays only while it reaches three others at least,
// of which one is asking.
func TestCutOffRelaysNothing(t *testing.T) {
	m := New(Config{LocalID: 1, Listener: listen(t), Peers: map[int32]string{2: "", 3: "", 4: "", 5: "", 6: ""}, Relay: true})
	defer m.Close()
	reach := func(ids ...int32) {
		for _, id := range ids {
			cl := &client{}
			cl.wire.init(m, m.peers[id], urgent, discard{})
			cl.version = protocolVersion
			m.peers[id].links[urgent].set(cl, nil)
		}
	}
	reach(3)
	if !m.cutOff(m.peers[2]) {
		t.Error("a node that reaches two others is not cut off")
	}
	reach(4)
	if m.cutOff(m.peers[2]) {
		t.Error("a node that reaches three others is cut off")
	}
}

// TestEndsGreetEachOther has the third node connect to a node that is not the one that is looked
// for, and to one with another cluster's data. The two ends find out.
func TestEndsGreetEachOther(t *testing.T) {
	for _, tt := range []struct {
		name  string
		id    int32
		other string
		want  string
	}{
		{"another node", 4, "this", "node 2 expected, but node 4 answers there"},
		{"another cluster", 2, "other", "has the data of another cluster"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var logs logBuffer
			all, proxies := relaying(t, 3, func(c *Config) {
				c.Cluster = func() string { return "this" }
				if c.LocalID == 1 {
					c.Logger = slog.New(slog.NewTextHandler(&logs, nil))
				}
			})
			l := listen(t)
			running(t, New(Config{LocalID: tt.id, Listener: l, Peers: map[int32]string{1: "127.0.0.1:1", 3: "127.0.0.1:1"}, Cluster: func() string { return tt.other }}))
			all[3].peers[2].address = l.Addr().String() // its connections to node 2 stay
			proxies[[2]int32{1, 2}].Sever()
			eventually(t, 10*time.Second, "node 1 says who is there", func() bool { return logs.has("through node 3", tt.want) })
			if cl := all[1].peers[2].links[urgent].get(); cl != nil {
				t.Error("node 1 goes on with that connection")
			}
		})
	}
}

// TestDeathShowsThroughARelay ends a process whose connections all go through another node:
// who is connected to it hears of it at once.
func TestDeathShowsThroughARelay(t *testing.T) {
	all, proxies := relaying(t, 3, nil)
	proxies[[2]int32{1, 2}].Sever()
	proxies[[2]int32{2, 1}].Sever()
	goesThrough(t, all[1], 2, 3)
	goesThrough(t, all[2], 1, 3)
	lost := make(chan time.Time, 8)
	p := &all[1].peers[2].presence
	p.mu.Lock()
	p.watchers = append(p.watchers, func(int32) { lost <- time.Now() })
	p.mu.Unlock()
	ended := time.Now()
	if err := all[2].Close(); err != nil {
		t.Fatal(err)
	}
	select {
	case at := <-lost:
		t.Logf("seen after %v", at.Sub(ended).Round(time.Microsecond))
		if d := at.Sub(ended); d > 500*time.Millisecond {
			t.Errorf("seen after %v", d)
		}
	case <-time.After(5 * time.Second):
		t.Error("the death was not noticed")
	}
}

// TestThirdFallsSilent takes away the node in the middle, without a word and by its death.
func TestThirdFallsSilent(t *testing.T) {
	t.Parallel()
	all, proxies := relaying(t, 4, nil)
	proxies[[2]int32{1, 2}].Sever()
	eventually(t, 10*time.Second, "node 1 goes through another", func() bool { return via(all[1], 2) > 0 })
	first := via(all[1], 2)
	silent := time.Now()
	proxies[[2]int32{1, first}].Silence()
	goesThrough(t, all[1], 2, 7-first)
	t.Logf("through another one after %v", time.Since(silent).Round(time.Millisecond))
	proxies[[2]int32{1, first}].Heal()
	up(t, all[1], first)
	dead := time.Now()
	if err := all[7-first].Close(); err != nil {
		t.Fatal(err)
	}
	goesThrough(t, all[1], 2, first)
	t.Logf("back after %v", time.Since(dead).Round(time.Millisecond))
}

// TestRelayOff: a node that was told not to relay neither asks for it nor grants it.
func TestRelayOff(t *testing.T) {
	t.Parallel()
	all, proxies := relaying(t, 3, func(c *Config) { c.Relay = c.LocalID != 3 })
	if _, err := all[1].peers[2].links[urgent].greeted(t.Context(), all[1].peers[3]); err == nil || !strings.Contains(err.Error(), "--relay is false") {
		t.Errorf("node 3 relays: %v", err)
	}
	proxies[[2]int32{3, 2}].Sever()
	proxies[[2]int32{1, 2}].Sever()
	never := time.Now().Add(time.Second)
	eventually(t, 5*time.Second, "a second without a connection", func() bool {
		for _, id := range []int32{1, 3} {
			if cl := all[id].peers[2].links[urgent].get(); cl != nil && cl.via != nil {
				t.Fatalf("node %d goes through node %d", id, cl.via.id)
			}
		}
		return time.Now().After(never)
	})
}

// TestRelaysAreBounded leaves room for one connection.
func TestRelaysAreBounded(t *testing.T) {
	all, proxies := relaying(t, 3, func(c *Config) { c.MaxRelayed = 1 })
	proxies[[2]int32{1, 2}].Sever()
	other := all[1].peers[2].links[bulk]
	eventually(t, 10*time.Second, "one lane goes through the third node", func() bool {
		for i, l := range all[1].peers[2].links {
			if cl := l.get(); cl != nil && cl.via != nil {
				other = all[1].peers[2].links[1-i]
				return true
			}
		}
		return false
	})
	if _, err := other.greeted(t.Context(), all[1].peers[3]); err == nil || !strings.Contains(err.Error(), "as many connections as it may") {
		t.Errorf("the other one: %v", err)
	}
}

// TestOldPeersAreNotAsked gives a node that cannot reach node 2 nobody but an old node to go through.
func TestOldPeersAreNotAsked(t *testing.T) {
	old := newOldPeer(t, 3)
	m := running(t, New(Config{LocalID: 1, Listener: listen(t), Relay: true,
		Peers: map[int32]string{2: "127.0.0.1:1", 3: old.listener.Addr().String()}}))
	up(t, m, 3)
	eventually(t, 5*time.Second, "node 2 is tried for some time", func() bool {
		_, err := m.Call(t.Context(), 2, 1, nil)
		return err != nil && strings.Contains(err.Error(), "no other node to go through")
	})
	if n := old.requests(); n != 0 {
		t.Errorf("the old node was asked to relay %d times", n)
	}
}

// TestQuietRelaysEnd: a connection between two ends that are both gone without a word ends.
func TestQuietRelaysEnd(t *testing.T) {
	m := New(Config{LocalID: 1, Listener: listen(t)})
	defer m.Close()
	m.relays.look = 10 * time.Millisecond
	ends := make([]net.Conn, 0, 4)
	for range 2 {
		l := listen(t)
		a, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		b, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		defer a.Close()
		ends = append(ends, a, b)
	}
	done := make(chan struct{})
	go func() { m.carry(ends[1], ends[2]); close(done) }()
	for range 30 { // one side speaks on, longer than silence is borne
		if _, err := ends[0].Write([]byte("x")); err != nil {
			break
		}
		time.Sleep(m.relays.look)
	}
	select {
	case <-done:
	case <-time.After(5 * time.Second):
		t.Fatal("it goes on")
	}
	if n, err := io.Copy(io.Discard, ends[3]); err != nil && !errors.Is(err, net.ErrClosed) || n == 0 || n != int64(m.relays.bytes.Load()) {
		t.Errorf("%d bytes came (%v), %d were counted", n, err, m.relays.bytes.Load())
	}
}

// TestSilenceThatEnds stops a link for a moment. The connection that falls silent is kept when the
// peer is heard again. Those that were dialled meanwhile do not replace it.
func TestSilenceThatEnds(t *testing.T) {
	t.Parallel()
	all, proxies := relaying(t, 2, nil)
	p := proxies[[2]int32{1, 2}]
	p.Silence()
	eventually(t, 5*time.Second, "another connection is under way", func() bool { return p.Connections() > 2 })
	p.Heal()
	for range 20 {
		if _, err := all[1].Call(t.Context(), 2, 1, nil); err != nil {
			t.Error(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	if n := all[1].peers[2].connects.Load(); n != uint64(numLanes) {
		t.Errorf("%d connections were made, want 2", n)
	}
}
