package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"lockstep/broker/internal/vfs"
)

// others are the rights of everybody but a file's owner.
const others = 0o077

// closeToOthers takes from other users the rights to a data directory that older versions gave
// them, and reports whether they could read logs. A directory that also holds what is not this
// node's keeps its own rights. So does one that belongs to another user. The logs are closed all
// the same.
func closeToOthers(dir string) (closed bool, err error) {
	own := []string{lockFile, identityFile, vfs.ReserveFile, shardsDir, "lost+found"}
	paths := []string{filepath.Join(dir, lockFile), filepath.Join(dir, identityFile), filepath.Join(dir, vfs.ReserveFile)}
	entries, err := os.ReadDir(dir)
	if err == nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !slices.Contains(own, e.Name()) }) {
		paths = append(paths, dir)
	}
	for _, path := range paths {
		_, _ = closePath(path)
	}
	return closeShards(filepath.Join(dir, shardsDir))
}

// closeShards closes everything below dir, and then dir: if that is closed, so is the rest.
func closeShards(dir string) (closed bool, err error) {
	st, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || st.Mode()&others == 0 {
		return false, err
	}
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == dir || !d.IsDir() && !d.Type().IsRegular() {
			return err
		}
		_, err = closePath(path)
		return err
	})
	if err != nil {
		return false, err
	}
	return closePath(dir)
}

func closePath(path string) (closed bool, err error) {
	st, err := os.Stat(path)
	if err != nil || st.Mode()&others == 0 {
		return false, err
	}
	return true, os.Chmod(path, st.Mode()&^others)
}
