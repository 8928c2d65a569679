package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestJudge has one output that is exact, and one for each way in which it can differ.
func TestJudge(t *testing.T) {
	lines := []string{"a b", "b c"}
	for _, test := range []struct {
		judge  func([]string, []*kgo.Record) verdict
		output string // key=value …
		want   string
	}{
		{judgeCounts, "a=1 b=1 b=2 c=1", "4 records, exact"},
		{judgeCounts, "c=1 b=1 a=1 b=2", "4 records, exact"},
		{judgeCounts, "a=1 b=1 c=1", `1 missing, 0 twice, 0 wrong; such as "b" never counted as 2`},
		{judgeCounts, "a=1 b=1 b=1 b=2 c=1", `0 missing, 1 twice, 0 wrong; such as "b" counted as 1 again at offset 2`},
		{judgeCounts, "a=1 b=2 b=1 c=1", `0 missing, 0 twice, 1 wrong; such as "b" counted as 1 after 2`},
		{judgeCounts, "a=1 b=1 b=2 b=3 c=1", `0 missing, 0 twice, 1 wrong; such as "b" counted as "3", of 2,`},
		{judgeCounts, "a=1 b=1 b=2 c=1 d=1", `0 missing, 0 twice, 1 wrong`},
		{judgeCounts, "a=x b=1 b=2 c=1", `1 missing, 0 twice, 1 wrong`},
		{judgeLines, "=b_c =a_b", "2 records, exact"},
		{judgeLines, "=a_b", `1 missing, 0 twice, 0 wrong; such as no "b c"`},
		{judgeLines, "=a_b =b_c =a_b", `0 missing, 1 twice, 0 wrong; such as "a b" again at offset 2`},
		{judgeLines, "=a_b =b_c =a", `0 missing, 0 twice, 1 wrong; such as "a", which is no line`},
	} {
		var output []*kgo.Record
		for i, r := range strings.Fields(test.output) {
			key, value, _ := strings.Cut(r, "=")
			output = append(output, &kgo.Record{Offset: int64(i), Key: []byte(key), Value: []byte(strings.ReplaceAll(value, "_", " "))})
		}
		if got := fmt.Sprint(test.judge(lines, output)); !strings.Contains(got, test.want) {
			t.Errorf("%s: %s, want %s", test.output, got, test.want)
		}
	}
}

// TestChoose has names that match, and some that do not.
func TestChoose(t *testing.T) {
	for only, want := range map[string]string{"streams": "[streams]", "streams|connect": "streams", "stream": "matches none", "(": "APP", "": "streams"} {
		chosen, err := choose(only)
		var names []string
		for _, e := range chosen {
			names = append(names, e.name)
		}
		if got := fmt.Sprint(names, err); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", only, got, want)
		}
	}
}
