package partition

import (
	"maps"
	"sync"
)

// AgeStep is how exactly Ages knows when a producer last wrote, in milliseconds.
const AgeStep = 5000

// Ages counts producers by when they last wrote: by the leaders' clocks, in steps of AgeStep since 1970. A producer counts in each partition
// that it has written to.
type Ages map[int64]int

// ages are those of a set. Whoever leads chooses by them whom to forget, and need not look at all producers for that.
type ages struct {
	mu sync.Mutex // guards what follows
	by Ages
	n  int // producers
}

// never is when an unknown producer last wrote.
const never = -1

// change notes that a producer last wrote at another time than before. Either may be never.
func (a *ages) change(before, now int64) {
	if before >= 0 && now >= 0 && before/AgeStep == now/AgeStep {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if before >= 0 {
		step := before / AgeStep
		if a.by[step]--; a.by[step] == 0 {
			delete(a.by, step)
		}
		a.n--
	}
	if now >= 0 {
		if a.by == nil {
			a.by = Ages{}
		}
		a.by[now/AgeStep]++
		a.n++
	}
}

// drop takes away all producers of a partition, and add adds them.
func (a *ages) drop(all Producers) {
	for _, p := range all {
		a.change(p.clock, never)
	}
}

func (a *ages) add(all Producers) {
	for _, p := range all {
		a.change(never, p.clock)
	}
}

// KnownProducers is how many producers the partitions know. One counts in each partition that it has written to.
func (s *Set) KnownProducers() int {
	s.ages.mu.Lock()
	defer s.ages.mu.Unlock()
	return s.ages.n
}

// ProducerAges returns when the producers last wrote.
func (s *Set) ProducerAges() Ages {
	s.ages.mu.Lock()
	defer s.ages.mu.Unlock()
	return maps.Clone(s.ages.by)
}
