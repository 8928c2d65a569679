package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/compat/internal/child"
)

// guessFlag makes this program one whose logins fail: a process of its own, which gives way to who measures.
const guessFlag = "guess-passwords"

// guesser is that process, as the benchmark sees it.
type guesser struct {
	cmd *exec.Cmd
	in  io.Writer
	out *bufio.Reader
}

func startGuessing(ctx context.Context, addr, protocol, mechanism string) (*guesser, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	// It gives way to who measures.
	cmd := exec.CommandContext(ctx, "nice", "-n", "10", "taskset", "-c", clientsCore, self, "-"+guessFlag, strings.Join([]string{addr, protocol, mechanism}, " "))
	cmd.SysProcAttr, cmd.Stderr = child.Attributes(), os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start a process whose logins fail: %w: %w", err, ErrCannot)
	}
	return &guesser{cmd, in, bufio.NewReader(out)}, nil
}

// begin has n logins tried within a second from now on.
func (g *guesser) begin(n int) error {
	_, err := fmt.Fprintln(g.in, n)
	return err
}

// ended waits until they have ended, and returns how many of them the node has refused or sent away.
func (g *guesser) ended() (n int, err error) {
	if _, err = fmt.Fscanln(g.out, &n); err != nil {
		err = fmt.Errorf("the process whose logins fail has ended: %w", err)
	}
	return n, err
}

func (g *guesser) guess(n int) error {
	err := g.begin(n)
	if err == nil {
		_, err = g.ended()
	}
	return err
}

func (g *guesser) end() {
	_ = g.cmd.Process.Kill() // it guesses until then
	_ = g.cmd.Wait()
}

// guessPasswords is that process itself: where is an address, a protocol and a mechanism.
func guessPasswords(where string) error {
	var addr, protocol, mechanism string
	if _, err := fmt.Sscan(where, &addr, &protocol, &mechanism); err != nil {
		return err
	}
	messages := []string{"n,,n=admin,r=x", "c=biws,r=NONCE,p=" + strings.Repeat("A", 86) + "=="}
	if mechanism == "PLAIN" {
		messages = []string{"\x00admin\x00guessed"}
	}
	for {
		var n int
		if _, err := fmt.Scanln(&n); err != nil {
			return err
		}
		var ended atomic.Int64
		var all sync.WaitGroup
		due := time.Now()
		for range n {
			due = due.Add(time.Duration(rand.ExpFloat64() * float64(time.Second) / float64(n))) // strangers know nothing of each other
			time.Sleep(time.Until(due))
			all.Go(func() {
				err := guess(addr, protocol == "SASL_SSL", mechanism, messages)
				if err == nil || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
					ended.Add(1)
				}
			})
		}
		all.Wait()
		fmt.Println(ended.Load())
	}
}

// guess returns nil if the node has refused the login after all messages.
func guess(addr string, secured bool, mechanism string, messages []string) error {
	c, err := net.DialTimeout("tcp", addr, 5*time.Second)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(5 * time.Second)); err != nil {
		return err
	}
	if err := sentAway(c); err != nil {
		return err
	}
	if secured {
		c = tls.Client(c, &tls.Config{InsecureSkipVerify: true}) // to check the certificate would cost this side more than the node
	}
	choose := kmsg.NewPtrSASLHandshakeRequest()
	choose.Version, choose.Mechanism = 1, mechanism
	answer, err := exchange(c, choose)
	for _, message := range messages {
		if err != nil {
			return err
		}
		_, nonce, _ := bytes.Cut(answer, []byte("r="))
		nonce, _, _ = bytes.Cut(nonce, []byte(","))
		say := kmsg.NewPtrSASLAuthenticateRequest()
		say.SASLAuthBytes = []byte(strings.ReplaceAll(message, "NONCE", string(nonce)))
		answer, err = exchange(c, say)
	}
	if err == nil && !bytes.Contains(answer, []byte("Authentication failed")) {
		err = errors.New("the node has not refused the login")
	}
	return err
}

// sentAway returns the error of a connection that the node has closed at once. Whoever finds that
// out first need not compute what begins a TLS handshake. 1,000 of these a second would take much
// of the core on which the writer runs.
func sentAway(c net.Conn) error {
	if err := c.SetReadDeadline(time.Now().Add(3 * time.Millisecond)); err != nil {
		return err
	}
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		return cmp.Or(err, errors.New("the node spoke first"))
	}
	return c.SetReadDeadline(time.Now().Add(5 * time.Second))
}

func exchange(c net.Conn, r kmsg.Request) ([]byte, error) {
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, r, 1)); err != nil {
		return nil, err
	}
	answer := make([]byte, 1024)
	n, err := io.ReadAtLeast(c, answer, 5)
	return answer[:n], err
}
