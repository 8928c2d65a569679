package scenarios

import (
	"strings"
	"testing"
	"time"

	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// TestQuotaIsJudged: a client that a node does not hold back is noticed. One that is takes 15 seconds, and without quotas it is a
// second at most.
func TestQuotaIsJudged(t *testing.T) {
	c := &scenario.Cell{H: history.New(time.Now).Cell("10.6/x")}
	for _, test := range []struct {
		limited bool
		took    time.Duration
		want    string
	}{
		{true, 15 * time.Second, ""}, {true, time.Second, "the quota is not kept"}, {true, 2 * time.Minute, "took 2m0s"}, {false, time.Second, ""},
	} {
		err := (&spender{c: c, limited: test.limited}).judge("write", test.took)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v, %v: %v", test.limited, test.took, err)
		}
	}
}
