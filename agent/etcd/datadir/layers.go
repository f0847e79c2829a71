package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
)

// Layers returns the mount point of each mount that leads to a path, the innermost first, and without the root.
// Unlike [Mounts], it lists a mount point twice if one mount covers another there. The path need not exist.
func Layers(path string) (points []string, err error) {
	id, err := mountID(path)
	if errors.Is(err, fs.ErrNotExist) && path != filepath.Dir(path) {
		return Layers(filepath.Dir(path))
	}
	if err != nil {
		return nil, fmt.Errorf("find the mount of %s: %w", path, err)
	}
	table, err := readMountTable()
	for m := table[id]; m.point != "" && m.point != "/"; m = table[m.parent] {
		if !m.repeats(table[m.parent]) {
			points = append(points, m.point)
		}
	}
	return points, err
}
