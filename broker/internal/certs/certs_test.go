package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lockstep/broker/internal/certs/certstest"
)

// TestWrongFiles: a node does not start with files that it cannot use, and says what to do.
func TestWrongFiles(t *testing.T) {
	ca := certstest.NewCA(t)
	node, other := ca.NewFile(t, "localhost"), ca.NewFile(t, "localhost")
	written := func(name string, text []byte) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	read := func(path string) []byte {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	cert, key, _ := bytes.Cut(read(node), []byte("-----BEGIN PRIVATE"))
	key = append([]byte("-----BEGIN PRIVATE"), key...)
	for _, test := range []struct {
		key, trust []string
		want       string // of the error; "": none
	}{
		{[]string{node}, []string{ca.File}, ""},
		{[]string{written("cert.pem", cert), written("key.pem", key)}, nil, ""},
		{[]string{written("key.pem", key), written("cert.pem", cert)}, nil, ""},
		{[]string{written("node1.jks", []byte("\xfe\xed\xfe\xed\x00\x00\x00\x02"))}, nil, "node1.jks is not PEM: export its key and certificates as PEM"},
		{[]string{node}, []string{written("ca.p12", []byte{0x30, 0x82, 1, 2})}, "--ssl-truststore-location"},
		{[]string{"nowhere.pem"}, nil, "--ssl-keystore-location: open nowhere.pem: no such file"},
		{[]string{written("cert.pem", cert)}, nil, "must hold a key and its certificate"},
		{[]string{written("cert.pem", cert), other}, nil, "the key does not fit the certificate"},
		{[]string{written("cert.pem", cert), written("key.pem", bytes.ReplaceAll(key, []byte("PRIVATE"), []byte("ENCRYPTED PRIVATE")))}, nil, "the key has a password"},
		{[]string{node}, []string{written("key.pem", key)}, "holds no certificate that can be read"},
	} {
		_, err := Open(Files{Key: test.key, Trust: test.trust}, slog.New(slog.DiscardHandler))
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%v, trusting %v: %v, want %q", test.key, test.trust, err, test.want)
		}
	}
}

// TestHosts: a node says which hosts its certificate lacks, also when that is renewed.
func TestHosts(t *testing.T) {
	ca, file := certstest.NewCA(t), filepath.Join(t.TempDir(), "node.pem")
	var log bytes.Buffer
	ca.Write(t, file, time.Now().Add(time.Hour), "host1")
	s, err := Open(Files{Key: []string{file}, Hosts: []string{"host1", "localhost"}}, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	if got := log.String(); !strings.Contains(got, "hosts=[localhost] certificate=host1") {
		t.Errorf("logged: %s", got)
	}
	log.Reset()
	ca.Write(t, file, time.Now().Add(time.Hour), "localhost")
	s.look()
	if got := log.String(); !strings.Contains(got, "hosts=[host1] certificate=localhost") {
		t.Errorf("logged: %s", got)
	}
}

// TestRenewalForNodes: a certificate that shuts the node out from the others is not taken. A new CA is, once it is trusted.
func TestRenewalForNodes(t *testing.T) {
	ca, next := certstest.NewCA(t), certstest.NewCA(t)
	file, trust, hour := filepath.Join(t.TempDir(), "node.pem"), filepath.Join(t.TempDir(), "ca.pem"), time.Now().Add(time.Hour)
	trusting := func(all ...*certstest.CA) {
		var text []byte
		for _, one := range all {
			of, err := os.ReadFile(one.File)
			if err != nil {
				t.Fatal(err)
			}
			text = append(text, of...)
		}
		if err := os.WriteFile(trust, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	trusting(ca)
	ca.Write(t, file, hour, "node1")
	var log bytes.Buffer
	s, err := Open(Files{Key: []string{file}, Trust: []string{trust}, Node: "node1"}, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	was := s.current.Load()
	for write, want := range map[*certstest.CA]string{ca: "has no subjectAltName node1", next: "is not trusted"} {
		name := map[*certstest.CA]string{ca: "other", next: "node1"}[write]
		write.Write(t, file, hour, name)
		s.look()
		s.look()
		if got := log.String(); s.current.Load() != was || !strings.Contains(got, "other nodes would refuse this one") || !strings.Contains(got, want) {
			t.Errorf("a certificate for %s is taken, or the log does not say %q: %s", name, want, got)
		}
	}
	trusting(ca, next)
	next.Write(t, file, hour, "node1")
	s.look()
	if s.current.Load() == was {
		t.Errorf("the new CA is trusted, and its certificate not taken: %s", &log)
	}
}

// TestRenewal: a renewed file is used from the next look on. One that cannot be used changes nothing, and is told of once.
func TestRenewal(t *testing.T) {
	ca, file := certstest.NewCA(t), filepath.Join(t.TempDir(), "node.pem")
	ends := time.Now().Add(time.Hour)
	ca.Write(t, file, ends, "one")
	var log bytes.Buffer
	s, err := Open(Files{Key: []string{file}}, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	serves := func(want string) {
		t.Helper()
		if got := owner(shown(t, s.Server(tls.NoClientCert))); got != want {
			t.Errorf("the certificate is for %s, want %s", got, want)
		}
	}
	serves("one")
	ca.Write(t, file, time.Now().Add(time.Hour), "two")
	s.look()
	serves("two")

	ca.Write(t, file, time.Now().Add(-time.Minute), "ended")
	s.look()
	if strings.Contains(log.String(), "stay in use") {
		t.Error("a file that may just be being written counts as wrong")
	}
	s.look()
	s.look()
	serves("two")
	if got, want := log.String(), "the old certificates stay in use until "+day(ends); strings.Count(got, want) != 1 || !strings.Contains(got, "the certificate holds from") {
		t.Errorf("log: %s", got)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	s.look()
	serves("two")
	ca.Write(t, file, time.Now().Add(time.Hour), "three")
	s.look()
	serves("three")
}

// TestReminder: the log tells once a day that the certificate ends soon.
func TestReminder(t *testing.T) {
	ca := certstest.NewCA(t)
	var log bytes.Buffer
	s, err := Open(Files{Key: []string{ca.NewFile(t, "one")}}, slog.New(slog.NewTextHandler(&log, nil))) // it holds from an hour ago for an hour
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		in   time.Duration
		told int
	}{{0, 0}, {45 * time.Minute, 0}, {50 * time.Minute, 1}, {55 * time.Minute, 1}, {25 * time.Hour, 2}} {
		now := time.Now().Add(step.in)
		s.now = func() time.Time { return now }
		s.remind()
		if got := strings.Count(log.String(), "ends soon"); got != step.told {
			t.Errorf("after %v it was told %d times, not %d", step.in, got, step.told)
		}
	}
}

// TestNames: a node's certificate must come from a trusted CA, and name the host as browsers want it too.
func TestNames(t *testing.T) {
	ca := certstest.NewCA(t)
	for _, test := range []struct{ trust, host, want string }{
		{ca.File, "host1", ""},
		{ca.File, "127.0.0.1", ""},
		{ca.File, "host2", `is for "host1, 127.0.0.1", and has no subjectAltName host2 (see --peer-names)`},
		{certstest.NewCA(t).File, "host1", "is not trusted (see --ssl-truststore-location)"},
	} {
		s, err := Open(Files{Key: []string{ca.NewFile(t, "host1", "127.0.0.1")}, Trust: []string{test.trust}}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.OwnNames(test.host); test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v", test.host, err)
		}
	}
}

// shown is the certificate that a server shows.
func shown(t *testing.T, server *tls.Config) *x509.Certificate {
	t.Helper()
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	go func() { _ = tls.Server(a, server).Handshake() }()
	c := tls.Client(b, &tls.Config{InsecureSkipVerify: true})
	if err := c.Handshake(); err != nil {
		t.Fatal(err)
	}
	return c.ConnectionState().PeerCertificates[0]
}
