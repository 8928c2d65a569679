package oracle

import (
	"fmt"
	"slices"
	"strings"

	"lockstep/compat/internal/history"
)

// torn is the part of oracle 11 about logs. Of a transaction either everything is committed, in all
// partitions, or nothing. It is as its client was told. A transaction that its client never ended,
// or whose end was not answered, may have either outcome.
func torn(l *ledger) []Violation {
	var vs []Violation
	for _, t := range l.txns {
		if v, is := l.tornOne(t); is {
			vs = append(vs, v)
		}
	}
	return vs
}

func (l *ledger) tornOne(t *txn) (Violation, bool) {
	ends := map[ending][]*write{}
	all := 0
	for _, w := range t.writes {
		if end, known := l.became(w); known {
			ends[end] = append(ends[end], w)
			all++
		}
	}
	want := l.outcome(t)
	if t.asked == 0 {
		want = history.Abort
	}
	var wrong []ending
	for end := range ends {
		if bad := end != wasCommitted; want == history.Commit && bad || want == history.Abort && (end == wasCommitted || end == isPlain) {
			wrong = append(wrong, end)
		}
	}
	if len(wrong) == 0 {
		return Violation{}, false
	}
	slices.Sort(wrong)
	var found []string
	for _, end := range []ending{wasCommitted, wasAborted, isOpen, isPlain, isAbsent} {
		if n := len(ends[end]); n > 0 {
			found = append(found, fmt.Sprintf("%d %s", n, end))
		}
	}
	w := ends[wrong[0]][0]
	v := Violation{Oracle: 11, Rule: "torn", Topic: w.tp.topic, Partition: w.tp.partition, Offset: l.offset(w), Handle: t.handle, At: t.saidAt}
	said := "its client was told that it was " + map[string]string{history.Commit: "committed", history.Abort: "aborted"}[t.said]
	switch {
	case t.said == "" && t.asked == 0:
		said = "its client was never told to commit it"
	case t.said == "":
		said = "its client was not told how it ended"
	}
	return v.of(w).say("of %d records of %s the log has %s; %s", all, t, strings.Join(found, ", "), said), true
}
