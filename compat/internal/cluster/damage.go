package cluster

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/client"
)

// shardsFolder has the logs of a Lockstep node, below its data directory. Beside each old file of a log, NAME.seg, lies NAME.index.
const (
	shardsFolder = "shards"
	logSuffix    = ".seg"
	indexSuffix  = ".index"
)

// Damage is what a node's disk has done to records that lie in old files of its logs.
type Damage struct {
	c       *Cluster
	node    int
	records [][]byte
}

// errNew says that records lie where the node still writes.
var errNew = errors.New("they are not in an old file of the node's logs yet")

// Damage changes the last byte of each of some stretches of records, wherever they lie in old files of a node's logs. With indexes it also
// damages what lies beside these files, so that the node reads them when it starts.
func (c *Cluster) Damage(ctx context.Context, node int, records [][]byte, indexes bool) (*Damage, error) {
	newest := map[string]string{} // by folder
	places := map[string][]int{}  // of the records' last bytes, by file
	files := make([][]string, len(records))
	err := c.files(ctx, node, func(name string, data []byte) []int {
		if !strings.HasSuffix(name, logSuffix) {
			return nil
		}
		newest[path.Dir(name)] = max(newest[path.Dir(name)], name)
		for i, r := range records {
			if at := bytes.Index(data, r); at >= 0 {
				places[name] = append(places[name], at+len(r)-1)
				files[i] = append(files[i], name)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	old := func(name string) bool { return name != newest[path.Dir(name)] }
	for i, r := range records {
		if !slices.ContainsFunc(files[i], old) {
			return nil, fmt.Errorf("damage %d bytes of records on node %d: %w", len(r), node, errNew)
		}
	}
	return &Damage{c, node, records}, c.act("damage files of", node, c.files(ctx, node, func(name string, data []byte) []int {
		if base, index := strings.CutSuffix(name, indexSuffix); index && indexes && len(places[base+logSuffix]) > 0 {
			return []int{len(data) / 2}
		}
		if !old(name) {
			return nil
		}
		return places[name]
	}))
}

// Left is how many of the damaged records no file has as they were.
func (d *Damage) Left(ctx context.Context) (int, error) {
	whole := make([]bool, len(d.records))
	err := d.c.files(ctx, d.node, func(name string, data []byte) []int {
		for i, r := range d.records {
			whole[i] = whole[i] || strings.HasSuffix(name, logSuffix) && bytes.Contains(data, r)
		}
		return nil
	})
	left := 0
	for _, w := range whole {
		if !w {
			left++
		}
	}
	return left, err
}

// InPlace reports whether a node that runs sees what Damage does to its files.
func (c *Cluster) InPlace() bool { return c.runtime == "process" }

// files shows look every file of a node's logs, and changes a bit of each byte that look names.
func (c *Cluster) files(ctx context.Context, node int, look func(name string, data []byte) (flip []int)) error {
	err := c.rt.files(ctx, c.nodePlan(node), shardsFolder, look)
	if err != nil {
		return fmt.Errorf("look at the files of node %d: %w", node, err)
	}
	return nil
}

const flipped = 0x10 // the bit that changes

func (*processes) files(_ context.Context, n NodePlan, folder string, look func(name string, data []byte) []int) error {
	return filepath.WalkDir(filepath.Join(n.DataDir, folder), func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return ignoreGone(err)
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return ignoreGone(err)
		}
		flip := look(name, data)
		if len(flip) == 0 {
			return nil
		}
		f, err := os.OpenFile(name, os.O_WRONLY, 0) // in place, as a disk does it
		if err != nil {
			return err
		}
		for _, at := range flip {
			if _, err := f.WriteAt([]byte{data[at] ^ flipped}, int64(at)); err != nil {
				return errors.Join(err, f.Close())
			}
		}
		return f.Close()
	})
}

// ignoreGone is for files that a node removes while they are looked at.
func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// files has the engine copy the files out, and those back that are to change. A node that runs goes on with those that it has open.
func (r *containers) files(ctx context.Context, n NodePlan, folder string, look func(name string, data []byte) []int) error {
	got, err := r.docker.CopyFromContainer(ctx, r.id(n.ID), client.CopyFromContainerOptions{SourcePath: path.Join(n.DataDir, folder)})
	if err != nil {
		return err
	}
	defer got.Content.Close()
	var changed bytes.Buffer
	in, out := tar.NewReader(got.Content), tar.NewWriter(&changed)
	some := false
	for {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if h.Typeflag != tar.TypeReg {
			continue
		}
		data, err := io.ReadAll(in)
		if err != nil {
			return err
		}
		flip := look(h.Name, data)
		if len(flip) == 0 {
			continue
		}
		for _, at := range flip {
			data[at] ^= flipped
		}
		some = true
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		if _, err := out.Write(data); err != nil {
			return err
		}
	}
	if err := out.Close(); err != nil || !some {
		return err
	}
	_, err = r.docker.CopyToContainer(ctx, r.id(n.ID), client.CopyToContainerOptions{DestinationPath: n.DataDir, Content: &changed})
	return err
}
