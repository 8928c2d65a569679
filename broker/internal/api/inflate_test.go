package api

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/recordbatch/batchtest"
)

// claims makes b say that it has n records.
func claims(b recordbatch.Batch, n int32) recordbatch.Batch {
	binary.BigEndian.PutUint32(b[23:], uint32(n-1))
	binary.BigEndian.PutUint32(b[57:], uint32(n))
	batchtest.SetAttributes(b, b.Attributes()) // and with it the checksum
	return b
}

// tinyRecords is a batch of n equal records of seven bytes, in a few kilobytes.
func tinyRecords(t *testing.T, n int) recordbatch.Batch {
	t.Helper()
	var packed bytes.Buffer
	w, err := zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		t.Fatal(err)
	}
	some := bytes.Repeat([]byte{12, 0, 0, 0, 1, 1, 0}, 1<<16)
	for left := n * 7; left > 0; left -= len(some) {
		if _, err := w.Write(some[:min(left, len(some))]); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return claims(repacked(stampedBatch(1000), packed.Bytes(), int16(recordbatch.Zstd)), int32(n))
}

// TestProduceCountsRecords: a header cannot move the log's end by more than there is.
func TestProduceCountsRecords(t *testing.T) {
	n := newNode(t, asLeader)
	type sent struct {
		batch recordbatch.Batch
		code  int16
	}
	batches := map[string]sent{
		"as it says":         {tinyRecords(t, 1_000_000), 0},
		"claims more":        {claims(tinyRecords(t, 1_000_000), 2_000_000), kerr.InvalidRecord.Code},
		"claims all offsets": {claims(compressed(t, stampedBatch(1, 2), kgo.ZstdCompression()), 1<<31-1), kerr.InvalidRecord.Code},
	}
	if !testing.Short() { // one goroutine looks at millions of records
		batches["inflates beyond the limit"] = sent{tinyRecords(t, maxInflated/7+1), kerr.InvalidRecord.Code}
	}
	for name, c := range batches {
		end := n.shard.Log(n.key(0)).HighWatermark()
		began := time.Now()
		req := produceOf(n, 12, c.batch)
		req.TimeoutMillis = 60_000 // it takes ten seconds on a busy machine with the race detector
		got := n.produce(Normal, req)[0]
		if took := time.Since(began); got.ErrorCode != c.code || took > time.Minute {
			t.Errorf("%s: after %v: %+v", name, took, got)
		}
		if moved := n.shard.Log(n.key(0)).HighWatermark() - end; moved != 0 && c.code != 0 {
			t.Errorf("%s: the log's end has moved by %d", name, moved)
		}
	}
}

// TestTimestampsOfABomb: a batch that inflates to more than the limit is looked into as far as that, and
// no further than its client waits.
func TestTimestampsOfABomb(t *testing.T) {
	if testing.Short() {
		t.Skip("takes millions of records in one goroutine")
	}
	const looked = maxInflated / 7
	b := tinyRecords(t, 3*looked)
	got, ok, err := newUnpacker(0).firstSince(t.Context(), b, 2000, 0)
	if err != nil || !ok || got.offset != 1 { // all records have offset 0
		t.Errorf("got %+v, %v, %v", got, ok, err)
	}
	if got, ok, err := newUnpacker(0).newest(t.Context(), b, 0); err != nil || !ok || got != (stamped{0, 1000}) {
		t.Errorf("newest: %+v, %v, %v", got, ok, err)
	}
	gone, leave := context.WithCancel(t.Context())
	leave()
	if _, _, err := newUnpacker(0).firstSince(gone, b, 2000, 0); !errors.Is(err, context.Canceled) {
		t.Errorf("for a client that has gone: %v", err)
	}
}

// TestUnpackingHasItsMemory: a batch is not unpacked that needs more than a small node has for it,
// whatever the codec. Those that fit wait for each other.
func TestUnpackingHasItsMemory(t *testing.T) {
	const n = 3 << 20
	records := s2.EncodeSnappy(nil, bytes.Repeat([]byte{12, 0, 0, 0, 1, 1, 0}, n))
	for codec, b := range map[recordbatch.Codec]recordbatch.Batch{
		recordbatch.Snappy: claims(repacked(stampedBatch(1000), records, int16(recordbatch.Snappy)), n),
		recordbatch.Zstd:   tinyRecords(t, n),
	} {
		small := newUnpacker(32 << 20)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, look := range []func() (stamped, bool, error){
			func() (stamped, bool, error) { return small.firstSince(t.Context(), b, 1000, 0) },
			func() (stamped, bool, error) { return small.newest(t.Context(), b, 0) },
		} {
			if got, ok, err := look(); err != nil || !ok || got.offset != 0 {
				t.Errorf("codec %d: %+v, %v, %v", codec, got, ok, err)
			}
		}
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 1<<20 {
			t.Errorf("codec %d: %d bytes were allocated", codec, allocated)
		}
		large := newUnpacker(0)
		all, _ := large.memory.Take(t.Context(), mostUnpacking)
		soon, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		if _, _, err := large.newest(soon, b, 0); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("codec %d, without free memory: %v", codec, err)
		}
		cancel()
		large.memory.Give(all)
		if got, ok, err := large.newest(t.Context(), b, 0); err != nil || !ok || got.timestamp != 1000 {
			t.Errorf("codec %d, with enough: %+v, %v, %v", codec, got, ok, err)
		}
	}
}

// TestListOffsetsNamedTwice: as Apache Kafka does, a partition that a request names twice is refused.
func TestListOffsetsNamedTwice(t *testing.T) {
	n := newNode(t, asLeader)
	got := n.offset(Normal, 10, 0, latestOffset, func(r *kmsg.ListOffsetsRequest) {
		r.Topics = append(r.Topics, r.Topics[0])
	})
	if got.ErrorCode != kerr.InvalidRequest.Code || got.Offset != -1 {
		t.Errorf("got %+v", got)
	}
}
