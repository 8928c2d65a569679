package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/compat/internal/cluster"
)

// connect has Kafka Connect's own file source read the lines, in a worker in distributed mode: java/applications/connect.
type connect struct {
	port int // of the worker's REST API
}

func (*connect) about() string  { return "Kafka Connect, distributed, reads a file" }
func (*connect) instances() int { return 1 }

func (*connect) command(t *trial, _ int) []string {
	return java(t.jars("connect"), "org.apache.kafka.connect.cli.ConnectDistributed", filepath.Join(t.dir, workerSettings))
}

const workerSettings = "connect.properties"

// prepare writes the worker's settings.
func (c *connect) prepare(t *trial) error {
	ports, err := cluster.FreePorts(1)
	if err != nil {
		return err
	}
	c.port = ports[0]
	support := "enabled"
	if t.loose {
		support = "disabled"
	}
	settings := []string{
		"bootstrap.servers=" + strings.Join(t.cluster.Bootstrap(), ","),
		fmt.Sprintf("listeners=http://127.0.0.1:%d", c.port),
		"exactly.once.source.support=" + support,
		"group.id=connect",
		"config.storage.topic=connect-configs", "config.storage.replication.factor=-1",
		"offset.storage.topic=connect-offsets", "offset.storage.replication.factor=-1", "offset.storage.partitions=5",
		"status.storage.topic=connect-status", "status.storage.replication.factor=-1",
		"key.converter=org.apache.kafka.connect.storage.StringConverter",
		"value.converter=org.apache.kafka.connect.storage.StringConverter",
		"plugin.discovery=service_load",
		"session.timeout.ms=6000", "heartbeat.interval.ms=1000", // how long the tasks of a killed worker wait,
		"scheduled.rebalance.max.delay.ms=1000", // and after that
	}
	for _, topic := range []string{"config", "offset", "status"} {
		settings = append(settings, compactedSoon(topic+".storage.")...)
	}
	return os.WriteFile(filepath.Join(t.dir, workerSettings), []byte(strings.Join(settings, "\n")+"\n"), 0o644)
}

// feed appends lines to the file. The connector is made with the first ones.
func (c *connect) feed(ctx context.Context, t *trial, lines []string) error {
	path := filepath.Join(t.dir, "lines.txt")
	_, err := os.Stat(path)
	begins := os.IsNotExist(err)
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.WriteString(strings.Join(lines, "\n") + "\n"); err != nil || !begins {
		return err
	}
	config := map[string]string{"connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "tasks.max": "1", "file": path, "topic": outputTopic}
	if !t.loose {
		config["exactly.once.support"] = "required"
	}
	return c.configure(ctx, "lines", config)
}

// configure makes a connector. A worker that does not take it yet is asked again.
func (c *connect) configure(ctx context.Context, name string, config map[string]string) error {
	body, err := json.Marshal(config)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patient)
	defer cancel()
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for {
		err := put(ctx, fmt.Sprintf("http://127.0.0.1:%d/connectors/%s/config", c.port, name), body)
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("the worker does not take the connector: %w", err)
		}
	}
}

func put(ctx context.Context, url string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 == 2 {
		return nil
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, 10<<10))
	if err != nil {
		return err
	}
	return fmt.Errorf("%s: %s", resp.Status, text)
}

func (*connect) judge(lines []string, output []*kgo.Record) verdict { return judgeLines(lines, output) }
