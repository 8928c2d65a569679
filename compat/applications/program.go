package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"lockstep/compat/internal/child"
)

// java is the command of a Java program that is to start quickly.
func java(jars, class string, args ...string) []string {
	return append([]string{"java", "-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars, class}, args...)
}

// jars is the class path of what java/setup.sh has made of a folder of java/applications.
func (t *trial) jars(name string) string {
	target := filepath.Join(t.root, "java", "applications", name, "target")
	return filepath.Join(target, "classes") + ":" + filepath.Join(target, "lib", "*")
}

// program is one instance of an application.
type program struct {
	name  string
	log   string // path
	cmd   *exec.Cmd
	ended chan struct{} // closed when it has been waited for
}

// start runs a command, with its output appended to a log.
func start(dir, name string, command []string) (*program, error) {
	p := &program{name: name, log: filepath.Join(dir, name+".log"), cmd: exec.Command(command[0], command[1:]...), ended: make(chan struct{})}
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the program has its own descriptor
	p.cmd.Dir, p.cmd.Stdout, p.cmd.Stderr, p.cmd.SysProcAttr = dir, log, log, child.Attributes()
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	go func() {
		_ = p.cmd.Wait() // whoever waits for the end knows how it came
		close(p.ended)
	}()
	return p, nil
}

// alive returns an error if the program has ended.
func (p *program) alive() error {
	select {
	case <-p.ended:
		return fmt.Errorf("%s has ended by itself (%v): %s says why", p.name, p.cmd.ProcessState, p.log)
	default:
		return nil
	}
}

// kill is kill -9. It returns when the program has ended.
func (p *program) kill() {
	_ = p.cmd.Process.Kill() // an error means that it has ended
	<-p.ended
}

// stop asks the program to end, and kills it if it does not.
func (p *program) stop(ctx context.Context) error {
	const patience = 30 * time.Second
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop %s: %w", p.name, err)
	}
	select {
	case <-p.ended:
		return nil
	case <-ctx.Done():
	case <-time.After(patience):
	}
	p.kill()
	return fmt.Errorf("%s did not end within %v of being asked to", p.name, patience)
}
