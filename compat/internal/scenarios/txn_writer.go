package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"lockstep/compat/drivers/protocol"
	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/records"
	"lockstep/compat/internal/scenario"
)

// txnWriter writes one transaction after the other to all partitions of a topic. What it writes depends on its seed alone.
type txnWriter struct {
	c          *scenario.Cell
	client     clients.Transactor
	name       string // of its first producer's handle; those after it have a number
	options    clients.ProducerOptions
	partitions int32
	// robust: it goes on after errors, as a program does whose cluster is being broken.
	robust bool

	r      *rand.Rand
	rs     []records.Record
	next   int64 // the number of the next record
	lives  int
	handle string
	// Transactions that the client said to be committed, and to be aborted.
	committed, aborted atomic.Int64
}

// writer makes a writer of the cell's client, or of another process of the same kind, and opens its first producer.
func (x *txnRun) writer(ctx context.Context, client clients.Transactor, name string) (*txnWriter, error) {
	w := x.unopened(client, name)
	return w, w.open(ctx)
}

func (x *txnRun) unopened(client clients.Transactor, name string) *txnWriter {
	seed := x.c.Seed + uint64(len(x.names))
	x.names = append(x.names, name)
	return &txnWriter{c: x.c, client: client, name: name, partitions: x.partitions,
		options: clients.ProducerOptions{Bootstrap: x.c.Cluster.Bootstrap(), Topic: x.topic.Name, Codec: "none", LingerMS: 2,
			TransactionalID: x.topic.Name + "-" + name, TransactionTimeout: txnTimeout},
		r: rand.New(rand.NewPCG(seed, 7)), rs: records.Nasty(seed, 99, time.Now().UnixMilli(), records.LimitsOf(client.Info().Features))}
}

// txnTimeout is after how long brokers abort a transaction that nobody ends.
const txnTimeout = 15 * time.Second

// openEvery is the pause before the next try to open a producer.
const openEvery = 200 * time.Millisecond

// open opens a producer with the writer's transactional id, which fences the one before.
func (w *txnWriter) open(ctx context.Context) error {
	for {
		w.lives++
		w.handle = w.name
		if w.lives > 1 {
			w.handle = fmt.Sprintf("%s-%d", w.name, w.lives)
		}
		err := w.client.OpenProducer(ctx, w.handle, w.options)
		if err == nil || !w.robust || clients.Then(err) == "" || scenario.Hold(ctx, openEvery) != nil {
			return err
		}
	}
}

// write sends n records to partitions in turn, and does not wait for their fate.
func (w *txnWriter) write(n int) error {
	for range n {
		if err := w.send(w.rs[w.next%int64(len(w.rs))]); err != nil {
			return err
		}
	}
	return nil
}

func (w *txnWriter) send(r records.Record) error {
	r.Timestamp += w.next // unlike all others
	err := w.client.Send(w.handle, int32(w.next%int64(w.partitions)), w.next, []records.Record{r})
	w.next++
	return err
}

// one is one transaction of up to 20 records. Two of three are committed.
func (w *txnWriter) one(ctx context.Context) error {
	return w.transact(ctx, w.r.IntN(21), w.r.IntN(3) > 0)
}

// transact writes so many records in one transaction, in two goes.
func (w *txnWriter) transact(ctx context.Context, n int, commit bool) error {
	if err := w.client.Begin(ctx, w.handle); err != nil {
		return w.after(ctx, err)
	}
	if err := w.write(n / 2); err != nil {
		return err
	}
	if w.r.IntN(2) == 0 { // the first half is in the log before the second is sent
		if err := w.client.Flush(ctx, w.handle); err != nil {
			return err
		}
	}
	if err := w.write(n - n/2); err != nil {
		return err
	}
	return w.end(ctx, commit)
}

// begin begins a transaction with n records, and waits until they are stored.
func (w *txnWriter) begin(ctx context.Context, n int) error {
	if err := w.client.Begin(ctx, w.handle); err != nil {
		return err
	}
	if err := w.write(n); err != nil {
		return err
	}
	return w.client.Flush(ctx, w.handle)
}

// end ends the transaction. A call whose outcome is unknown is repeated, as the client asks for.
func (w *txnWriter) end(ctx context.Context, commit bool) error {
	err := w.client.End(ctx, w.handle, commit)
	for err != nil && clients.Then(err) == protocol.ThenRepeat && ctx.Err() == nil {
		err = w.client.End(ctx, w.handle, commit)
	}
	switch {
	case err != nil:
		return w.after(ctx, err)
	case commit:
		w.committed.Add(1)
	default:
		w.aborted.Add(1)
	}
	return nil
}

// after is goOn for robust writers. To others the error is one.
func (w *txnWriter) after(ctx context.Context, err error) error {
	if !w.robust {
		return err
	}
	return w.goOn(ctx, err)
}

// goOn does what the client wants after an error.
func (w *txnWriter) goOn(ctx context.Context, err error) error {
	then := clients.Then(err)
	if then == "" || ctx.Err() != nil {
		return err
	}
	if then == protocol.ThenAbort {
		if err = w.client.End(ctx, w.handle, false); err == nil {
			w.aborted.Add(1)
			return nil
		}
	}
	if err := w.client.CloseHandle(ctx, w.handle); err != nil {
		return err
	}
	return w.open(ctx)
}

// last commits one record in each partition, which readers can wait for, and returns their offsets.
func (w *txnWriter) last(ctx context.Context) ([]int64, error) {
	from := w.next
	for before := w.committed.Load(); w.committed.Load() == before; { // a robust writer may need another go
		from = w.next
		if err := w.transact(ctx, int(w.partitions), true); err != nil {
			return nil, err
		}
	}
	offsets := make([]int64, w.partitions)
	found := 0
	for _, e := range w.c.H.Events() {
		if e.Kind == history.Acked && e.Handle == w.handle && e.N >= from && e.Offset >= 0 {
			offsets[e.Partition] = e.Offset
			found++
		}
	}
	if found != len(offsets) {
		return nil, fmt.Errorf("%d of the %d last records were acknowledged", found, len(offsets))
	}
	return offsets, nil
}
