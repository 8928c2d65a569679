package dump

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"unicode/utf16"

	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/node"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shardlog"
)

// Options say how much is shown, and how.
type Options struct {
	JSON    bool // one object a line
	Batches bool // one by one
	Records bool // with the batches
}

// ErrDamaged is matched by the error of Run for a directory in which something is damaged.
var ErrDamaged = errors.New("damaged")

// dumper writes what it finds in one directory.
type dumper struct {
	Options
	ctx     context.Context
	dir     string
	out     *bufio.Writer
	names   map[partition.TopicID]string // of all topics; none when shard 0 cannot be read
	topics  []*controller.Topic
	damaged int
	newer   int // places that a newer version wrote
}

// Run writes what lies in a data directory to out. All that can be read is shown when something is
// damaged; the error comes at the end.
func Run(ctx context.Context, dir string, o Options, out io.Writer) error {
	o.Batches = o.Batches || o.Records
	d := &dumper{Options: o, ctx: ctx, dir: dir, out: newWriter(out), names: map[partition.TopicID]string{}}
	id, idErr := node.ReadIdentity(dir)
	shards, err := findShards(dir)
	if err != nil {
		return err
	}
	about := nodeItem{Directory: dir, Node: id.NodeID, Nodes: id.Nodes, Shards: len(shards), Format: shardlog.Format}
	for i, n := range shards {
		s := d.open(n)
		if i == 0 {
			about.ClusterID, about.Level = s.cluster.ClusterID(), s.cluster.Level()
			d.write(about)
			if idErr != nil {
				d.fault(shardlog.FaultOf(dir, idErr))
			} else if id.Shards != len(shards) {
				d.fault(shardlog.Fault{File: dir, Problem: fmt.Sprintf("there are %d shards, and should be %d", len(shards), id.Shards)})
			}
			d.showTopics(s.cluster)
		}
		if err := d.showShard(s); err != nil {
			return errors.Join(err, d.out.Flush())
		}
	}
	if err := d.out.Flush(); err != nil {
		return err
	}
	if d.damaged > 0 {
		return fmt.Errorf("%s is %w (places named above: %d). With other nodes, let the node run, which gets from them what is damaged. Without others, restore a backup", dir, ErrDamaged, d.damaged)
	}
	if d.newer > 0 {
		return fmt.Errorf("%s cannot all be read (places named above: %d): %w", dir, d.newer, shardlog.ErrUnreadable)
	}
	return nil
}

func newWriter(to io.Writer) *bufio.Writer { return bufio.NewWriterSize(to, 64<<10) }

// findShards lists the shards that a data directory has, by number.
func findShards(dir string) ([]int, error) {
	if info, err := os.Stat(dir); err != nil {
		return nil, fmt.Errorf("read the data directory: %w", err)
	} else if !info.IsDir() {
		return nil, fmt.Errorf("%s is a file: name a node's data directory", dir)
	}
	entries, err := os.ReadDir(filepath.Dir(node.ShardDir(dir, 0)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s holds no data of Lockstep: name the directory that a node has as --data-dir", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("read the data directory: %w", err)
	}
	var all []int
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil && n >= 0 && e.IsDir() {
			all = append(all, n)
		}
	}
	slices.Sort(all)
	if len(all) == 0 {
		return nil, fmt.Errorf("%s holds no shards: the node has not run yet", dir)
	}
	return all, nil
}

func (d *dumper) showTopics(cluster *controller.Machine) {
	d.topics = cluster.Topics()
	for _, t := range d.topics {
		d.names[t.ID] = t.Name
		d.write(topicItem{Topic: t.Name, ID: t.ID.String(), Partitions: len(t.Shards), Configs: t.Configs, Deleting: t.Ending})
	}
}

func (d *dumper) fault(f shardlog.Fault) {
	severity := "damaged"
	switch {
	case f.Newer:
		severity = "newer"
		d.newer++
	case f.Harmless:
		severity = "note"
	default:
		d.damaged++
	}
	d.write(faultItem{Severity: severity, File: f.File, Byte: f.Byte, Problem: f.Problem})
}

// write writes one item. An error stays in d.out, whose Flush returns it.
func (d *dumper) write(i item) {
	if !d.JSON {
		d.out.Write(showable([]byte(i.text() + "\n")))
		return
	}
	d.out.Write(showable(fmt.Appendf(nil, `{"type":%q,%s`, i.kind(), encode(i)[1:])))
}

// showable replaces characters by which a terminal would do something with escapes that JSON has.
func showable(line []byte) []byte {
	if !bytes.ContainsFunc(line, controls) {
		return line
	}
	var out []byte
	for _, r := range string(line) {
		if !controls(r) {
			out = append(out, string(r)...)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}

func controls(r rune) bool {
	if r < 0x7f { // most are, and this is much faster
		return r < ' ' && r != '\n'
	}
	return !strconv.IsPrint(r)
}
