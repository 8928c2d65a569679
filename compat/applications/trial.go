package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/raw"
)

// trial is one run of an application on a cluster of its own, with its faults.
type trial struct {
	app    application
	loose  bool // it processes at least once
	rounds int  // of faults
	seed   uint64
	root   string // of the repository
	dir    string // for the logs of all programs, and whatever an application keeps; it is removed after a trial that went well

	cluster  *cluster.Cluster
	producer *kgo.Client
	programs []*program
	watcher  *watcher
	lines    *feeder
}

const (
	longest = 8 * time.Minute  // of a trial, and of each round: a tenth of it is usual
	patient = 3 * time.Minute  // how long the output may stand still, on a machine that is busy with other things
	moment  = 20 * time.Second // the same for an application that may leave something out
	frozen  = 12 * time.Second // at least, for an instance: longer than sessions and transactions may last
	some    = 100              // lines that are fed after a fault, and have to come through
)

// result is what a trial has found.
type result struct {
	committed   verdict // as the worst of all readers of committed records has it
	uncommitted verdict // as readers have it who do not ask for that
	compacted   int     // how often the nodes have compacted a partition, since their last start
}

// run returns an error when the trial could not be brought to its end. What was read is judged in the result.
func (t *trial) run(ctx context.Context) (res result, err error) {
	most := longest * time.Duration(t.rounds)
	ctx, cancel := context.WithTimeoutCause(ctx, most, fmt.Errorf("it takes more than %v", most))
	defer cancel()
	if t.dir, err = os.MkdirTemp("", "lockstep-applications-"); err != nil {
		return res, err
	}
	defer func() {
		if err == nil && (t.loose || res.committed.exact()) {
			os.RemoveAll(t.dir)
		} else {
			fmt.Println("    all logs are in", t.dir)
		}
	}()
	if err := t.open(ctx); err != nil {
		return res, errors.Join(err, t.close())
	}
	defer func() { err = errors.Join(err, t.close()) }()
	if err := t.begin(ctx); err != nil {
		return res, err
	}
	for round := range t.rounds {
		if err := t.round(ctx, round); err != nil {
			return res, err
		}
	}
	if err := t.finish(ctx); err != nil {
		return res, err
	}
	return t.judge(ctx)
}

// open starts the nodes, and makes the topics.
func (t *trial) open(ctx context.Context) (err error) {
	t.cluster, err = cluster.Start(ctx, cluster.Options{Target: cluster.Lockstep{Root: t.root}, Runtime: "process", Direct: true,
		Settings: map[string]string{"LOCKSTEP_RETENTION_CHECK": "1s"}, LogDir: t.dir, Root: t.root, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	for _, topic := range []string{inputTopic, outputTopic} {
		err := t.cluster.AskController(ctx, func(conn *raw.Conn) error { return conn.CreateTopic(ctx, topic, partitions, nil) })
		if err != nil {
			return err
		}
	}
	if t.producer, err = kgo.NewClient(kgo.SeedBrokers(t.cluster.Bootstrap()...), kgo.MetadataMinAge(quick)); err != nil {
		return err
	}
	t.watcher, err = watch(ctx, t, t.cluster.Members()[1])
	return err
}

// close ends all that runs.
func (t *trial) close() error {
	for _, p := range t.programs {
		p.kill()
	}
	if t.lines != nil {
		t.lines.stop()
	}
	if t.watcher != nil {
		t.watcher.close()
	}
	if t.producer != nil {
		t.producer.Close()
	}
	if t.cluster == nil {
		return nil
	}
	return t.cluster.Close()
}

// begin starts the application and feeds it. It returns when there is output.
func (t *trial) begin(ctx context.Context) error {
	if p, needs := t.app.(preparer); needs {
		if err := p.prepare(t); err != nil {
			return err
		}
	}
	for i := range t.app.instances() {
		p, err := t.start(i)
		if err != nil {
			return err
		}
		t.programs = append(t.programs, p)
	}
	t.lines = feed(ctx, t)
	_, err := t.goesOn(ctx)
	return err
}

func (t *trial) start(instance int) (*program, error) {
	return start(t.dir, fmt.Sprintf("application-%d", instance), t.app.command(t, instance))
}

// finish feeds no more. It returns when the application has written all, and has ended.
func (t *trial) finish(ctx context.Context) error {
	if err := t.lines.stop(); err != nil {
		return err
	}
	// Where something stays away the application is stopped all the same: the verdict says what it is.
	if err := t.await(ctx, t.lines.fed); err != nil && !errors.Is(err, errStill) {
		return err
	}
	for _, p := range t.programs {
		if err := p.stop(ctx); err != nil {
			return err
		}
	}
	return nil
}

// goesOn waits until all that was fed by now has become output, and some more lines, and returns how long that took.
func (t *trial) goesOn(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	err := t.await(ctx, lines(t.seed, 0, t.lines.count()+some))
	return time.Since(began), err
}

// errStill says that nothing comes any more of what is missing.
var errStill = errors.New("the application stands still")

// await waits until all output for some lines is there, as long as some of it comes and all programs live. An application that
// processes at least once may leave something out: then it waits no longer than a moment.
func (t *trial) await(ctx context.Context, lines []string) error {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	judged, left, since := -1, math.MaxInt, time.Now()
	for {
		if seen := t.watcher.seen(); len(seen) > judged {
			judged = len(seen)
			missing := t.app.judge(lines, seen).missing
			if missing == 0 {
				return nil
			}
			if missing < left {
				left, since = missing, time.Now()
			}
		}
		if still := time.Since(since); still > patient {
			return fmt.Errorf("%w: %d records are missing, and none of them has come for %v", errStill, left, patient)
		} else if t.loose && judged > 0 && still > moment {
			return nil
		}
		for _, p := range t.programs {
			if err := p.alive(); err != nil {
				return err
			}
		}
		if err := errors.Join(t.cluster.Died(), t.lines.failed()); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%w; %d records are missing", context.Cause(ctx), left)
		}
	}
}

// judge reads the output from each node, and compares it with what was fed.
func (t *trial) judge(ctx context.Context) (res result, err error) {
	if res.compacted, err = t.compacted(ctx); err != nil {
		return res, err
	}
	res.committed = t.app.judge(t.lines.fed, t.watcher.seen())
	for _, node := range t.cluster.Members() {
		records, err := t.readFrom(ctx, node, kgo.ReadCommitted())
		if err != nil {
			return res, err
		}
		if v := t.app.judge(t.lines.fed, records); !v.exact() {
			v.first += fmt.Sprintf(", as node %d has it", node)
			res.committed = v
		}
	}
	records, err := t.readFrom(ctx, t.cluster.Members()[0], kgo.ReadUncommitted())
	res.uncommitted = t.app.judge(t.lines.fed, records)
	return res, err
}
