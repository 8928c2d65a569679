package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/node/olddata"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/shardlog"
)

// rot has the disk of a running node damage the record with a text.
func (c *three) rot(i int, text string) {
	c.t.Helper()
	files, err := filepath.Glob(filepath.Join(c.cfgs[i].DataDir, shardsDir, "*", "*.seg"))
	if err != nil {
		c.t.Fatal(err)
	}
	for _, path := range files {
		data, err := os.ReadFile(path)
		if err != nil {
			c.t.Fatal(err)
		}
		at := bytes.Index(data, []byte(text))
		if at < 0 {
			continue
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteAt([]byte{'#'}, int64(at))
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			c.t.Fatal(err)
		}
		return
	}
	c.t.Fatalf("no file of node %d has %q", i+1, text)
}

// TestDamageIsFound: a consumer that reads from a node stands still before a batch that the disk
// has damaged. It goes on when that node looks for damage, though it would take years to come by.
// It begins with what is read time after time. Another node is of a version that cannot help.
func TestDamageIsFound(t *testing.T) {
	const records, damaged, reader, older = 400, 60, 1, 2
	c := startThree(t, func(cfg *config.Config) {
		cfg.Shards, cfg.SegmentBytes, cfg.DamageCheck = 1, 64<<10, 0
	})
	text := func(i int) string { return fmt.Sprintf("record %d of many.", i) }
	producer := c.client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range records {
		value := append([]byte(text(i)), make([]byte, 4000)...)
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	c.until("the reader's node has everything", func() bool { return c.replica(reader).HighWatermark == records })
	c.rot(reader, text(damaged))

	consume := func() *kgo.Client {
		return c.client(kgo.SeedBrokers(c.cfgs[reader].LocalListen), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	}
	read := 0
	poll := func(cl *kgo.Client, upTo int, within time.Duration) {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		for read < upTo && ctx.Err() == nil {
			cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				if !bytes.HasPrefix(r.Value, []byte(text(read))) {
					t.Fatalf("offset %d: %q", r.Offset, r.Value[:30])
				}
				read++
			})
		}
	}
	cl := consume()
	poll(cl, damaged, 20*time.Second)
	if poll(cl, records, time.Second); read != damaged {
		t.Fatalf("the consumer has read %d records, and the next one is damaged: want %d", read, damaged)
	}

	c.nodes[older].mux.Replace(rafttransport.ServiceEntry, nil)
	c.stop(reader)
	c.cfgs[reader].DamageCheck = 1
	c.start(reader)
	if poll(cl, records, 20*time.Second); read != records {
		t.Errorf("the consumer has read %d of %d records", read, records)
	}
	if found := c.nodes[reader].shards[0].Searched(); found.Mended != 1 || found.Damaged != 0 {
		t.Errorf("%+v", found)
	}

	c.stop(reader)
	c.cfgs[reader].DamageCheck = 0
	c.start(reader)
	read = 0
	if poll(consume(), records, 20*time.Second); read != records {
		t.Errorf("after another start a consumer has read %d of %d records", read, records)
	}
}

// TestStartsDespiteDamage: a node starts though the disk has damaged the log that holds the cluster's metadata, where recovery reads it. A
// consumer that knows only this node gets everything.
func TestStartsDespiteDamage(t *testing.T) {
	const records, damaged, reader = 100, 20, 1
	c := startThree(t, func(cfg *config.Config) { cfg.Shards, cfg.SegmentBytes = 1, 64<<10 })
	producer := c.client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	text := func(i int) string { return fmt.Sprintf("record %d of many.", i) }
	for i := range records {
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Value: append([]byte(text(i)), make([]byte, 4000)...)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	c.until("the reader's node has everything", func() bool { return c.replica(reader).HighWatermark == records })
	c.stop(reader)
	c.rot(reader, text(damaged))
	dir := filepath.Join(c.cfgs[reader].DataDir, shardsDir, "0")
	indexes, err := filepath.Glob(filepath.Join(dir, "*.index"))
	for _, path := range append(indexes, filepath.Join(dir, "snapshots")) { // so that all of the log is read
		err = errors.Join(err, os.RemoveAll(path))
	}
	if err != nil || len(indexes) == 0 {
		t.Fatalf("%d indexes, %v", len(indexes), err)
	}
	c.start(reader)
	c.until("the damaged node is ready", func() bool { return c.nodes[reader].notReady() == "" })
	if found := c.nodes[reader].shards[0].Searched(); found.Mended != 1 || found.Damaged != 0 {
		t.Errorf("%+v", found)
	}
	cl := c.client(kgo.SeedBrokers(c.cfgs[reader].LocalListen), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for read := 0; read < records && t.Context().Err() == nil; {
		cl.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) {
			if !bytes.HasPrefix(r.Value, []byte(text(read))) {
				t.Fatalf("offset %d: %q", r.Offset, r.Value[:30])
			}
			read++
		})
	}
}

// TestOldDataIsWhole: the search finds no fault with the files of released versions.
func TestOldDataIsWhole(t *testing.T) {
	for _, version := range []string{"7c5aedd", "2451e7d", "aa30b56"} {
		dir, _ := olddata.Unpack(t, "testdata", version)
		logs, err := filepath.Glob(filepath.Join(dir, shardsDir, "*"))
		if err != nil {
			t.Fatal(err)
		}
		sealed := 0
		for _, dir := range logs {
			l, err := shardlog.Open(shardlog.Options{Dir: dir, SegmentBytes: 64 << 10, Inline: true})
			if err != nil {
				t.Fatal(err)
			}
			for _, seg := range l.Segments() {
				if seg.Sealed {
					sealed++
				}
				for next := seg.First; next <= seg.Last; {
					if next, _, err = l.Verify(next); err != nil {
						t.Fatalf("%s: %v", version, err)
					}
				}
			}
			if err := l.Close(); err != nil {
				t.Error(err)
			}
		}
		if sealed == 0 {
			t.Errorf("%s: there is no sealed segment", version)
		}
	}
}
