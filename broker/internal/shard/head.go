package shard

import (
	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/partition"
)

// head is the end of a partition as its leader sees it.
type head struct {
	next    int64
	applied *partition.Partition
	// producers has those that wrote lately, with what is in flight. What it does not have is as the partition has
	// applied it: see know.
	producers partition.Producers
	earlier   partition.Producers // those that wrote last below offset turn
	turn      int64
	// inFlight are blobs that are not committed, by the base offsets of this
	// partition's batches in them: where a repeated batch finds its first copy.
	// Guarded by Shard.proposalMu.
	inFlight map[int64]*proposal
	markers  map[int64]int64 // by producer: the offset of its newest marker, which may be in flight
}

func newHead(p *partition.Partition) *head {
	return &head{next: p.HighWatermark(), applied: p, producers: partition.Producers{}, earlier: partition.Producers{}, inFlight: map[int64]*proposal{}}
}

// mostLately is from how many producers on a head looks which of them wrote lately.
const mostLately = 64

// know has producers hold what is known of one. There may be a million that will never write again, so a leader has no copy
// of them all.
func (h *head) know(id int64) {
	if id < 0 || h.producers[id] != nil || mutant.Is(mutant.ForgetsProducers) {
		return
	}
	if len(h.producers) >= mostLately && h.applied.HighWatermark() >= h.turn { // the partition knows as much of the earlier ones
		h.earlier, h.producers, h.turn = h.producers, h.earlier, h.next
		clear(h.producers)
	}
	if !h.producers.Take(h.earlier, id) {
		h.applied.Producer(id, h.producers)
	}
}

// idle reports whether the partition has applied everything.
func (h *head) idle() bool { return h.applied.HighWatermark() == h.next }
