package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/api"
	"lockstep/broker/internal/certs"
	"lockstep/broker/internal/certs/certstest"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/metrics"
)

// secured is a server whose normal listener speaks TLS, and whose local-read one does not.
func secured(t *testing.T, ca *certstest.CA, auth string) *running {
	t.Helper()
	cfg := func(c *config.Config) {
		c.Listen, c.LocalListen = "SSL://127.0.0.1:0", "PLAINTEXT://127.0.0.1:0"
		c.Keystore, c.Truststore, c.ClientAuth = []string{ca.NewFile(t, "127.0.0.1")}, []string{ca.File}, auth
	}
	return start(t, cfg)
}

// overTLS makes c speak TLS, with the certificate in file unless that is "".
func (c *client) overTLS(ca *certstest.CA, file string) (*client, error) {
	c.t.Helper()
	text, err := os.ReadFile(ca.File)
	if err != nil {
		c.t.Fatal(err)
	}
	conf := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	conf.RootCAs.AppendCertsFromPEM(text)
	if file != "" {
		own, err := tls.LoadX509KeyPair(file, file)
		if err != nil {
			c.t.Fatal(err)
		}
		conf.Certificates = []tls.Certificate{own}
	}
	secured := tls.Client(c.Conn, conf)
	return &client{c.t, secured}, secured.Handshake()
}

// TestTLS answers over TLS, also requests that come in many pieces, and stops with a client connected.
func TestTLS(t *testing.T) {
	ca := certstest.NewCA(t)
	r := secured(t, ca, config.AuthNone)
	c, err := r.dial(t, api.Normal).overTLS(ca, "")
	if err != nil {
		t.Fatal(err)
	}
	c.send(request(0, 12), request(1, 9), request(2, 12))
	c.receiveInOrder(3)
	for _, b := range request(3, 12) {
		c.send([]byte{b})
	}
	if id := c.receive(); id != 3 {
		t.Errorf("got the answer to %d", id)
	}
	r.stop()
	c.closed()
	if log := r.log.String(); log != "" {
		t.Errorf("log: %s", log)
	}
}

// TestClientCertificates lets those in whose certificate a trusted CA made.
func TestClientCertificates(t *testing.T) {
	ca, other := certstest.NewCA(t), certstest.NewCA(t)
	alice, stranger := ca.NewFile(t, "alice"), other.NewFile(t, "alice")
	for _, test := range []struct {
		auth, file string
		in         bool
		log        string
	}{
		{config.AuthRequired, alice, true, ""},
		{config.AuthRequired, "", false, "a client of listener SSL has no certificate: give it one"},
		{config.AuthRequired, stranger, false, "is not trusted (see --ssl-truststore-location)"},
		{config.AuthRequested, alice, true, ""},
		{config.AuthRequested, "", true, ""},
		{config.AuthRequested, stranger, false, "is not trusted"},
		{config.AuthNone, stranger, true, ""}, // it is not asked for
	} {
		r := secured(t, ca, test.auth)
		c, err := r.dial(t, api.Normal).overTLS(ca, test.file)
		if err != nil {
			t.Fatal(err) // in TLS 1.3 the client hears of a refusal later
		}
		_, _ = c.Write(request(1, 12)) // the connection may have ended
		if _, err := c.tryReceive(); (err == nil) != test.in {
			t.Errorf("%+v: %v", test, err)
		}
		eventually(t, "the log says why", func() bool { return strings.Contains(r.log.String(), test.log) })
	}
}

// TestWrongProtocol: the log says that a client speaks TLS where it must not, or the other way round. A plain client is
// sent nothing: Java's would take it for the length of an answer.
func TestWrongProtocol(t *testing.T) {
	ca := certstest.NewCA(t)
	r := secured(t, ca, config.AuthNone)
	says := func(want string) {
		t.Helper()
		eventually(t, "the log says "+want, func() bool { return strings.Contains(r.log.String(), want) })
	}
	if _, err := r.dial(t, api.Local).overTLS(ca, ""); err == nil {
		t.Error("a plain listener speaks TLS")
	}
	says("a client speaks TLS to listener PLAINTEXT, which is PLAINTEXT: check its security.protocol")
	plain := r.dial(t, api.Normal)
	plain.send(request(1, 12))
	if got, err := io.ReadAll(plain); len(got) > 0 {
		t.Errorf("a plain client was sent %q, %v", got, err)
	}
	says("a client does not speak TLS to listener SSL, which is SSL: check its security.protocol")
	for range 3 { // as clients do
		again := r.dial(t, api.Normal)
		again.send(request(1, 12))
		again.closed()
	}
	eventually(t, "all are gone", func() bool { return r.connections(api.Normal) == 0 })
	if n := strings.Count(r.log.String(), "does not speak TLS"); n != 1 {
		t.Errorf("the log says it %d times", n)
	}
	if _, err := r.dial(t, api.Normal).overTLS(certstest.NewCA(t), ""); err == nil {
		t.Error("a client trusts another CA")
	}
	says("check that it trusts this node's CA")
}

// TestSlowHandshake: who does not get on with the handshake is given up, and holds up nobody.
func TestSlowHandshake(t *testing.T) {
	ca := certstest.NewCA(t)
	r := secured(t, ca, config.AuthNone)
	silent := r.dial(t, api.Normal)
	c, err := r.dial(t, api.Normal).overTLS(ca, "")
	if err != nil {
		t.Fatal(err)
	}
	c.send(request(1, 12))
	c.receive()
	r.stop() // before the handshake's time is over
	silent.closed()

	server, client := net.Pipe()
	defer client.Close()
	r = secured(t, ca, config.AuthNone)
	r.handshakeTime = 20 * time.Millisecond
	r.serve(newLifetimes(), r.listeners[0], server)
	if _, err := client.Read(make([]byte, 1)); err == nil {
		t.Error("the connection stays open")
	}
	eventually(t, "the log says why", func() bool { return strings.Contains(r.log.String(), "did not end its TLS handshake within 20ms") })
}

// store opens the files of a configuration; nil if it has none.
func store(t testing.TB, c *config.Config) *certs.Store {
	t.Helper()
	if len(c.Keystore) == 0 {
		return nil
	}
	s, err := certs.Open(certs.Files{Key: c.Keystore, Trust: c.Truststore}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestCertificateAsPrincipal: a request runs as who the certificate is for.
func TestCertificateAsPrincipal(t *testing.T) {
	ca := certstest.NewCA(t)
	alice := ca.NewFile(t, "alice")
	for _, test := range []struct {
		rules, file string
		want        access.Principal
		log         string
	}{
		{"DEFAULT", alice, access.User("CN=alice"), ""},
		{"RULE:CN=(.*)/$1/U,DEFAULT", alice, access.User("ALICE"), ""},
		{"DEFAULT", "", access.Principal{}, ""},
		{"RULE:CN=bob/bob/", alice, access.Principal{}, "no rule of --ssl-principal-mapping-rules gives the client"},
		{"RULE:.*/ANONYMOUS/", alice, access.Principal{}, "no rule of"},
	} {
		r := startWith(t, func(s *Server) { s.Config.PrincipalRules = test.rules }, func(c *config.Config) {
			c.Listen, c.ClientAuth = "SSL://127.0.0.1:0", config.AuthRequested
			c.Keystore, c.Truststore = []string{ca.NewFile(t, "127.0.0.1")}, []string{ca.File}
		})
		as := make(chan access.Principal, 1)
		r.handler.answer = func(_ context.Context, req *api.Request) (api.Wait, error) {
			as <- req.Principal
			return func() kmsg.Response { return empty(req) }, nil
		}
		c, err := r.dial(t, api.Normal).overTLS(ca, test.file)
		if err != nil {
			t.Fatal(err)
		}
		if test.log != "" {
			c.closed()
			eventually(t, "the log says why", func() bool { return strings.Contains(r.log.String(), test.log) })
			continue
		}
		c.send(request(1, 12))
		c.receive()
		if got := <-as; got != test.want {
			t.Errorf("%s: the request ran as %v", test.rules, got)
		}
	}
	s := New(Options{Config: &config.Config{PrincipalRules: "alice"}, Metrics: metrics.New()})
	if err := s.Listen(); err == nil || !strings.Contains(err.Error(), "--ssl-principal-mapping-rules") {
		t.Errorf("wrong rules: %v", err)
	}
}
