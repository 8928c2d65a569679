package dump

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lockstep/broker/internal/node/olddata"
	"lockstep/broker/internal/shardlog"
)

// items runs a dump and decodes its JSON; of items that the tests do not look at there is nil.
func items(t *testing.T, dir string, o Options) (all []item, err error) {
	t.Helper()
	o.JSON = true
	var out bytes.Buffer
	err = Run(t.Context(), dir, o, &out)
	for line := range strings.Lines(out.String()) {
		var object struct{ Type string }
		if err := json.Unmarshal([]byte(line), &object); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		switch object.Type {
		case "batch":
			all = append(all, decoded[batchItem](t, line))
		case "record":
			all = append(all, recordItem{})
		case "partition":
			all = append(all, decoded[partitionItem](t, line))
		case "transaction":
			all = append(all, decoded[transactionItem](t, line))
		case "group":
			all = append(all, decoded[groupItem](t, line))
		case "fault":
			all = append(all, decoded[faultItem](t, line))
		}
	}
	return all, err
}

func decoded[T item](t *testing.T, line string) (i T) {
	t.Helper()
	if err := json.Unmarshal([]byte(line), &i); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return i
}

// TestReleased compares what lies in the directory with what clients had learnt from the broker.
func TestReleased(t *testing.T) {
	for _, version := range []string{"7c5aedd", "2451e7d", "aa30b56", "aa30b56-open"} {
		t.Run(version, func(t *testing.T) { showsReleased(t, version) })
	}
}

func showsReleased(t *testing.T, version string) {
	dir, facts := olddata.Unpack(t, "../node/testdata", version)
	before := snapshotOf(t, dir)
	all, err := items(t, dir, Options{Records: true})
	if err != nil {
		t.Fatal(err)
	}
	codecs := map[string]int{"none": 0, "gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}
	records := 0
	var found []string
	for _, i := range all {
		switch i := i.(type) {
		case batchItem:
			if i.Unread == "" {
				found = append(found, fmt.Sprintf("%s-%d: %d-%d epoch %d producer %d/%d from %d codec %d: %s", i.Topic, i.Partition,
					i.Offset, i.LastOffset, i.Epoch, i.ProducerID, i.ProducerEpoch, i.Sequence, codecs[i.Codec], i.CRC))
			}
			records += int(i.Records)
		case recordItem:
			records--
		case partitionItem:
			found = append(found, fmt.Sprintf("%s-%d: offsets from %d to %d", i.Topic, i.Partition, i.LogStart, i.HighWatermark))
		case groupItem:
			for _, c := range i.Offsets {
				found = append(found, fmt.Sprintf("group %s: %s-%d at offset %d of epoch %d, %q", i.Group, c.Topic, c.Partition, c.Offset, c.Epoch, c.Metadata))
			}
		case transactionItem:
			found = append(found, fmt.Sprintf("transactional id %q: %s, producer %d/%d", i.TransactionalID, i.State, i.Producer, i.Epoch))
		case faultItem:
			t.Errorf("%+v", i)
		}
	}
	if records != 0 {
		t.Errorf("%d records of the batches are not shown", records)
	}
	// Clients learnt more: epochs' ends, configurations, states of groups, rights, and the newest record of each key.
	known := slices.DeleteFunc(facts, func(f string) bool {
		return strings.HasPrefix(f, "newest of ") ||
			!strings.Contains(f, " codec ") && !strings.Contains(f, ": offsets from ") && !strings.Contains(f, " at offset ") && !strings.HasPrefix(f, "transactional id ")
	})
	slices.Sort(found)
	if !slices.Equal(found, known) || len(known) < 60 {
		t.Errorf("found %d facts:\n%s\nof %d:\n%s", len(found), strings.Join(found, "\n"), len(known), strings.Join(known, "\n"))
	}
	if after := snapshotOf(t, dir); !maps.Equal(before, after) {
		t.Error("the directory has changed")
	}
}

// snapshotOf is all that a dump must not change, by path.
func snapshotOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		all[path] = fmt.Sprint(info.Mode(), info.ModTime())
		if d.IsDir() {
			return nil
		}
		data, err := os.ReadFile(path)
		all[path] += string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// TestDamage breaks one thing each, and expects it to be named and all else to be shown.
func TestDamage(t *testing.T) {
	overwrite := func(at int64) func(string) error {
		return func(path string) error {
			f, err := os.OpenFile(path, os.O_RDWR, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteAt([]byte("damage"), at)
			return errors.Join(err, f.Close())
		}
	}
	const sealed, open = "shards/1/0000000004-00000000000000000097.seg", "shards/1/0000000007-00000000000000000177.seg"
	for _, test := range []struct {
		what, file string
		harm       func(path string) error
		want       string // "" for none
		partitions int
	}{
		{"an entry", sealed, overwrite(5000), "cannot be read: checksum of the entry does not match", 14},
		{"a segment's header", sealed, overwrite(20), "checksum of the segment's header does not match", 14},
		{"no segment in the middle", sealed, os.Remove, "the segment ends after entry 96, and the next segment begins with entry 130", 14},
		{"no oldest segment", "shards/1/0000000001-00000000000000000025.seg", os.Remove, "are missing: segments are gone", 14},
		{"the newest segment's beginning", open, overwrite(200), "after entry 176", 14},
		{"no newest segment", open, os.Remove, "after entry 176, but entry 190 was durable", 14},
		{"a snapshot", "shards/1/snapshots/00000000000000000188-00000000000000000005-0000000007.snap", overwrite(700), "checksum of the state does not match", 14},
		{"the vote", "shards/1/stable", func(path string) error { return os.WriteFile(path, make([]byte, 8192), 0) }, "neither of its two records is intact", 14},
		{"whose data it is", "node.json", overwrite(0), "is damaged, so that it is not known whose data this is", 14},
		{"no node.json", "node.json", os.Remove, "read whose data directory", 14},
		{"a shard", "shards/1", os.RemoveAll, "there are 1 shards, and should be 2", 7},
		{"the index, which is made again", "shards/1/0000000004-00000000000000000097.index", overwrite(0), "", 14},
	} {
		t.Run(test.what, func(t *testing.T) {
			dir, _ := olddata.Unpack(t, "../node/testdata", "7c5aedd")
			if err := test.harm(filepath.Join(dir, test.file)); err != nil {
				t.Fatal(err)
			}
			all, err := items(t, dir, Options{Batches: true})
			if errors.Is(err, ErrDamaged) != (test.want != "") {
				t.Errorf("the error is %v", err)
			}
			var faults []string
			partitions := 0
			for _, i := range all {
				switch i := i.(type) {
				case faultItem:
					faults = append(faults, fmt.Sprintf("%s at %d: %s", i.File, i.Byte, i.Problem))
				case partitionItem:
					partitions++
				}
			}
			if got := strings.Join(faults, "\n"); !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
				t.Errorf("faults:\n%s", got)
			}
			if partitions != test.partitions {
				t.Errorf("%d partitions", partitions)
			}
		})
	}
}

// TestTornTail cuts the newest write short, as a power failure does. That is no damage.
func TestTornTail(t *testing.T) {
	dir, _ := olddata.Unpack(t, "../node/testdata", "7c5aedd")
	path := filepath.Join(dir, "shards/1/0000000007-00000000000000000177.seg")
	if err := errors.Join(os.Truncate(path, 39000), os.Remove(filepath.Join(dir, "shards/1/commit"))); err != nil {
		t.Fatal(err)
	}
	all, err := items(t, dir, Options{})
	if err != nil {
		t.Error(err)
	}
	if !slices.ContainsFunc(all, func(i item) bool { f, is := i.(faultItem); return is && f.Severity == "note" && f.File == path }) {
		t.Error("nothing is said of the interrupted write")
	}
}

// TestNewerVersion: nobody may be told to move away what only a newer version can read.
func TestNewerVersion(t *testing.T) {
	dir, _ := olddata.Unpack(t, "../node/testdata", "7c5aedd")
	if err := os.WriteFile(filepath.Join(dir, "node.json"), []byte(`{"node_id":1,"shards":2,"tiers":2}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := items(t, dir, Options{}); !errors.Is(err, shardlog.ErrUnreadable) || errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
}

func TestUsersText(t *testing.T) {
	for _, test := range []struct{ text, shown, json string }{
		{"plain", `"plain"`, `"plain"`},
		{"", `""`, `""`},
		{"ünï 世界 😀", `"ünï 世界 😀"`, `"ünï 世界 😀"`},
		{`a "b" <c>`, `"a \"b\" <c>"`, `"a \"b\" <c>"`},
		{"\x1b[2J\n\u009b2J\x7f\u202e", `"\x1b[2J\n\u009b2J\x7f\u202e"`, `"\u001b[2J\n\u009b2J\u007f\u202e"`},
		{"\xff\x00", `"\xff\x00"`, `{"base64":"/wA="}`},
	} {
		var out bytes.Buffer
		for _, asJSON := range []bool{false, true} {
			d := &dumper{Options: Options{JSON: asJSON}, out: newWriter(&out)}
			d.write(recordItem{Topic: "t", Value: userText(test.text)})
			d.out.Flush()
		}
		want := "      0 1970-01-01T00:00:00.000Z null = " + test.shown + "\n" +
			`{"type":"record","topic":"t","partition":0,"offset":0,"timestamp":0,"key":null,"value":` + test.json + "}\n"
		if out.String() != want {
			t.Errorf("got  %s\nwant %s", out.String(), want)
		}
	}
}

func TestNoDataDirectory(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ dir, want string }{
		{dir, "holds no data of Lockstep: name the directory"},
		{file, "is a file: name a node's data directory"},
		{filepath.Join(dir, "none"), "no such file or directory"},
	} {
		var out bytes.Buffer
		if err := Run(t.Context(), test.dir, Options{}, &out); err == nil || !strings.Contains(err.Error(), test.want) || out.Len() > 0 {
			t.Errorf("%s: %v, %s", test.dir, err, out.String())
		}
	}
}

func TestInterrupted(t *testing.T) {
	dir, _ := olddata.Unpack(t, "../node/testdata", "7c5aedd")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Run(ctx, dir, Options{}, io.Discard); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
