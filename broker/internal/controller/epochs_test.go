package controller

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

// atLevel2 returns a machine whose level was raised while the shards had terms.
func atLevel2(t *testing.T, m *Machine, terms ...int32) *Machine {
	t.Helper()
	cmd, err := json.Marshal(raiseLevel{To: 2, Terms: terms})
	if err != nil {
		t.Fatal(err)
	}
	if err, failed := m.Kinds()[shard.KindLevel].Apply(cmd).(error); failed {
		t.Fatal(err)
	}
	return m
}

// with returns a copy of a command with terms.
func with(c command, terms ...int32) command {
	switch {
	case c.Create != nil:
		c.Create = copied(c.Create)
	case c.Remove != nil:
		c.Remove = copied(c.Remove)
	case c.Partitions != nil:
		c.Partitions = copied(c.Partitions)
	}
	*c.terms() = terms
	return c
}

func copied[T any](p *T) *T {
	c := *p
	return &c
}

// doWhole is do, but begins the deletion of the topics that c removes.
func doWhole(t *testing.T, m *Machine, c command) outcome {
	t.Helper()
	if c.Remove != nil {
		for _, id := range c.Remove.IDs {
			do(t, m, command{Delete: &deleteTopic{ID: id}})
		}
	}
	return do(t, m, c)
}

func TestEpochBases(t *testing.T) {
	deleting := command{Remove: &removeTopics{IDs: []partition.TopicID{id(1)}}}
	growing := command{Partitions: &createPartitions{Topic: "t", Total: 4, Shards: 3}}
	for _, c := range []struct {
		name     string
		before   []command // at level 1
		raised   []int32
		commands []command
		want     []int32 // bases of the partitions of "t"
	}{
		{"nothing was ever deleted", nil, []int32{9, 1, 1}, []command{with(create("t", 1, 3), 9, 1, 1)}, nil},
		{"made again one shard further", nil, []int32{9, 2, 1},
			[]command{with(create("t", 1, 1), 9, 2, 1), with(deleting, 10, 2, 1), with(create("t", 2, 3), 10, 2, 1)}, []int32{24, 25, 16}},
		{"the proposer knows older terms, and none of the last shard", nil, []int32{9, 2, 1},
			[]command{with(create("t", 1, 1), 9, 2, 1), with(deleting, 10, 2, 1), with(create("t", 2, 3), 7, 1)}, []int32{25, 26, 19}},
		{"made again twice", nil, []int32{1, 1, 1},
			[]command{with(create("t", 1, 1), 1, 1, 1), with(deleting, 1, 1, 1), with(create("t", 3, 1), 1, 1, 1),
				with(command{Remove: &removeTopics{IDs: []partition.TopicID{id(3)}}}, 1, 1, 1), with(create("t", 4, 1), 1, 1, 1)}, []int32{32}},
		{"partitions that are added", nil, []int32{1, 1, 1},
			[]command{with(create("t", 2, 2), 1, 1, 1), with(create("u", 1, 1), 1, 1, 1), with(deleting, 5, 5, 5), with(growing, 5, 8, 5)}, []int32{0, 0, 16, 13}},
		{"the terms have long passed the noted epoch", nil, []int32{1, 1, 1},
			[]command{with(create("u", 1, 1), 1, 1, 1), with(deleting, 1, 1, 1), with(create("t", 2, 2), 100, 100, 100)}, nil},
		{"deleted at level 1", []command{create("u", 1, 1), deleting}, []int32{3, 8, 2}, []command{with(create("t", 2, 3), 3, 8, 2)}, []int32{16, 22, 21}},
		{"all at level 1", []command{create("u", 1, 1), deleting, create("t", 2, 2), growing}, nil, nil, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := NewMachine()
			for _, cmd := range c.before {
				doWhole(t, m, cmd)
			}
			if c.raised != nil {
				atLevel2(t, m, c.raised...)
			}
			for i, cmd := range c.commands {
				if out := doWhole(t, m, cmd); out.Code != 0 || out.Again {
					t.Fatalf("command %d: %+v", i, out)
				}
			}
			for what, m := range map[string]*Machine{"applied": m, "restored": restored(t, m)} {
				topic := m.now.Load().topics.get("t")
				if !slices.Equal(topic.Bases, c.want) {
					t.Errorf("%s: bases %v, want %v; shards %v", what, topic.Bases, c.want, topic.Shards)
				}
				if epoch := m.now.Load().Epoch; c.raised == nil && epoch != 0 {
					t.Errorf("%s: epoch %d is noted at level 1", what, epoch)
				}
			}
		})
	}
}

// TestEpochsOnlyRise plays random histories. Shards elect leaders, topics come, grow and go. Proposers
// and those who tell clients have missed some elections. No client may see an epoch go back.
func TestEpochsOnlyRise(t *testing.T) {
	const shards = 3
	seeds := uint64(200)
	if testing.Short() {
		seeds = 20
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 1))
		m, terms := NewMachine(), make([]int32, shards)
		for i := range terms {
			terms[i] = 1 + r.Int32N(100)
		}
		atLevel2(t, m, terms...)
		known := func() []int32 { // by a node that has missed a few elections
			late := slices.Clone(terms)
			for i := range late {
				late[i] = max(1, late[i]-r.Int32N(unseenElections))
			}
			return late
		}
		type place struct {
			name      string
			partition int
		}
		seen := map[place]int32{}
		for step := range 300 {
			name := string(rune('a' + r.IntN(3)))
			topic := m.now.Load().topics.get(name)
			var cmd command
			switch {
			case r.IntN(3) == 0:
				terms[r.IntN(shards)] += 1 + r.Int32N(3)
				continue
			case topic == nil:
				cmd.Create = &createTopic{Name: name, ID: partition.TopicID{byte(step), byte(step >> 8), 1}, Partitions: 1 + r.Int32N(3), Shards: shards}
			case r.IntN(3) == 0:
				cmd.Remove = &removeTopics{IDs: []partition.TopicID{topic.ID}}
			default:
				cmd.Partitions = &createPartitions{Topic: name, Total: int32(len(topic.Shards)) + 1, Shards: shards}
			}
			if out := doWhole(t, m, with(cmd, known()...)); out.Code != 0 || out.Again {
				t.Fatalf("seed %d, step %d: %+v", seed, step, out)
			}
			for topic := range values(m.now.Load().topics) {
				for p, shard := range topic.Shards {
					at, epoch := place{topic.Name, p}, topic.EpochBase(int32(p))+terms[shard]
					if epoch < seen[at] {
						t.Fatalf("seed %d, step %d: the epoch of %s-%d goes from %d to %d", seed, step, topic.Name, p, seen[at], epoch)
					}
					seen[at] = epoch
				}
			}
		}
	}
}

// TestOutdatedCommands: a node that has not heard of the raise proposes without terms. It is told to
// wait for the news and to propose again.
func TestOutdatedCommands(t *testing.T) {
	m := NewMachine()
	do(t, m, create("t", 1, 1))
	atLevel2(t, m, 1, 1, 1)
	before := m.now.Load()
	for name, cmd := range map[string]command{
		"create": create("u", 2, 1), "delete": {Remove: &removeTopics{IDs: []partition.TopicID{id(1)}}}, "grow": {Partitions: &createPartitions{Topic: "t", Total: 2, Shards: 3}},
	} {
		if out := do(t, m, cmd); !out.Again || out.Code != 0 {
			t.Errorf("%s: %+v", name, out)
		}
	}
	if now := m.now.Load(); now.topics != before.topics || now.Epoch != before.Epoch {
		t.Error("outdated commands have changed something")
	}
	if out := do(t, m, command{Configs: &alterConfigs{Topic: "t"}}); out.Again || out.Code != 0 {
		t.Errorf("configs, which need no terms: %+v", out)
	}
}

// TestProposeAgainAfterTheRaise has a proposer miss the raise once.
func TestProposeAgainAfterTheRaise(t *testing.T) {
	c := running(t, 1)[1]
	asked := 0
	terms := c.Terms
	c.Terms = func() []int32 {
		if asked++; asked == 1 {
			return nil // as at level 1
		}
		return terms()
	}
	createSome(t, c, "a")
	if asked < 2 || c.Topic("a").Level != HighestLevel {
		t.Errorf("asked for terms %d times; %+v", asked, c.Topic("a"))
	}
}

// TestEpochsOfARecreatedTopic asks running nodes.
func TestEpochsOfARecreatedTopic(t *testing.T) {
	all := running(t, 3)
	var bases []int32
	for i, c := range slices.Collect(maps.Values(all)) {
		createSome(t, c, "a")
		topic := c.Topic("a")
		bases = append(bases, topic.EpochBase(0))
		if i > 0 && bases[i] <= bases[i-1] {
			t.Errorf("bases %v", bases)
		}
		if err := errors.Join(errors.Join(c.DeleteTopics(t.Context(), []partition.TopicID{topic.ID})...), c.AwaitDeleted(t.Context(), topic.ID)); err != nil {
			t.Fatal(err)
		}
		for _, other := range all { // the next one asks another node
			for deadline := time.Now().Add(20 * time.Second); other.Topic("a") != nil; time.Sleep(time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatal(fmt.Sprint("node ", other.Self.ID, " does not hear that the topic is gone"))
				}
			}
		}
	}
}
