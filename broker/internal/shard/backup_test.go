package shard

import (
	"os"
	"path/filepath"
	"testing"
)

// TestRestoredBackup: nodes are copied one after the other while others go on, and restored, as docs/operations.md says: the one that was
// copied last starts before the third. They have all that was acknowledged before the first copy.
func TestRestoredBackup(t *testing.T) {
	t.Parallel()
	for late := int32(1); late <= 2; late++ {
		c, _ := newClusterAt(t, 3, small)
		copies, first := map[int32]string{}, int64(0)
		for id := int32(1); id <= 3; id++ {
			c.fill(c.leader(), key, 2)
			if id == 1 {
				first = c.leader().LogEnd(key)
			}
			c.agree(key, c.leader().LogEnd(key))
			c.kill(id)
			copies[id] = filepath.Join(t.TempDir(), "copy")
			if err := os.CopyFS(copies[id], os.DirFS(c.dirs[id])); err != nil {
				t.Fatal(err)
			}
			c.append(c.leader(), key, 1)
			c.start(id, nil)
			c.agree(key, c.leader().LogEnd(key))
		}
		for id := range c.dirs {
			c.kill(id)
			c.dirs[id] = copies[id]
		}
		for id := range c.dirs {
			if id != late {
				c.start(id, nil)
			}
		}
		c.append(c.leader(), key, 1)
		c.start(late, nil)
		leader := c.leader()
		c.append(leader, key, 1)
		if end := leader.LogEnd(key); end < first {
			t.Errorf("node %d starts last: %d records are left of %d", late, end, first)
		}
		c.agree(key, leader.LogEnd(key))
	}
}
