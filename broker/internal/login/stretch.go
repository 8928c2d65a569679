package login

import (
	"crypto/hmac"
	"crypto/subtle"
	"time"
)

// To check a password takes milliseconds. While somebody guesses, the work is done in slices, with a rest as long after
// each. So whatever else the node has to do waits for a slice at most, also on a single core.
const (
	slice = 100 * time.Microsecond
	// sliceSteps is after how many steps the clock is looked at.
	sliceSteps = 16
)

// saltInSlices returns what saltPassword does. It rests after each slice.
func saltInSlices(m Mechanism, password string, salt []byte, iterations int, rest func(time.Duration)) []byte {
	// PBKDF2 (RFC 8018, section 5.2) for a key as long as the hash, which is one block.
	h := hmac.New(m.hash(), []byte(password))
	h.Write(salt)
	h.Write([]byte{0, 0, 0, 1})
	step := h.Sum(nil)
	salted, began := append([]byte(nil), step...), time.Now()
	for i := 1; i < iterations; i++ {
		if i%sliceSteps == 0 {
			if worked := time.Since(began); worked >= slice {
				rest(worked)
				began = time.Now()
			}
		}
		h.Reset()
		h.Write(step)
		step = h.Sum(step[:0])
		subtle.XORBytes(salted, salted, step)
	}
	return salted
}
