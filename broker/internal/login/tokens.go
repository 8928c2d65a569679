package login

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

const (
	// keysAgain is the shortest time from one look at the issuer's keys to the next, and keysRetry that
	// after a look in vain.
	keysAgain = time.Minute
	keysRetry = 5 * time.Second
	// keysHold is for how long keys count as the issuer's. Then it may have withdrawn some.
	keysHold = time.Hour
	// keysWithin bounds a look at the keys, and keysBytes their size.
	keysWithin = 5 * time.Second
	keysBytes  = 1 << 20
	// clockSkew is how far the issuer's clock may be off.
	clockSkew = 30 * time.Second
)

// signatures are those that a public key proves.
var signatures = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA}

// Tokens judges tokens (RFC 7519) by the keys that their issuer publishes (RFC 7517).
type Tokens struct {
	url, issuer, audience string
	client                *http.Client
	now                   func() time.Time
	looking               chan struct{} // a place for the one who looks at the keys

	mu     sync.Mutex // guards the following
	keys   jose.JSONWebKeySet
	looked time.Time // at the keys, last
	failed error     // that look
	read   time.Time // when keys were last found
}

// NewTokens returns who judges tokens of an issuer for an audience. The issuer's keys are at a URL, https: or file:.
func NewTokens(url, issuer, audience string) *Tokens {
	secure := func(r *http.Request, _ []*http.Request) error {
		if r.URL.Scheme != "https" {
			return fmt.Errorf("%s is not encrypted", r.URL)
		}
		return nil
	}
	return &Tokens{url: url, issuer: issuer, audience: audience, client: &http.Client{CheckRedirect: secure}, now: time.Now, looking: make(chan struct{}, 1)}
}

// Look reads the issuer's keys, and returns why there are none.
func (t *Tokens) Look(ctx context.Context) error {
	keys, err := t.keysFor(ctx, "")
	if err == nil && len(keys) == 0 {
		err = fmt.Errorf("%s has no public key of the tokens' issuer (--sasl-oauthbearer-jwks-endpoint-url)", t.url)
	}
	return err
}

// Check returns for whom a token is, and when it counts no more. The error wraps ErrRefused, or says why nobody can be judged now.
func (t *Tokens) Check(ctx context.Context, text string) (subject string, ends time.Time, err error) {
	token, err := jwt.ParseSigned(text, signatures)
	if err != nil || len(token.Headers) != 1 {
		return "", ends, fmt.Errorf("%w: the token is no JWT that was signed with a private key", ErrRefused)
	}
	keys, err := t.keysFor(ctx, token.Headers[0].KeyID)
	if err != nil {
		return "", ends, err
	}
	var claims jwt.Claims
	if !slices.ContainsFunc(keys, func(k jose.JSONWebKey) bool { return token.Claims(k.Key, &claims) == nil }) {
		return "", ends, fmt.Errorf("%w: none of the issuer's keys has signed the token", ErrRefused)
	}
	if wrong := t.wrong(claims); wrong != "" {
		return "", ends, fmt.Errorf("%w: the token %s", ErrRefused, wrong)
	}
	return claims.Subject, claims.Expiry.Time().Add(clockSkew), nil
}

// wrong says what is wrong with a token; "" for nothing.
func (t *Tokens) wrong(c jwt.Claims) string {
	now := t.now()
	switch {
	case c.Issuer != t.issuer:
		return "is from another issuer"
	case !slices.Contains(c.Audience, t.audience):
		return "is for another audience"
	case c.Expiry == nil:
		return "has no end (exp)"
	case now.Add(-clockSkew).After(c.Expiry.Time()):
		return "has expired"
	case c.NotBefore != nil && now.Add(clockSkew).Before(c.NotBefore.Time()):
		return "is not valid yet"
	}
	return ""
}

// keysFor returns the keys that may have signed a token: those with its id, or all if it names none.
func (t *Tokens) keysFor(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	if keys, _ := t.known(id); keys != nil {
		return keys, nil
	}
	select {
	case t.looking <- struct{}{}:
		defer func() { <-t.looking }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	keys, look := t.known(id)
	if keys != nil || !look {
		return keys, t.lastLook()
	}
	set, err := t.fetch(ctx)
	t.mu.Lock()
	t.looked, t.failed = t.now(), err
	if err == nil {
		t.keys, t.read = set, t.looked
	}
	t.mu.Unlock()
	keys, _ = t.known(id)
	return keys, t.lastLook()
}

// lastLook returns why the last look at the keys failed. Then a key that is not known may be the issuer's.
func (t *Tokens) lastLook() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.failed
}

// known returns keys that hold, and else whether it is time to look for some.
func (t *Tokens) known(id string) (keys []jose.JSONWebKey, look bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.now().Sub(t.read) < keysHold {
		if keys = t.keys.Key(id); id == "" {
			keys = t.keys.Keys
		}
	}
	pause := keysAgain
	if t.failed != nil {
		pause = keysRetry
	}
	return keys, t.now().Sub(t.looked) >= pause
}

// fetch reads the keys where the issuer publishes them.
func (t *Tokens) fetch(ctx context.Context) (set jose.JSONWebKeySet, err error) {
	text, err := t.download(ctx)
	if err == nil {
		err = json.Unmarshal(text, &set)
	}
	if err != nil {
		return set, fmt.Errorf("read the keys of the tokens' issuer (--sasl-oauthbearer-jwks-endpoint-url): %w", err)
	}
	set.Keys = slices.DeleteFunc(set.Keys, func(k jose.JSONWebKey) bool { return !k.IsPublic() })
	return set, nil
}

func (t *Tokens) download(ctx context.Context) ([]byte, error) {
	if path, ok := strings.CutPrefix(t.url, "file:"); ok {
		return os.ReadFile(strings.TrimPrefix(path, "//"))
	}
	ctx, cancel := context.WithTimeout(ctx, keysWithin)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := t.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s", t.url, resp.Status)
	}
	return io.ReadAll(io.LimitReader(resp.Body, keysBytes))
}
