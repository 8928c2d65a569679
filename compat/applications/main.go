package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"lockstep/compat/internal/command"
)

func main() {
	var o options
	flag.StringVar(&o.only, "app", "", "regular expression that must match an application's whole name; empty: all without long downloads")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().Unix()), "makes the lines")
	flag.IntVar(&o.rounds, "rounds", 1, "how many times a node is killed, and an instance killed or frozen")
	flag.BoolVar(&o.loose, "loose", true, "run each once more, processing at least once, to see that its faults bite")
	flag.Parse()
	command.Run("applications", func(ctx context.Context) error { return run(ctx, o) })
}

type options struct {
	only   string
	seed   uint64
	rounds int
	loose  bool
}

func run(ctx context.Context, o options) error {
	root, err := filepath.Abs(".")
	if err != nil {
		return err
	}
	if o.rounds < 1 {
		return fmt.Errorf("ROUNDS=%d: use 1 or more", o.rounds)
	}
	chosen, err := choose(o.only)
	if err != nil {
		return err
	}
	for _, e := range chosen {
		setup := exec.CommandContext(ctx, filepath.Join(root, "java", "setup.sh"), cmp.Or(e.folder, e.name))
		setup.Stdout, setup.Stderr = os.Stdout, os.Stderr
		if err := setup.Run(); err != nil {
			return fmt.Errorf("%s cannot be built: %w", e.name, err)
		}
	}
	fmt.Printf("seed %d\n", o.seed)
	for _, e := range chosen {
		if err := try(ctx, o, root, e); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return nil
}

// choose returns the applications whose names match a pattern.
func choose(only string) (chosen []entry, err error) {
	pattern, err := regexp.Compile("^(?:" + only + ")$")
	if err != nil {
		return nil, fmt.Errorf("APP: %w", err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.name)
		if only == "" && !e.large || only != "" && pattern.MatchString(e.name) {
			chosen = append(chosen, e)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("APP=%s matches none of %s (regular expressions match whole names)", only, strings.Join(names, ", "))
	}
	return chosen, nil
}

// try runs an application that has to be exact, and then the same one where it need not be.
func try(ctx context.Context, o options, root string, e entry) error {
	fmt.Printf("%s: %s\n", e.name, e.app.about())
	t := &trial{app: e.app, seed: o.seed, rounds: o.rounds, root: root}
	began := time.Now()
	res, err := t.run(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("  exactly once, from each node:  %v  (%.0f s)\n", res.committed, time.Since(began).Seconds())
	fmt.Printf("  read_uncommitted:              %v\n", res.uncommitted)
	fmt.Printf("  the application's topics:      compacted %d times meanwhile\n", res.compacted)
	if !res.committed.exact() {
		return fmt.Errorf("the output is not exact: %s", res.committed.first)
	}
	if !o.loose {
		return nil
	}
	t = &trial{app: e.app, seed: o.seed, rounds: o.rounds, root: root, loose: true}
	// Whatever comes of this one is only told.
	if res, err = t.run(ctx); err != nil {
		fmt.Printf("  at least once:                 %v\n", err)
		return context.Cause(ctx)
	}
	fmt.Printf("  at least once:                 %v\n", res.committed)
	return nil
}
