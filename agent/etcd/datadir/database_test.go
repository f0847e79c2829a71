package datadir_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/test/kit/readonly"
)

func TestDatabase(t *testing.T) {
	dir := t.TempDir()
	if got := datadir.Database(dir); got != "" {
		t.Errorf("got %q without a database, want nothing", got)
	}
	db := filepath.Join(dir, "member", "snap", "db")
	must(t, os.MkdirAll(filepath.Dir(db), 0o700))
	must(t, os.WriteFile(db, []byte("first"), 0o600))
	first := datadir.Database(dir)
	must(t, os.WriteFile(db, []byte("first, and a write"), 0o600))
	if got := datadir.Database(dir); got != first || got == "" {
		t.Errorf("got %q after a write, want %q", got, first)
	}
	must(t, os.WriteFile(db+".snap", []byte("the leader's"), 0o600))
	must(t, os.Rename(db+".snap", db))
	if got := datadir.Database(dir); got == first {
		t.Errorf("got %q again after a snapshot, want another id", got)
	}
}

func TestCheckWrite(t *testing.T) {
	dir := t.TempDir()
	must(t, datadir.CheckWrite(dir))
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("the check has left %v", left)
	}
	if err := datadir.CheckWrite(readonly.Dir(t)); !os.IsPermission(err) {
		t.Errorf("got the error %v in a read-only directory, want one about permissions", err)
	}
}
