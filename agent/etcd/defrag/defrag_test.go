package defrag

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == ChildCommand {
		if err := Child(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// get returns v, and panics after an error.
func get[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func stopped() error { return nil }

func copyPath(dataDir string) string {
	return filepath.Join(filepath.Dir(datadir.DatabaseIn(dataDir)), copyName)
}

// TestRealEtcd defragments the database of an etcd that was killed. etcd must start with the same
// keys, history and leases. The copy that a crashed agent has left must not disturb that.
func TestRealEtcd(t *testing.T) {
	ctx := t.Context()
	m := etcdproc.Start(t, []string{"a"}, etcdproc.Options{}).Member("a")
	client := get(clientv3.New(clientv3.Config{Endpoints: []string{m.ClientURL}, Logger: zap.NewNop()}))
	defer client.Close()
	var revision int64
	for range 16 {
		revision = get(client.Put(ctx, "large", strings.Repeat("x", 256<<10))).Header.Revision
	}
	get(client.Compact(ctx, revision, clientv3.WithCompactPhysical()))
	lease := get(client.Grant(ctx, 600)).ID
	get(client.Put(ctx, "leased", "", clientv3.WithLease(lease)))
	before := get(client.HashKV(ctx, m.ClientURL, 0))

	c := get(Prepare(m.Dir))
	if err := c.Replace(ctx, stopped); !errors.Is(err, datadir.ErrInUse) {
		t.Fatalf("while etcd runs, Replace returned %v, want %v", err, datadir.ErrInUse)
	}
	m.Kill()
	must(t, os.WriteFile(copyPath(m.Dir), []byte("an old copy"), 0o600))
	must(t, c.Replace(ctx, stopped))
	must(t, c.Close())
	if size := get(os.Stat(datadir.DatabaseIn(m.Dir))).Size(); size > 1<<20 {
		t.Errorf("the new file has %d bytes, want at most 1 MiB", size)
	}

	m.StartExisting(m)
	m.WaitHealthy()
	if after := get(client.HashKV(ctx, m.ClientURL, 0)); after.Hash != before.Hash || after.Header.Revision != before.Header.Revision {
		t.Errorf("the hash of the keys is %v, want %v", after, before)
	}
	if keys := get(client.TimeToLive(ctx, lease, clientv3.WithAttachedKeys())).Keys; len(keys) != 1 {
		t.Errorf("the lease has the keys %q, want one", keys)
	}
	if _, err := os.Stat(copyPath(m.Dir)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the old copy still exists: %v", err)
	}
}

// newDatabase returns a data directory whose database has the given value in a nested bucket.
func newDatabase(t *testing.T, value string) string {
	dir := t.TempDir()
	must(t, os.MkdirAll(filepath.Dir(datadir.DatabaseIn(dir)), 0o700))
	db := get(bolt.Open(datadir.DatabaseIn(dir), 0o600, &bolt.Options{NoSync: true}))
	must(t, db.Update(func(tx *bolt.Tx) error {
		outer := get(tx.CreateBucket([]byte("outer")))
		return errors.Join(outer.Put([]byte("empty"), nil), get(outer.CreateBucket([]byte("inner"))).Put([]byte("key"), []byte(value)))
	}))
	must(t, db.Close())
	return dir
}

func TestAttributesStay(t *testing.T) {
	dir := newDatabase(t, "value")
	path := datadir.DatabaseIn(dir)
	must(t, os.Chmod(path, 0o640))
	if os.Getuid() == 0 {
		must(t, os.Chown(path, 232, 233))
	}
	labeled := unix.Setxattr(path, "user.label", []byte("etcd"), 0) == nil // some file systems have no attributes
	old := get(os.Stat(path))
	c := get(Prepare(dir))
	must(t, errors.Join(c.Replace(t.Context(), stopped), c.Close()))
	now := get(os.Stat(path))
	if os.SameFile(old, now) || now.Mode() != old.Mode() || stat(now).Uid != stat(old).Uid || stat(now).Gid != stat(old).Gid {
		t.Errorf("the database is %+v, want a new file with the owner and the mode of %+v", stat(now), stat(old))
	}
	label := make([]byte, 4)
	if _, err := unix.Getxattr(path, "user.label", label); labeled && string(label) != "etcd" {
		t.Errorf("the label is %q (error %v), want etcd", label, err)
	}
}

// overwrite changes bytes of a file.
func overwrite(path string, offset int64, data []byte) error {
	f := get(os.OpenFile(path, os.O_WRONLY, 0))
	_, err := f.WriteAt(data, offset)
	return errors.Join(err, f.Close())
}

func TestPrepareRefuses(t *testing.T) {
	for want, change := range map[string]func(db string) error{
		"no such file":                  os.Remove,
		"has a second hard link":        func(db string) error { return os.Link(db, db+".backup") },
		"is not a regular file":         func(db string) error { return errors.Join(os.Rename(db, db+".real"), os.Symlink("db.real", db)) },
		"does not know the file format": func(db string) error { return overwrite(db, 20, []byte{3}) }, // the format's number
		"read the format of":            func(db string) error { return os.Truncate(db, 0) },
	} {
		dir := newDatabase(t, "value")
		must(t, change(datadir.DatabaseIn(dir)))
		if _, err := Prepare(dir); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Prepare returned %v, want an error with %q", err, want)
		}
	}
}

// TestFailureKeepsDatabase checks that a failed defragmentation leaves the old file, and no copy.
func TestFailureKeepsDatabase(t *testing.T) {
	canceled, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("the instance is terminating"))
	for _, c := range []struct {
		want         string
		ctx          context.Context
		stillStopped func() error
		damaged      bool
	}{
		{"the instance is terminating", canceled, stopped, false},
		{"etcd was started", t.Context(), func() error { return errors.New("etcd was started") }, false},
		{"copy ", t.Context(), stopped, true},
	} {
		dir := newDatabase(t, "value")
		path := datadir.DatabaseIn(dir)
		if page := os.Getpagesize(); c.damaged { // all pages except the two first ones
			must(t, overwrite(path, int64(2*page), bytes.Repeat([]byte{0xff}, 6*page)))
		}
		old, content := get(os.Stat(path)), get(os.ReadFile(path))
		file := get(Prepare(dir))
		if err := file.Replace(c.ctx, c.stillStopped); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Replace returned %v, want an error with %q", err, c.want)
		}
		must(t, file.Close())
		if !os.SameFile(old, get(os.Stat(path))) || !bytes.Equal(content, get(os.ReadFile(path))) {
			t.Errorf("%s: the database has changed", c.want)
		}
		if files := get(os.ReadDir(filepath.Dir(path))); len(files) != 1 {
			t.Errorf("%s: the directory has the files %v, want only the database", c.want, files)
		}
	}
}

func TestCompare(t *testing.T) {
	root := func(value string) *bolt.Cursor {
		db := get(bolt.Open(datadir.DatabaseIn(newDatabase(t, value)), 0, &bolt.Options{ReadOnly: true}))
		tx := get(db.Begin(false))
		t.Cleanup(func() { must(t, errors.Join(tx.Rollback(), db.Close())) })
		return tx.Cursor()
	}
	if err := compare(root("a"), root("a")); err != nil {
		t.Errorf("equal databases: %v", err)
	}
	if err := compare(root("a"), root("b")); !errors.Is(err, errDiffers) {
		t.Errorf("different databases: got %v, want %v", err, errDiffers)
	}
}
