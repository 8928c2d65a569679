package api

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/recordbatch/batchtest"
	"lockstep/broker/internal/shard"
)

// BenchmarkProduce is what the API itself does for a request of one small batch. It knows the
// topic, and leads the partition. Nothing has to wait.
func BenchmarkProduce(b *testing.B) { benchmarkProduce(b, newNode(b, asLeader)) }

// BenchmarkProduceJudged is BenchmarkProduce where clients need rights.
func BenchmarkProduceJudged(b *testing.B) {
	n := newNode(b, asLeader)
	n.closeWithMany()
	benchmarkProduce(b, n)
}

func benchmarkProduce(b *testing.B, n *node) {
	n.shard.onAppend = func(_ context.Context, r shard.AppendRequest) {
		r.Release()
		r.Done(shard.AppendResult{})
	}
	frame := kmsg.NewRequestFormatter().AppendRequest(nil, produceOf(n, 12, batchtest.Make(batchtest.Record{Value: make([]byte, 100)})), 1)[4:]
	b.ReportAllocs()
	for b.Loop() {
		req, err := ParseRequest(frame, anyMemory)
		if err != nil {
			b.Fatal(err)
		}
		req.Conn, req.Principal, req.Host = n.conn, n.as, n.host
		wait, err := n.api.Start(b.Context(), req)
		if err != nil {
			b.Fatal(err)
		}
		if wait() == nil {
			b.Fatal("no answer")
		}
	}
}
