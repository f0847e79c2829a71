package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Bind is one value of BindPaths= or BindReadOnlyPaths=.
type Bind struct {
	Source, Target string
	Optional       bool // the prefix "-"
}

// namespace returns the mounts through which the unit's commands see the files of the host, or nil if
// they see each file under its own path.
func (r *reader) namespace(u Unit) *container {
	if u.RootDirectory == "" && u.RootImage == "" && len(u.Binds)+len(u.TemporaryFileSystems) == 0 {
		return nil
	}
	view := &container{}
	add := func(target, source string) {
		m := mount{filepath.Clean(target), source}
		if i := slices.IndexFunc(view.mounts, func(old mount) bool { return old.target == m.target }); i < 0 {
			view.mounts = append(view.mounts, m)
		} else if filepath.Clean(view.mounts[i].source) != filepath.Clean(source) {
			view.mounts[i].source = r.unknownf(u.Name, "the unit mounts two directories at %s", short(target))
		}
	}
	if u.RootImage != "" {
		add("/", r.unknownf(u.Name, "the path is in the image of RootImage=, not on the host"))
	} else {
		add("/", filepath.Join("/", u.RootDirectory))
	}
	for _, b := range u.Binds {
		if _, err := os.Stat(b.Source); !b.Optional || !errors.Is(err, fs.ErrNotExist) {
			add(b.Target, b.Source)
		}
	}
	for _, dir := range u.StateDirectory { // systemd mounts it from the host, also into another root
		add("/var/lib/"+dir, "/var/lib/"+dir)
	}
	for _, dir := range u.TemporaryFileSystems {
		add(dir, r.unknownf(u.Name, "TemporaryFileSystem= hides the host's directory %s", short(dir)))
	}
	return view
}

// otherRoots are programs that run a command with other files than those of the host.
var otherRoots = []string{"chroot", "ctr", "rkt", "systemd-nspawn", "bwrap"}

func unknownRoot(p process, program string) *container {
	return &container{otherMounts: fmt.Errorf("%s: the mounts of %s are not read, so the path on the host is unknown", p.origin, program)}
}
