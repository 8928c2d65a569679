package config

import (
	"fmt"
	"time"
)

// maxShards is the most Raft groups that a cluster can have.
const maxShards = 256

// Bounds of a segment's size: a smaller one is hardly more than a batch, a
// larger one frees disk too late. What a restart replays is of that size too.
const (
	minSegmentBytes = 64 << 10
	maxSegmentBytes = 1 << 30
)

// MaxPartitions is how many a topic can have: a guard against a slip of the hand.
const MaxPartitions = 100_000

// MaxAllPartitions is how many a cluster can have. What is told of each, in metrics and to clients
// that ask for all topics, is put together in memory.
const MaxAllPartitions = 2 * MaxPartitions

// MaxOtherRequestBytes is the longest request of any API but Produce: decoded, most of a
// request takes many times its memory. What clients say of 100,000 partitions fits in more than
// twice.
const MaxOtherRequestBytes = 8 << 20

// Bounds of a record batch: it is replicated as a part of one Raft entry, of which
// nodes send each other at most 64 MiB.
const (
	minMessageBytes = 1 << 10
	maxMessageBytes = 63 << 20
)

// minLease is the shortest lease: nodes that have nothing to say are heard twice a
// second.
const minLease = time.Second

// Validate returns what makes no sense, in words that name the setting.
func (c *Config) Validate() error {
	for s := range Settings() {
		if v := s.value(c); v.check() != nil {
			return fmt.Errorf("--%s %s: %w", s.Flag, orQuotes(v.String()), v.check())
		}
	}
	for s := range Settings() {
		if s.check == nil {
			continue
		}
		if err := s.check(c); err != nil {
			return err
		}
	}
	return nil
}

func orQuotes(s string) string {
	if s == "" {
		return `""`
	}
	return s
}

func (c *Config) validatePeers() error {
	if _, ok := c.Peers[c.NodeID]; len(c.Peers) > 0 && !ok {
		return fmt.Errorf("--peers does not name this node, %d: give every node the same list, with all nodes in it", c.NodeID)
	}
	for id, addr := range c.Peers {
		if err := noHostPort(addr); err != nil {
			return fmt.Errorf("--peers: address of node %d: %w", id, err)
		}
	}
	return nil
}

func (c *Config) validateConsistency() error {
	for listener, value := range c.ListenerConsistency {
		switch {
		case listener != "normal" && listener != "local":
			return fmt.Errorf("--read-consistency: there is no listener %q: use normal or local", listener)
		case listener == "local" && c.LocalListen == "":
			return fmt.Errorf("--read-consistency: local=%s, but there is no local-read listener: set --local-listeners", value)
		case value != Committed && value != Linearizable:
			return fmt.Errorf("--read-consistency: %s=%q: use committed or linearizable", listener, value)
		}
	}
	if c.ReadConsistency != Committed && c.ReadConsistency != Linearizable {
		return fmt.Errorf("--read-consistency %q: use committed or linearizable, and for one listener as in committed,local=linearizable", c.ReadConsistency)
	}
	return nil
}
