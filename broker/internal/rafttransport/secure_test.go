package rafttransport

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"lockstep/broker/internal/certs"
	"lockstep/broker/internal/certs/certstest"
)

// opened has one key with a certificate for name.
func opened(t *testing.T, ca *certstest.CA, name string) *certs.Store {
	t.Helper()
	s, err := certs.Open(certs.Files{Key: []string{ca.NewFile(t, name)}, Trust: []string{ca.File}}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func hostOf(node int32) string { return fmt.Sprint("node-", node) }

// speaks returns what a node of a cluster of three is told: off, allow or required.
func speaks(t *testing.T, ca *certstest.CA, node int32, when string) *TLS {
	t.Helper()
	if when == "off" {
		return nil
	}
	names := map[int32]string{1: hostOf(1), 2: hostOf(2), 3: hostOf(3)}
	return &TLS{Certs: opened(t, ca, hostOf(node)), Names: names, Required: when == "required"}
}

func encrypted(m *Mux, peer int32) bool {
	cl := m.peers[peer].links[bulk].get()
	if cl == nil {
		return false
	}
	_, ok := cl.nc.(secured)
	return ok
}

// TestPeersSpeakTLS connects three nodes in each state in which they are while TLS is rolled out. Each reaches both others,
// also through the third, and what both ends can encrypt is encrypted.
func TestPeersSpeakTLS(t *testing.T) {
	t.Parallel()
	ca := certstest.NewCA(t)
	for _, when := range [][3]string{
		{"off", "off", "allow"}, {"allow", "off", "off"}, {"allow", "allow", "off"}, {"allow", "allow", "allow"},
		{"required", "allow", "allow"}, {"allow", "required", "required"}, {"required", "required", "required"},
	} {
		t.Run(fmt.Sprint(when), func(t *testing.T) {
			t.Parallel()
			all, proxies := relaying(t, 3, func(c *Config) { c.TLS = speaks(t, ca, c.LocalID, when[c.LocalID-1]) })
			for id, m := range all {
				for other := range all {
					if want := when[id-1] != "off" && when[other-1] != "off"; id != other && encrypted(m, other) != want {
						t.Errorf("from node %d to node %d: encrypted is %v", id, other, !want)
					}
				}
			}
			call := func() error {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				got, err := all[1].Call(ctx, 2, 1, make([]byte, 3<<20))
				if err == nil && len(got) != 3<<20 {
					err = fmt.Errorf("%d bytes came back", len(got))
				}
				return err
			}
			if err := call(); err != nil {
				t.Error(err)
			}
			proxies[[2]int32{1, 2}].Sever()
			goesThrough(t, all[1], 2, 3)
			if err := call(); err != nil {
				t.Errorf("through node 3: %v", err)
			}
			if want := when[0] != "off" && when[1] != "off"; encrypted(all[1], 2) != want {
				t.Errorf("through node 3: encrypted is %v", !want)
			}
			proxies[[2]int32{1, 2}].Heal()
			goesThrough(t, all[1], 2, 0)
		})
	}
}

// TestStrangersAmongPeers: without a certificate of the very node that it greets as nobody gets an answer to a hello, and
// what is wrong is logged.
func TestStrangersAmongPeers(t *testing.T) {
	ca, other := certstest.NewCA(t), certstest.NewCA(t)
	var log logBuffer
	m := New(Config{LocalID: 1, Listener: listen(t), Peers: map[int32]string{2: "127.0.0.1:1", 3: "127.0.0.1:1"}, TLS: speaks(t, ca, 1, "required"),
		Logger: slog.New(slog.NewTextHandler(&log, nil))})
	running(t, m)
	hello := hello{version: protocolVersion, sender: 2, receiver: 1, process: 9}.encode()
	for _, test := range []struct {
		name, log string
		own       *certs.Store // nil: none
		plain, in bool
	}{
		{name: "node 2", own: opened(t, ca, hostOf(2)), in: true},
		{name: "plain", plain: true, log: "it speaks no TLS"},
		{name: "no certificate", log: "client didn't provide a certificate"},
		{name: "another CA", own: opened(t, other, hostOf(2)), log: "is not trusted"},
		{name: "a client", own: opened(t, ca, "alice"), log: `its certificate is for \"alice\", and has no subjectAltName node-1 or node-2 or node-3 (see --peer-names)`},
		{name: "node 3", own: opened(t, ca, hostOf(3)), log: `it greets as node 2, but its certificate is for \"node-3\"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			nc, err := net.Dial("tcp", m.cfg.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			if err := nc.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
				t.Fatal(err)
			}
			if !test.plain {
				conf := &tls.Config{InsecureSkipVerify: true}
				if test.own != nil {
					conf = test.own.Peer(nil)
				}
				nc = tls.Client(nc, conf)
			}
			_, err = nc.Write(hello) // in TLS 1.3 a refusal comes later
			if err != nil {
				t.Fatal(err)
			}
			n, err := io.ReadFull(nc, make([]byte, helloLen))
			if test.in && err != nil || !test.in && n > 0 {
				t.Errorf("an answer of %d bytes, %v", n, err)
			}
			if test.log != "" {
				eventually(t, 5*time.Second, "the log says "+test.log, func() bool { return log.has("refused a connection", test.log) })
			}
		})
	}
}

// TestWrongCertificateIsAllowed: as long as TLS is not required a wrong certificate is only told of, so that rolling it out
// stops nobody.
func TestWrongCertificateIsAllowed(t *testing.T) {
	ca := certstest.NewCA(t)
	var log logBuffer
	a, _ := pair(t, func(c *Config) {
		c.TLS = speaks(t, ca, c.LocalID, "allow")
		if c.LocalID == 2 {
			c.TLS.Certs = opened(t, certstest.NewCA(t), "elsewhere")
		} else {
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		}
	})
	if !encrypted(a, 2) {
		t.Error("the connection is not encrypted")
	}
	if !log.has("a node's certificate is wrong", "node=2") {
		t.Error("nothing is told of it")
	}
}
