package login

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// issuer signs tokens.
type issuer struct {
	t   *testing.T
	key jose.JSONWebKey
}

func newIssuer(t *testing.T, id string) issuer {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return issuer{t, jose.JSONWebKey{Key: key, KeyID: id, Algorithm: string(jose.ES256)}}
}

// published is what is at the URL of the keys.
func published(t *testing.T, all ...issuer) []byte {
	t.Helper()
	var set jose.JSONWebKeySet
	for _, i := range all {
		set.Keys = append(set.Keys, i.key.Public())
	}
	text, err := json.Marshal(set)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func (i issuer) token(c jwt.Claims) string {
	i.t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: i.key}, nil)
	if err != nil {
		i.t.Fatal(err)
	}
	text, err := jwt.Signed(signer).Claims(c).Serialize()
	if err != nil {
		i.t.Fatal(err)
	}
	return text
}

func claims(subject string, change func(*jwt.Claims)) jwt.Claims {
	c := jwt.Claims{Issuer: "me", Subject: subject, Audience: jwt.Audience{"kafka", "other"}, Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour))}
	if change != nil {
		change(&c)
	}
	return c
}

func TestTokens(t *testing.T) {
	mine, stranger := newIssuer(t, "1"), newIssuer(t, "1")
	unnamed := mine
	unnamed.key.KeyID = ""
	file := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(file, published(t, mine), 0o600); err != nil {
		t.Fatal(err)
	}
	at := func(after time.Duration) *jwt.NumericDate { return jwt.NewNumericDate(time.Now().Add(after)) }
	symmetric, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: make([]byte, 32)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	weak, err := jwt.Signed(symmetric).Claims(claims("alice", nil)).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ as, token, want string }{
		{"", mine.token(claims("alice", nil)), ""},
		{"a=alice", unnamed.token(claims("alice", nil)), ""},
		{"", mine.token(claims("alice", func(c *jwt.Claims) { c.Expiry = at(-10 * time.Second) })), ""}, // clocks differ
		{"a=bob", mine.token(claims("alice", nil)), "nobody can act as another user"},
		{"", stranger.token(claims("alice", nil)), "none of the issuer's keys has signed the token"},
		{"", mine.token(claims("", nil)), "subject cannot be a user's name"},
		{"", mine.token(claims("a\nb", nil)), "subject cannot be a user's name"},
		{"", mine.token(claims("alice", func(c *jwt.Claims) { c.Issuer = "you" })), "the token is from another issuer"},
		{"", mine.token(claims("alice", func(c *jwt.Claims) { c.Audience = nil })), "the token is for another audience"},
		{"", mine.token(claims("alice", func(c *jwt.Claims) { c.Expiry = nil })), "the token has no end (exp)"},
		{"", mine.token(claims("alice", func(c *jwt.Claims) { c.Expiry = at(-time.Minute) })), "the token has expired"},
		{"", mine.token(claims("alice", func(c *jwt.Claims) { c.NotBefore = at(time.Minute) })), "the token is not valid yet"},
		{"", weak, "the token is no JWT that was signed with a private key"},
		{"", "e30.e30.", "the token is no JWT"}, // alg none, and nonsense
		{"", "x", "the token is no JWT"},
	} {
		d := ByToken(NewTokens("file://"+file, "me", "kafka"))
		_, done, err := d.Next(t.Context(), []byte("n,"+test.as+",\x01auth=Bearer "+test.token+"\x01\x01"))
		if done != (test.want == "") || err != nil && (test.want == "" || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), test.token) && len(test.token) > 1) {
			t.Errorf("%q: %v, %v", test.want, done, err)
		}
		if done && (d.Name() != "alice" || d.Ends().Before(time.Now())) {
			t.Errorf("%q until %v", d.Name(), d.Ends())
		}
	}
}

// TestLook: what is wrong with the issuer's keys is known before the first token comes.
func TestLook(t *testing.T) {
	written := func(text []byte) string {
		file := filepath.Join(t.TempDir(), "keys.json")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return "file:" + file
	}
	for url, want := range map[string]string{
		written(published(t, newIssuer(t, "1"))): "",
		"file:/nowhere":                          "open /nowhere: no such file",
		written([]byte("admin:secret")):          "invalid character",
		written([]byte(`{"keys":[]}`)):           "has no public key",
	} {
		if err := NewTokens(url, "me", "kafka").Look(t.Context()); want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", url, err, want)
		}
	}
}

// TestKeysOfTokens: a new key is found at once, and tokens with keys that nobody has do not have the issuer asked all the time.
func TestKeysOfTokens(t *testing.T) {
	first, second, stranger := newIssuer(t, "1"), newIssuer(t, "2"), newIssuer(t, "3")
	var asked, broken atomic.Int32
	var keys atomic.Pointer[[]byte]
	publish := func(all ...issuer) { text := published(t, all...); keys.Store(&text) }
	web := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		if broken.Load() > 0 {
			http.Error(w, "", http.StatusBadGateway)
			return
		}
		_, _ = w.Write(*keys.Load())
	}))
	defer web.Close()
	tokens, now := NewTokens(web.URL, "me", "kafka"), time.Now()
	tokens.client, tokens.now = web.Client(), func() time.Time { return now }
	for i, step := range []struct {
		after  time.Duration
		change func()
		by     issuer
		want   error // errors.ErrUnsupported: nobody can be judged
		asked  int32
	}{
		{0, func() { publish(first); broken.Store(1) }, first, errors.ErrUnsupported, 1},
		{time.Second, func() { broken.Store(0) }, first, errors.ErrUnsupported, 1},
		{keysRetry, func() {}, first, nil, 2},
		{time.Second, func() { publish(first, second) }, stranger, ErrRefused, 2},
		{keysAgain, func() {}, second, nil, 3},
		{time.Second, func() {}, stranger, ErrRefused, 3},
		{keysAgain, func() { publish(second) }, first, nil, 3},
		{keysHold, func() {}, first, ErrRefused, 4}, // it was withdrawn
	} {
		now = now.Add(step.after)
		step.change()
		_, _, err := tokens.Check(t.Context(), step.by.token(claims("alice", func(c *jwt.Claims) { c.Expiry = jwt.NewNumericDate(now.Add(time.Minute)) })))
		fits := errors.Is(err, step.want)
		if step.want == errors.ErrUnsupported {
			fits = err != nil && !errors.Is(err, ErrRefused)
		}
		if !fits || asked.Load() != step.asked {
			t.Errorf("step %d: %v, and the issuer was asked %d times", i, err, asked.Load())
		}
	}
}

// TestBearerMessage: the first is the example of RFC 7628, section 4.1.
func TestBearerMessage(t *testing.T) {
	const token = "vF9dft4qmTc2Nvb3RlckBhbHRhdmlzdGEuY29tCg=="
	for message, want := range map[string][2]string{
		"n,a=user@example.com,^host=server.example.com^port=143^auth=Bearer " + token + "^^": {"user@example.com", token},
		"n,,^auth=Bearer x^^":          {"", "x"},
		"n,a=a=2Cb,^auth=bearer x^e=1": {"a,b", "x"},
		"^auth=Bearer x^^":             {},
		"n,^auth=Bearer x^^":           {},
		"p=x,,^auth=Bearer x^^":        {},
		"n,b,^auth=Bearer x^^":         {},
		"n,,^auth=Basic x^^":           {},
		"n,,^auth=Bearer ^^":           {},
		"n,,":                          {},
		"":                             {},
	} {
		as, token, err := parseBearer(strings.ReplaceAll(message, "^", "\x01"))
		if [2]string{as, token} != want || (err != nil) != (want[1] == "") {
			t.Errorf("%q: %q, %q, %v", message, as, token, err)
		}
	}
}

func FuzzBearer(f *testing.F) {
	f.Add("n,a=user,\x01host=h\x01auth=Bearer x\x01\x01")
	f.Fuzz(func(t *testing.T, message string) {
		as, token, err := parseBearer(message)
		if err == nil && (token == "" || !strings.Contains(message, token) || as != "" && CheckName(as) != nil) {
			t.Errorf("%q: %q, %q", message, as, token)
		}
	})
}
