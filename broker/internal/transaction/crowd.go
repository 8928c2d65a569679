package transaction

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// crowd shortens how long unused transactional ids are known while there are too many. An application that gives each of its producers
// a new id would use up the memory of all nodes long before its ids expire.
type crowd struct {
	most    int           // ids; 0: any number
	longest time.Duration // how long unused ones are known when there are not too many
	keep    time.Duration // how long now
	shrinks bool          // there were too many, and there are still not clearly fewer
}

// leastKept is how long an unused id is known in any case.
const leastKept = time.Minute

// count takes in how many ids there are, and reports whether there are too many.
func (c *crowd) count(ids int) bool {
	c.shrinks = c.most > 0 && (ids > c.most || c.shrinks && ids > c.most-c.most/8)
	return c.shrinks
}

// looked is called when all ids were looked at, and forgot of them were unused for too long.
func (c *crowd) looked(forgot int) {
	switch {
	case !c.shrinks:
		c.keep = min(2*c.keep, c.longest)
	case forgot == 0:
		c.keep = min(c.longest, max(c.keep/2, leastKept))
	}
}

// full returns an error if there is no room for one id more. Clients repeat their request after it, and there is room again once unused
// ids were forgotten.
func (c *crowd) full(ids int) error {
	if c.most == 0 || ids < 2*c.most {
		return nil
	}
	return fmt.Errorf("%d transactional ids are in use or were lately: give producers the same ones again: %w", ids, kerr.CoordinatorLoadInProgress)
}
