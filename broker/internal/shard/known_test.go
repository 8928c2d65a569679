package shard

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"

	"lockstep/broker/internal/partition"
)

// TestNewerCommandStopsTheNode: at once, and again at each start, until the newer version runs.
func TestNewerCommandStopsTheNode(t *testing.T) {
	t.Parallel()
	drop := ownCommand(cmdDrop, key, 0)
	for _, test := range []struct {
		name string
		kind byte
		cmd  []byte
	}{
		{"a command of an unknown kind", 77, []byte("x")},
		{"an unknown command of the shard", KindShard, ownCommand(9, key, 0)},
		{"a command of the shard with more in it", KindShard, append(drop, 1)},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, 1)
			c.mayFail[1] = make(chan error, 10)
			leader := c.leader()
			if _, err := leader.Propose(t.Context(), test.kind, test.cmd); err != nil {
				t.Fatal(err)
			}
			check := func(when string, err error) {
				t.Helper()
				if !errors.Is(err, ErrUnreadable) || strings.Contains(err.Error(), "\n") || !strings.Contains(err.Error(), "start that version again") {
					t.Errorf("%s: %v", when, err)
				}
			}
			check("when it is applied", <-c.mayFail[1])
			c.kill(1)
			_, err := Open(Options{ID: 5, Node: 1, Replicas: []int32{1}, Dir: c.dirs[1], SegmentBytes: c.segmentBytes, Machines: map[byte]Machine{KindGroups: &toy{}}, Log: slog.New(slog.DiscardHandler), Fatal: func(error) {}})
			check("at the next start", err)
		})
	}
}

func TestNewerSnapshotIsRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.append(c.leader(), key, 1)
	c.kill(1)
	s, _ := c.opened(1)
	state, err := s.state()
	if err != nil {
		t.Fatal(err)
	}
	if err := s.restoreState(state); err != nil {
		t.Fatal(err)
	}
	r := kbin.Reader{Src: state}
	more := kbin.AppendInt32(kbin.AppendInt64(nil, r.Int64()), r.Int32()+1)
	more = append(more, r.Src...)
	more = kbin.AppendBytes(kbin.AppendInt8(more, 77), []byte("x"))
	for name, bad := range map[string][]byte{"another section": more, "more data": append(state, 0)} {
		if err := s.restoreState(bad); !errors.Is(err, partition.ErrUnreadable) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
