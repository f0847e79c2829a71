package policy

import (
	"slices"
	"strings"
)

// Mounts is a set of mount points and symbolic links, as sorted paths with a newline between them.
// It is a string, so that a [Volume] is comparable, and the set is one line of record.json.
type Mounts string

// MountsOf returns the set of the paths. It leaves out paths that contain a newline.
func MountsOf(paths ...string) Mounts {
	paths = slices.DeleteFunc(slices.Clone(paths), func(p string) bool { return strings.Contains(p, "\n") })
	slices.Sort(paths)
	return Mounts(strings.Join(slices.Compact(paths), "\n"))
}

// Paths returns the paths in the set. A directory comes before the paths below it.
func (m Mounts) Paths() []string {
	if m == "" {
		return nil
	}
	return strings.Split(string(m), "\n")
}

// with returns the union of two sets.
func (m Mounts) with(more Mounts) Mounts {
	if more == "" || more == m {
		return m
	}
	return MountsOf(append(m.Paths(), more.Paths()...)...)
}

// unmounted reports whether a saved mount of this node's member is missing.
func (p *pass) unmounted() bool { return p.v.Data.Value.Unmounted != "" }
