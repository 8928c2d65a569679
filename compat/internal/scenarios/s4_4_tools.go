package scenarios

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/records"
	"lockstep/compat/internal/scenario"
)

// 4.4: Apache Kafka's tools for operators. MirrorMaker 2 copies a topic, its settings and a group's offsets; both of its
// clusters are the one under test. kafka-reassign-partitions then finds that nothing is to be moved, and resets throttles
// that were never set.
//
// Must be seen:
//   - every record of the copy is the original's
//   - the copy has the settings that the topic has of its own
//   - the group has an offset in the copy, at or before the one that it has in the original
//   - the tool ends with status 0
func kafkaTools() *scenario.Scenario {
	return &scenario.Scenario{ID: "4.4", Title: "MirrorMaker 2 copies records, settings and offsets; kafka-reassign-partitions --verify", Limit: 3 * time.Minute,
		With: func(k clients.Kind) bool { return k.Name == "java-console" },
		Run:  runTools}
}

// mirrored are settings that MirrorMaker 2 copies, one of which no broker here would have had otherwise.
var mirrored = map[string]string{"cleanup.policy": "compact", "retention.ms": "123456789", "compression.type": "lz4", "min.cleanable.dirty.ratio": "0.25"}

func runTools(ctx context.Context, c *scenario.Cell) error {
	t, err := c.TopicWith(ctx, mirrored, 1, nil)
	if err != nil {
		return err
	}
	client, err := c.StartUnderTest(ctx)
	if err != nil {
		return err
	}
	o := clients.ProducerOptions{Bootstrap: c.Cluster.Bootstrap(), Topic: t.Name, Codec: "none", Idempotent: idempotent(client)}
	if err := write(ctx, client, "writer-none", o, t, 0, records.Plain(c.Seed, recordsPerCell, time.Now().UnixMilli())); err != nil {
		return err
	}
	group := t.Name + "-group"
	from := clients.ConsumerOptions{Bootstrap: c.Cluster.Bootstrap(), Topic: t.Name, Group: group}
	if err := client.OpenConsumer(ctx, "reader", from); err != nil {
		return err
	}
	end, err := c.ReadToEnd(ctx, t, 0, "reader")
	if err != nil {
		return err
	}
	if err := client.Close(ctx); err != nil { // the group is empty then, and its offsets are committed
		return err
	}
	if err := mirror(ctx, c, t, group, end); err != nil {
		return err
	}
	return verifyReassignment(ctx, c, t)
}

// mirror runs MirrorMaker 2 until the copy has everything.
func mirror(ctx context.Context, c *scenario.Cell, t scenario.Topic, group string, end int64) error {
	properties, err := c.WriteFile("mirror.properties", mirrorProperties(c.Cluster.Bootstrap(), t.Name, group))
	if err != nil {
		return err
	}
	ended, stop, err := startTool(c, "mirror", "org.apache.kafka.connect.mirror.MirrorMaker", properties)
	if err != nil {
		return err
	}
	defer stop()
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for {
		missing := compareCopy(ctx, c, t, "source."+t.Name, group, end)
		if missing == nil {
			return nil
		}
		select {
		case <-tick.C:
		case err := <-ended:
			return fmt.Errorf("MirrorMaker 2 ended by itself: %v; of the copy: %w", err, missing)
		case <-ctx.Done():
			return fmt.Errorf("MirrorMaker 2 did not copy everything: %w", missing)
		}
	}
}

// mirrorProperties has MirrorMaker 2 look every second for what it looks for every minute, or ten, by itself.
func mirrorProperties(bootstrap []string, topic, group string) []byte {
	var b bytes.Buffer
	line := func(name, value string) { fmt.Fprintf(&b, "%s = %s\n", name, value) }
	line("clusters", "source, target")
	for _, alias := range []string{"source", "target"} {
		line(alias+".bootstrap.servers", strings.Join(bootstrap, ","))
	}
	line("source->target.enabled", "true")
	line("source->target.topics", topic)
	line("source->target.groups", group)
	line("source->target.sync.group.offsets.enabled", "true")
	line("source->target.emit.heartbeats.enabled", "false")
	line("target->source.emit.heartbeats.enabled", "false")
	line("plugin.discovery", "service_load") // else it looks through all jars first
	line("offset.storage.partitions", "1")
	line("status.storage.partitions", "1")
	line("offset.lag.max", "0")
	line("offset.flush.interval.ms", "1000")
	for _, name := range []string{"emit.checkpoints", "sync.group.offsets", "sync.topic.configs", "refresh.topics", "refresh.groups"} {
		line(name+".interval.seconds", "1")
	}
	return b.Bytes()
}

// compareCopy says what a copy lacks.
func compareCopy(ctx context.Context, c *scenario.Cell, t scenario.Topic, copied, group string, end int64) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	conn, err := raw.Dial(ctx, c.Cluster.Direct(t.Leader))
	if err != nil {
		return err
	}
	defer conn.Close()
	want, err := conn.Configs(ctx, t.Name)
	if err != nil {
		return err
	}
	if got, err := conn.Configs(ctx, copied); err != nil || !maps.Equal(got, want) {
		return fmt.Errorf("settings are %v, not %v: %w", got, want, err)
	}
	if err := sameRecords(ctx, c, conn, t, copied, end); err != nil {
		return err
	}
	node, err := c.Coordinator(ctx, group)
	if err != nil {
		return err
	}
	coordinator, err := raw.Dial(ctx, c.Cluster.Direct(node))
	if err != nil {
		return err
	}
	defer coordinator.Close()
	offsets, err := coordinator.GroupOffsets(ctx, group, copied, 1)
	if at := offsets[t.Partition]; err == nil && (at < 1 || at > end) {
		err = fmt.Errorf("group %s is at offset %d of the copy, and has read %d records", group, at, end)
	}
	return err
}

func sameRecords(ctx context.Context, c *scenario.Cell, conn *raw.Conn, t scenario.Topic, copied string, end int64) error {
	want, err := raw.FetchRange(ctx, c.Cluster.Direct(t.Leader), t.Name, t.Partition, 0, end)
	if err != nil {
		return err
	}
	at, err := conn.Leader(ctx, copied, t.Partition)
	if err != nil {
		return err
	}
	leader := c.Cluster.Direct(at.ID)
	toLeader, err := raw.Dial(ctx, leader)
	if err != nil {
		return err
	}
	defer toLeader.Close()
	if has, err := toLeader.EndOffset(ctx, copied, t.Partition); err != nil || has != end {
		return fmt.Errorf("it has %d of %d records: %w", has, end, err)
	}
	got, err := raw.FetchRange(ctx, leader, copied, t.Partition, 0, end)
	if err != nil {
		return err
	}
	for i, r := range want.Records {
		if i >= len(got.Records) || !reflect.DeepEqual(got.Records[i], r) {
			return fmt.Errorf("record %d differs from the original", i)
		}
	}
	return nil
}

// verifyReassignment asks whether the partition has come to where it is.
func verifyReassignment(ctx context.Context, c *scenario.Cell, t scenario.Topic) error {
	conn, err := raw.Dial(ctx, c.Cluster.Direct(t.Leader))
	if err != nil {
		return err
	}
	defer conn.Close()
	now, err := conn.Leader(ctx, t.Name, t.Partition)
	if err != nil {
		return err
	}
	type move struct {
		Topic     string `json:"topic"`
		Partition int32  `json:"partition"`
		Replicas  []int  `json:"replicas"`
	}
	plan, err := json.Marshal(map[string]any{"version": 1, "partitions": []move{{t.Name, t.Partition, now.Replicas}}})
	if err != nil {
		return err
	}
	file, err := c.WriteFile("reassignment.json", plan)
	if err != nil {
		return err
	}
	_, err = runTool(ctx, c, "reassign", "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
		"--bootstrap-server", strings.Join(c.Cluster.Bootstrap(), ","), "--reassignment-json-file", file, "--verify")
	return err
}
