package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

const (
	// producersEvery is the pause between two looks at how many producers are known.
	producersEvery = time.Second
	// crowdedEvery is the pause between two looks at when they last wrote, while there is room for more.
	crowdedEvery = 10 * time.Second
	// mayRepeat is how long a producer that goes silent may still send a batch again: clients give up after two or five minutes.
	mayRepeat = 10 * time.Minute
	// crowdedAgain is the pause between two lines in the log that say that there are too many.
	crowdedAgain = time.Hour
)

// memoryOfProducers decides which producers are forgotten. Each that has ever written to a partition is known there, so that its
// batches are stored once. Programs that make a new producer for each message leave very many behind.
type memoryOfProducers struct {
	expiration time.Duration // how long a silent producer is known
	most       int           // so many may be known for long; 0: any number

	looked, told time.Time // when somebody looked whose time is over; when the log last said that there are too many
}

// due reports whether there may be somebody to forget.
func (m *memoryOfProducers) due(now time.Time, known int) bool {
	since := now.Sub(m.looked)
	return m.most > 0 && (known > 2*m.most || known > m.most && since >= crowdedEvery) || known > 0 && since >= min(m.expiration/8, time.Hour)
}

// before returns since when a producer must have been silent to be forgotten, in milliseconds since 1970. Where too many are known, those go
// that were silent for longest, and early is true. While there is room for twice as many, those stay that may still repeat a batch.
func (m *memoryOfProducers) before(now time.Time, ages partition.Ages) (before int64, early bool) {
	before = now.Add(-m.expiration).UnixMilli()
	known := 0
	for _, n := range ages {
		known += n
	}
	if m.most == 0 || known <= m.most {
		return before, false
	}
	newest := now.UnixMilli() - partition.AgeStep
	if known <= 2*m.most {
		newest = now.Add(-mayRepeat).UnixMilli()
	}
	for _, step := range slices.Sorted(maps.Keys(ages)) {
		next := (step + 1) * partition.AgeStep
		if known <= m.most-m.most/8 || next > newest {
			break
		}
		known -= ages[step]
		if next > before {
			before, early = next, true
		}
	}
	return before, early
}

// forgetProducers has the shards that this node leads forget producers, until ctx ends.
func (n *Node) forgetProducers(ctx context.Context) error {
	m := &memoryOfProducers{expiration: n.cfg.ProducerIDExpiration, most: int(n.cfg.Producers())}
	tick := time.NewTicker(producersEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			n.lookAtProducers(ctx, m, time.Now())
		}
	}
}

// lookAtProducers has producers forgotten that are due at a time.
func (n *Node) lookAtProducers(ctx context.Context, m *memoryOfProducers, now time.Time) {
	if n.control.Level() < shard.ProducersLevel {
		return
	}
	known := 0
	for _, s := range n.shards {
		known += s.KnownProducers()
	}
	if !m.due(now, known) {
		return
	}
	m.looked = now
	all, each := partition.Ages{}, make([]partition.Ages, len(n.shards))
	for i, s := range n.shards {
		each[i] = s.ProducerAges()
		for step, n := range each[i] {
			all[step] += n
		}
	}
	before, early := m.before(now, all)
	if early && now.Sub(m.told) >= crowdedAgain {
		m.told = now
		n.log.Warn("too many producers: those that were silent for longest are forgotten early. Have programs keep their producers, and not make one for each message", "producers", known, "most", m.most)
	}
	for i, s := range n.shards {
		due := len(each[i]) > 0 && s.ForgetsProducersItself() // from now on it does not
		for step := range each[i] {
			due = due || (step+1)*partition.AgeStep <= before
		}
		if !due || !s.Status().Ready {
			continue
		}
		if forgot, err := s.ForgetProducers(ctx, before); err != nil {
			n.log.Debug("forget producers", "shard", s.ID(), "error", err)
		} else {
			n.log.Debug("forgot producers", "shard", s.ID(), "producers", forgot, "silent_since", time.UnixMilli(before))
		}
	}
}
