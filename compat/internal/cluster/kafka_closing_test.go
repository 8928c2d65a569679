package cluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lockstep/compat/internal/secure"
)

// While nodes are restarted one by one, each listens where those dial it that are a stage behind it, or before it.
func TestKafkaIsClosedWithoutLosingPeers(t *testing.T) {
	ca, err := secure.New(filepath.Join(t.TempDir(), "certificates"))
	if err != nil {
		t.Fatal(err)
	}
	s := &Security{CA: ca, Admin: &secure.User{Name: "admin", Password: "x"}}
	plans, doors := map[int]NodePlan{}, map[int]door{}
	for _, n := range Nodes() {
		at := func(port int) string { return fmt.Sprintf("127.0.0.1:%d%d", port, n) }
		plans[n] = NodePlan{ID: n, Kafka: at(1000), Local: at(1001), Raft: at(1002), AdvertisedKafka: at(1000), AdvertisedLocal: at(1001), Peers: map[int]string{}}
		doors[n] = door{kafka: at(2000), local: at(2001), peers: at(2002), raft: at(2003)}
	}
	for _, n := range Nodes() {
		for _, peer := range Others(n) {
			plans[n].Peers[peer] = plans[peer].Raft
		}
	}
	const begin = PeersMayTLS - 1
	at := func(n int, stage Stage) map[string]string {
		p := plans[n]
		if stage != begin {
			p.Extra = Kafka{}.closing(s, p, doors, stage)
		}
		out := map[string]string{}
		for line := range strings.Lines(Kafka{}.config(p)) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			out[name] = value
		}
		return out
	}
	for stage := begin; stage <= Closed; stage++ {
		for _, other := range []Stage{max(stage-1, begin), stage, min(stage+1, Closed)} {
			from, to := at(1, stage), at(2, other)
			listens := strings.Split(to["listeners"], ",")
			voter := strings.Split(from["controller.quorum.voters"], ",")[1]
			first, _, _ := strings.Cut(from["controller.listener.names"], ",")
			if want := first + "://" + strings.TrimPrefix(voter, "2@"); !slices.Contains(listens, want) {
				t.Errorf("a node at stage %d dials the controller at %s, one at stage %d listens at %v", stage, want, other, listens)
			}
			if name := from["inter.broker.listener.name"]; !slices.ContainsFunc(listens, func(l string) bool { return strings.HasPrefix(l, name+"://") }) {
				t.Errorf("a node at stage %d dials the broker at %s, one at stage %d listens at %v", stage, name, other, listens)
			}
		}
	}
	for _, addr := range (Kafka{}).open(plans[1]) {
		if open := at(1, Closed)["listeners"]; strings.Contains(open, addr) {
			t.Errorf("a closed node listens at %s", open)
		}
	}
	if closed := at(1, Closed); strings.Contains(closed["super.users"], "ANONYMOUS") || closed["ssl.client.auth"] != "required" {
		t.Errorf("a closed node takes whoever comes: %v", closed)
	}
}
