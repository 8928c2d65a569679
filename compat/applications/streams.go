package main

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// streams counts words with Kafka Streams: java/applications/streams.
type streams struct{ fromTopic }

func (streams) about() string  { return "Kafka Streams counts words, with two instances" }
func (streams) instances() int { return 2 }

func (streams) command(t *trial, instance int) []string {
	// Exactly once, the default of 100 ms leaves no time for records where a commit takes as long. At least once, it is 30 s.
	guarantee, commit := "exactly_once_v2", "500"
	if t.loose {
		guarantee, commit = "at_least_once", "30000"
	}
	settings := []string{
		"bootstrap.servers=" + strings.Join(t.cluster.Bootstrap(), ","),
		"processing.guarantee=" + guarantee,
		"commit.interval.ms=" + commit,
		"state.dir=" + filepath.Join(t.dir, fmt.Sprintf("state-%d", instance)),
		"session.timeout.ms=6000", // how long the partitions of a killed instance wait
		"heartbeat.interval.ms=1000",
	}
	return java(t.jars("streams"), "lockstep.applications.WordCount", append(settings, compactedSoon("topic.")...)...)
}

func (streams) judge(lines []string, output []*kgo.Record) verdict { return judgeCounts(lines, output) }
