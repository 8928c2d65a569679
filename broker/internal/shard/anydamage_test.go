package shard

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"lockstep/broker/internal/partition"
)

var damageSeeds = flag.Int("damages", 4, "how many seeds TestAnyDamage runs")

// spoilAny damages a random part of one file, or of some, below a dead node's directory, or removes them, and tells what it did.
func (c *cluster) spoilAny(node int32, rng *rand.Rand) (did []string) {
	c.t.Helper()
	var files []string
	err := filepath.WalkDir(c.dirs[node], func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && d.Name() != "lock" {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
	for range 1 + rng.IntN(3) {
		path := files[rng.IntN(len(files))]
		if rng.IntN(6) == 0 {
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				c.t.Fatal(err)
			}
			did = append(did, path[len(c.dirs[node]):]+" is gone")
			continue
		}
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			c.t.Fatal(err)
		}
		if len(data) == 0 {
			continue
		}
		at, size := rng.IntN(len(data)), 1
		if rng.IntN(2) == 0 {
			at, size = at/512*512, 512<<rng.IntN(4)
		}
		part := data[at:min(at+size, len(data))]
		for i := range part {
			part[i] ^= 0x5a
		}
		if err := os.WriteFile(path, data, 0o600); err != nil {
			c.t.Fatal(err)
		}
		did = append(did, fmt.Sprintf("%s: %d bytes at %d", path[len(c.dirs[node]):], len(part), at))
	}
	return did
}

// damage returns what is wrong with the old files of a log.
func (m *member) damage() error {
	for _, seg := range m.raftLog.Segments() {
		for next := seg.First; seg.Sealed && next <= seg.Last; {
			var err error
			if next, _, err = m.raftLog.Verify(next); err != nil {
				return err
			}
		}
	}
	return nil
}

// TestAnyDamage: whatever a disk damages of one node while that is down, the node has everything again when it has started, and the others
// lose nothing.
func TestAnyDamage(t *testing.T) {
	t.Parallel()
	for seed := range *damageSeeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(uint64(seed), 1))
			c, _ := newClusterAt(t, 3, small)
			c.search = 1 << 30
			other, end := partition.Key{Topic: partition.TopicID{9}}, int64(0)
			for range 3 {
				leader := c.leader()
				c.append(leader, other, 5)
				c.fill(leader, key, 1+rng.IntN(3))
				end = leader.LogEnd(key)
				c.agree(key, end)
				node := int32(1 + rng.IntN(3))
				c.kill(node)
				did := c.spoilAny(node, rng)
				if rng.IntN(2) == 0 { // the others go on
					c.append(c.leader(), key, 1)
					end++
				}
				t.Logf("node %d: %v", node, did)
				c.start(node, nil)
				c.rebuilt(node)
				eventually(t, "its files are whole", func() bool { return c.member(node).damage() == nil })
				c.agree(key, end)
			}
			c.agree(other, 15)
		})
	}
}
