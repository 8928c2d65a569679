package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// verdict counts how an output differs from what has to be there.
type verdict struct {
	records               int
	missing, twice, wrong int
	first                 string // one difference, for the reader
}

func (v verdict) exact() bool { return v.missing+v.twice+v.wrong == 0 }

func (v verdict) String() string {
	if v.exact() {
		return fmt.Sprintf("%d records, exact", v.records)
	}
	return fmt.Sprintf("%d records: %d missing, %d twice, %d wrong; such as %s", v.records, v.missing, v.twice, v.wrong, v.first)
}

func (v *verdict) add(count *int, r *kgo.Record, format string, args ...any) {
	*count++
	if v.first != "" {
		return
	}
	v.first = fmt.Sprintf(format, args...)
	if r != nil {
		v.first += fmt.Sprintf(" at offset %d of partition %d", r.Offset, r.Partition)
	}
}

// judgeLines expects each line as the value of one record.
func judgeLines(lines []string, output []*kgo.Record) verdict {
	v := verdict{records: len(output)}
	seen := make(map[string]int, len(lines))
	for _, line := range lines {
		seen[line] = 0
	}
	for _, r := range output {
		line := string(r.Value)
		switch n, known := seen[line]; {
		case !known:
			v.add(&v.wrong, r, "%q, which is no line of the input,", line)
		case n > 0:
			v.add(&v.twice, r, "%q again", line)
		}
		seen[line]++
	}
	for _, line := range lines {
		if seen[line] == 0 {
			v.add(&v.missing, nil, "no %q", line)
		}
	}
	return v
}

// judgeCounts expects a record with the key w and each of the values 1 to n, in this order. w is a
// word that the lines have n times.
func judgeCounts(lines []string, output []*kgo.Record) verdict {
	v := verdict{records: len(output)}
	want := map[string]int{}
	for _, line := range lines {
		for _, word := range strings.Split(line, " ") {
			want[word]++
		}
	}
	seen := map[string]map[int]bool{}
	last := map[string]int{}
	for _, r := range output {
		word := string(r.Key)
		count, err := strconv.Atoi(string(r.Value))
		if seen[word] == nil {
			seen[word] = map[int]bool{}
		}
		switch {
		case err != nil || count < 1 || count > want[word]:
			v.add(&v.wrong, r, "%q counted as %q, of %d,", word, r.Value, want[word])
		case seen[word][count]:
			v.add(&v.twice, r, "%q counted as %d again", word, count)
		case count < last[word]:
			v.add(&v.wrong, r, "%q counted as %d after %d", word, count, last[word])
		}
		seen[word][count] = true
		last[word] = count
	}
	for word, n := range want {
		for count := 1; count <= n; count++ {
			if !seen[word][count] {
				v.add(&v.missing, nil, "%q never counted as %d", word, count)
			}
		}
	}
	return v
}
