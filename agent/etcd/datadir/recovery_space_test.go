package datadir_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
)

// TestNoRecoverySpace checks a disk on which etcd starts, but a copy of the database does not fit.
func TestNoRecoverySpace(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root to mount")
	}
	t.Parallel()
	disk := filepath.Join(t.TempDir(), "disk")
	dir := filepath.Join(disk, "etcd")
	db, old := filepath.Join(dir, "member", "snap", "db"), filepath.Join(dir+".archive", "1", "db")
	const short = " has less than 288.0 MB left, which a recovery needs"
	withMount(t, disk, "size=140m", func() {
		for _, step := range []struct {
			file string
			size int64
			want string
		}{
			{filepath.Join(dir, "other"), 1, ""},
			{db, 10_000_000, ""},
			{db, 160_000_000, dir + short},
			{old, 30_000_000, dir + short + "; old data in " + dir + ".archive uses 30.0 MB"},
		} {
			if err := errors.Join(os.MkdirAll(filepath.Dir(step.file), 0o700), os.WriteFile(step.file, nil, 0o600), os.Truncate(step.file, step.size)); err != nil {
				t.Error(err)
			}
			if got := datadir.NoRecoverySpace(dir); got != step.want {
				t.Errorf("with %d bytes in %s, NoRecoverySpace returned %q, want %q", step.size, step.file, got, step.want)
			}
		}
	})
}
