package partition

import (
	"runtime"
	"testing"

	"lockstep/broker/internal/recordbatch/batchtest"
)

// TestProducerMemory: programs that make a new producer for each message leave very many behind.
func TestProducerMemory(t *testing.T) {
	const many, most = 200_000, 100
	b, known := idempotent(0, 1, 0, 0, 0), Producers{}
	before := heap()
	for id := range int64(many) {
		batchtest.SetProducer(b, id, 0, 0)
		known.Add(b, id)
	}
	each := (heap() - before) / many
	if t.Logf("a producer takes %d bytes", each); each > most {
		t.Errorf("a producer that has written once takes %d bytes, want at most %d", each, most)
	}
	runtime.KeepAlive(known)
}

func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
