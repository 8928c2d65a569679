package drivers

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"lockstep/compat/drivers/protocol"
)

// TestTransactions puts every driver that has transactions through several. One is aborted, one is
// committed with offsets of a group, and of two the producer is replaced. The broker is at
// LOCKSTEP_TEST_BOOTSTRAP, or one in memory.
func TestTransactions(t *testing.T) {
	bootstrap := os.Getenv("LOCKSTEP_TEST_BOOTSTRAP")
	if bootstrap == "" {
		fake, err := kfake.NewCluster(kfake.NumBrokers(1))
		if err != nil {
			t.Fatal(err)
		}
		defer fake.Close()
		bootstrap = strings.Join(fake.ListenAddrs(), ",")
	}
	for _, c := range Clients {
		t.Run(c.Name, func(t *testing.T) {
			d := start(t, c)
			ctx := deadline(t)
			info, err := d.Info(ctx)
			if err != nil {
				t.Fatal(err)
			}
			if !slices.Contains(info.Features, protocol.FeatureTransactions) {
				t.Skip("it has no transactions")
			}
			x := &transacting{d: d, bootstrap: []string{bootstrap}, topic: createTopic(t, bootstrap)}
			x.open(ctx, "p")
			x.endings(ctx)
			if slices.Contains(info.Features, protocol.FeatureOffsetsInside) {
				x.offsets(ctx, createTopic(t, bootstrap))
			}
			x.replaced(ctx)
			x.replacedBeforeWriting(ctx)
			if err := d.Close(ctx); err != nil {
				t.Error(err)
			}
		})
	}
}

type transacting struct {
	d         *started
	bootstrap []string
	topic     string
}

func (x *transacting) open(ctx context.Context, handle string) {
	x.d.t.Helper()
	x.d.do(ctx, protocol.Command{Op: protocol.OpOpenProducer, Handle: handle, Servers: protocol.Servers{Bootstrap: x.bootstrap}, Topic: x.topic,
		ProducerConfig: protocol.ProducerConfig{TransactionalID: "id-" + x.topic, TransactionTimeoutMS: 30_000}})
}

// transact begins a transaction with one record and ends it.
func (x *transacting) transact(ctx context.Context, value, end string) {
	x.d.t.Helper()
	x.d.do(ctx, protocol.Command{Op: protocol.OpBegin, Handle: "p"})
	_ = x.d.Send(protocol.Command{Op: protocol.OpSend, Handle: "p", Records: []protocol.Record{{Value: []byte(value)}}})
	x.d.do(ctx, protocol.Command{Op: protocol.OpFlush, Handle: "p"})
	if end != "" {
		x.d.do(ctx, protocol.Command{Op: end, Handle: "p"})
	}
}

// reader opens a reader of committed transactions and returns the values it is given, n of them.
func (x *transacting) read(ctx context.Context, handle string, n int) string {
	x.d.t.Helper()
	x.d.do(ctx, protocol.Command{Op: protocol.OpOpenConsumer, Handle: handle, Servers: protocol.Servers{Bootstrap: x.bootstrap}, Topic: x.topic,
		ConsumerConfig: protocol.ConsumerConfig{Partitions: []int32{0}, Isolation: "read_committed", MaxWaitMS: 100}})
	var values []string
	for _, e := range x.d.wait(ctx, "committed records", n, of(protocol.EventRecord, handle)) {
		values = append(values, string(e.Value))
	}
	x.d.do(ctx, protocol.Command{Op: protocol.OpClose, Handle: handle})
	return strings.Join(values, " ")
}

func (x *transacting) endings(ctx context.Context) {
	x.d.t.Helper()
	x.transact(ctx, "aborted", protocol.OpAbort)
	x.transact(ctx, "committed", protocol.OpCommit)
	if got := x.read(ctx, "c1", 1); got != "committed" {
		x.d.t.Errorf("read %q", got)
	}
}

// offsets commits what a group's member has read within a transaction; the next member goes on there.
func (x *transacting) offsets(ctx context.Context, in string) {
	x.d.t.Helper()
	to := protocol.Servers{Bootstrap: x.bootstrap}
	x.d.do(ctx, protocol.Command{Op: protocol.OpOpenProducer, Handle: "in", Servers: to, Topic: in})
	_ = x.d.Send(protocol.Command{Op: protocol.OpSend, Handle: "in", Records: plain(5)})
	member := protocol.Command{Op: protocol.OpOpenConsumer, Servers: to, Topic: in, ConsumerConfig: protocol.ConsumerConfig{Group: "g-" + in, SessionTimeoutMS: 6000}}
	for i, handle := range []string{"g1", "g2", "g3"} {
		// The first transaction covers three records and is aborted; the second one covers two, and is committed.
		member.Handle = handle
		x.d.do(ctx, member)
		got := x.d.wait(ctx, "the group's records", 1, of(protocol.EventRecord, handle))
		if want := []int64{0, 0, 2}[i]; got[0].Offset != want {
			x.d.t.Errorf("member %s begins at offset %d, not at %d", handle, got[0].Offset, want)
		}
		if i < 2 {
			x.d.do(ctx, protocol.Command{Op: protocol.OpBegin, Handle: "p"})
			x.d.do(ctx, protocol.Command{Op: protocol.OpSendOffsets, Handle: "p", Consumer: handle,
				ConsumerConfig: protocol.ConsumerConfig{Partitions: []int32{0}, Offsets: []int64{3 - int64(i)}}})
			x.d.do(ctx, protocol.Command{Op: []string{protocol.OpAbort, protocol.OpCommit}[i], Handle: "p"})
		}
		x.d.do(ctx, protocol.Command{Op: protocol.OpClose, Handle: handle})
	}
}

// replaced has another producer take the id while a transaction is open.
func (x *transacting) replaced(ctx context.Context) {
	x.d.t.Helper()
	x.transact(ctx, "of a zombie", "")
	x.open(ctx, "q")
	commit, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	e, err := x.d.Do(commit, protocol.Command{Op: protocol.OpCommit, Handle: "p"})
	if err == nil || e.Then == "" || e.Then == protocol.ThenRepeat {
		x.d.t.Errorf("a producer that was replaced commits: %v, then %q", err, e.Then)
	}
	x.d.t.Logf("the replaced producer was told: %v, then %s", err, e.Then)
	if got := x.read(ctx, "c2", 1); got != "committed" {
		x.d.t.Errorf("read %q", got)
	}
}

// replacedBeforeWriting has a producer find out that it was replaced while a record waits. The driver must still tell that record's fate.
func (x *transacting) replacedBeforeWriting(ctx context.Context) {
	x.d.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	x.open(ctx, "r")
	x.d.do(ctx, protocol.Command{Op: protocol.OpBegin, Handle: "q"})
	_ = x.d.Send(protocol.Command{Op: protocol.OpSend, Handle: "q", Records: plain(1)})
	x.d.wait(ctx, "the failure of a replaced producer's record", 1, of(protocol.EventFailed, "q"))
	x.d.do(ctx, protocol.Command{Op: protocol.OpClose, Handle: "q"})
}
