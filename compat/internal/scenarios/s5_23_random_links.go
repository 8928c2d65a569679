package scenarios

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/scenario"
)

// 5.23: links between nodes are cut and healed in an order that the seed decides. Meanwhile all
// clients write and read on, and new producers start. Every node always reaches every other, at
// least through the third: up to three links are cut at a time.
//
// Must be seen: every cut bites, and nodes go round it; no writer, reader or new producer stands still for more than 2 s.
func randomLinksCut() *scenario.Scenario {
	return quick(faultScenario{id: "5.23", title: "links cut at random stop nobody while some path remains", limit: 6 * time.Minute,
		happen: func(ctx context.Context, p *groupRun) error {
			v := p.watch(ctx)
			r := rand.New(rand.NewPCG(p.members[0].c.Seed, 3))
			const fault = "links at random"
			since := time.Now().UnixNano()
			for range linkChanges {
				may := allowed(slices.Collect(maps.Keys(v.cut)))
				e := may[r.IntN(len(may))]
				var err error
				if _, cut := v.cut[e]; cut {
					err = v.mends(ctx, e)
				} else {
					err = v.breaks(ctx, fault, e, cutters[r.IntN(len(cutters))], cluster.Nodes()[r.IntN(cluster.Size)])
				}
				if err != nil {
					return err
				}
			}
			v.judge(fault, since)
			for _, e := range slices.Sorted(maps.Keys(v.cut)) {
				if err := v.mends(ctx, e); err != nil {
					return err
				}
			}
			v.end(ctx)
			return nil
		}})
}

// linkChanges is how many times a link is cut or healed.
const linkChanges = 12

// allowed are the links that may be healed or cut next: every node goes on reaching every other.
func allowed(cut []cluster.Edge) []cluster.Edge {
	return slices.DeleteFunc(peerLinks(), func(e cluster.Edge) bool {
		if slices.Contains(cut, e) {
			return false
		}
		more := append(slices.Clone(cut), e)
		for _, from := range cluster.Nodes() {
			for _, to := range cluster.Others(from) {
				if !cluster.Reaches(from, to, more) {
					return true
				}
			}
		}
		return false
	})
}
