package node

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/group"
)

// errClosed is the answer to what cannot be answered.
var errClosed = errors.New("the connection is closed")

// exchange sends a request on a connection of its own and returns the answer's error, for which code looks.
func exchange(t *testing.T, address string, req kmsg.Request, code func(kmsg.Response) int16) error {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("c")).AppendRequest(nil, req, 1)); err != nil {
		return errClosed
	}
	length := make([]byte, 4)
	if _, err := io.ReadFull(conn, length); err != nil {
		return errClosed
	}
	body := make([]byte, binary.BigEndian.Uint32(length))
	if _, err := io.ReadFull(conn, body); err != nil {
		t.Fatal(err)
	}
	header := 4
	if req.IsFlexible() {
		header++
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(body[header:]); err != nil {
		t.Fatal(err)
	}
	return kerr.ErrorForCode(code(resp))
}

// TestWhatGroupsAreRefused: names, metadata and assignments above Apache Kafka's limits are refused at once, and nothing
// of them stays in memory. Each is sent ten times.
func TestWhatGroupsAreRefused(t *testing.T) {
	const huge, times = 7 << 20, 10
	cfg := alone(t, t.TempDir())
	_, stop := runNode(t, cfg)
	t.Cleanup(stop)
	a := askerOf(t, cfg.Listen)
	a.awaitReady(cfg.HTTPListen)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: -1}}
	a.good("create", ask[*kmsg.CreateTopicsResponse](a, create).Topics[0].ErrorCode)

	join := func(change func(*kmsg.JoinGroupRequest)) kmsg.Request {
		r := kmsg.NewPtrJoinGroupRequest()
		r.Version, r.Group, r.SessionTimeoutMillis, r.RebalanceTimeoutMillis, r.ProtocolType = 5, "g", 6000, 6000, "consumer"
		r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		change(r)
		return r
	}
	joined := func(r kmsg.Response) int16 { return r.(*kmsg.JoinGroupResponse).ErrorCode }
	commit := func(id, metadata string) kmsg.Request {
		r := kmsg.NewPtrOffsetCommitRequest()
		r.Version, r.Group, r.Generation = 8, id, -1
		r.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1, Metadata: &metadata}}}}
		return r
	}
	committed := func(r kmsg.Response) int16 {
		return r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
	}
	for what, c := range map[string]struct {
		req  kmsg.Request
		code func(kmsg.Response) int16
		want error
	}{
		"a group's id":           {commit(strings.Repeat("g", huge), ""), committed, errClosed},
		"an offset's metadata":   {commit("g", strings.Repeat("m", group.MaxOffsetMetadata+1)), committed, kerr.OffsetMetadataTooLarge},
		"metadata above strings": {commit("g", strings.Repeat("m", huge)), committed, errClosed},
		"a short session":        {join(func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 5999 }), joined, kerr.InvalidSessionTimeout},
		"a long session":         {join(func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 1_800_001 }), joined, kerr.InvalidSessionTimeout},
		"a subscription":         {join(func(r *kmsg.JoinGroupRequest) { r.Protocols[0].Metadata = make([]byte, huge) }), joined, kerr.GroupMaxSizeReached},
	} {
		t.Run(what, func(t *testing.T) {
			before, began := heapInUse(), time.Now()
			for range times {
				if err := exchange(t, cfg.Listen, c.req, c.code); !errors.Is(err, c.want) {
					t.Fatalf("%v, want %v", err, c.want)
				}
			}
			if took := time.Since(began); took > 10*time.Second {
				t.Errorf("%d refusals took %v", times, took)
			}
			// One piece of each size is kept for the next request.
			if kept := heapInUse() - before; kept > 2*huge {
				t.Errorf("%d bytes are kept", kept)
			}
		})
	}
	for what, req := range map[string]kmsg.Request{"metadata": commit("g", strings.Repeat("m", group.MaxOffsetMetadata)), "id": commit(strings.Repeat("g", 1<<15-1), "")} {
		if err := exchange(t, cfg.Listen, req, committed); err != nil {
			t.Errorf("the longest %s: %v", what, err)
		}
	}
}

// heapInUse is how many bytes of the heap are in use.
func heapInUse() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
