package etcdchange

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestCheckVersion tries versions around that of a real etcd's data.
func TestCheckVersion(t *testing.T) {
	m := etcdproc.Start(t, []string{"a"}, etcdproc.Options{}).Member("a")
	m.WaitClusterVersion()
	m.Stop()
	dirs := datadir.Dirs{Data: m.Dir}
	data, err := rebuild.DataVersion(dirs)
	if err != nil {
		t.Fatal(err)
	}
	version := func(ahead int) string { return fmt.Sprintf("%d.%d.9", data.Major, data.Minor+ahead) }
	for name, c := range map[string]struct {
		served, next int
		want         string
	}{
		"the same version":               {0, 0, ""},
		"an upgrade":                     {0, 1, ""},
		"a skipped version":              {0, 2, "skips a minor version after the data's " + data.Line()},
		"a rollback":                     {0, -1, "the data needs " + data.Line()},
		"etcd's own downgrade":           {1, 0, ""},
		"an upgrade after an unseen one": {-1, 1, ""},
		"a new member that catches up":   {4, 2, ""},
	} {
		err := CheckVersion(version(c.next), record.Starts{Served: &record.Launch{Etcd: version(c.served)}}, dirs)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got the error %v, want %q", name, err, c.want)
		}
	}
}
