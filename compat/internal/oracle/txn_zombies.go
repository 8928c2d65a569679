package oracle

import "lockstep/compat/internal/history"

// zombies is oracle 13. A producer's successor, of the same transactional id, is told that it is in
// its place. From then on, nothing that the old one sends is committed, nor is a transaction that
// it is told to commit.
func zombies(l *ledger) []Violation {
	replaced := map[string]*history.Event{} // handle → its successor's TxnReady
	now := map[string]string{}              // transactional id → handle
	for i := range l.events {
		if e := &l.events[i]; e.Kind == history.TxnReady {
			if old := now[e.Name]; old != "" && old != e.Handle {
				replaced[old] = e
			}
			now[e.Name] = e.Handle
		}
	}
	var vs []Violation
	for _, t := range l.txns {
		by := replaced[t.handle]
		if by == nil {
			continue
		}
		for _, w := range t.writes {
			end, _ := l.became(w)
			if end != wasCommitted || w.sentAt <= by.At && t.asked <= by.At {
				continue
			}
			v := Violation{Oracle: 13, Rule: "zombie", Topic: w.tp.topic, Partition: w.tp.partition, Offset: l.offset(w), Handle: t.handle, At: max(w.sentAt, t.asked)}
			vs = append(vs, v.of(w).say("committed, although %s had taken its transactional id %s before", by.Handle, by.Name))
			break // one of a transaction is enough
		}
	}
	return vs
}
