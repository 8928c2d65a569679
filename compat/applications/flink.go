package main

import (
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// flink copies lines with a Flink job: java/applications/flink. The job fails once by itself, beside the faults of every trial.
type flink struct {
	fromTopic
	naming string // of the sink's transactions: Flink's TransactionNamingStrategy
}

func (f flink) about() string { return "a Flink job copies lines, naming transactions by " + f.naming }
func (flink) instances() int  { return 1 }

func (f flink) command(t *trial, _ int) []string {
	guarantee := "EXACTLY_ONCE"
	if t.loose {
		guarantee = "AT_LEAST_ONCE"
	}
	return java(t.jars("flink"), "lockstep.applications.Copy",
		"--bootstrap", strings.Join(t.cluster.Bootstrap(), ","),
		"--rack", t.cluster.Rack(t.cluster.Members()[1]),
		"--in", inputTopic, "--out", outputTopic,
		"--guarantee", guarantee, "--naming", f.naming,
		"--state", filepath.Join(t.dir, "state"),
	)
}

func (flink) judge(lines []string, output []*kgo.Record) verdict { return judgeLines(lines, output) }
