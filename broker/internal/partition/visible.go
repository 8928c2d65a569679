package partition

import (
	"slices"

	"lockstep/broker/internal/recordbatch"
)

const (
	visibleStep  = 64 << 10 // bytes of runs that FirstVisible looks at between two questions to the index
	visibleSteps = 16
)

// FirstVisible returns the first offset from from on where a reader of committed transactions gets a record. Without one it is the high
// watermark, and also where that reader passes over very much before.
func (p *Partition) FirstVisible(from int64) (int64, error) {
	hw := p.hw.Load()
	for step := 0; from < hw && step < visibleSteps; step++ {
		runs, err := p.runsFrom(from, hw, visibleStep)
		if err != nil {
			return 0, p.overtaken(from, hw, p.errReading(from, err))
		}
		if len(runs) == 0 {
			break
		}
		for _, r := range runs {
			found := int64(-1)
			err := p.headers(r.run, func(b recordbatch.Batch, _, _ int) {
				if found < 0 && b.NextOffset() > from && b.BaseOffset() < r.next && !p.hidden(b) {
					found = max(from, b.BaseOffset())
				}
			})
			switch {
			case err != nil:
				return 0, p.overtaken(from, hw, p.errReading(from, err))
			case found >= 0:
				return found, nil
			}
			from = r.next
		}
	}
	return max(from, hw), nil
}

// hidden tells whether readers of committed transactions pass over a batch, of which the header is there.
func (p *Partition) hidden(b recordbatch.Batch) bool {
	if b.IsControl() || b.NumRecords() == 0 {
		return true
	}
	return b.IsTransactional() && slices.ContainsFunc(p.Aborted(b.BaseOffset(), b.NextOffset()), func(a Aborted) bool {
		return a.Producer == b.ProducerID() && a.First <= b.BaseOffset() && b.BaseOffset() < a.Last
	})
}
