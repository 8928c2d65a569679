package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"lockstep/compat/internal/command"
)

func main() {
	image := flag.String("image", cmp.Or(os.Getenv("LOCKSTEP_IMAGE"), "lockstep:dev"), "the broker's `image`")
	older := flag.String("older", "", "`image` of a broker that the loads have to kill")
	memory := flag.Int("memory", 128, "what each node may use, in `MB`")
	only := flag.String("load", "", "the one load to run; its `name`")
	flag.Parse()
	command.Run("small", func(ctx context.Context) error {
		err := survives(ctx, *image, *memory, *only)
		if err == nil && *older != "" {
			err = dies(ctx, *older, *memory)
		}
		return err
	})
}

// survives runs the loads, and returns an error if a node has ended, or has not served.
func survives(ctx context.Context, image string, memory int, only string) error {
	fmt.Printf("three nodes of %s with %d MB each\n", image, memory)
	c, err := start(ctx, image, memory)
	if err != nil {
		return err
	}
	defer c.close()
	known := slices.ContainsFunc(loads, func(l load) bool { return l.name == only })
	if only != "" && !known {
		return fmt.Errorf("there is no load %q", only)
	}
	for _, l := range loads {
		if known && l.name != only {
			continue
		}
		if err := c.run(ctx, l); err != nil {
			return fmt.Errorf("%s: %w\n%s", l.name, err, c.lastWords())
		}
	}
	return nil
}

// dies runs the loads until a node ends, and returns an error if none does.
func dies(ctx context.Context, image string, memory int) error {
	fmt.Printf("the same with %s, which has to die\n", image)
	c, err := start(ctx, image, memory)
	if err != nil {
		return err
	}
	defer c.close()
	for _, l := range loads {
		if err := c.run(ctx, l); c.alive() != nil {
			fmt.Printf("it died, as it should: %v\n", c.alive())
			return nil
		} else if ctx.Err() != nil {
			return err
		}
	}
	return fmt.Errorf("%s has survived all loads: they prove nothing", image)
}

// loadTime is the most that a load may take: seconds, but on a machine that is busy with other things.
const loadTime = 4 * time.Minute

// run puts a load on the nodes, and then makes sure that they live and serve.
func (c *nodes) run(ctx context.Context, l load) error {
	began, cpu := time.Now(), c.cpu()
	ctx, cancel := context.WithTimeoutCause(ctx, loadTime, fmt.Errorf("it takes more than %v", loadTime))
	defer cancel()
	defer context.AfterFunc(c.life, cancel)()
	note, err := l.run(ctx, c)
	took := time.Since(began)
	if dead := c.alive(); dead != nil {
		return dead
	}
	if err != nil {
		return err
	}
	fmt.Printf("  %-26s %5.1f s  nodes' processor time %4.1f s  largest node so far %3d MB  %s\n", l.name, took.Seconds(), c.cpu()-cpu, c.peak(), note)
	if err := c.serves(ctx); err != nil {
		return fmt.Errorf("afterwards: %w", err)
	}
	return nil
}
