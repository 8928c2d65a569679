package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"time"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/certs"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/login"
)

// handshakeTime bounds how long a client may take for the TLS handshake.
const handshakeTime = 10 * time.Second

var clientAuth = map[string]tls.ClientAuthType{
	config.AuthNone: tls.NoClientCert, config.AuthRequested: tls.RequestClientCert, config.AuthRequired: tls.RequireAnyClientCert,
}

// wrongSettings says what is wrong with a client that tries again and again, mostly with its settings.
type wrongSettings struct {
	why   string
	cause error // may be nil
}

func (e wrongSettings) Error() string {
	if e.cause == nil {
		return e.why
	}
	return e.why + ": " + e.cause.Error()
}

// levelOf returns how a connection's error is logged: what is wrong with the clients of one host only once in
// fullPause as a warning.
func (s *Server) levelOf(err error, host string) slog.Level {
	if errors.Is(err, errSessionEnded) {
		return slog.LevelDebug
	}
	var wrong wrongSettings
	if !errors.As(err, &wrong) {
		return slog.LevelWarn
	}
	const most = 1000 // hosts and errors
	s.mu.Lock()
	defer s.mu.Unlock()
	key, now := host+" "+wrong.why, time.Now()
	if now.Sub(s.wrong[key]) < fullPause {
		return slog.LevelDebug
	}
	if len(s.wrong) >= most {
		clear(s.wrong)
	}
	s.wrong[key] = now
	return slog.LevelWarn
}

// handshake agrees with the client on TLS, where the listener speaks it. The error says what is wrong with
// the client's settings. A client that only looks whether the port is open gives none.
func (c *conn) handshake() error {
	secured, ok := c.nc.(*tls.Conn)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.life.parked, c.server.handshakeTime)
	defer cancel()
	err := secured.HandshakeContext(ctx)
	if err == nil {
		return nil
	}
	defer c.life.end()
	switch {
	case errors.As(err, new(tls.RecordHeaderError)):
		return wrongSettings{why: fmt.Sprintf("a client does not speak TLS to listener %s, which is %s: check its security.protocol", c.on.name, c.on.protocol)}
	case c.life.parked.Err() != nil, errors.Is(err, io.EOF):
		return nil
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("the client did not end its TLS handshake within %v", c.server.handshakeTime)
	case brokenOff(err):
		return wrongSettings{"a client broke off the TLS handshake: check that it trusts this node's CA, and that the certificate names the advertised host", err}
	}
	if strings.Contains(err.Error(), "didn't provide a certificate") { // crypto/tls has no other sign of it
		return wrongSettings{why: fmt.Sprintf("a client of listener %s has no certificate: give it one from a CA in --ssl-truststore-location (see --ssl-client-auth)", c.on.name)}
	}
	return wrongSettings{"TLS handshake", err}
}

// identify names the client by its certificate, if it has shown one and need not log in.
func (c *conn) identify() error {
	secured, ok := c.nc.(*tls.Conn)
	if !ok || c.on.sasl || len(secured.ConnectionState().PeerCertificates) == 0 {
		return nil
	}
	principal, err := c.server.OwnerOf(secured.ConnectionState().PeerCertificates[0])
	if err != nil {
		return wrongSettings{why: err.Error()}
	}
	c.session.principal = principal
	return nil
}

// OwnerOf returns who has a client's certificate, which is trusted. Listen comes first.
func (s *Server) OwnerOf(certificate *x509.Certificate) (access.Principal, error) {
	subject, err := certs.Subject(certificate)
	if err != nil {
		return access.Principal{}, err
	}
	name, ok := s.rules.Name(subject)
	if !ok || login.CheckName(name) != nil {
		return access.Principal{}, fmt.Errorf("no rule of --ssl-principal-mapping-rules gives the client with the certificate for %q a name: add one, or DEFAULT", subject)
	}
	return access.User(name), nil
}

// UserWith returns who has a password. The check shares its one core with those of clients.
func (s *Server) UserWith(ctx context.Context, user, password string) (access.Principal, error) {
	lookup := func(_ context.Context, user string, m login.Mechanism) (login.Credential, error) {
		return s.Users.Credential(user, m), nil
	}
	if _, _, err := login.PlainText(lookup, s.passwords).Next(ctx, []byte("\x00"+user+"\x00"+password)); err != nil {
		return access.Principal{}, fmt.Errorf("the user or the password is wrong: %w", err)
	}
	return access.User(user), nil
}

// brokenOff reports whether it was the client that did not go on. TLS 1.3 takes OpenSSL's way of saying so for a
// damaged record.
func brokenOff(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || strings.Contains(err.Error(), "remote error") || strings.Contains(err.Error(), "bad record MAC")
}

// beginsTLS reports whether what has been read begins like a TLS handshake.
func beginsTLS(in *bufio.Reader) bool {
	begin, _ := in.Peek(2)
	return string(begin) == "\x16\x03"
}
