package datadir_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestLogElsewhere starts an etcd whose log has a separate directory. ProcessDirs must find this
// directory by the open files, and Archive must archive both directories.
func TestLogElsewhere(t *testing.T) {
	t.Parallel()
	wal := filepath.Join(t.TempDir(), "wal")
	cl := etcdproc.Start(t, []string{"etcd0"}, etcdproc.Options{Args: []string{"--wal-dir", wal}})
	m := cl.Member("etcd0")
	want := datadir.Dirs{Data: m.Dir, WAL: wal}
	if got := datadir.ProcessDirs("/proc", m.PID()); got != want {
		t.Errorf("ProcessDirs returned %+v for etcd's process, want %+v", got, want)
	}
	if got := datadir.ProcessDirs("/proc", os.Getpid()); got != (datadir.Dirs{}) {
		t.Errorf("ProcessDirs returned %+v for a process that is not etcd, want no directories", got)
	}
	if d := inspect(t, want); d.Member == 0 {
		t.Errorf("Inspect returned %+v for data with a separate log, want its ids", d)
	}
	m.Stop()
	_, err := datadir.Archive(want, "test", time.Now())
	must(t, err)
	if d := inspect(t, want); d != (model.Data{Empty: true}) {
		t.Errorf("Inspect returned %+v after Archive, want Empty", d)
	}
}
