package units_test

import (
	"errors"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/test/world/fakesystemd"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// TestService checks that Service includes the unit's drop-ins.
func TestService(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	m := boot(t, "ready", func(u *fakesystemd.Unit) { u.ExecStart = []string{self, "--some", "argument"} })
	d := units.DropIn{Unit: etcd, Name: "20-image.conf", Content: []byte("[Service]\nEnvironment=A=1 ETCD_IMAGE_TAG=v3.6.16\n")}
	if _, err := m.Dirs().WriteDropIn(d); err != nil {
		t.Fatal(err)
	}
	if err := m.conn.Reload(testContext(t)); err != nil {
		t.Fatal(err)
	}
	got, err := m.conn.Service(testContext(t), etcd)
	if err != nil {
		t.Fatal(err)
	}
	want := units.Service{Unit: launch.Unit{Name: etcd, Sources: []string{m.Dirs().Path(d)}, Start: []launch.Command{{Argv: []string{self, "--some", "argument"}}},
		Environment: []string{"A=1", "ETCD_IMAGE_TAG=v3.6.16"}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("Service (-want +got):\n%s", diff)
	}
	if _, err := m.conn.Service(testContext(t), "none.service"); !errors.Is(err, units.ErrNoUnit) {
		t.Errorf("Service of a unit that does not exist: got error %v, want ErrNoUnit", err)
	}
}
