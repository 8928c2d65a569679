// Package command has what the commands beside the suite share.
package command

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// Run runs a command by its name, with a context that ends when the process is told to end. An error ends the process with
// one line and status 1.
func Run(name string, run func(context.Context) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
}
