package server

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/api"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/login"
)

const (
	// loginTime is how long a connection has until its client is logged in.
	loginTime = 10 * time.Second
	// loginBytes is the longest request before the login, as in Apache Kafka.
	loginBytes = 512 << 10
	// refusalTime is how long a refusal waits, so that nobody tries many passwords on one connection.
	refusalTime = 100 * time.Millisecond
	// hearTime is how long a client may take to read a refusal.
	hearTime = time.Second
	// currentTime is how long a login waits until a node that was just started knows all users.
	currentTime = time.Second
)

// Users is who may log in by a password; controller.Controller does.
type Users interface {
	Credential(user string, m login.Mechanism) login.Credential
	User(name string) *controller.User // nil when there is none; another one after each change of it
	FirstUser() string
	Current() bool
	AwaitCurrent(ctx context.Context)
	WatchUsers(ctx context.Context, changed func())
}

// ofLogin reports whether requests of an API are parts of a login.
func ofLogin(key int16) bool {
	return key == kmsg.SASLHandshake.Int16() || key == kmsg.SASLAuthenticate.Int16()
}

// session is who the client of a connection is. The connection's reader keeps it, and runs logins itself. So no request
// is read before the one before it has had its effect.
type session struct {
	conn      *conn
	began     time.Time // with the connection: the TLS handshake counts too
	open      bool      // the client has logged in, or need not
	principal access.Principal
	mechanism login.Mechanism // that it logged in by
	ends      time.Time       // it must have logged in again; zero: never
	late      *time.Timer     // ends the connection of a client that does not log in

	// Of the login that goes on.
	by     login.Mechanism
	dialog login.Dialog     // nil: there is none
	judged *controller.User // as it was when the login was judged; nil: there was none

	failed error // why the connection ends after what was answered

	user account // guarded by Server.mu; zero for who has no password here
}

// account is a user as it was when somebody logged in.
type account struct {
	name  string
	since uint64 // controller.User.Since
}

// begin bounds the time until the login. The function that it returns is for the end of the connection.
func (s *session) begin() (end func()) {
	if s.open {
		return func() {}
	}
	s.late = time.AfterFunc(time.Until(s.began.Add(s.conn.server.loginTime)), s.conn.stopReading)
	return func() { s.late.Stop() }
}

// mostBytes is how long the next request may be.
func (s *session) mostBytes() int32 {
	if most := s.conn.server.Config.MaxRequestBytes; s.open || most < loginBytes {
		return most
	}
	return loginBytes
}

// admits returns an error if a client may not use an API now, whatever it asks for.
func (s *session) admits(key int16) error {
	switch {
	case key == kmsg.ApiVersions.Int16(), ofLogin(key):
		return nil
	case !s.open:
		return wrongSettings{why: fmt.Sprintf("a client does not log in to listener %s, which is %s: check its security.protocol", s.conn.on.name, s.conn.on.protocol)}
	case !s.ends.IsZero() && time.Now().After(s.ends):
		return errSessionEnded
	}
	return nil
}

// errSessionEnded is no fault: some clients never log in again, and connect again instead.
var errSessionEnded = errors.New("the session has ended, and the client has not logged in again")

// arrived judges what was read: a frame, or err.
func (s *session) arrived(frame []byte, err error) error {
	switch {
	case err == nil:
		return s.admits(int16(binary.BigEndian.Uint16(frame)))
	case s.open:
		return err
	case errors.Is(err, errFrameSize):
		return fmt.Errorf("the client has not logged in: %w", err)
	case !s.late.Stop():
		return wrongSettings{why: fmt.Sprintf("a client of listener %s did not log in within %v", s.conn.on.name, s.conn.server.loginTime)}
	}
	return err
}

// answer goes on with the login. An error ends the connection without an answer.
func (s *session) answer(req *api.Request) (api.Wait, error) {
	metrics := s.conn.server.Metrics
	metrics.Requests.WithLabelValues(req.Name()).Inc()
	var resp kmsg.Response
	var code *kerr.Error
	var err error
	switch body := req.Body.(type) {
	case *kmsg.SASLHandshakeRequest:
		resp, code = s.choose(body)
	case *kmsg.SASLAuthenticateRequest:
		resp, code, err = s.proceed(body)
	}
	if code != nil {
		metrics.RequestErrors.WithLabelValues(req.Name(), code.Message).Inc()
	}
	return func() kmsg.Response { return resp }, err
}

// choose begins a login by the mechanism that the client wants.
func (s *session) choose(body *kmsg.SASLHandshakeRequest) (kmsg.Response, *kerr.Error) {
	server := s.conn.server
	resp := body.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.SupportedMechanisms = server.Config.Mechanisms
	s.by = login.Mechanism(body.Mechanism)
	switch {
	case !slices.Contains(server.Config.Mechanisms, body.Mechanism):
		s.failed = wrongSettings{why: fmt.Sprintf("a client wants to log in by %.40q: use %s, or see --sasl-enabled-mechanisms", body.Mechanism, strings.Join(server.Config.Mechanisms, " or "))}
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return resp, kerr.UnsupportedSaslMechanism
	case s.by == login.Plain:
		s.dialog = login.PlainText(s.lookup, server.passwords)
	case s.by == login.OAuthBearer:
		s.dialog = login.ByToken(server.tokens)
	default:
		s.dialog = login.Scram(s.by, s.lookup)
	}
	return resp, nil
}

// errBehind says that there may be users whom this node has not heard of.
var errBehind = errors.New("this node does not know the newest users yet")

// unjudged ends the connection of a client that would take an authentication error for final.
func unjudged(err error) error {
	if errors.Is(err, login.ErrRefused) {
		err = errBehind
	}
	return wrongSettings{"a login cannot be judged now", err}
}

// lookup finds out what a user's password is judged by.
func (s *session) lookup(ctx context.Context, user string, m login.Mechanism) (login.Credential, error) {
	users := s.conn.server.Users
	if !users.Current() && !s.conn.server.superUser(user) {
		ctx, cancel := context.WithTimeout(ctx, currentTime)
		defer cancel()
		if users.AwaitCurrent(ctx); !users.Current() {
			return login.Credential{}, errBehind
		}
	}
	s.judged = users.User(user)
	return users.Credential(user, m), nil
}

// superUser reports whether a user may log in to a node that does not know all ACLs yet, as none is about him.
func (s *Server) superUser(name string) bool {
	if len(s.Config.SuperUsers) == 0 {
		return name == s.Users.FirstUser()
	}
	return slices.Contains(s.Config.SuperUsers, access.User(name).String())
}

// proceed takes the client's next message. An error ends the connection without an answer.
func (s *session) proceed(body *kmsg.SASLAuthenticateRequest) (kmsg.Response, *kerr.Error, error) {
	resp := body.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	fail := func(code *kerr.Error, text string) (kmsg.Response, *kerr.Error, error) {
		resp.ErrorCode, resp.ErrorMessage = code.Code, &text
		return resp, code, nil
	}
	if s.dialog == nil {
		s.failed = errors.New("a client logs in without having chosen how")
		return fail(kerr.IllegalSaslState, "SaslHandshake must come before SaslAuthenticate")
	}
	ctx, cancel := context.WithTimeout(s.conn.life.parked, s.conn.server.loginTime)
	defer cancel()
	answer, done, err := s.dialog.Next(ctx, body.SASLAuthBytes)
	if err == nil && done {
		err = s.enter()
	}
	if err != nil {
		if s.failed = s.refusal(ctx, err); s.failed == nil {
			s.conn.met(true) // it is no guess
			return nil, nil, unjudged(err)
		}
		return fail(kerr.SaslAuthenticationFailed, "Authentication failed: "+err.Error())
	}
	resp.SASLAuthBytes = answer
	if done && !s.ends.IsZero() {
		resp.SessionLifetimeMillis = time.Until(s.ends).Milliseconds()
	}
	return resp, nil, nil
}

// awaitHeard gives a client that was refused the time to read why. Some, and proxies too, drop what comes together with the end
// of a connection, and then try again for ever.
func (s *session) awaitHeard() {
	if s.failed != nil && s.conn.nc.SetReadDeadline(time.Now().Add(hearTime)) == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(s.conn.nc, loginBytes)) // however it ends
	}
}

// errOther refuses a login that would change who the client is.
var errOther = errors.New("nobody can become another user, or use another mechanism, on one connection")

// enter lets the client in as the user that it has proved to be.
func (s *session) enter() error {
	server, principal := s.conn.server, access.User(s.dialog.Name())
	if s.open && (principal != s.principal || s.by != s.mechanism) {
		return errOther
	}
	if s.by != login.OAuthBearer && !server.account(s) {
		return login.ErrRefused
	}
	s.late.Stop()
	s.ends = s.dialog.Ends()
	if most := server.Config.MaxReauthMS; most > 0 {
		if end := time.Now().Add(time.Duration(most) * time.Millisecond); s.ends.IsZero() || end.Before(s.ends) {
			s.ends = end
		}
	}
	s.open, s.principal, s.mechanism, s.dialog = true, principal, s.by, nil
	s.conn.met(true)
	return nil
}

// account notes whose connection it is from here on. It returns false if the user was deleted meanwhile.
func (s *Server) account(of *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := of.dialog.Name()
	user := s.Users.User(name)
	if user != nil {
		of.user = account{name, user.Since}
	}
	return user != nil
}

// refusal waits, and returns what is wrong with the client's login; nil if that cannot be judged now.
func (s *session) refusal(ctx context.Context, err error) error {
	select {
	case <-time.After(refusalTime):
	case <-ctx.Done():
	}
	users, name := s.conn.server.Users, s.dialog.Name()
	if errors.Is(err, login.ErrMalformed) || errors.Is(err, errOther) || errors.Is(err, login.ErrRefused) && s.by == login.OAuthBearer {
		return wrongSettings{why: fmt.Sprintf("a client cannot log in to listener %s", s.conn.on.name), cause: err}
	}
	if !errors.Is(err, login.ErrRefused) || !users.Current() || s.judged != users.User(name) {
		return nil
	}
	who := "there is no such user"
	if user := users.User(name); user != nil {
		who = fmt.Sprintf("the password of user %q is wrong", name)
		if _, has := user.For(s.by); !has {
			who = fmt.Sprintf("user %q has no password for %s", name, s.by)
		}
	}
	return wrongSettings{why: fmt.Sprintf("refused a login to listener %s: %s", s.conn.on.name, who)}
}

// endDeleted ends the connections of users that have been deleted.
func (s *Server) endDeleted() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		was := c.session.user
		if now := s.Users.User(was.name); was != (account{}) && (now == nil || now.Since != was.since) {
			s.Log.Info("closing a connection: its user was deleted", "host", c.host, "user", was.name)
			c.session.user = account{}
			c.life.end()
		}
	}
}
