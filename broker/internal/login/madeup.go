package login

import (
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"iter"
	"strings"
)

// Shape is what a client learns of a credential beside the salt itself. All that one tool makes have one
// shape, or a few.
type Shape struct {
	For        Mechanism
	Iterations int
	Salt, Key  int  // bytes
	Text       bool // the salt is of small letters and digits, as Apache Kafka's tools make it
}

const letters = "0123456789abcdefghijklmnopqrstuvwxyz"

// ShapeOf returns the shape of a credential that is used for a mechanism.
func ShapeOf(c Credential, m Mechanism) Shape {
	text := !strings.ContainsFunc(string(c.Salt), func(r rune) bool { return !strings.ContainsRune(letters, r) })
	return Shape{For: m, Iterations: c.Iterations, Salt: len(c.Salt), Key: len(c.StoredKey), Text: text}
}

// MadeUp returns the credential of a user that there is not. No password fits it. It is always the same for
// one secret, and looks like one of the shapes, which are those of real credentials. One user's shape changes only
// with a shape that comes or goes.
func MadeUp(secret []byte, user string, m Mechanism, shapes iter.Seq[Shape]) Credential {
	draw := func(what string, length int) []byte {
		// It fails only for a length above 16,320.
		drawn, _ := hkdf.Expand(sha512.New, secret, fmt.Sprintf("%s %s %s", what, m, user), length)
		return drawn
	}
	chosen := Shape{For: m, Iterations: LeastIterations, Salt: 16, Key: sha256.Size}
	if m == SHA512 {
		chosen.Key = sha512.Size
	}
	// Ranks are drawn only where there is a choice: strangers may ask a thousand times a second.
	rank := func(s Shape) uint64 { return binary.BigEndian.Uint64(draw(fmt.Sprint(s), 8)) }
	fitting, highest := 0, uint64(0)
	for s := range shapes {
		if s.For != m {
			continue
		}
		if fitting++; fitting == 1 {
			chosen = s
			continue
		}
		if fitting == 2 {
			highest = rank(chosen)
		}
		if r := rank(s); r >= highest {
			chosen, highest = s, r
		}
	}
	keys := draw("keys", 2*chosen.Key)
	c := Credential{Iterations: chosen.Iterations, Salt: draw("salt", chosen.Salt), StoredKey: keys[:chosen.Key], ServerKey: keys[chosen.Key:]}
	if chosen.Text {
		for i, b := range c.Salt {
			c.Salt[i] = letters[int(b)%len(letters)]
		}
	}
	return c
}
