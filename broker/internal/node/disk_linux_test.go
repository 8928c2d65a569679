package node

import (
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/vfs"
)

// smallDisk returns a directory on a disk of its own, of 48 MiB at most. Only root can mount one.
// LOCKSTEP_TEST_DISK names a directory on one that is there already.
func smallDisk(t *testing.T) string {
	t.Helper()
	if dir := os.Getenv("LOCKSTEP_TEST_DISK"); dir != "" {
		dir, err := os.MkdirTemp(dir, "node")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { os.RemoveAll(dir) })
		return dir
	}
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=48m"); err != nil {
		t.Skip("a disk of its own cannot be mounted: ", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// fillDisk writes a file that leaves no room.
func fillDisk(t *testing.T, dir string) (name string) {
	t.Helper()
	name = filepath.Join(dir, "of others")
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	junk := make([]byte, 4<<10)
	for err == nil {
		_, err = f.Write(junk)
	}
	if !vfs.NoRoom(err) {
		t.Fatal(err)
	}
	return name
}

// TestFullDisk fills a real disk with records, and then with another program's. The node lives,
// deletes a topic, and takes records again, without being told.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	dir := smallDisk(t)
	cfg := alone(t, filepath.Join(dir, "data"))
	cfg.Shards, cfg.SegmentBytes = 2, 2<<20
	c := &three{t: t, logs: silent, cfgs: [3]*config.Config{cfg}}
	defer func() { c.stop(0) }()
	c.start(0)
	plain := kgo.ProducerBatchCompression(kgo.NoCompression())
	hasty, patient := c.client(plain, kgo.RecordRetries(0), kgo.DisableIdempotentWrite()), c.client(plain)
	value := make([]byte, 100<<10)
	rand.NewChaCha8([32]byte{}).Read(value)
	fill := func(topic string) (records int64) {
		t.Helper()
		total, _ := vfs.Room(dir)
		for records < total/int64(len(value)) {
			err := hasty.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr()
			if errors.Is(err, kerr.KafkaStorageError) {
				return records
			}
			if err != nil {
				t.Fatal(err)
			}
			records++
		}
		t.Fatalf("%d records were taken by a disk of %d bytes", records, total)
		return 0
	}
	told := func(path string) string {
		resp, err := http.Get("http://" + cfg.HTTPListen + path)
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}
	ready := func() string { return told("/health/ready") }
	remove := func(topic string) {
		t.Helper()
		deletion := kmsg.NewPtrDeleteTopicsRequest()
		deletion.TopicNames, deletion.Topics, deletion.TimeoutMillis = []string{topic}, []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}, 10_000
		if resp, err := deletion.RequestWith(t.Context(), hasty); err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Fatalf("delete %s: %+v, %v", topic, resp, err)
		}
	}
	resume := func(deleted string) {
		t.Helper()
		stored := make(chan error, 1)
		go func() {
			stored <- patient.ProduceSync(t.Context(), &kgo.Record{Topic: "after-" + deleted, Value: value}).FirstErr()
		}()
		start := time.Now()
		remove(deleted)
		c.until("records are taken again", func() bool { return !c.nodes[0].reserve.Short() })
		select {
		case err := <-stored:
			if err != nil {
				t.Fatal(err)
			}
		case <-time.After(20 * time.Second):
			t.Fatal("a producer that waited is not answered")
		}
		t.Logf("records are taken again %v after the deletion", time.Since(start).Round(time.Millisecond))
	}

	n := fill("first")
	total, usable := vfs.Room(dir)
	t.Logf("%d records of %d bytes on %d bytes; %d are left", n, len(value), total, usable)
	if usable < cfg.LeftFree() || !strings.HasPrefix(ready(), "ok\nthe disk is short") {
		t.Errorf("%d bytes are left, %d should be; /health/ready: %q", usable, cfg.LeftFree(), ready())
	}
	if page := told("/cluster"); !strings.Contains(page, "the node refuses records") {
		t.Errorf("/cluster does not tell of the full disk: %s", page)
	}
	reader := c.client(kgo.ConsumeTopics("first"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if records := reader.PollRecords(t.Context(), 1).Records(); len(records) != 1 || records[0].Offset != 0 {
		t.Errorf("a full disk is read: %v", records)
	}
	resume("first")
	if ready() != "ok\n" {
		t.Errorf("/health/ready: %q", ready())
	}

	fill("second")
	c.stop(0)
	others := fillDisk(t, dir)
	c.start(0)
	if _, err := os.Stat(filepath.Join(cfg.DataDir, "reserve")); err == nil {
		t.Error("the reserve is not given up")
	}
	c.until("a node on a full disk starts", func() bool { return c.nodes[0].notReady() == "" })
	resume("second")
	if err := os.Remove(others); err != nil {
		t.Fatal(err)
	}
	c.until("the reserve is made again", func() bool {
		_, err := os.Stat(filepath.Join(cfg.DataDir, "reserve"))
		return err == nil
	})
}
