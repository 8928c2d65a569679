package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Topics that every trial has. An application may make more.
const (
	inputTopic  = "input"
	outputTopic = "output"
	partitions  = 4 // of each
)

// application reads lines, and writes what it makes of them to the output topic.
type application interface {
	// about says in a few words what it does.
	about() string
	// instances is how many processes it has. They are killed in turn, and started again.
	instances() int
	// command is how an instance is started, also again after it was killed: a program and its arguments. Where t.loose is set,
	// it has to process at least once, and else exactly once.
	command(t *trial, instance int) []string
	// feed hands lines over. Its first call comes when all instances were started. It returns when none of them can be lost.
	feed(ctx context.Context, t *trial, lines []string) error
	// judge compares the output with what the lines have to become. Records of a partition come in their order.
	judge(lines []string, output []*kgo.Record) verdict
}

// preparer is an application that needs something before its first instance starts.
type preparer interface {
	prepare(t *trial) error
}

// entry is an application that can be chosen.
type entry struct {
	name   string
	folder string // of java/applications, which java/setup.sh builds; empty: its name
	large  bool   // its jars are a long download: it runs only where it is named
	app    application
}

var entries = []entry{
	{name: "streams", app: streams{}},
	{name: "connect", app: &connect{}},
	{name: "flink", large: true, app: flink{naming: "INCREMENTING"}},
	{name: "flink-pooling", folder: "flink", large: true, app: flink{naming: "POOLING"}},
}

// compactedSoon are settings for an application's own topics, each after a prefix. What is compacted is compacted all the time, so
// that the application starts again from what compaction has left.
func compactedSoon(prefix string) []string {
	return []string{prefix + "min.cleanable.dirty.ratio=0.01", prefix + "segment.ms=1000", prefix + "max.compaction.lag.ms=1000"}
}

// fromTopic is for applications that read their lines from the input topic.
type fromTopic struct{}

func (fromTopic) feed(ctx context.Context, t *trial, lines []string) error {
	var records []*kgo.Record
	for _, line := range lines {
		records = append(records, &kgo.Record{Topic: inputTopic, Value: []byte(line)})
	}
	return t.producer.ProduceSync(ctx, records...).FirstErr()
}
