package shard

import (
	"reflect"
	"sync/atomic"
	"testing"
)

// TestForgetProducers: all replicas forget the same producers, and those that are restarted as well. Only what these send again is
// written twice.
func TestForgetProducers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	var level atomic.Int32
	level.Store(ProducersLevel - 1)
	c.level = func() int { return int(level.Load()) }
	restart := func() {
		for _, m := range c.all() {
			c.kill(m.node)
		}
		for node := range c.addrs {
			c.start(node, nil)
		}
	}
	restart()
	leader := c.leader()
	const many = 50
	for id := range int64(many) {
		if r := c.send(leader, key, idempotent(1, id, 0)); r.Err != nil || r.BaseOffset != id {
			t.Fatalf("producer %d: %+v", id, r)
		}
	}
	c.agree(key, many)
	before, gone := int64(0), map[int64]bool{}
	for _, p := range leader.Partition(key).ActiveProducers() {
		if p.ID == many/2 {
			before = p.Clock
		}
	}
	for _, p := range leader.Partition(key).ActiveProducers() {
		gone[p.ID] = p.Clock < before
	}
	forget := func() int {
		leader = c.leader()
		forgot, err := again(leader, func() (int, error) { return leader.ForgetProducers(t.Context(), before) })
		if err != nil {
			t.Fatal(err)
		}
		return forgot
	}
	if forgot := forget(); forgot != 0 || leader.KnownProducers() != many {
		t.Errorf("at level 3 a leader had %d producers forgotten", forgot)
	}
	level.Store(ProducersLevel)
	restart()
	forgot := forget()
	if left := len(leader.Partition(key).Producers()); forgot == 0 || !gone[0] || gone[many-1] || left != many-forgot {
		t.Errorf("%d of %d producers were forgotten, and %d are left", forgot, many, left)
	}
	for _, id := range []int64{0, many / 2, many - 1} {
		want := id
		if gone[id] {
			want = many
		}
		if r := c.send(leader, key, idempotent(1, id, 0)); r.Err != nil || r.BaseOffset != want {
			t.Errorf("producer %d sends its batch again: %+v, want offset %d", id, r, want)
		}
	}
	c.agree(key, many+1)
	restart()
	leader = c.leader()
	want := leader.Partition(key).Producers()
	for _, m := range c.all() {
		eventually(t, "all is applied", func() bool { return m.Partition(key).HighWatermark() == many+1 })
		if got := m.Partition(key).Producers(); !reflect.DeepEqual(got, want) || len(got) != many-forgot+1 || m.KnownProducers() != len(got) {
			t.Errorf("node %d knows %d producers and counts %d, want %d", m.node, len(got), m.KnownProducers(), many-forgot+1)
		}
	}
}
