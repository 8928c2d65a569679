package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// RefoundSmall takes all data away, and founds a new cluster whose nodes have disks of so many
// bytes. They have these settings in addition to the plan's. Restore gives them back the whole
// disk. The error wraps ErrCannot where no disks can be made.
func (c *Cluster) RefoundSmall(ctx context.Context, size int64, env map[string]string) error {
	r, processes := c.rt.(*processes)
	if !processes {
		return fmt.Errorf("nodes can be given small disks as processes only, and not with runtime %s: %w", c.runtime, ErrCannot)
	}
	extra, err := c.target.Settings(env)
	if err != nil {
		return fmt.Errorf("configure %s: %w", c.target.Name(), err)
	}
	if err := c.stopAll(ctx, c.Members()); err != nil {
		return fmt.Errorf("found the cluster again: %w", err)
	}
	for _, n := range c.Members() {
		if err := c.Wipe(ctx, n); err != nil {
			return err
		}
		c.setExtra(n, extra)
		if err := r.mount(n, c.DataDir(n), size); err != nil {
			return err
		}
	}
	return c.start(ctx)
}

// DiskUsed is how many bytes a node's files take on the disk. The error wraps ErrCannot where they are not seen from here.
func (c *Cluster) DiskUsed(node int) (int64, error) {
	if c.runtime != "process" {
		return 0, fmt.Errorf("the files of node %d are not seen from here: %w", node, ErrCannot)
	}
	var sum int64
	err := filepath.WalkDir(c.DataDir(node), func(_ string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the node removes files meanwhile
			return nil
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		const block = 512 // what Blocks counts in
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			sum += stat.Blocks * block
		}
		return nil
	})
	return sum, err
}

// mount gives a node that does not run an empty disk.
func (r *processes) mount(node int, dir string, size int64) error {
	if err := mountSmall(dir, size); err != nil {
		return fmt.Errorf("mount a disk of %d bytes for node %d, which only root can: %w: %w", size, node, err, ErrCannot)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.disks[node] = dir
	return nil
}

// unmount takes the disk away that a node was given, if it was, with all that is on it. The node must not run.
func (r *processes) unmount(node int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	dir, small := r.disks[node]
	if !small {
		return nil
	}
	delete(r.disks, node)
	if err := unmountSmall(dir); err != nil {
		return fmt.Errorf("unmount the disk of node %d: %w", node, err)
	}
	return os.MkdirAll(dir, 0o755)
}
