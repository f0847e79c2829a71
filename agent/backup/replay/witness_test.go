package replay

import (
	"regexp"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// TestWritesAfterData has data of cluster 1 up to revision 3.
func TestWritesAfterData(t *testing.T) {
	now := func(revision int64) model.LogPoint { return model.LogPoint{Revision: revision} }
	for name, c := range map[string]struct {
		Witness
		lacks string
	}{
		"no later write":           {Witness{Cluster: 1, Now: now(3), Every: time.Second}, ""},
		"no log":                   {Witness{Cluster: 1, Now: now(13)}, "revisions 4 to 13 .* quorumd backup now"},
		"the log is late":          {Witness{Cluster: 1, Now: now(4), Every: time.Second}, "revision 4 "},
		"a later cluster runs":     {Witness{Cluster: 2, Now: now(99)}, "the writes of cluster 2"},
		"etcd is stopped":          {Witness{Cluster: 1, OnDiskCluster: 1, OnDisk: 5}, "from 4 to at least 5"},
		"the disk of another one":  {Witness{Cluster: 1, OnDiskCluster: 2, OnDisk: 5}, ""},
		"the machine is no member": {},
	} {
		got := c.After(1, now(3))
		if (got == nil) != (c.lacks == "") || !regexp.MustCompile(c.lacks).MatchString(got.Error()) {
			t.Errorf("%s: got %v, want a match of %q", name, []Gap(got), c.lacks)
		}
	}
}
