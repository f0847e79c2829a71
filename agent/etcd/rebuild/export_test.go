package rebuild

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestMain lets this test binary run as the child process of [RunChild].
//
// The tests of this package must not be parallel. Between fork and exec, a child of one test shares the file
// locks of all others, so a job can find the lock of the job before it.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == ChildCommand {
		if err := Child(context.Background(), os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// TestExport exports the data of a stopped member as a snapshot. All confirmed writes must be in
// the snapshot, even if etcd was killed. While etcd runs, Export must return an error. While Export
// reads the data, etcd must not start.
func TestExport(t *testing.T) {
	ctx := withTimeout(t)
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m := cl.Member("i-a")
	c := client(t, m)
	dirs, file := datadir.Dirs{Data: m.Dir}, filepath.Join(t.TempDir(), "snapshot.db")
	export := func() (is Contents, err error) {
		return is, Export(ctx, dirs, func(r io.Reader, c Contents) error {
			is = c
			db, err := os.Open(filepath.Join(m.Dir, "member", "snap", "db"))
			must(t, err)
			defer db.Close()
			if err := syscall.Flock(int(db.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
				t.Error("etcd could lock its database while Export reads it, want an error")
			}
			f, err := os.Create(file)
			if err != nil {
				return err
			}
			_, err = io.Copy(f, r)
			return errors.Join(err, f.Close())
		})
	}
	if _, err := export(); err == nil {
		t.Error("Export succeeded while etcd runs, want an error")
	}
	for i, end := range []func(){m.Kill, m.Stop, m.Stop} {
		var revision int64
		for n := range 20 {
			resp, err := c.Put(ctx, fmt.Sprintf("key-%d", n), fmt.Sprint(i))
			must(t, err)
			revision = resp.Header.Revision
		}
		if i == 2 {
			resp, err := c.Delete(ctx, "key-0")
			must(t, err)
			revision = resp.Header.Revision
			_, err = c.Compact(ctx, revision, clientv3.WithCompactPhysical())
			must(t, err)
		}
		end()
		is, err := export()
		must(t, err)
		got, err := Describe(ctx, file, false)
		if err != nil || got.Revision != revision || is.Revision != revision {
			t.Errorf("round %d: the snapshot has revision %d (reported: %d) and error %v, want revision %d", i, got.Revision, is.Revision, err, revision)
		}
		m.StartExisting(m)
		m.WaitHealthy()
	}
	if left, err := filepath.Glob(filepath.Join(m.Dir, ".export*")); err != nil || len(left) > 0 {
		t.Errorf("Export left the files %v, error %v", left, err)
	}
}
