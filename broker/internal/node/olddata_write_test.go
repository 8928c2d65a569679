package node

import (
	"archive/tar"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// writer has a broker of another version write test data.
type writer struct {
	asker
	binary, dir, addr, http string
	secured                 string // where clients log in
	process                 *exec.Cmd
}

// TestWriteOldData writes testdata/<version>.tar.zst and <version>-open.tar.zst again, with the broker that OLD_BROKER names, which
// knows level 3:
//
//	OLD_BROKER=/tmp/old-broker go test ./broker/internal/node -run TestWriteOldData
func TestWriteOldData(t *testing.T) {
	binary := os.Getenv("OLD_BROKER")
	if binary == "" {
		t.Skip("OLD_BROKER names no broker that is to write test data")
	}
	w := newWriter(t, binary)
	w.start()
	w.topics()
	w.giveRights()
	plain, producer := w.client(), w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.produceLarge(producer, "gone", 0)
	w.codecs()
	w.fill(producer, 0)
	w.restart()
	w.trim()
	w.fill(producer, 1)
	w.groups()
	w.restart()
	w.deleteTopics(plain)
	w.fill(producer, 2)
	w.transactions(6)
	w.restart()
	w.pass(producer)
	w.fill(producer, 3)
	w.pack("")

	newWriter(t, binary).writeOpen()
}

func newWriter(t *testing.T, binary string) *writer {
	t.Helper()
	w := &writer{binary: binary, dir: t.TempDir(), addr: freeAddr(t), secured: freeAddr(t), http: freeAddr(t)}
	w.asker = askerOf(t, w.addr)
	return w
}

// pack writes the broker's data to testdata, with what clients know of it, as soon as compaction has nothing more to do. The broker
// is killed.
func (w *writer) pack(suffix string) {
	w.t.Helper()
	version, err := exec.CommandContext(w.t.Context(), w.binary, "--version").Output()
	if err != nil {
		w.t.Fatal(err)
	}
	var known []string
	for before := w.facts(); !slices.Equal(known, before); {
		time.Sleep(time.Second) // ten looks at what is to be compacted
		known, before = before, w.facts()
	}
	w.kill()
	if err := os.WriteFile(filepath.Join(w.dir, "facts.txt"), []byte(strings.Join(known, "\n")+"\n"), 0o600); err != nil {
		w.t.Fatal(err)
	}
	pack(w.t, w.dir, filepath.Join("testdata", strings.TrimSpace(string(version))+suffix+".tar.zst"))
}

func (w *writer) start() {
	w.t.Helper()
	first := filepath.Join(w.t.TempDir(), "first-user")
	if err := os.WriteFile(first, []byte(oldAdmin+":"+oldAdminPassword), 0o600); err != nil {
		w.t.Fatal(err)
	}
	w.process = exec.Command(w.binary, "--data-dir", filepath.Join(w.dir, "data"), "--listeners", "PLAINTEXT://"+w.addr+",SASL_PLAINTEXT://"+w.secured,
		"--authorizer=log", "--super-users=User:ANONYMOUS;User:"+oldAdmin, "--first-user-file", first, "--local-listeners=", "--http-addr", w.http, "--raft-addr", freeAddr(w.t), "--shards=2", "--segment-bytes=65536", "--retention-check=100ms", "--fsync=os", "--log=warn")
	w.process.Stderr = os.Stderr
	if err := w.process.Start(); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(w.kill)
	w.awaitReady(w.http)
}

// kill ends the broker as kill -9 does, so that its files are as a crash leaves them.
func (w *writer) kill() {
	if w.process.ProcessState == nil {
		_ = w.process.Process.Kill() // it may be gone
		_ = w.process.Wait()         // the error is that it was killed
	}
}

func (w *writer) restart() {
	w.t.Helper()
	w.kill()
	w.start()
}

func (w *writer) client(opts ...kgo.Opt) *kgo.Client {
	w.t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(w.addr), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ClientID("writer")}, opts...)...)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(cl.Close)
	return cl
}

func (w *writer) create(name string, partitions int32, configs ...string) {
	w.t.Helper()
	req, topic := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, 1
	for i := 0; i < len(configs); i += 2 {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = configs[i], &configs[i+1]
		topic.Configs = append(topic.Configs, c)
	}
	req.Topics = append(req.Topics, topic)
	w.good("create "+name, ask[*kmsg.CreateTopicsResponse](w.asker, req).Topics[0].ErrorCode)
}

func (w *writer) topics() {
	w.t.Helper()
	const century = "3153600000000"
	w.create("codecs", 5)
	w.create("large", 2, "retention.ms", century, "max.message.bytes", "2000000")
	w.create("trimmed", 1, "retention.bytes", "1000000000")
	w.create("compacted", 1, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01", "segment.ms", "100")
	w.create("balances", 2, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01", "segment.ms", "100")
	w.create("exact", 2)
	w.create("careful", 1, "lockstep.read.consistency", "linearizable")
	w.create("gone", 2)
	w.create("again", 2)
	w.create("empty", 1)
	req, topic := kmsg.NewPtrCreatePartitionsRequest(), kmsg.NewCreatePartitionsRequestTopic()
	topic.Topic, topic.Count = "empty", 3
	req.Topics = append(req.Topics, topic)
	w.good("more partitions", ask[*kmsg.CreatePartitionsResponse](w.asker, req).Topics[0].ErrorCode)
}

func (w *writer) produce(cl *kgo.Client, records ...*kgo.Record) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		w.t.Fatal(err)
	}
}

// some are n records of a partition, with all that a record can have.
func some(topic string, partition int32, n int, text string) (all []*kgo.Record) {
	for i := range n {
		r := &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Appendf(nil, "key %d", i%7), Value: fmt.Appendf(nil, "%s %d", text, i)}
		switch i % 5 {
		case 1:
			r.Headers = []kgo.RecordHeader{{Key: "header", Value: []byte("value")}, {Key: "empty"}}
		case 2:
			r.Key = nil
		case 3:
			r.Value = nil
		}
		all = append(all, r)
	}
	return all
}

// codecs writes with each codec into a partition of its own.
func (w *writer) codecs() {
	w.t.Helper()
	for p, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		cl := w.client(kgo.ProducerBatchCompression(codec), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for round := range 3 {
			w.produce(cl, some("codecs", int32(p), 50, fmt.Sprintf("round %d of codec %d", round, p))...)
		}
	}
}

// fill writes so much that segments are sealed and snapshots taken, always as the same producer,
// and something into each of the small topics.
func (w *writer) fill(producer *kgo.Client, round int) {
	w.t.Helper()
	w.produceLarge(producer, "large", round)
	for _, topic := range []string{"trimmed", "compacted", "careful"} {
		records := some(topic, 0, 20, fmt.Sprintf("round %d", round))
		if topic == "compacted" {
			records = slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Key == nil }) // they would be refused
		}
		w.produce(producer, records...)
	}
	plain := w.client(kgo.DisableIdempotentWrite(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.produce(plain, some("careful", 0, 3, fmt.Sprintf("round %d without a producer id", round))...)
}

// produceLarge writes more than a segment into each of a topic's two partitions.
func (w *writer) produceLarge(producer *kgo.Client, topic string, round int) {
	w.t.Helper()
	for i := range 30 {
		for p := range int32(2) {
			text := fmt.Sprintf("round %d, batch %d of partition %d ", round, i, p)
			w.produce(producer, &kgo.Record{Topic: topic, Partition: p, Value: []byte(strings.Repeat(text, 3000/len(text)))})
		}
	}
}

// trim deletes the oldest records of a topic, up to the middle of a batch.
func (w *writer) trim() {
	w.t.Helper()
	w.deleteRecords("trimmed", 0, 7)
}

func (w *writer) deleteRecords(name string, partition int32, before int64) {
	w.t.Helper()
	req, topic, p := kmsg.NewPtrDeleteRecordsRequest(), kmsg.NewDeleteRecordsRequestTopic(), kmsg.NewDeleteRecordsRequestTopicPartition()
	p.Partition, p.Offset = partition, before
	topic.Topic, topic.Partitions = name, append(topic.Partitions, p)
	req.Topics = append(req.Topics, topic)
	w.good("delete records", ask[*kmsg.DeleteRecordsResponse](w.asker, req).Topics[0].Partitions[0].ErrorCode)
}

// pass writes much that is deleted at once, and waits until the broker has written the old records again that would
// keep its files. Version 7c5aedd does not do that.
func (w *writer) pass(producer *kgo.Client) {
	w.t.Helper()
	w.create("passing", 2)
	for i := range 60 {
		for p := range int32(2) {
			var records []*kgo.Record
			for range 10 {
				records = append(records, &kgo.Record{Topic: "passing", Partition: p, Value: []byte(strings.Repeat(fmt.Sprintf("%d of %d ", i, p), 400))})
			}
			w.produce(producer, records...)
		}
	}
	before := w.segments()
	for p := range int32(2) {
		w.deleteRecords("passing", p, 595)
	}
	for deadline := time.Now().Add(10 * time.Second); slices.ContainsFunc(w.segments(), func(s string) bool { return slices.Contains(before[:len(before)/4], s) }); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			w.t.Log("old records are not written again")
			return
		}
	}
}

// segments returns the files of both shards' logs, oldest first.
func (w *writer) segments() (names []string) {
	w.t.Helper()
	paths, err := filepath.Glob(filepath.Join(w.dir, "data/shards/*/*.seg"))
	if err != nil {
		w.t.Fatal(err)
	}
	for _, path := range paths {
		names = append(names, filepath.Base(path)+filepath.Base(filepath.Dir(path)))
	}
	slices.Sort(names)
	return names
}

// groups leaves one group whose members have left, one with a static member, and one that has only
// ever committed.
func (w *writer) groups() {
	w.t.Helper()
	for _, group := range []string{"left", "static"} {
		opts := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics("codecs", "large"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit()}
		if group == "static" {
			opts = append(opts, kgo.InstanceID("instance"), kgo.SessionTimeout(30*time.Minute))
		}
		cl := w.client(opts...)
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
		for read := 0; read < 800; {
			fetches := cl.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				w.t.Fatal(err)
			}
			read += fetches.NumRecords()
		}
		if err := cl.CommitUncommittedOffsets(ctx); err != nil {
			w.t.Fatal(err)
		}
		cancel()
		cl.Close() // static members do not leave by that
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation = "simple", -1
	for _, name := range []string{"careful", "gone"} {
		topic, p := kmsg.NewOffsetCommitRequestTopic(), kmsg.NewOffsetCommitRequestTopicPartition()
		p.Offset, p.LeaderEpoch, p.Metadata = 5, 1, kmsg.StringPtr("of "+name)
		topic.Topic, topic.TopicID, topic.Partitions = name, w.topicID(name), append(topic.Partitions, p)
		req.Topics = append(req.Topics, topic)
	}
	for _, topic := range ask[*kmsg.OffsetCommitResponse](w.asker, req).Topics {
		w.good("commit", topic.Partitions[0].ErrorCode)
	}
}

// deleteTopics deletes two topics that have records, and makes one of them again.
func (w *writer) deleteTopics(cl *kgo.Client) {
	w.t.Helper()
	for _, name := range []string{"gone", "again"} {
		w.produce(cl, some(name, 0, 40, "deleted")...)
		req, topic := kmsg.NewPtrDeleteTopicsRequest(), kmsg.NewDeleteTopicsRequestTopic()
		topic.Topic = &name
		req.TopicNames, req.Topics = []string{name}, append(req.Topics, topic)
		w.good("delete "+name, ask[*kmsg.DeleteTopicsResponse](w.asker, req).Topics[0].ErrorCode)
	}
	w.create("again", 1)
	w.produce(w.client(), some("again", 0, 10, "made again")...)
}

// pack writes all that a directory holds as a tar file, compressed.
func pack(t testing.TB, dir, to string) {
	t.Helper()
	f, err := os.Create(to)
	if err != nil {
		t.Fatal(err)
	}
	z, err := zstd.NewWriter(f, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(8<<20))
	if err != nil {
		t.Fatal(err)
	}
	out := tar.NewWriter(z)
	if err := out.AddFS(os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	for _, closer := range []func() error{out.Close, z.Close, f.Close} {
		if err := closer(); err != nil {
			t.Fatal(err)
		}
	}
	info, err := fs.Stat(os.DirFS("."), to)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s: %d bytes", to, info.Size())
}
