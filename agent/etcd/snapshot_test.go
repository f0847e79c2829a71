package etcd

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestSnapshot checks that a member without quorum also returns a snapshot, and that only the
// three newest snapshots are kept.
func TestSnapshot(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, abc, etcdproc.Options{})
	m := cl.Member("i-a")
	c := clientOf(t, m, cl.ClientURLs())
	cl.Member("i-b").Kill()
	cl.Member("i-c").Kill()
	db, err := c.Database(testContext(t), m.ClientURL)
	must(t, err)
	if db.Cluster == 0 || db.Member == 0 || db.Revision == 0 || db.Size == 0 || db.Version == "" {
		t.Errorf("Database returned %+v, want a value in each field", db)
	}
	to := Snapshots{Dir: filepath.Join(t.TempDir(), "snapshots"), Keep: 3}
	must(t, os.MkdirAll(to.Dir, 0o700))
	must(t, os.WriteFile(filepath.Join(to.Dir, "old.db.part"), nil, 0o600))
	var names []string
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for i := range 4 {
		path, err := c.Snapshot(testContext(t), m.ClientURL, to, now.Add(time.Duration(i)*time.Millisecond))
		must(t, err)
		names = append(names, filepath.Base(path))
		// A snapshot is etcd's database followed by its SHA-256.
		info, err := os.Stat(path)
		must(t, err)
		if info.Size()%512 != 32 {
			t.Errorf("%s has %d bytes, want blocks of 512 bytes and a checksum of 32 bytes", path, info.Size())
		}
	}
	left, err := os.ReadDir(to.Dir)
	must(t, err)
	var have []string
	for _, e := range left {
		have = append(have, e.Name())
	}
	if strings.Join(have, " ") != strings.Join(names[1:], " ") {
		t.Errorf("after four snapshots, the files are %v, want %v", have, names[1:])
	}
	// If a member does not respond before the timeout, Snapshot returns an error, and no incomplete
	// file remains.
	m.Pause()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if path, err := c.Snapshot(ctx, m.ClientURL, to, now); err == nil {
		t.Errorf("Snapshot returned %s for a paused member, want an error", path)
	}
	left, err = os.ReadDir(to.Dir)
	must(t, err)
	if len(left) != 3 {
		t.Errorf("after a failed snapshot, the directory contains %v, want 3 files", left)
	}
	if err := checkSpace(to.Dir, 1<<62); err == nil {
		t.Error("checkSpace returned no error for 2^62 bytes")
	}
}
