package partition

import "math"

// Up to the cluster's level 3, replicas forget producers by themselves that were silent for ProducerExpiry. From level 4 on a
// leader's command says which ones. So the time can be set, and there can be a bound: programs that make a new producer for
// each message would fill the memory of all nodes.

// ProducerExpiry is how long (milliseconds of the leaders' clocks) a silent producer is remembered up to level 3.
const ProducerExpiry = 24 * 60 * 60 * 1000

// byCommand is Set.expired once the shard's log has had a command that forgets producers.
const byCommand = math.MaxInt64

// expireProducers forgets silent producers once an hour of the leaders'
// clocks, so that replicas, which see the same clocks, forget the same ones.
func (s *Set) expireProducers(clock int64) {
	const hour = 60 * 60 * 1000
	if clock/hour <= s.expired.Load() {
		return
	}
	s.expired.Store(clock / hour)
	s.forgetProducers(clock - ProducerExpiry)
}

// ForgetProducers forgets producers that have written nothing since a time of the leaders' clocks, in milliseconds since 1970, and have
// no open transaction. It returns how many there were. From then on no producer expires by itself. This is a command of level 4.
func (s *Set) ForgetProducers(before int64) int {
	s.SetLevel(4)
	s.expired.Store(byCommand)
	return s.forgetProducers(before)
}

func (s *Set) forgetProducers(before int64) (forgot int) {
	for _, p := range s.All() {
		forgot += p.forgetProducers(before)
	}
	return forgot
}

// forgetProducers keeps readers waiting only while it deletes. Nobody else changes the producers.
func (p *Partition) forgetProducers(before int64) int {
	var gone []int64
	for id, q := range p.producers {
		if q.clock < before && !q.open {
			gone = append(gone, id)
			p.ages.change(q.clock, never)
		}
	}
	if len(gone) == 0 {
		return 0
	}
	if len(gone) > len(p.producers)/2 { // a map that loses its elements keeps its memory
		left := make(Producers, len(p.producers)-len(gone))
		for id, q := range p.producers {
			if q.clock >= before || q.open {
				left[id] = q
			}
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.producers = left
		return len(gone)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range gone {
		delete(p.producers, id)
	}
	return len(gone)
}

// ForgetsByItself reports whether silent producers expire without a command.
func (s *Set) ForgetsByItself() bool { return s.expired.Load() != byCommand }
