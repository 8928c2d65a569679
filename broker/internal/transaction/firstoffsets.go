package transaction

import "slices"

// firstOffsets tells in which transaction of a producer a consumer group gets offsets for the first time. A request that brings them then
// cannot be a late one of an earlier transaction, so it counts on whichever connection it comes. Not all clients repeat it. The zero
// value knows nothing.
type firstOffsets struct {
	known bool // the producer began in this leadership
	named []firstTransaction
}

type firstTransaction struct {
	group  string
	number int64
}

// mostNamed bounds the groups that are remembered for a producer. With more of them nothing is known any more.
const mostNamed = 16

// begin is for a producer that begins. fresh says that nobody has had its epoch before.
func (f *firstOffsets) begin(fresh bool) { *f = firstOffsets{known: fresh} }

// add notes that groups get offsets with a transaction.
func (f *firstOffsets) add(groups []string, number int64) {
	for _, g := range groups {
		if f.known && !slices.ContainsFunc(f.named, func(n firstTransaction) bool { return n.group == g }) {
			f.named = append(f.named, firstTransaction{g, number})
		}
	}
	if len(f.named) > mostNamed {
		*f = firstOffsets{}
	}
}

// in reports whether a transaction is the first in which each of the groups gets offsets.
func (f *firstOffsets) in(groups []string, number int64) bool {
	return f.known && !slices.ContainsFunc(groups, func(g string) bool { return !slices.Contains(f.named, firstTransaction{g, number}) })
}
