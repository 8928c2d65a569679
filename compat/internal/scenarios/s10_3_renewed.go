package scenarios

import (
	"context"
	"fmt"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/scenario"
)

// 10.3: under readers and writers every node gets a new certificate, in the place of the old one. Then the link over which clients
// read is cut, so that they connect again.
//
// Must be seen:
//   - each node shows its new certificate within ten seconds
//   - writers and readers go on, before and after the cut
//   - no record of an idempotent writer fails
func renewed() *scenario.Scenario {
	return together(faultScenario{id: "10.3", title: "certificates are renewed under readers and writers", limit: 6 * time.Minute, noneFails: true,
		can: func(c *cluster.Cluster) error {
			if !c.Features().Certificates {
				return scenario.Skipf("nodes have no certificates here: use SECURITY=SSL or SASL_SSL")
			}
			return nil
		},
		happen: func(ctx context.Context, p *groupRun) error {
			for _, n := range cluster.Nodes() {
				if err := p.renew(ctx, n); err != nil {
					return err
				}
			}
			p.acks(ctx, resumeWithin, "after the certificates were renewed")
			p.read(ctx, resumeWithin, "after the certificates were renewed")
			return p.outlast(ctx, faults.Refused(p.cluster, p.edges()...), cutFor)
		}})
}

// renewedWithin is how soon new connections to a node of Lockstep must see a new certificate. Others have promised nothing.
const renewedWithin = 10 * time.Second

// renew gives a node a new certificate, and waits until it shows that.
func (p *groupRun) renew(ctx context.Context, node int) error {
	old, err := raw.Certificate(ctx, p.cluster.Direct(node))
	if err != nil {
		return err
	}
	if err := p.cluster.Renew(ctx, node); err != nil {
		return err
	}
	start := time.Now()
	bound := renewedWithin + time.Second
	if p.cluster.Target().Name() != "lockstep" {
		bound = resumeWithin
	}
	within, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	err = scenario.Every(within, 100*time.Millisecond, func() error {
		now, err := raw.Certificate(within, p.cluster.Direct(node))
		if err == nil && now.SerialNumber.Cmp(old.SerialNumber) == 0 {
			err = fmt.Errorf("node %d shows its old certificate", node)
		}
		return err
	})
	for _, m := range p.members {
		m.c.H.Logf("node %d shows its new certificate after %v", node, time.Since(start).Round(time.Millisecond))
	}
	return err
}
