package oracle

import (
	"strings"
	"testing"
	"time"

	h "lockstep/compat/internal/history"
)

// logged is the final log of partition 0, one batch a word. 1a is record a of a transaction of
// producer 1, and 1+ and 1- are how it ends. a alone is of none.
func logged(words string) []h.Event {
	all := strings.Fields(words)
	out := []h.Event{ranged("raw", 1, int64(len(all)))}
	var records []h.Event
	for i, word := range all {
		b := batch("raw", 1, int64(i), int64(i), word)
		if len(word) > 1 {
			b.Batch.Producer, b.Batch.Attributes = int64(word[0]-'0'), transactional
		}
		switch last := word[len(word)-1]; last {
		case '+':
			b.Batch.Marker = h.Commit
		case '-':
			b.Batch.Marker = h.Abort
		default:
			records = append(records, read("raw", int64(i), string(last)))
		}
		out = append(out, b)
	}
	return append(out, records...)
}

// writes is a transaction of p with records of one letter each, acknowledged from an offset on.
func writes(p string, n, from int64, values string) []h.Event {
	out := []h.Event{{Kind: h.TxnBegun, Handle: p, N: n}}
	for i, v := range values {
		number := 100*n + int64(i)
		out = append(out, sent(p, number, string(v)), ack(p, number, from+int64(i)))
	}
	return out
}

func asks(p string, n int64, name string) h.Event {
	return h.Event{Kind: h.TxnEnding, Handle: p, N: n, Name: name}
}

func ends(p string, n int64, name string) []h.Event {
	return []h.Event{asks(p, n, name), {Kind: h.TxnEnded, Handle: p, N: n, Name: name}}
}

func unanswered(p string, n int64, name string) []h.Event {
	return []h.Event{asks(p, n, name), {Kind: h.TxnEnded, Handle: p, N: n, Name: name, Error: "timed out"}}
}

var strict = h.Event{Kind: h.Opened, Handle: "c", Committed: true}

func readAll(to int64) h.Event { return h.Event{Kind: h.ReadAll, Handle: "c", Topic: "t", To: to} }

func TestReadersOfCommittedTransactions(t *testing.T) {
	ab := join(strict, writes("p", 1, 0, "ab"))
	check(t, []judged{
		{"all of a commit", join(ab, ends("p", 1, h.Commit), read("c", 0, "a"), read("c", 1, "b"), logged("1a 1b 1+"), readAll(3)), nil},
		{"none of an abort", join(ab, ends("p", 1, h.Abort), logged("1a 1b 1- x"), sent("q", 0, "x"), read("c", 3, "x"), readAll(4)), nil},
		{"aborted", join(ab, ends("p", 1, h.Abort), read("c", 0, "a"), read("c", 1, "b"), logged("1a 1b 1-")), []string{"10:aborted@0"}},
		{"aborted, and no copy of the log", join(ab, ends("p", 1, h.Abort), read("c", 0, "a")), []string{"10:aborted@0"}},
		{"aborted, for who reads everything", join(ab, ends("p", 1, h.Abort), read("d", 0, "a"), logged("1a 1b 1-")), nil},
		{"open for ever", join(ab, read("c", 0, "a"), logged("1a 1b")), []string{"10:open@0"}},
		{"before the commit", join(ab, read("c", 0, "a"), ends("p", 1, h.Commit), logged("1a 1b 1+")), []string{"10:open@0"}},
		{"between the commit and its answer", join(ab, asks("p", 1, h.Commit), read("c", 0, "a"), ends("p", 1, h.Commit), logged("1a 1b 1+")), nil},
		{"a commit without an answer", join(ab, unanswered("p", 1, h.Commit), read("c", 0, "a"), logged("1a 1b 1+")), nil},

		{"half of a commit", join(ab, ends("p", 1, h.Commit), read("c", 0, "a"), logged("1a 1b 1+"), readAll(3)), []string{"11:torn@1"}},
		{"nothing of a commit", join(ab, ends("p", 1, h.Commit), logged("1a 1b 1+"), readAll(3)), []string{"15:undelivered@0"}},
		{"not meant to read that far", join(ab, ends("p", 1, h.Commit), read("c", 0, "a"), logged("1a 1b 1+"), readAll(1)), nil},
		{"nothing to read", join(ab, ends("p", 1, h.Abort), logged("1a 1b 1-"), readAll(3)), []string{"15:vacuous@0"}},
		{"nothing to compare with", join(ab, ends("p", 1, h.Commit), readAll(3)), []string{"15:vacuous@0"}},
		{"twice", join(ab, ends("p", 1, h.Commit), read("c", 0, "a"), read("c", 0, "a"), read("c", 1, "b"), logged("1a 1b 1+"), readAll(3)),
			[]string{"2:went-back@0"}},
	})
}

func TestTornTransactions(t *testing.T) {
	ab, lost := writes("p", 1, 0, "ab"), []h.Event{sent("p", 102, "c"), failed("p", 102)}
	elsewhere := func(events []h.Event) []h.Event {
		var out []h.Event
		for _, e := range events {
			out = append(out, changed(e, func(e *h.Event) {
				if e.Topic != "" {
					e.Topic = "u"
				}
				if e.Kind == h.RawRange || e.Kind == h.Batch || e.Kind == h.Read {
					e.Handle += "-u"
				}
			}))
		}
		return out
	}
	both := join(ab, elsewhere([]h.Event{sent("p", 150, "z"), ack("p", 150, 0)}))
	check(t, []judged{
		{"committed", join(ab, ends("p", 1, h.Commit), logged("1a 1b 1+")), nil},
		{"aborted, with a record that never came", join(ab, lost, ends("p", 1, h.Abort), logged("1a 1b 1-")), nil},
		{"without an answer, committed", join(ab, unanswered("p", 1, h.Commit), logged("1a 1b 1+")), nil},
		{"without an answer, aborted", join(ab, unanswered("p", 1, h.Commit), logged("1a 1b 1-")), nil},
		{"without an answer, then aborted, and committed all the same", join(ab, unanswered("p", 1, h.Commit), ends("p", 1, h.Abort), logged("1a 1b 1+")), nil},
		{"never ended", join(ab, logged("1a 1b")), nil},
		{"between each other", join(writes("p", 1, 0, "a"), writes("q", 1, 1, "b"), ends("q", 1, h.Abort), ends("p", 1, h.Commit), logged("1a 2b 2- 1+")), nil},
		{"an abort took its place", join(ab, ends("p", 1, h.Commit), logged("1a 1b 1-")), []string{"11:torn@0"}},
		{"a commit that nobody asked for", join(ab, unanswered("p", 1, h.Abort), logged("1a 1b 1+")), []string{"11:torn@0"}},
		{"a commit took its place", join(ab, ends("p", 1, h.Abort), logged("1a 1b 1+")), []string{"11:torn@0"}},
		{"no marker", join(ab, ends("p", 1, h.Commit), logged("1a 1b")), []string{"11:torn@0"}},
		{"a record is not there", join(ab, lost, ends("p", 1, h.Commit), logged("1a 1b 1+")), []string{"11:torn@-1"}},
		{"two partitions", join(both, ends("p", 1, h.Commit), logged("1a 1b 1+"), elsewhere(logged("1z 1+"))), nil},
		{"two partitions, one commit", join(both, unanswered("p", 1, h.Commit), logged("1a 1b 1+"), elsewhere(logged("1z 1-"))), []string{"11:torn@0"}},
		{"the second is torn", join(writes("p", 1, 0, "a"), ends("p", 1, h.Commit), writes("p", 2, 2, "b"), ends("p", 2, h.Commit), logged("1a 1+ 1b 1-")),
			[]string{"11:torn@2"}},
	})
}

// covers is a transaction that makes one record, at an offset, of [from, to) of what group g reads.
func covers(n, at int64, value string, from, to int64) []h.Event {
	return join(writes("p", n, at, value), h.Event{Kind: h.TxnOffsets, Handle: "p", N: n, Group: "g", Topic: "in", Offset: from, To: to})
}

func groupAt(offset int64) h.Event {
	return h.Event{Kind: h.GroupAt, Group: "g", Topic: "in", Offset: offset}
}

func TestOffsetsAndRecords(t *testing.T) {
	first := join(covers(1, 0, "a", 0, 5), ends("p", 1, h.Commit))
	check(t, []judged{
		{"together", join(groupAt(-1), first, groupAt(5), covers(2, 2, "b", 5, 7), ends("p", 2, h.Commit), logged("1a 1+ 1b 1+"), groupAt(7)), nil},
		{"aborted, and again", join(first, covers(2, 2, "b", 5, 7), ends("p", 2, h.Abort), covers(3, 4, "c", 5, 9), ends("p", 3, h.Commit),
			logged("1a 1+ 1b 1- 1c 1+"), groupAt(9)), nil},
		{"offsets without records", join(first, covers(2, 2, "b", 5, 7), ends("p", 2, h.Abort), covers(3, 4, "c", 7, 9), ends("p", 3, h.Commit),
			logged("1a 1+ 1b 1- 1c 1+"), groupAt(9)), []string{"12:skipped@5"}},
		{"records without offsets", join(first, covers(2, 2, "b", 0, 5), ends("p", 2, h.Commit), logged("1a 1+ 1b 1+"), groupAt(5)), []string{"12:twice@0"}},
		{"the group's offset is behind", join(first, logged("1a 1+"), groupAt(-1)), []string{"12:offset@-1"}},
		{"an aborted transaction's offset", join(first, covers(2, 2, "b", 5, 7), ends("p", 2, h.Abort), logged("1a 1+ 1b 1-"), groupAt(7)), []string{"12:offset@7"}},
		{"shown before the commit", join(covers(1, 0, "a", 0, 5), groupAt(5), ends("p", 1, h.Commit), logged("1a 1+"), groupAt(5)), []string{"12:offset@5"}},
		{"without an answer, committed", join(first, covers(2, 2, "b", 5, 7), unanswered("p", 2, h.Commit), logged("1a 1+ 1b 1+"), groupAt(7)), nil},
		{"without an answer and a record, committed", join(first, covers(2, 2, "", 5, 7), unanswered("p", 2, h.Commit), logged("1a 1+"), groupAt(7)), nil},
		{"without an answer and a record, aborted", join(first, covers(2, 2, "", 5, 7), unanswered("p", 2, h.Commit), logged("1a 1+"), groupAt(5)), nil},
		{"without an answer, and the offset is lost", join(first, covers(2, 2, "b", 5, 7), unanswered("p", 2, h.Commit), logged("1a 1+ 1b 1+"), groupAt(5)),
			[]string{"12:offset@5"}},
		{"nobody asked", join(first, logged("1a 1+")), []string{"12:vacuous@0"}},
	})
}

func TestZombies(t *testing.T) {
	ready := func(p string) h.Event { return h.Event{Kind: h.TxnReady, Handle: p, Name: "id"} }
	check(t, []judged{
		{"replaced after its commit", join(ready("p"), writes("p", 1, 0, "a"), ends("p", 1, h.Commit), ready("q"), logged("1a 1+")), nil},
		{"replaced while it commits", join(ready("p"), writes("p", 1, 0, "a"), asks("p", 1, h.Commit), ready("q"), logged("1a 1+")), nil},
		{"sent after that", join(ready("p"), ready("q"), writes("p", 1, 0, "a"), ends("p", 1, h.Commit), logged("1a 1+")), []string{"13:zombie@0"}},
		{"sent after that, and aborted", join(ready("p"), ready("q"), writes("p", 1, 0, "a"), unanswered("p", 1, h.Commit), logged("1a 1-")), nil},
		{"committed after that", join(ready("p"), writes("p", 1, 0, "a"), ready("q"), unanswered("p", 1, h.Commit), logged("1a 1+")), []string{"13:zombie@0"}},
		{"the successor commits", join(ready("p"), ready("q"), writes("q", 1, 0, "a"), ends("q", 1, h.Commit), logged("1a 1+")), nil},
	})
}

func stable(node int, lso, hw int64) h.Event {
	return h.Event{Kind: h.Stable, Handle: "s", Node: node, Topic: "t", Answer: &h.Answer{LastStable: lso, HighWatermark: hw}}
}

// overlapping are transactions of two producers that lie between each other: what the clients did, and the final log.
func overlapping() (before, final []h.Event) {
	before = join(sent("q", 0, "x"), writes("p", 1, 1, "a"), writes("r", 1, 2, "b"), ends("p", 1, h.Commit), writes("p", 2, 4, "c"), unanswered("p", 2, h.Commit))
	// Offsets:            0 1  2  3  4  5  6
	return before, logged("x 1a 2b 1+ 1c 2- 1+")
}

func TestLastStableOffsets(t *testing.T) {
	before, final := overlapping()
	pass := h.Event{Kind: h.MustPass, Within: int64(5 * time.Millisecond)}
	late := func(ms int64, e h.Event) h.Event { e.Start, e.At = ms*1e6, ms*1e6; return e }
	check(t, []judged{
		{"rising", join(before, stable(1, 0, 0), stable(1, 1, 1), stable(1, 1, 3), stable(1, 2, 4), stable(1, 4, 6), stable(1, 7, 7), final), nil},
		{"inside a transaction", join(before, stable(1, 3, 4), final), []string{"14:misfit@3"}},
		{"the high watermark in its place", join(before, stable(1, 5, 5), final), []string{"14:misfit@5"}},
		{"above the high watermark", join(before, stable(1, 4, 3), final), []string{"14:misfit@4"}},
		{"it falls", join(before, stable(1, 4, 6), stable(2, 2, 6), stable(1, 2, 6), final), []string{"14:fell@2"}},
		{"after the disk was lost", join(before, stable(1, 4, 6), h.Event{Kind: h.Wiped, Node: 1}, stable(1, 2, 6), final), nil},
		{"an error says nothing", join(before, changed(stable(1, 3, 6), func(e *h.Event) { e.Answer = &h.Answer{Code: 6, LastStable: 3} }), final), nil},
		{"past what has ended", join(before, final, pass, late(9, stable(1, 7, 7))), nil},
		{"held up", join(before, final, pass, late(9, stable(2, 1, 7)), late(10, stable(2, 1, 7))), []string{"14:held-up@1"}},
		{"not for long yet", join(before, final, pass, late(4, stable(2, 1, 7))), nil},
		{"held up by what nobody ended", join(before, final, pass, late(9, stable(2, 4, 7))), nil},
		{"nobody looked", join(before, final, pass), []string{"14:vacuous@0"}},
	})
}

// TestLastStableBesideHighWatermark: a violation says whether the high watermark went along. Lists of differences rely on these words.
func TestLastStableBesideHighWatermark(t *testing.T) {
	before, final := overlapping()
	for want, answers := range map[string][]h.Event{
		"the replica's last stable offset fell from 4 to 2":                                                                  {stable(1, 4, 6), stable(1, 2, 6)},
		"the replica's last stable offset fell from 4 to 2, with its high watermark":                                         {stable(1, 4, 6), stable(1, 2, 4)},
		"the last stable offset is said to be 3, but a transaction that began before it ends later":                          {stable(1, 3, 4)},
		"the last stable offset is said to be 3, like the high watermark, but a transaction that began before it ends later": {stable(1, 3, 3)},
	} {
		if vs := Judge(stamped(join(before, answers, final))); len(vs) != 1 || vs[0].Message != want {
			t.Errorf("want only %q, got\n%s", want, Summary(vs, 10))
		}
	}
}
