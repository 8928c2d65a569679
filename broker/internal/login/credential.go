package login

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"fmt"
	"hash"
)

// Mechanism is a way to log in, by its SASL name.
type Mechanism string

// The mechanisms.
const (
	SHA256      Mechanism = "SCRAM-SHA-256"
	SHA512      Mechanism = "SCRAM-SHA-512"
	Plain       Mechanism = "PLAIN"
	OAuthBearer Mechanism = "OAUTHBEARER"
)

// hash returns the hash function of a SCRAM mechanism.
func (m Mechanism) hash() func() hash.Hash {
	if m == SHA512 {
		return sha512.New
	}
	return sha256.New
}

// Rounds of PBKDF2, as Apache Kafka bounds them. librdkafka and franz-go refuse some beyond.
const (
	LeastIterations = 4096
	MostIterations  = 16384
)

// Credential is what a server keeps of a password, for one SCRAM mechanism (RFC 5802, section 3). It
// is enough to judge who knows the password, and too little to log in with.
type Credential struct {
	Iterations                 int
	Salt, StoredKey, ServerKey []byte
}

// String hides the keys.
func (c Credential) String() string { return fmt.Sprintf("(hidden, %d iterations)", c.Iterations) }

// GoString hides them from %#v too.
func (c Credential) GoString() string { return c.String() }

// NewCredential returns the credential of a password, with a new salt.
func NewCredential(m Mechanism, password string) (Credential, error) {
	salt := make([]byte, 16)
	rand.Read(salt) // never fails
	salted, err := saltPassword(m, password, salt, LeastIterations)
	if err != nil {
		return Credential{}, err
	}
	return OfSalted(m, salted, salt, LeastIterations), nil
}

// OfSalted returns the credential of a password that was salted in so many iterations of PBKDF2.
func OfSalted(m Mechanism, salted, salt []byte, iterations int) Credential {
	stored := m.hash()()
	stored.Write(mac(m, salted, "Client Key"))
	return Credential{Iterations: iterations, Salt: salt, StoredKey: stored.Sum(nil), ServerKey: mac(m, salted, "Server Key")}
}

func saltPassword(m Mechanism, password string, salt []byte, iterations int) ([]byte, error) {
	h := m.hash()
	salted, err := pbkdf2.Key(h, password, salt, iterations, h().Size())
	if err != nil {
		return nil, fmt.Errorf("salt a password: %w", err)
	}
	return salted, nil
}

// isOf reports whether a credential is that of a salted password.
func (c Credential) isOf(m Mechanism, salted []byte) bool {
	return subtle.ConstantTimeCompare(OfSalted(m, salted, nil, 0).StoredKey, c.StoredKey) == 1
}

func mac(m Mechanism, key []byte, message string) []byte {
	h := hmac.New(m.hash(), key)
	h.Write([]byte(message))
	return h.Sum(nil)
}
