// Command lockstep is a Kafka-protocol broker whose partitions are replicated
// with Raft and whose followers serve reads. With no configuration it is one
// complete node; with --peers several form a cluster by themselves.
//
// Every setting is a flag and an environment variable: --data-dir is
// LOCKSTEP_DATA_DIR. "lockstep --help" lists them (package config).
package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/memory"
	"lockstep/broker/internal/node"
)

// version is set when the binary is linked.
var version = "dev"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once, when a disk that hangs holds up the first
	if err := command(ctx, os.Args[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "lockstep: %s\n", oneLine(err))
		os.Exit(1)
	}
}

// oneLine folds joined errors, so that what is wrong is one line to grep for.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// command does what the arguments say: start a node, ask one for its health, show its data, or
// make certificates.
func command(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == "dump" { // whatever the environment has for a node
		return dumpCommand(ctx, args[1:], os.Stdout)
	}
	if len(args) > 0 && args[0] == "certificates" {
		return certificatesCommand(args[1:], os.Stdout, time.Now())
	}
	cfg := config.Default()
	flags, showVersion := settings(cfg)
	err := parse(flags, args)
	if errors.Is(err, flag.ErrHelp) {
		help(os.Stdout)
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w (see --help)", err)
	}
	switch {
	case *showVersion:
		fmt.Println(version)
		return nil
	case flags.NArg() == 0:
		return run(ctx, cfg, os.Environ())
	case flags.Arg(0) == "health":
		// Flags end where a command stands: those behind it are read like any other.
		if err := flags.Parse(flags.Args()[1:]); err != nil || flags.NArg() > 0 {
			return fmt.Errorf("health: %w (see --help)", cmp.Or(err, fmt.Errorf("%q is no flag", flags.Args())))
		}
		return health(ctx, cfg)
	}
	return fmt.Errorf("%q is not a command: to start a node give only flags, and write a switch as --pprof=false (see --help)", flags.Arg(0))
}

func run(ctx context.Context, cfg *config.Config, environ []string) error {
	available := memory.Available()
	tuneMemory(available)
	if err := cfg.Validate(); err != nil {
		return err
	}
	logs, err := newLogs(os.Stderr, cfg.Log)
	if err != nil {
		return err
	}
	if asked := cfg.MaxRequestBytes; cfg.FitMemory(available) {
		logs.component("node").Info("requests are smaller here than --max-request-bytes allows, as there is little memory",
			"largest", cfg.MaxRequestBytes, "allowed", asked, "memory", available)
	}
	habits := habits(environ)
	if strangers := strangers(environ, habits); len(strangers) > 0 {
		logs.component("node").Warn("there are no such settings, so these variables do nothing (see --help)", "variables", strangers)
	}
	for _, doubt := range cfg.Doubts() {
		logs.component("node").Warn(doubt)
	}
	if len(habits) > 0 {
		logs.component("node").Warn("Apache Kafka's variables do nothing here", "instead", habits)
	}
	type opening struct {
		node *node.Node
		err  error
	}
	opened := make(chan opening, 1)
	go func() {
		n, err := node.Open(cfg, version, logs.component)
		opened <- opening{n, err}
	}()
	select {
	case o := <-opened:
		if o.err != nil {
			return o.err
		}
		return o.node.Run(ctx)
	case <-ctx.Done(): // reading a large log takes seconds, and may be broken off anywhere, as by a kill
		return nil
	}
}

// health asks for /health/ready and prints why not.
func health(ctx context.Context, cfg *config.Config) error {
	addr, secured := cfg.HTTP()
	if addr == "" {
		return errors.New("health: --http-addr is empty, and a node without that address tells nobody how it is")
	}
	if strings.HasPrefix(addr, ":") {
		addr = "127.0.0.1" + addr
	}
	addr = strings.Replace(addr, "0.0.0.0:", "127.0.0.1:", 1)
	protocol, client := "http://", http.DefaultClient
	if secured { // nothing is told to the node, and its certificate is for another name than this one
		protocol, client = "https://", &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, protocol+addr+"/health/ready", nil)
	if err != nil {
		return fmt.Errorf("ask %s: %w", addr, err)
	}
	resp, err := client.Do(req)
	if errors.Is(err, http.ErrSchemeMismatch) {
		return fmt.Errorf("the node on %s does not speak https: use --http-addr %s", addr, addr)
	}
	if err != nil {
		return fmt.Errorf("no node answers on %s (start one, or give the --http-addr that it has): %w", addr, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1024))
	if err != nil {
		return fmt.Errorf("read the answer of %s: %w", addr, err)
	}
	if !secured && strings.Contains(string(body), "HTTP request to an HTTPS server") { // net/http's words
		return fmt.Errorf("the node on %s speaks https: use --http-addr https://%s", addr, addr)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("not ready: %s", strings.TrimSpace(string(body)))
	}
	fmt.Println("ready")
	return nil
}
