package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/command"
)

func main() {
	var s settings
	flag.StringVar(&s.picture, "picture", "", "`file` for a picture of the page while a follower is cut off")
	flag.StringVar(&s.shots, "shots", "", "`directory` for pictures of the page at several sizes, light and dark")
	flag.BoolVar(&s.fire, "fire", false, "wait until alerts fire, which takes two minutes more")
	flag.Parse()
	command.Run("monitoring", func(ctx context.Context) error { return run(ctx, s) })
}

type settings struct {
	picture, shots string
	fire           bool
}

// longest is how long everything may take: a fifth of it is usual.
const longest = 3 * time.Minute

// step is one thing that is tried.
type step struct {
	name string
	do   func(context.Context) error
}

func run(ctx context.Context, s settings) (err error) {
	most := longest
	if s.fire {
		most *= 2
	}
	ctx, cancel := context.WithTimeoutCause(ctx, most, fmt.Errorf("it takes more than %v", most))
	defer cancel()
	logs, err := os.MkdirTemp("", "lockstep-monitoring-")
	if err != nil {
		return err
	}
	defer func() {
		if err == nil {
			os.RemoveAll(logs)
		} else {
			err = fmt.Errorf("%w (the nodes' logs are in %s)", err, logs)
		}
	}()
	root, err := filepath.Abs(".")
	if err != nil {
		return err
	}
	c, err := cluster.Start(ctx, cluster.Options{Target: cluster.Lockstep{Root: root}, Runtime: "process", LogDir: logs, Root: root, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	clients, err := begin(ctx, c)
	if err != nil {
		return err
	}
	defer clients.close()

	steps := []step{{"alerts and dashboard name metrics that exist", func(ctx context.Context) error { return checkNames(ctx, c) }}}
	last := []step{{"a node is killed", func(ctx context.Context) error { return errors.Join(c.Kill(ctx, 3), clients.write(ctx, 1000)) }}}
	if promtool := find("promtool"); promtool == "" {
		fmt.Println("  left out: the alerts' own tests, as there is no promtool (Debian: package prometheus)")
	} else {
		steps = append(steps, step{"the alerts' own tests", func(ctx context.Context) error { return checkRules(ctx, promtool) }})
	}
	p, err := s.prometheus(c)
	if err != nil {
		return err
	}
	b, err := startBrowser(ctx)
	switch {
	case errors.Is(err, errNoBrowser):
		fmt.Println("  left out: the operator's page, as there is", err)
	case err != nil:
		return err
	default:
		defer func() { err = errors.Join(err, b.close()) }()
		t := &pageTest{c: c, b: b, clients: clients, shots: s.shots, picture: s.picture}
		steps = append(steps, t.steps()...)
		last = append(last, step{"a node without a majority", t.alone}, step{"the page of a killed node", t.gone})
	}
	if p != nil {
		defer func() { err = errors.Join(err, p.close()) }()
		steps = append(steps, step{"each query of the dashboard has data", p.dashboard}, step{"no alert while all nodes answer", func(ctx context.Context) error {
			return p.alert(ctx, 20*time.Second, "LockstepNodeDown", "inactive")
		}})
		last = slices.Insert(last, 1, p.faults(s.fire)...)
	}
	for _, step := range append(steps, last...) {
		began := time.Now()
		if err := step.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		fmt.Printf("  %-46s %5.1f s\n", step.name, time.Since(began).Seconds())
	}
	return nil
}

// prometheus starts one, if there is one.
func (s settings) prometheus(c *cluster.Cluster) (*prometheus, error) {
	program := find("prometheus")
	if program == "" {
		if s.fire {
			return nil, errors.New("there is no prometheus that could fire alerts (Debian: package prometheus)")
		}
		fmt.Println("  left out: the dashboard's queries, as there is no prometheus (Debian: package prometheus)")
		return nil, nil
	}
	return startPrometheus(c, program)
}

// steps are what the page has to show while its own node lives.
func (t *pageTest) steps() []step {
	return []step{
		{"all is well", t.well},
		{"names stay text", t.names},
		{"a filter and the keyboard", t.filter},
		{"a follower is cut off, and its lag grows", t.cutOff},
		{"phones, dark and light", t.sizes},
		{"it heals, and the lag goes", t.heals},
		{"a node that is frozen", t.frozen},
	}
}

// faults are what Prometheus has to notice when a node has been killed.
func (p *prometheus) faults(fire bool) []step {
	if !fire {
		return []step{{"the alert for the killed node is pending", func(ctx context.Context) error {
			return p.alert(ctx, 20*time.Second, "LockstepNodeDown", "pending")
		}}}
	}
	return []step{
		{"the alert for the killed node fires", func(ctx context.Context) error { return p.alert(ctx, 2*time.Minute, "LockstepNodeDown", "firing") }},
		{"the alert for its replicas fires", func(ctx context.Context) error {
			return p.alert(ctx, 3*time.Minute, "LockstepReplicaBehind", "firing")
		}},
	}
}
