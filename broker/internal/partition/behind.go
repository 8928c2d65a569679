package partition

// EndAt is the offset after the newest record at or below a Raft index. A replica that has
// acknowledged that index holds this partition up to there. It may be less than that when such
// records lie higher in the log by now, or the index of a segment cannot be read.
func (p *Partition) EndAt(index uint64) int64 {
	p.mu.RLock()
	older, runs, end, hw, newest := p.older, p.runs, p.end, p.hw.Load(), p.newest
	p.mu.RUnlock()
	if index >= newest {
		return hw
	}
	if at, ok := endAt(runs, index, end); ok {
		return at
	}
	for i := len(older) - 1; i >= 0; i-- {
		if older[i].index > index {
			continue
		}
		runs, err := p.cache.load(p.log, older[i])
		if err != nil {
			return older[i].first
		}
		if at, ok := endAt(runs, index, older[i].end); ok {
			return at
		}
	}
	switch {
	case len(older) > 0:
		return older[0].first
	case len(runs) > 0:
		return runs[0].base
	}
	return end
}

// endAt is the offset after the last run at or below a Raft index, if there is one. The last run ends at end.
func endAt(runs []run, index uint64, end int64) (at int64, ok bool) {
	for i := len(runs) - 1; i >= 0; i-- {
		if runs[i].index <= index {
			return end, true
		}
		end = runs[i].base
	}
	return end, false
}

// Above is how much of this partition lies above a Raft index. A replica that has acknowledged that
// index lacks it, of what this one has applied. Bytes of a segment whose index cannot be read are
// left out.
func (p *Partition) Above(index uint64) (records, bytes int64) {
	end := p.EndAt(index)
	if records = max(p.HighWatermark()-end, 0); records == 0 {
		return 0, 0
	}
	return records, p.bytesFrom(end)
}

// Size is how many bytes of record batches this replica has that can be read. A segment's whole
// share counts where the log start lies in it.
func (p *Partition) Size() (bytes int64) {
	start := p.logStart.Load()
	p.mu.RLock()
	defer p.mu.RUnlock()
	if start == p.end {
		return 0
	}
	for _, st := range alive(p.older, start) {
		bytes += st.bytes
	}
	return bytes + bytesFrom(p.runs, start)
}

// bytesFrom sums up the batches from an offset on.
func (p *Partition) bytesFrom(offset int64) (bytes int64) {
	p.mu.RLock()
	older, runs := p.older, p.runs
	p.mu.RUnlock()
	for i := len(older) - 1; i >= 0 && older[i].end > offset; i-- {
		if older[i].first >= offset {
			bytes += older[i].bytes
		} else if part, err := p.log.runsOf(older[i]); err == nil { // not through the cache, which is the readers'
			bytes += bytesFrom(part, offset)
		}
	}
	return bytes + bytesFrom(runs, offset)
}

func bytesFrom(runs []run, offset int64) (sum int64) {
	for _, r := range runs[max(0, lastAtOrBelow(runs, offset)):] {
		sum += int64(r.size)
	}
	return sum
}
