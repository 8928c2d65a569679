package login

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha512"
	"fmt"
	"sync"
	"time"
)

// Passwords judges passwords that come as they are. Each takes milliseconds, so it works on one at
// a time. It remembers which password of a user was right. Many clients of one user log in at once
// when a node has been restarted. They do not wait behind those who guess.
type Passwords struct {
	turn chan struct{}
	key  []byte // drawn anew in each process

	guesses Guesses // guarded by turn

	mu    sync.Mutex        // guards the following
	right map[string][]byte // by user: remembered
}

// mostRight bounds for how many users a password is remembered.
const mostRight = 10_000

// NewPasswords returns one that remembers none.
func NewPasswords() *Passwords {
	p := &Passwords{turn: make(chan struct{}, 1), key: make([]byte, 32), right: map[string][]byte{}}
	rand.Read(p.key) // never fails
	return p
}

// fits reports whether a credential is of a user's password. The error is that of ctx.
func (p *Passwords) fits(ctx context.Context, user string, c Credential, password string) (bool, error) {
	mark := mac(SHA256, p.key, fmt.Sprintf("%x %s", c.StoredKey, password))
	if p.remembers(user, mark) {
		return true, nil
	}
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return false, fmt.Errorf("so many passwords are tried by PLAIN that this one waits too long (SCRAM does not): %w", ctx.Err())
	}
	if p.remembers(user, mark) { // meanwhile
		return true, nil
	}
	if fits, err := p.check(c, password); !fits || err != nil {
		return false, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.right) >= mostRight {
		clear(p.right)
	}
	p.right[user] = mark
	return true, nil
}

// check reports whether a credential is of a password. It takes milliseconds, and longer while somebody guesses. Called with
// turn held.
func (p *Passwords) check(c Credential, password string) (fits bool, err error) {
	m, salted := c.mechanism(), []byte(nil)
	if p.guesses.Many(time.Now()) {
		salted = saltInSlices(m, password, c.Salt, c.Iterations, time.Sleep)
	} else if salted, err = saltPassword(m, password, c.Salt, c.Iterations); err != nil {
		return false, err
	}
	if fits = c.isOf(m, salted); !fits {
		p.guesses.Add(time.Now())
	}
	return fits, nil
}

func (p *Passwords) remembers(user string, mark []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return hmac.Equal(p.right[user], mark)
}

// plain is a login by a password as it is: user to act as, user and password, with a zero byte between.
type plain struct {
	lasting
	lookup    Lookup
	passwords *Passwords
	user      string
}

// PlainText returns a login by Plain.
func PlainText(lookup Lookup, passwords *Passwords) Dialog {
	return &plain{lookup: lookup, passwords: passwords}
}

func (p *plain) Name() string { return p.user }

func (p *plain) Next(ctx context.Context, message []byte) (answer []byte, done bool, err error) {
	parts := bytes.Split(message, []byte{0})
	if len(parts) != 3 {
		return nil, false, fmt.Errorf("%w: it must have a user and a password, each after a zero byte", ErrMalformed)
	}
	as, user, password := string(parts[0]), string(parts[1]), string(parts[2])
	if err := CheckName(user); err != nil {
		return nil, false, err
	}
	if as != "" && as != user {
		return nil, false, fmt.Errorf("%w: nobody can act as another user", ErrMalformed)
	}
	p.user = user
	c, err := p.lookup(ctx, user, Plain)
	if err != nil {
		return nil, false, err
	}
	fits, err := p.passwords.fits(ctx, user, c, password)
	if err == nil && !fits {
		err = ErrRefused
	}
	return nil, fits, err
}

// mechanism returns the SCRAM mechanism that the credential is for.
func (c Credential) mechanism() Mechanism {
	if len(c.StoredKey) == sha512.Size {
		return SHA512
	}
	return SHA256
}
