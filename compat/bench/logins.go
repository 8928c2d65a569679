package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/records"
	"lockstep/compat/internal/secure"
)

// loginRows are how much longer others wait while logins fail.
func loginRows() []Row {
	var out []Row
	for _, kind := range []struct{ name, protocol, mechanism string }{
		{"scram", "SASL_PLAINTEXT", "SCRAM-SHA-512"}, {"plain", "SASL_PLAINTEXT", "PLAIN"}, {"tls", "SASL_SSL", "SCRAM-SHA-512"},
	} {
		out = append(out, Row{Name: "logins-" + kind.name, Class: ClassA, Life: Alone, Pairs: 3,
			What: fmt.Sprintf("one node with a core of its own: small writes one after the other, alone and beside 1,000 connections a second that try a wrong password (%s, %s)", kind.protocol, kind.mechanism),
			Figures: []Figure{{Name: "p50", Unit: "ms"}, {Name: "p99", Unit: "ms"}, {Name: "p50_slower", Unit: "×", Goal: oursAtMost(2, "×")},
				{Name: "p99_slower", Unit: "×", Goal: oursAtMost(2, "×")}},
			Measure: func(ctx context.Context, s *System) (map[string]float64, error) {
				return besideLogins(ctx, s, kind.protocol, kind.mechanism)
			}})
	}
	return out
}

const (
	// nodesCore is where the node runs, and nobody else.
	nodesCore, clientsCore = "1", "0"
	// guessesPerSecond is how many logins fail each second.
	guessesPerSecond = 1000
	// writeEvery is the time from one write to the next: several times what one takes.
	writeEvery = 5 * time.Millisecond
)

// besideLogins writes in spans of a second. In every other one, logins fail.
func besideLogins(ctx context.Context, s *System, protocol, mechanism string) (values map[string]float64, err error) {
	if runtime.NumCPU() < 2 {
		return nil, fmt.Errorf("the node needs a core of its own: %w", ErrCannot)
	}
	release, err := pin(os.Getpid())
	if err != nil {
		return nil, err
	}
	defer release()
	ctx, err = s.askForLogins(ctx, protocol)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.Cluster.Close()) }()
	w, err := newWriter(ctx, s)
	if err != nil {
		return nil, err
	}
	defer w.conn.Close()
	g, err := startGuessing(ctx, s.Cluster.Direct(1), protocol, mechanism)
	if err != nil {
		return nil, err
	}
	defer g.end()
	if err := errors.Join(w.write(ctx, time.Second, newSpans()), g.guess(guessesPerSecond)); err != nil { // code is compiled, files are there
		return nil, err
	}
	alone, beside, tried := newSpans(), newSpans(), 0
	for range s.Bench.Count(20, 8) {
		if err := w.write(ctx, time.Second, alone); err != nil {
			return nil, err
		}
		if err := g.begin(guessesPerSecond); err != nil {
			return nil, err
		}
		err := w.write(ctx, time.Second, beside)
		n, failed := g.ended()
		if err := errors.Join(err, failed); err != nil {
			return nil, err
		}
		tried += n
	}
	values = map[string]float64{"p50": beside.typical(50), "p99": beside.typical(99), "p50_alone": alone.typical(50), "p99_alone": alone.typical(99),
		"tried": float64(tried) / float64(len(beside.all))}
	values["p50_slower"], values["p99_slower"] = values["p50"]/values["p50_alone"], values["p99"]/values["p99_alone"]
	if values["tried"] < 0.9*guessesPerSecond {
		return nil, fmt.Errorf("only %.0f logins a second have ended: the machine is too busy", values["tried"])
	}
	return values, nil
}

// pin has a process, and what it starts from here on, run on the core that is not the node's, until release is called.
func pin(pid int) (release func(), err error) {
	set := func(cores string) error {
		if out, err := exec.Command("taskset", "-a", "-c", "-p", cores, fmt.Sprint(pid)).CombinedOutput(); err != nil {
			return fmt.Errorf("give process %d the cores %s: %w: %w\n%s", pid, cores, err, ErrCannot, out)
		}
		return nil
	}
	return func() { _ = set(fmt.Sprintf("0-%d", runtime.NumCPU()-1)) }, set(clientsCore)
}

// askForLogins launches one node at which clients log in, and returns how the benchmark itself does.
func (s *System) askForLogins(ctx context.Context, protocol string) (context.Context, error) {
	dir, err := os.MkdirTemp("", "lockstep-bench-logins-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	ca, err := secure.New(dir)
	if err != nil {
		return nil, err
	}
	target, in, err := cluster.Secure(s.Kind.Target(s.Bench.Root).(cluster.Securable), ca, &secure.User{Name: "admin", Password: "secret"})
	if err != nil {
		return nil, err
	}
	settings := map[string]string{
		"sasl.enabled.mechanisms":                     "SCRAM-SHA-512,PLAIN",
		"listener.name.client.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret";`,
		"listener.security.protocol.map":              "CLIENT:" + protocol + ",REPLICATION:SSL,CONTROLLER:SSL",
	}
	if s.Is(ours) {
		settings = map[string]string{"LOCKSTEP_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512,PLAIN", "LOCKSTEP_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:" + protocol}
	}
	if protocol == "SASL_PLAINTEXT" {
		in.TLS = nil
	}
	ctx = raw.WithAccess(ctx, in)
	s.Cluster, err = s.Launch(ctx, Shape{Nodes: 1, Target: target, Settings: settings,
		Hosts: map[int]cluster.Host{1: {Enter: []string{"taskset", "-c", nodesCore}}}})
	return ctx, err
}

// writer writes small batches to one partition, one after the other.
type writer struct {
	conn  *raw.Conn
	topic string
	batch []byte
}

func newWriter(ctx context.Context, s *System) (*writer, error) {
	topic, err := newTopic(ctx, s.Cluster, 1)
	if err != nil {
		return nil, err
	}
	w := &writer{topic: topic}
	if w.batch, err = raw.Build("none", []records.Record{{Value: noise(100), Timestamp: time.Now().UnixMilli()}}); err != nil {
		return nil, err
	}
	w.conn, err = raw.Dial(ctx, s.Cluster.Direct(1))
	return w, err
}

// write adds a span to what there is. What is late since an earlier write was slow counts from when it was due.
func (w *writer) write(ctx context.Context, span time.Duration, to *spans) error {
	took := newLatencies()
	for due, end := time.Now(), time.Now().Add(span); due.Before(end); due = due.Add(writeEvery) {
		start := due
		if early := time.Until(due); early > 0 {
			time.Sleep(early)
			start = time.Now()
		}
		if _, err := w.conn.Append(ctx, w.topic, 0, w.batch); err != nil {
			return err
		}
		took.add(time.Since(start))
	}
	to.all = append(to.all, took)
	return nil
}

// spans are latencies, by the span in which they were measured.
type spans struct{ all []*latencies }

func newSpans() *spans { return &spans{} }

// typical is the median of the spans' percentiles, in milliseconds: what else the machine does spoils some of them.
func (s *spans) typical(percentile float64) float64 {
	var each []float64
	for _, l := range s.all {
		each = append(each, l.ms(percentile))
	}
	return median(each)
}
