package datadir

import (
	"os"
	"path/filepath"
	"testing"
)

func TestCheckDisks(t *testing.T) {
	dir := t.TempDir()
	if c := CheckDisks(Dirs{Data: dir}); c.Write.Fails() || c.Space.Value.Free == 0 {
		t.Errorf("got %+v for a healthy disk", c)
	}
	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("the check has left %v: %v", left, err)
	}
	if c := CheckDisks(Dirs{Data: filepath.Join(dir, "missing")}); c != (DiskCheck{}) {
		t.Errorf("got %+v for a missing directory, want only unknown signs", c)
	}
}

func TestReadOnlyOptions(t *testing.T) {
	const table = `1 0 8:1 / / ro,relatime shared:1 - ext4 /dev/sda1 rw
2 1 8:1 /var/lib /var/lib rw - ext4 /dev/sda1 rw,errors=remount-ro
3 2 8:2 / /var/lib/etcd rw - ext4 /dev/sda2 ro
`
	for dir, want := range map[string][2]bool{"/srv/etcd": {true, false}, "/var/lib/etcd2": {}, "/var/lib/etcd": {false, true}} {
		if mount, fileSystem := readOnlyOptions(table, dir); [2]bool{mount, fileSystem} != want {
			t.Errorf("%s: got %t and %t, want %v", dir, mount, fileSystem, want)
		}
	}
}
