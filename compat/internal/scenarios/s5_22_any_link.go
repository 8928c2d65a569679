package scenarios

import (
	"context"
	"time"

	"lockstep/compat/internal/scenario"
)

// 5.22: each of the six directed links between nodes is cut in turn, first the loud way and then
// the silent way. Meanwhile all clients write and read on. With each cut every client starts new
// idempotent producers that know only the node which cannot connect any more. One is for a topic
// that is not there yet, one for a topic that is.
//
// Must be seen: every cut bites, and nodes go round it; no writer, reader or new producer stands still for more than 2 s.
func anyLinkCut() *scenario.Scenario {
	return quick(faultScenario{id: "5.22", title: "each link between nodes, cut in turn, stops nobody", limit: 8 * time.Minute,
		happen: func(ctx context.Context, p *groupRun) error {
			v := p.watch(ctx)
			for _, kind := range cutters {
				fault, since := "one link "+kind.name, time.Now().UnixNano()
				for _, e := range peerLinks() {
					from, _, _ := e.Ends()
					if err := v.breaks(ctx, fault, e, kind, from); err != nil {
						return err
					}
					if err := v.mends(ctx, e); err != nil {
						return err
					}
				}
				v.judge(fault, since)
			}
			v.end(ctx)
			return nil
		}})
}

// quick is together for what measures clients' time, so that nothing else may run beside it.
func quick(o faultScenario) *scenario.Scenario {
	s := together(o)
	s.Alone = true
	return s
}
