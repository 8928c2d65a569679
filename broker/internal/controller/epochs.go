package controller

import (
	"slices"

	"lockstep/broker/internal/mutant"
)

// Clients are told leader epochs, and ignore whoever tells a lower one than before for the same
// topic name and partition. The Raft term of a partition's shard can only serve as its epoch as
// long as the topic lives. A topic that is made again may come to a shard with a lower term. So
// each partition has a base, and its leader epoch is that base plus its shard's term.
//
// When a topic is deleted, the cluster notes the highest epoch that clients may have seen of it.
// New partitions, of whatever topic, begin above the noted epoch. Commands bring the terms of all
// shards as their proposer knows them. A proposer that is late knows lower terms. For what is new,
// the base is then higher than it has to be. For what goes, the noted epoch has unseenElections to
// spare.
//
// The cluster does so from level 2 on. Before that all bases are 0.

// unseenElections is how many elections a proposer may have missed in a shard.
const unseenElections = 16

// EpochBase returns what leader epochs of a partition are above the Raft term of its shard.
func (t *Topic) EpochBase(partition int32) int32 {
	if int(partition) < len(t.Bases) {
		return t.Bases[partition]
	}
	return 0
}

// terms returns where a command carries terms; nil for one with which no partition comes or goes.
func (c *command) terms() *[]int32 {
	switch {
	case c.Create != nil:
		return &c.Create.Terms
	case c.Remove != nil:
		return &c.Remove.Terms
	case c.Partitions != nil:
		return &c.Partitions.Terms
	}
	return nil
}

// addTerms gives a command each shard's newest term that this node knows. At level 1 it gives none, as
// nodes may take part that cannot read them.
func (c *Controller) addTerms(cmd command) {
	if terms := cmd.terms(); terms != nil && c.Level() >= 2 {
		*terms = c.Terms()
	}
}

// outdated reports whether a command lacks terms, as its proposer had not heard yet that the cluster is
// at level 2.
func (c *command) outdated(s *state) bool {
	terms := c.terms()
	return s.Level >= 2 && terms != nil && *terms == nil
}

// termOf returns a shard's term, or 0 where its proposer did not know the shard.
func termOf(terms []int32, shard uint32) int32 {
	if int(shard) < len(terms) {
		return terms[shard]
	}
	return 0
}

// noteEpochs has all later partitions begin above what clients may have seen of t, which goes.
func (s *state) noteEpochs(t *Topic, terms []int32) {
	if terms == nil || mutant.Is(mutant.EpochsFallBack) {
		return // at level 1
	}
	for p, shard := range t.Shards {
		s.Epoch = max(s.Epoch, t.EpochBase(int32(p))+termOf(terms, shard)+unseenElections)
	}
}

// noteEarlierEpochs does that for all topics that were deleted while the cluster was at level 1.
func (s *state) noteEarlierEpochs(terms []int32) {
	if !s.deleted.empty() && len(terms) > 0 {
		s.Epoch = max(s.Epoch, slices.Max(terms)+unseenElections)
	}
}

// addBase gives the newest partition of t its base.
func (s *state) addBase(t *Topic, terms []int32) {
	p := len(t.Shards) - 1
	base := max(0, s.Epoch-termOf(terms, t.Shards[p]))
	if base == 0 && t.Bases == nil {
		return // as all topics of level 1
	}
	for len(t.Bases) < p {
		t.Bases = append(t.Bases, 0)
	}
	t.Bases = append(t.Bases, base)
}
