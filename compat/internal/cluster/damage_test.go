package cluster

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestDamage: records are damaged in every old file that has them, and in no other.
func TestDamage(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		name = filepath.Join(dir, shardsFolder, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	c := &Cluster{rt: &processes{}, logger: slog.New(slog.DiscardHandler), plan: plan{nodes: map[int]NodePlan{2: {ID: 2, DataDir: dir}}}}
	files := map[string]string{"0/1.seg": "ab first cd", "0/1.index": "index", "0/2.seg": "second", "0/3.seg": "third", "1/1.seg": "third"}
	for name, text := range files {
		write(name, text)
	}
	if _, err := c.Damage(t.Context(), 2, [][]byte{[]byte("first"), []byte("third")}, true); !errors.Is(err, errNew) {
		t.Errorf("one that is not there: %v", err)
	}
	d, err := c.Damage(t.Context(), 2, [][]byte{[]byte("first"), []byte("second")}, true)
	if err != nil {
		t.Fatal(err)
	}
	var changed []string
	for name, text := range files {
		data, err := os.ReadFile(filepath.Join(dir, shardsFolder, name))
		if err != nil {
			t.Fatal(err)
		}
		if string(data) != text {
			changed = append(changed, name)
		}
	}
	if slices.Sort(changed); !slices.Equal(changed, []string{"0/1.index", "0/1.seg", "0/2.seg"}) {
		t.Errorf("changed: %v", changed)
	}
	for _, step := range []struct {
		left   int
		repair string
	}{{2, "0/1.seg"}, {1, "0/2.seg"}, {0, "0/1.index"}} {
		if left, err := d.Left(t.Context()); left != step.left || err != nil {
			t.Errorf("%d are left, %v, want %d", left, err, step.left)
		}
		write(step.repair, files[step.repair])
	}
}
