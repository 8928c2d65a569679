package compaction

import (
	"encoding/binary"
	"math/bits"
	"math/rand/v2"
)

// Keys maps keys to the newest offset of each. Its memory has a bound, so it may become full.
//
// Instead of a key it holds two hashes of 61 bits. Each is a polynomial of the key's bytes, taken
// at a secret point that is drawn again for every round. That is Carter and Wegman's, "Universal
// classes of hash functions". Whatever keys clients choose, two different ones of n bytes have the
// same name with a probability of at most (n/7+2)² in 2¹²². For a million keys of 100 bytes that is
// one round in 2⁷⁴. SHA-256 takes many times as long.
type Keys struct {
	slots  []slot // a part of memory
	memory []slot
	most   int // slots that memory may have
	used   int
	points name // secret
}

type name struct{ x, y uint64 }

type slot struct {
	name
	next int64 // the offset after the newest record; 0: the slot is free
}

const (
	slotLen = 24 // bytes
	// fullest is the part of the slots that may be used, in percent. More make searches long.
	fullest = 80
	// prime is 2⁶¹-1: remainders take no division.
	prime = 1<<61 - 1
)

// NewKeys returns a map that takes at most so many bytes.
func NewKeys(bytes int64) *Keys { return &Keys{most: int(max(bytes/slotLen, 4))} }

// Begin empties the map, and gives it room for up to n keys, as far as it may have that.
func (k *Keys) Begin(n int64) {
	slots := int(min(n, int64(k.most))*100/fullest) + 2
	slots = min(slots, k.most)
	if cap(k.memory) < slots {
		k.memory = make([]slot, slots)
	}
	k.slots, k.used = k.memory[:slots], 0
	clear(k.slots)
	k.points = name{rand.Uint64N(prime), rand.Uint64N(prime)}
}

// Release gives the memory back.
func (k *Keys) Release() { k.slots, k.memory = nil, nil }

// put notes that key has a record at offset, which is above all earlier ones, and returns the offset after the one
// before (0: none). ok is false when there is no room.
func (k *Keys) put(key []byte, offset int64) (before int64, ok bool) {
	n := k.nameOf(key)
	s := k.find(n)
	if s.next == 0 {
		if k.used >= len(k.slots)*fullest/100 {
			return 0, false
		}
		k.used++
		s.name = n
	}
	before, s.next = s.next, offset+1
	return before, true
}

// newest returns the newest offset of key; -1 if the map has none.
func (k *Keys) newest(key []byte) int64 {
	if k.used == 0 {
		return -1
	}
	return k.find(k.nameOf(key)).next - 1
}

// find returns the slot that has n, or the free one where it belongs.
func (k *Keys) find(n name) *slot {
	high, _ := bits.Mul64(n.x<<3^n.y*0x9e3779b97f4a7c15, uint64(len(k.slots)))
	for i := int(high); ; {
		s := &k.slots[i]
		if s.next == 0 || s.name == n {
			return s
		}
		if i++; i == len(k.slots) {
			i = 0
		}
	}
}

// nameOf returns the key's two hashes. The length is the first coefficient, so that zeros at the end count.
func (k *Keys) nameOf(key []byte) name {
	n := k.step(name{}, uint64(len(key))+1)
	for len(key) > 7 {
		n = k.step(n, binary.LittleEndian.Uint64(key)&(1<<56-1))
		key = key[7:]
	}
	var last uint64
	for i, c := range key {
		last |= uint64(c) << (8 * i)
	}
	n = k.step(n, last)
	return name{n.x % prime, n.y % prime}
}

// step takes the next seven bytes of a key.
func (k *Keys) step(n name, c uint64) name {
	return name{multiply(n.x+c, k.points.x), multiply(n.y+c, k.points.y)}
}

// multiply returns a·b modulo prime, or a little above that. a is below 2⁶³, b below 2⁶¹.
func multiply(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	sum := low&prime + (high<<3 | low>>61)
	return sum&prime + sum>>61
}
