package scenarios

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"lockstep/compat/drivers"
	"lockstep/compat/internal/child"
	"lockstep/compat/internal/scenario"
)

// runTool runs one of Apache Kafka's programs until it ends, and returns what it has printed and logged.
func runTool(ctx context.Context, c *scenario.Cell, name, mainClass string, args ...string) (string, error) {
	ended, stop, err := startTool(c, name, mainClass, args...)
	if err != nil {
		return "", err
	}
	defer stop()
	select {
	case err = <-ended:
	case <-ctx.Done():
		err = fmt.Errorf("it does not end: %w", ctx.Err())
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w (see %s.log)", mainClass, err, name)
	}
	printed, err := os.ReadFile(filepath.Join(c.Dir, name+".log"))
	return string(printed), err
}

// startTool runs one of Apache Kafka's programs, which logs to a file of the cell. ended brings how it ended; stop ends it
// if it has not.
func startTool(c *scenario.Cell, name, mainClass string, args ...string) (ended <-chan error, stop func(), err error) {
	log, err := os.Create(filepath.Join(c.Dir, name+".log"))
	if err != nil {
		return nil, nil, err
	}
	line := drivers.JavaArgs(mainClass, args...)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = c.Root(), log, log, child.Attributes()
	if err := cmd.Start(); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("start %s: %w", mainClass, err), log.Close())
	}
	over, gone := make(chan error, 1), make(chan struct{})
	go func() {
		over <- cmd.Wait()
		log.Close()
		close(gone)
	}()
	return over, func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // an error means that it has ended
		<-gone
	}, nil
}
