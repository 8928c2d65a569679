package server

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/api"
	"lockstep/broker/internal/certs/certstest"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/login"
)

// users are those of a cluster.
type users struct {
	mu      sync.Mutex
	all     map[string]*controller.User
	first   string
	behind  bool // the node does not know all of them yet
	changed chan struct{}
}

func newUsers(t *testing.T, names ...string) *users {
	t.Helper()
	u := &users{all: map[string]*controller.User{}, changed: make(chan struct{}, 1)}
	for i, name := range names {
		u.set(t, name, name+"'s password", uint64(i+1))
	}
	return u
}

func (u *users) set(t *testing.T, name, password string, since uint64) {
	t.Helper()
	u.put(name, withPassword(t, password, since))
}

func withPassword(t *testing.T, password string, since uint64) *controller.User {
	t.Helper()
	user := &controller.User{Since: since, Credentials: map[login.Mechanism]login.Credential{}}
	for _, m := range []login.Mechanism{login.SHA256, login.SHA512} {
		c, err := login.NewCredential(m, password)
		if err != nil {
			t.Fatal(err)
		}
		user.Credentials[m] = c
	}
	return user
}

func (u *users) put(name string, user *controller.User) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.all[name] = user
}

func (u *users) Credential(name string, m login.Mechanism) login.Credential {
	if c, ok := u.User(name).For(m); ok {
		return c
	}
	return login.MadeUp([]byte("secret"), name, m, func(func(login.Shape) bool) {})
}

func (u *users) User(name string) *controller.User {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.all[name]
}

func (u *users) FirstUser() string { return u.first }

func (u *users) Current() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return !u.behind
}

func (u *users) AwaitCurrent(context.Context) {}

func (u *users) WatchUsers(ctx context.Context, changed func()) {
	for {
		select {
		case <-u.changed:
			changed()
		case <-ctx.Done():
			return
		}
	}
}

// asking is a server whose normal listener has clients log in.
func asking(t *testing.T, all *users, change ...func(*Server)) *running {
	t.Helper()
	set := func(s *Server) {
		s.Users = all
		for _, f := range change {
			f(s)
		}
	}
	return startWith(t, set, func(c *config.Config) {
		c.Listen, c.Mechanisms = "SASL_PLAINTEXT://127.0.0.1:0", []string{"SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"}
	})
}

// ask sends a request and reads the answer to it.
func (c *client) ask(req kmsg.Request) (kmsg.Response, error) {
	c.t.Helper()
	c.send(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
	var length [4]byte
	if _, err := io.ReadFull(c, length[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, (&kbin.Reader{Src: length[:]}).Int32())
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil, err
	}
	resp, frame := req.ResponseKind(), frame[4:]
	if resp.IsFlexible() {
		frame = frame[1:]
	}
	return resp, resp.ReadFrom(frame)
}

func mechanism(name, user, password string) sasl.Mechanism {
	switch name {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	}
	return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
}

// logIn returns the last answer of a login.
func (c *client) logIn(m sasl.Mechanism) (*kmsg.SASLAuthenticateResponse, error) {
	c.t.Helper()
	choose := kmsg.NewPtrSASLHandshakeRequest()
	choose.Version, choose.Mechanism = 1, m.Name()
	if resp, err := c.ask(choose); err != nil || resp.(*kmsg.SASLHandshakeResponse).ErrorCode != 0 {
		return nil, errors.Join(err, kerr.ErrorForCode(resp.(*kmsg.SASLHandshakeResponse).ErrorCode))
	}
	session, message, err := m.Authenticate(c.t.Context(), "")
	if err != nil {
		c.t.Fatal(err)
	}
	for {
		next := kmsg.NewPtrSASLAuthenticateRequest()
		next.Version, next.SASLAuthBytes = 2, message
		resp, err := c.ask(next)
		if err != nil {
			return nil, err
		}
		answer := resp.(*kmsg.SASLAuthenticateResponse)
		if answer.ErrorCode != 0 {
			return answer, nil
		}
		done, reply, err := session.Challenge(answer.SASLAuthBytes)
		if err != nil {
			c.t.Fatalf("the client does not trust the server: %v", err)
		}
		if done {
			return answer, nil
		}
		message = reply
	}
}

// TestLogin: a request runs as the user that has logged in. A wrong password and an unknown user get the same answer.
func TestLogin(t *testing.T) {
	t.Parallel()
	all := newUsers(t, "alice")
	r := asking(t, all)
	var mu sync.Mutex
	var as access.Principal
	r.handler.answer = func(_ context.Context, req *api.Request) (api.Wait, error) {
		mu.Lock()
		defer mu.Unlock()
		as = req.Principal
		return func() kmsg.Response { return empty(req) }, nil
	}
	var refused []*client
	for _, name := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"} {
		c := r.dial(t, api.Normal)
		if got, err := c.logIn(mechanism(name, "alice", "alice's password")); err != nil || got.ErrorCode != 0 || got.SessionLifetimeMillis != 0 {
			t.Fatalf("%s: %+v, %v", name, got, err)
		}
		c.send(request(7, 12))
		if id := c.receive(); id != 7 {
			t.Errorf("%s: got the answer to %d", name, id)
		}
		mu.Lock()
		if as != access.User("alice") {
			t.Errorf("%s: the request ran as %v", name, as)
		}
		mu.Unlock()
		for _, who := range []string{"alice", "nobody"} {
			c, began := r.dial(t, api.Normal), time.Now()
			got, err := c.logIn(mechanism(name, who, "guessed"))
			if err != nil || got.ErrorCode != kerr.SaslAuthenticationFailed.Code || *got.ErrorMessage != "Authentication failed: invalid credentials" {
				t.Errorf("%s as %s: %+v, %v", name, who, got, err)
			}
			if took := time.Since(began); took < refusalTime {
				t.Errorf("%s as %s: refused after %v", name, who, took)
			}
			refused = append(refused, c)
		}
	}
	for _, c := range refused { // each ends some time after its refusal
		c.closed()
	}
	for _, want := range []string{`the password of user \"alice\" is wrong`, "there is no such user"} {
		eventually(t, "the log says "+want, func() bool { return strings.Contains(r.log.String(), want) })
	}
	if log := r.log.String(); strings.Contains(log, "nobody") || strings.Contains(log, "guessed") {
		t.Errorf("log: %s", log)
	}
}

// TestRefusalIsHeard: the connection does not end together with the refusal, but soon after it.
func TestRefusalIsHeard(t *testing.T) {
	c := asking(t, newUsers(t, "alice")).dial(t, api.Normal)
	if got, err := c.logIn(mechanism("SCRAM-SHA-512", "alice", "guessed")); err != nil || got.ErrorCode != kerr.SaslAuthenticationFailed.Code {
		t.Fatalf("%+v, %v", got, err)
	}
	c.SetReadDeadline(time.Now().Add(hearTime / 4))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the connection ended with the refusal: %v", err)
	}
	c.SetReadDeadline(time.Now().Add(10 * hearTime))
	c.closed()
}

// TestBeforeLogin: until a client has logged in, most requests end the connection unparsed, and so does time.
func TestBeforeLogin(t *testing.T) {
	t.Parallel()
	all := newUsers(t, "alice")
	for name, test := range map[string]struct {
		frame []byte
		log   string
	}{
		"another request":    {request(1, 12), "a client does not log in to listener SASL_PLAINTEXT"},
		"nonsense":           {[]byte{0, 0, 0, 8, 0, 3, 99, 99, 0, 0, 0, 0}, "a client does not log in to listener"},
		"a large Produce":    {[]byte{0, 1, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0}, "a client does not log in to listener"},
		"more than may come": {[]byte{0, 8, 0, 1, 0, 36, 0, 0, 0, 0, 0, 0}, "the client has not logged in: frame length out of range"},
		"TLS":                {[]byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"), "a client speaks TLS to listener SASL_PLAINTEXT, which is SASL_PLAINTEXT"},
		"nothing":            {nil, "did not log in within 50ms"},
	} {
		t.Run(name, func(t *testing.T) {
			r := asking(t, all, func(s *Server) {
				if name == "nothing" {
					s.loginTime = 50 * time.Millisecond
				}
			})
			c := r.dial(t, api.Normal)
			frame := test.frame
			if name == "a large Produce" {
				frame = append(frame, make([]byte, readBuffer)...) // as much as is looked at
			}
			c.send(frame)
			c.closed()
			eventually(t, "the log says why", func() bool { return strings.Contains(r.log.String(), test.log) })
			r.handler.hasStartedAtMost(t, 0)
		})
	}
	r := asking(t, all)
	c := r.dial(t, api.Normal)
	versions := kmsg.NewPtrApiVersionsRequest()
	if _, err := c.ask(versions); err != nil {
		t.Errorf("ApiVersions: %v", err)
	}
	c = r.dial(t, api.Normal)
	if got, err := c.ask(kmsg.NewPtrSASLAuthenticateRequest()); err != nil || got.(*kmsg.SASLAuthenticateResponse).ErrorCode != kerr.IllegalSaslState.Code {
		t.Errorf("a login without a mechanism: %+v, %v", got, err)
	}
	c.closed()
	c = r.dial(t, api.Normal)
	choose := kmsg.NewPtrSASLHandshakeRequest()
	choose.Version, choose.Mechanism = 1, "GSSAPI"
	got, err := c.ask(choose)
	if err != nil || got.(*kmsg.SASLHandshakeResponse).ErrorCode != kerr.UnsupportedSaslMechanism.Code || len(got.(*kmsg.SASLHandshakeResponse).SupportedMechanisms) != 3 {
		t.Errorf("GSSAPI: %+v, %v", got, err)
	}
	c.closed()
}

// TestNeedlessLogin: who logs in where nobody asks is answered, and the log says so.
func TestNeedlessLogin(t *testing.T) {
	r := start(t)
	if _, err := r.dial(t, api.Normal).ask(kmsg.NewPtrSASLHandshakeRequest()); err != nil {
		t.Error(err)
	}
	const want = "a client logs in to listener PLAINTEXT, which is PLAINTEXT and asks nobody to"
	eventually(t, "the log says "+want, func() bool { return strings.Contains(r.log.String(), want) })
}

// TestUnjudgedLogin: where a node may not know the newest password, it refuses nobody for good.
func TestUnjudgedLogin(t *testing.T) {
	all := newUsers(t, "alice", "admin")
	all.behind, all.first = true, "admin"
	r := asking(t, all)
	for who, in := range map[string]bool{"alice": false, "admin": true} {
		got, err := r.dial(t, api.Normal).logIn(mechanism("SCRAM-SHA-256", who, who+"'s password"))
		if (err == nil && got.ErrorCode == 0) != in || err == nil && got.ErrorCode != 0 {
			t.Errorf("%s: %+v, %v", who, got, err)
		}
	}
	if got, err := r.dial(t, api.Normal).logIn(mechanism("SCRAM-SHA-256", "admin", "guessed")); err == nil {
		t.Errorf("refused for good: %+v", got)
	}
	other := asking(t, all, func(s *Server) { s.Config.SuperUsers = []string{"User:alice"} })
	if got, err := other.dial(t, api.Normal).logIn(mechanism("SCRAM-SHA-256", "alice", "alice's password")); err != nil || got.ErrorCode != 0 {
		t.Errorf("a super user by another setting: %+v, %v", got, err)
	}
	all.mu.Lock()
	all.behind = false
	all.mu.Unlock()
	changed := withPassword(t, "new", 1)                                // which takes a while
	time.AfterFunc(refusalTime/2, func() { all.put("alice", changed) }) // the node hears of it late
	if got, err := r.dial(t, api.Normal).logIn(mechanism("PLAIN", "alice", "new")); err == nil {
		t.Errorf("refused for good: %+v", got)
	}
	if got, err := r.dial(t, api.Normal).logIn(mechanism("PLAIN", "alice", "new")); err != nil || got.ErrorCode != 0 {
		t.Errorf("the second try: %+v, %v", got, err)
	}
}

// TestLoginAgain: a client can prolong its session as who it is. After the end of the session nothing else is answered.
func TestLoginAgain(t *testing.T) {
	t.Parallel()
	all := newUsers(t, "alice", "bob")
	lasts := func(ms int64) func(*Server) { return func(s *Server) { s.Config.MaxReauthMS = ms } }
	r := asking(t, all, lasts(60_000))
	alice := mechanism("SCRAM-SHA-256", "alice", "alice's password")
	c := r.dial(t, api.Normal)
	for range 2 {
		got, err := c.logIn(alice)
		if err != nil || got.ErrorCode != 0 || got.SessionLifetimeMillis < 50_000 || got.SessionLifetimeMillis > 60_000 {
			t.Fatalf("%+v, %v", got, err)
		}
		c.send(request(1, 12))
		c.receive()
	}
	for _, other := range []sasl.Mechanism{mechanism("SCRAM-SHA-256", "bob", "bob's password"), mechanism("PLAIN", "alice", "alice's password")} {
		c := r.dial(t, api.Normal)
		if _, err := c.logIn(alice); err != nil {
			t.Fatal(err)
		}
		if got, err := c.logIn(other); err != nil || got.ErrorCode != kerr.SaslAuthenticationFailed.Code || !strings.Contains(*got.ErrorMessage, "nobody can become another user") {
			t.Errorf("%+v, %v", got, err)
		}
		c.closed()
	}

	r = asking(t, all, lasts(1))
	c = r.dial(t, api.Normal)
	for range 2 {
		if got, err := c.logIn(alice); err != nil || got.ErrorCode != 0 {
			t.Fatalf("%+v, %v", got, err)
		}
		time.Sleep(2 * time.Millisecond) // the session's length
	}
	c.send(request(1, 12))
	c.closed()
	r.handler.hasStartedAtMost(t, 0)
}

// TestLoginAgainWhileAnswersAreDue: Java's clients do that. Answers keep the order of the requests, and each request runs as
// who the client was when it was read.
func TestLoginAgainWhileAnswersAreDue(t *testing.T) {
	r := asking(t, newUsers(t, "alice"))
	c := r.dial(t, api.Normal)
	if got, err := c.logIn(mechanism("PLAIN", "alice", "alice's password")); err != nil || got.ErrorCode != 0 {
		t.Fatalf("%+v, %v", got, err)
	}
	due := make(chan struct{})
	r.handler.answer = func(_ context.Context, req *api.Request) (api.Wait, error) {
		return func() kmsg.Response { <-due; return empty(req) }, nil
	}
	choose, prove := kmsg.NewPtrSASLHandshakeRequest(), kmsg.NewPtrSASLAuthenticateRequest()
	choose.Version, choose.Mechanism, prove.SASLAuthBytes = 1, "PLAIN", []byte("\x00alice\x00alice's password")
	encode := kmsg.NewRequestFormatter().AppendRequest
	c.send(request(0, 12), encode(nil, choose, 1), encode(nil, prove, 2), request(3, 12))
	r.handler.hasStarted(t, 2)
	close(due)
	c.receiveInOrder(4)
}

// TestDeletedUser: connections of a deleted user end at once, also if there is another of that name now.
func TestDeletedUser(t *testing.T) {
	all := newUsers(t, "alice", "bob", "carol")
	r := asking(t, all)
	in := map[string]*client{}
	for _, who := range []string{"alice", "bob", "carol"} {
		in[who] = r.dial(t, api.Normal)
		if got, err := in[who].logIn(mechanism("SCRAM-SHA-256", who, who+"'s password")); err != nil || got.ErrorCode != 0 {
			t.Fatalf("%+v, %v", got, err)
		}
	}
	all.mu.Lock()
	delete(all.all, "alice")
	all.mu.Unlock()
	all.set(t, "bob", "bob's password", 9)
	all.changed <- struct{}{}
	in["alice"].closed()
	in["bob"].closed()
	in["carol"].send(request(1, 12))
	in["carol"].receive()
}

// TestLoginOverTLS: who logs in needs no certificate.
func TestLoginOverTLS(t *testing.T) {
	ca := certstest.NewCA(t)
	r := asking(t, newUsers(t, "alice"), func(s *Server) {
		c := s.Config
		c.Listen, c.LocalListen = "SASL_SSL://127.0.0.1:0", "127.0.0.1:0"
		c.Keystore, c.Truststore, c.ClientAuth = []string{ca.NewFile(t, "127.0.0.1")}, []string{ca.File}, config.AuthRequired
		s.Certs = store(t, c)
	})
	for _, l := range []api.Listener{api.Normal, api.Local} {
		c, err := r.dial(t, l).overTLS(ca, "")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := c.logIn(mechanism("SCRAM-SHA-256", "alice", "alice's password")); err != nil || got.ErrorCode != 0 {
			t.Errorf("%v: %+v, %v", l, got, err)
		}
		c.send(request(1, 12))
		c.receive()
	}
}
