package partition

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"

	"lockstep/broker/internal/recordbatch"
)

// TestForgetProducers has two replicas apply one log, of which one is restored from its own snapshots all the time. Both always know the
// same producers: all those that wrote lately enough, or have an open transaction.
func TestForgetProducers(t *testing.T) {
	const hour = ProducerExpiry / 24
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 3))
		d := openLog(t)
		twin := NewSet(d)
		newest, open := map[int64]int64{}, map[int64]bool{}
		clock, forgot, commanded := int64(ProducerExpiry*100), 0, false
		for range 400 {
			clock += rng.Int64N(hour)
			id := rng.Int64N(200)
			p := d.set.GetOrCreate(keyA)
			end := p.HighWatermark()
			b := idempotent(end, 1, id, 0, int32(end))
			switch n := rng.IntN(20); {
			case open[id] && n < 10:
				b = recordbatch.NewMarker(id, 0, true, 0, 0)
				b.SetBaseOffset(end)
				delete(open, id)
			case open[id]:
				continue
			case n < 2:
				b = transactionalBatch(id, end)
				open[id] = true
			case n == 2 && seed%2 == 0:
				before := clock - rng.Int64N(40)*hour
				a, b := d.set.ForgetProducers(before), twin.ForgetProducers(before)
				if a != b {
					t.Fatalf("seed %d: one replica forgot %d producers, another %d", seed, a, b)
				}
				for id, last := range newest {
					if last < before && !open[id] {
						delete(newest, id)
						forgot++
					}
				}
				commanded = true
				continue
			case n == 3:
				again := NewSet(d)
				if err := errors.Join(again.Restore(d.set.Snapshot()), again.Reindex(d.ranges(), d.next-1, d.replay)); err != nil {
					t.Fatal(err)
				}
				d.set = again
				continue
			}
			d.apply(clock, part{keyA, batches(b)})
			if err := d.replay(d.next-1, d.next-1, func(index, term uint64, payload []byte) error {
				_, err := twin.Apply(index, term, bytes.Clone(payload))
				return err
			}); err != nil {
				t.Fatal(err)
			}
			newest[id] = clock
			one, other := d.set.GetOrCreate(keyA).Producers(), twin.GetOrCreate(keyA).Producers()
			if !reflect.DeepEqual(one, other) {
				t.Fatalf("seed %d: the replicas know %d and %d producers, or other things of them", seed, len(one), len(other))
			}
			if d.set.KnownProducers() != len(one) || twin.KnownProducers() != len(one) {
				t.Fatalf("seed %d: %d producers are counted, and %d in the other replica; there are %d", seed, d.set.KnownProducers(), twin.KnownProducers(), len(one))
			}
			ages := Ages{}
			for _, p := range one {
				ages[p.clock/AgeStep]++
			}
			if !maps.Equal(d.set.ProducerAges(), ages) || !maps.Equal(twin.ProducerAges(), ages) {
				t.Fatalf("seed %d: the ages of %d producers are wrong", seed, len(one))
			}
			if commanded && len(one) != len(newest) {
				t.Fatalf("seed %d: %d producers are known, want %d", seed, len(one), len(newest))
			}
		}
		if seed%2 == 0 && forgot < 20 || !commanded && len(newest) == d.set.KnownProducers() {
			t.Errorf("seed %d: %d producers were forgotten by command, and %d of %d are left", seed, forgot, d.set.KnownProducers(), len(newest))
		}
		d.set.End([]TopicID{keyA.Topic})
		if n := d.set.KnownProducers(); n != 0 {
			t.Errorf("%d producers are counted of a topic that is gone", n)
		}
	}
}
