package scenarios

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/faults"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// What 5.22 and 5.23 share: links between nodes are cut. Every node still reaches every other, at
// least through the third. Nobody may stand still for long.

const (
	// mostStill is the longest that a client may stand still because of a cut link.
	mostStill = 2 * time.Second
	// mostCalm is the longest that new producers may take with nothing cut. A machine that keeps them waiting for longer does not
	// show what a cut does.
	mostCalm = mostStill / 4
)

// vigil watches a group run of which nobody may stand still while links are cut.
type vigil struct {
	*groupRun
	beginners map[*member]*beginners // none of a slow tool
	cut       map[cluster.Edge]faults.Fault
	changes   []change

	mu   sync.Mutex // guards late
	late map[*member][]error
}

// change is what was cut from a moment on, ns since 1970.
type change struct {
	at  int64
	cut string
}

// watch begins a vigil. With nothing cut, every member starts a first new producer.
func (p *groupRun) watch(ctx context.Context) *vigil {
	v := &vigil{groupRun: p, beginners: map[*member]*beginners{}, cut: map[cluster.Edge]faults.Fault{}, late: map[*member][]error{}}
	v.changed()
	for _, m := range p.members {
		if m.c.Kind.Name != slowTool {
			v.beginners[m] = &beginners{m: m, wrote: map[string]bool{}}
		}
	}
	p.each(func(m *member) error {
		if b := v.beginners[m]; b != nil {
			return b.first(ctx, p.leader)
		}
		return nil
	})
	return v
}

// breaks cuts a link. In that moment every member starts new producers, which know one node. It returns when these have written,
// the nodes go round the cut, and every reader has gone a step forward.
func (v *vigil) breaks(ctx context.Context, fault string, e cluster.Edge, kind cutter, node int) error {
	f := kind.cut(v.cluster, e)
	v.cut[e] = f
	v.changed()
	var begun sync.WaitGroup
	err := v.fault(ctx, f.Then(func() { begun.Go(func() { v.begin(ctx, fault, node) }) }).Inject)
	begun.Wait()
	if err != nil {
		return err
	}
	if err := v.goRound(ctx); err != nil {
		return err
	}
	v.each(func(m *member) error {
		ctx, cancel := context.WithTimeout(ctx, resumeWithin)
		defer cancel()
		if err := m.readsOn(ctx); err != nil {
			return fmt.Errorf("the reader does not go on %s: %w", v.now().cut, err)
		}
		return nil
	})
	return nil
}

// mends heals a link.
func (v *vigil) mends(ctx context.Context, e cluster.Edge) error {
	f := v.cut[e]
	delete(v.cut, e)
	v.changed()
	return v.fault(ctx, f.Heal)
}

// goRound waits until the nodes say that they reach each other through the third where a link is cut.
func (v *vigil) goRound(ctx context.Context) error {
	if !v.cluster.Features().Relays {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, resumeWithin)
	defer cancel()
	return scenario.Every(ctx, 50*time.Millisecond, func() error {
		for e := range v.cut {
			from, to, _ := e.Ends()
			s, err := v.cluster.Status(ctx, from)
			if err != nil {
				return err
			}
			if !slices.Contains(s.Peers, cluster.PeerStatus{Node: to, Path: "relayed"}) {
				return fmt.Errorf("%s, node %d does not say that it reaches node %d through the third: %+v", v.now().cut, from, to, s.Peers)
			}
		}
		return nil
	})
}

// changed notes what is cut from now on.
func (v *vigil) changed() {
	c := change{time.Now().UnixNano(), "with nothing cut"}
	if len(v.cut) > 0 {
		var names []string
		for _, e := range slices.Sorted(maps.Keys(v.cut)) {
			names = append(names, v.cut[e].Name)
		}
		c.cut = fmt.Sprintf("with %v", names)
	}
	v.changes = append(v.changes, c)
}

// now is the newest change.
func (v *vigil) now() change { return v.changes[len(v.changes)-1] }

// during is what was cut at a moment.
func (v *vigil) during(at int64) string {
	i, _ := slices.BinarySearchFunc(v.changes, at, func(c change, at int64) int { return int(c.at - at) })
	return v.changes[max(0, i-1)].cut
}

// judge looks at how long writers and readers stood still since a moment. The name is the fault's in the report.
func (v *vigil) judge(fault string, since int64) {
	to := time.Now().UnixNano()
	for _, m := range v.members {
		for who, still := range m.standstills(since, to) {
			m.worst(who+": "+fault, still.d)
			cut := v.during(still.at + int64(still.d)/2)
			v.allow(m, still.d, fmt.Sprintf("the %s, %s, stood still for", who, cut))
		}
	}
}

// allow notes what took a member too long.
func (v *vigil) allow(m *member, took time.Duration, what string) {
	if took > mostStill {
		v.complain(m, scenario.Latef("%s %v; expected %v at most", what, took.Round(time.Millisecond), mostStill))
	}
}

// complain keeps a complaint until it is known whether the machine is to blame.
func (v *vigil) complain(m *member, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.late[m] = append(v.late[m], err)
}

// end is called when everything is healed. It complains of what took too long, unless new producers are slow with nothing cut as
// well, and has the replicas compared.
func (v *vigil) end(ctx context.Context) {
	if late := v.late; len(late) > 0 {
		const calm = "nothing cut"
		v.late = map[*member][]error{}
		v.begin(ctx, calm, v.leader)
		var slowest int64
		for _, m := range v.members {
			slowest = max(slowest, m.c.Result.Resume[newProducer+calm])
		}
		for m, errs := range late {
			for _, err := range errs {
				if slowest > mostCalm.Milliseconds() {
					err = scenario.Unknownf("%w, and a new producer %d ms with nothing cut: this machine is too busy to show what a cut does", err, slowest)
				}
				m.c.Fail(err)
			}
		}
	}
	v.compare(ctx)
}

// standstill is how long somebody stood still, and from when on, ns since 1970.
type standstill struct {
	d  time.Duration
	at int64
}

// standstills are the longest of a member's writer and reader between two moments, ns since 1970.
func (m *member) standstills(from, to int64) map[string]standstill {
	events := m.c.H.Events()
	return map[string]standstill{
		"writer": pauseAt(events, m.load.Handle, history.Acked, from, to),
		"reader": pauseAt(events, reader, history.Read, from, to),
	}
}

// worst puts a standstill into the results unless a longer one of its kind is there.
func (m *member) worst(what string, d time.Duration) {
	if before, there := m.c.Result.Resume[what]; !there || d.Milliseconds() > before {
		m.note(what, d)
	}
}

// cutter is a way to cut a link.
type cutter struct {
	name string
	cut  func(*cluster.Cluster, ...cluster.Edge) faults.Fault
}

// cutters are a cut that nodes are told of, and one that they have to notice.
var cutters = []cutter{{"refused", faults.Refused}, {"silent", faults.BlackHole}}

// peerLinks are the directed links between nodes.
func peerLinks() []cluster.Edge {
	return slices.DeleteFunc(cluster.Edges(), func(e cluster.Edge) bool { return !e.Peer() })
}
