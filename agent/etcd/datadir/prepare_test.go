package datadir_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
)

// TestPrepare checks that etcd's user owns its directories, and can reach them.
func TestPrepare(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can change the owner of a directory")
	}
	const missing = -1
	for name, c := range map[string]struct {
		user            string
		dataOwner, want int
	}{
		"a new machine":                    {"4711", missing, 4711},
		"a new volume":                     {"4711", 0, 4711},
		"etcd runs as root":                {"", missing, 0},
		"the user of a container":          {"", 232, 232},
		"a user that systemd makes itself": {"no-such-user", 232, 232},
	} {
		root := t.TempDir()
		dirs := datadir.Dirs{Data: filepath.Join(root, "data"), WAL: filepath.Join(root, "disk", "wal")}
		if c.dataOwner != missing {
			must(t, os.Mkdir(dirs.Data, 0o700))
			must(t, os.Chown(dirs.Data, c.dataOwner, -1))
		}
		must(t, datadir.Prepare(dirs, c.user))
		for dir, want := range map[string]struct {
			owner int
			mode  os.FileMode
		}{dirs.Data: {c.want, 0o700}, dirs.WAL: {c.want, 0o700}, filepath.Dir(dirs.WAL): {0, 0o755}} {
			info, err := os.Stat(dir)
			must(t, err)
			if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != want.owner || info.Mode().Perm() != want.mode {
				t.Errorf("%s: %s has the owner %d and the mode %s, want %d and %s", name, dir, owner, info.Mode().Perm(), want.owner, want.mode)
			}
		}
	}
}
