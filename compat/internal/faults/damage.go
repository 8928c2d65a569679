package faults

import (
	"context"
	"fmt"
	"time"

	"lockstep/compat/internal/cluster"
)

// mendedWithin bounds how long a node may take to mend a damaged file.
const mendedWithin = 30 * time.Second

// Damaged has a node's disk damage records that lie in old files, and with indexes also what lies beside these. It bites while the files hold
// something else than before, and is gone when they hold the same again. Nobody heals it but the node.
func Damaged(c *cluster.Cluster, node int, records [][]byte, indexes bool) Fault {
	var d *cluster.Damage
	return Fault{
		Name: fmt.Sprintf("damage %d old batches on the disk of node %d", len(records), node),
		inject: func(ctx context.Context) (err error) {
			d, err = c.Damage(ctx, node, records, indexes)
			return err
		},
		heal: func(context.Context) error { return nil },
		probe: func(ctx context.Context) (feel, string) {
			left, err := d.Left(ctx)
			if err != nil {
				return between, err.Error()
			}
			return feels(left > 0), fmt.Sprintf("of %d damaged batches %d are not what was written, in the node's files", len(records), left)
		},
		within: mendedWithin,
	}
}
