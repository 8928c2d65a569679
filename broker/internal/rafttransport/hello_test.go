package rafttransport

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

// logBuffer collects log lines.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *logBuffer) has(all ...string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.buf.String()) {
		found := 0
		for _, s := range all {
			if strings.Contains(line, s) {
				found++
			}
		}
		if found == len(all) {
			return true
		}
	}
	return false
}

// TestAddressMixUp gives node 1 the address of node 3 for node 2.
func TestAddressMixUp(t *testing.T) {
	var at1, at3 logBuffer
	l3 := listen(t)
	running(t, New(Config{LocalID: 3, Listener: l3, Peers: map[int32]string{1: "127.0.0.1:1"}, Logger: slog.New(slog.NewTextHandler(&at3, nil))}))
	m := running(t, New(Config{LocalID: 1, Listener: listen(t), Peers: map[int32]string{2: l3.Addr().String()}, Logger: slog.New(slog.NewTextHandler(&at1, nil))}))
	eventually(t, 5*time.Second, "both nodes say who was looked for and who answered", func() bool {
		return at1.has("level=ERROR", "node 2 expected", "node 3 answers") && at3.has("node 1 was looking for node 2", "this is node 3")
	})
	// Each lane finds out for itself: the one that logged need not be the call's.
	eventually(t, 5*time.Second, "a call to the wrong node says who is there", func() bool {
		_, err := m.Call(context.Background(), 2, 0, nil)
		return errors.Is(err, ErrUnreachable) && strings.Contains(err.Error(), "node 3 answers there")
	})
}

// TestRefusals says hello by hand.
func TestRefusals(t *testing.T) {
	var logs logBuffer
	l := listen(t)
	running(t, New(Config{LocalID: 1, Listener: l, Peers: map[int32]string{2: "127.0.0.1:1"}, Logger: slog.New(slog.NewTextHandler(&logs, nil))}))
	ok := hello{version: protocolVersion, lane: bulk, sender: 2, receiver: 1}
	for _, tt := range []struct {
		name string
		send []byte
		want helloStatus // helloAsk: no answer
		log  string
	}{
		{"garbage", bytes.Repeat([]byte("GET / HTTP/1.1\r\n"), 2), helloAsk, "not a Lockstep node"},
		{"unknown sender", hello{version: protocolVersion, sender: 9, receiver: 1}.encode(), helloUnknown, "node 9 is not among"},
		{"own id", hello{version: protocolVersion, sender: 1, receiver: 1}.encode(), helloUnknown, "or is this node itself"},
		{"another version", hello{version: 9, sender: 2, receiver: 1}.encode(), helloVersion, "speaks version 9"},
		{"wrong receiver", hello{version: protocolVersion, sender: 2, receiver: 5}.encode(), helloWrong, "looking for node 5"},
		{"a broken frame", append(ok.encode(), make([]byte, headerLen)...), helloOK, "header checksum"},
		{"a response", append(ok.encode(), sealed(header{typ: typeVote | responseBit})...), helloOK, "from the asking side"},
		{"a heartbeat with a commit", append(ok.encode(), sealed(header{typ: typeHeartbeat}, joined(encodeAppend(appendRequests["commit"], nil))...)...), helloOK, "AppendEntries under type"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			nc, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			_ = nc.SetDeadline(time.Now().Add(5 * time.Second))
			if _, err := nc.Write(tt.send); err != nil {
				t.Fatal(err)
			}
			answer, err := io.ReadAll(nc) // the node must close it; what is unread makes that a reset
			if ne := net.Error(nil); errors.As(err, &ne) && ne.Timeout() {
				t.Fatal("the connection was left open")
			}
			if tt.want != helloAsk {
				if h, err := decodeHello(answer[:min(len(answer), helloLen)]); err != nil || h.status != tt.want || h.sender != 1 {
					t.Errorf("answer %+v (%v), want %v", h, err, tt.want)
				}
			} else if len(answer) > 0 {
				t.Errorf("answer %x", answer)
			}
			eventually(t, 5*time.Second, "the log says "+tt.log, func() bool { return logs.has(tt.log) })
		})
	}
}

// TestOneNodeTooMany: who starts one more node than the cluster was formed with learns why that does not work.
func TestOneNodeTooMany(t *testing.T) {
	l := listen(t)
	running(t, New(Config{LocalID: 1, Listener: l, Peers: map[int32]string{2: "127.0.0.1:1"}, Logger: slog.New(slog.DiscardHandler)}))
	var logs logBuffer
	running(t, New(Config{LocalID: 4, Listener: listen(t), Peers: map[int32]string{1: l.Addr().String()}, Logger: slog.New(slog.NewTextHandler(&logs, nil))}))
	const why = "node 1 does not know this node: its --peers do not name it, and which nodes a cluster has is fixed when it forms"
	eventually(t, 5*time.Second, "the log says "+why, func() bool { return logs.has(why) })
}

// TestUnreachablePeersDoNotRefuse: what a peer had against this node before it went
// away says nothing for long, as that it heard this node's predecessor.
func TestUnreachablePeersDoNotRefuse(t *testing.T) {
	m := New(Config{LocalID: 1, Listener: listen(t), Peers: map[int32]string{2: "127.0.0.1:1", 3: "127.0.0.1:1"}})
	defer m.Close()
	for _, p := range m.order {
		p.refuses(m.nanos(), errors.New("another process"))
	}
	later := m.nanos() + int64(m.cfg.MisfitPatience)
	if m.outvoted(later) == nil {
		t.Fatal("two peers have refused this node, and it goes on")
	}
	for _, p := range m.order {
		if _, err := p.links[bulk].connect(t.Context(), 0); err == nil {
			t.Fatal("there is somebody")
		}
	}
	if err := m.outvoted(later); err != nil {
		t.Error(err)
	}
}

func sealed(h header, body ...byte) []byte {
	frame := append(newFrame(len(body)), body...)
	seal(frame, h, nil)
	return frame
}

// TestMisfits has node 2 say hello to nodes 1 and 3 with something that does not fit. Node 2 ends
// by itself, saying what, and the others go on.
func TestMisfits(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*Config)
		want   string
	}{
		{"another cluster's data", func(c *Config) { c.Cluster = func() string { return "other" } }, "has the data of another cluster than this node, 2"},
		{"another number of shards", func(c *Config) { c.Shards = 12 }, "has 6 shards, and this node, 2, has 12"},
		{"no data yet", func(c *Config) { c.Cluster = func() string { return "" } }, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			all, _ := muxes(t, 3, func(c *Config) {
				c.Cluster, c.Shards, c.MisfitPatience = func() string { return "this" }, 6, 200*time.Millisecond
				if c.LocalID == 2 {
					tt.change(c)
				}
			})
			running(t, all[1])
			running(t, all[3])
			up(t, all[1], 3)
			if tt.want == "" {
				running(t, all[2])
				up(t, all[2], 1)
				up(t, all[2], 3)
				return
			}
			if err := all[2].Run(within(t, 10*time.Second)); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("node 2 ended with %v, want that it %s", err, tt.want)
			}
			if all[1].peers[3].links[urgent].get() == nil || all[1].outvoted(all[1].nanos()) != nil {
				t.Error("nodes 1 and 3 do not get on any more")
			}
		})
	}
}

// TestTwins starts a second node 2: it ends by itself, the first one is not disturbed, and has a successor once it is gone.
func TestTwins(t *testing.T) {
	all, _ := muxes(t, 3, func(c *Config) { c.MisfitPatience = 500 * time.Millisecond })
	again := func() *Mux {
		return New(Config{LocalID: 2, Listener: listen(t), Peers: all[2].cfg.Peers, MisfitPatience: all[2].cfg.MisfitPatience})
	}
	running(t, all[1])
	running(t, all[3])
	ctx, stop := context.WithCancel(context.Background())
	first := make(chan error, 1)
	go func() { first <- all[2].Run(ctx) }()
	for _, id := range []int32{1, 3} {
		up(t, all[2], id)
	}
	if err := again().Run(within(t, 10*time.Second)); err == nil || !strings.Contains(err.Error(), "another process that calls itself node 2") {
		t.Errorf("the second node 2 ended with %v", err)
	}
	for _, id := range []int32{1, 3} {
		if n := all[2].peers[id].connects.Load(); n != uint64(numLanes) {
			t.Errorf("the first node 2 connected to node %d %d times", id, n)
		}
	}
	stop()
	if err := <-first; err != nil {
		t.Error(err)
	}
	next := running(t, again())
	up(t, next, 1)
	up(t, next, 3)
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}
