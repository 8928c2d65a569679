package shard

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
)

// retryBegin is how long a Tenure waits after its coordinator could not take over.
const retryBegin = 100 * time.Millisecond

// Led is what a Tenure needs of its shard; *Shard is one.
type Led interface {
	// Status must be cheap and must not wait for a Propose.
	Status() Status
	Watch(w *partition.Watcher)
	Unwatch(w *partition.Watcher)
}

// Duties are what a coordinator does as its shard's leadership comes and goes.
type Duties struct {
	Of string // what is coordinated, for the log: "groups"
	// Needed reports whether there is anything to coordinate. Nil: always.
	Needed func() bool
	// Begin fences earlier leaderships and loads what they left. The tenure calls what it returns with the lock held: from then on
	// the coordinator is in charge.
	Begin func(ctx context.Context, epoch int32) (take func(), err error)
	// Resign forgets what Begin loaded, and sends everybody who waits away. The lock is held.
	Resign func()
	// Due does whatever is due, and returns how long nothing more will be. It is also called while another node leads.
	Due func() time.Duration
	Log *slog.Logger
}

// Tenure has a coordinator take over when this node begins to lead a shard, and leave when that ends. It is safe for concurrent use.
// Run must run for it to take over.
type Tenure struct {
	// Mutex guards the epoch, and what the coordinator knows by virtue of it.
	sync.Mutex
	epoch int32

	// Tasks are what the coordinator has begun. Close waits for them.
	Tasks sync.WaitGroup

	shard   Led
	duties  Duties
	poke    chan struct{}
	closing context.Context
	close   context.CancelFunc
}

// NewTenure returns the tenure of a coordinator that is not in charge yet.
func NewTenure(s Led, d Duties) *Tenure {
	t := &Tenure{shard: s, duties: d, poke: make(chan struct{}, 1)}
	t.closing, t.close = context.WithCancel(context.Background())
	return t
}

// Epoch returns the leadership's epoch, 0 when there is none. The lock is held.
func (t *Tenure) Epoch() int32 { return t.epoch }

// Closing returns a context that ends with Close.
func (t *Tenure) Closing() context.Context { return t.closing }

// Close ends Run and the leadership, and returns when the tasks have ended.
func (t *Tenure) Close() {
	t.close()
	t.end() // no leadership, no more tasks
	t.Tasks.Wait()
}

// Run takes over and leaves as the shard's leadership comes and goes, and does what is due. It returns when ctx ends or Close is
// called, closed. Call it once.
func (t *Tenure) Run(ctx context.Context) {
	defer t.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(t.closing, cancel)
	defer stop()
	w := partition.NewWatcher()
	t.shard.Watch(w)
	defer t.shard.Unwatch(w)
	for {
		next := t.Step(ctx)
		select {
		case <-ctx.Done():
			return
		case <-w.C():
		case <-t.poke:
		case <-time.After(next):
		}
	}
}

// Step does once what Run does, and returns how long nothing more will be due.
func (t *Tenure) Step(ctx context.Context) time.Duration {
	st := t.shard.Status()
	leads := st.Role == Leader && st.Ready
	t.Lock()
	epoch := t.epoch
	t.Unlock()
	if epoch != 0 && (!leads || epoch != st.Epoch) {
		t.end()
		epoch = 0
	}
	if leads && epoch == 0 && (t.duties.Needed == nil || t.duties.Needed()) {
		if err := t.begin(ctx, st.Epoch); err != nil {
			t.duties.Log.Warn("cannot take the shard's "+t.duties.Of+" over", "epoch", st.Epoch, "err", err)
			return retryBegin
		}
	}
	return t.duties.Due()
}

func (t *Tenure) begin(ctx context.Context, epoch int32) error {
	take, err := t.duties.Begin(ctx, epoch)
	if err != nil {
		return err
	}
	t.Lock()
	defer t.Unlock()
	if err := t.closing.Err(); err != nil {
		return fmt.Errorf("closed: %w", err) // Close has resigned already
	}
	t.epoch = epoch
	take()
	return nil
}

func (t *Tenure) end() {
	t.Lock()
	defer t.Unlock()
	t.Resign()
}

// Resign ends the leadership, if there is one. Run begins another while the shard is still led here. The lock is held.
func (t *Tenure) Resign() {
	if t.epoch != 0 {
		t.duties.Resign()
		t.epoch = 0
	}
}

// Poke makes Run look now. The lock is held, or not.
func (t *Tenure) Poke() {
	select {
	case t.poke <- struct{}{}:
	default:
	}
}

// Enter takes the lock for an operation of the leadership. Unless it fails, the caller unlocks. It returns NOT_COORDINATOR where
// another node leads, and COORDINATOR_LOAD_IN_PROGRESS until the coordinator has taken over.
func (t *Tenure) Enter() error {
	st := t.shard.Status()
	if st.Role != Leader || t.closing.Err() != nil {
		return kerr.NotCoordinator
	}
	t.Lock()
	if !st.Ready || t.epoch != st.Epoch {
		t.Unlock()
		return kerr.CoordinatorLoadInProgress
	}
	return nil
}
