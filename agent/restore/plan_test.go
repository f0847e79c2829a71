package restore

import (
	"testing"

	"github.com/quorumd/quorumd/agent/etcd/rebuild"
)

// TestResumes checks which restore continues an interrupted one, and so skips the checks of the old
// cluster. The path of an unpacked snapshot says nothing about its content.
func TestResumes(t *testing.T) {
	file, unpacked := rebuild.Job{Snapshot: "/a.db"}, rebuild.Job{Snapshot: "/proc/1/fd/3", Source: "a"}
	for name, c := range map[string]struct {
		old, next rebuild.Job
		want      bool
	}{
		"the same file":                    {file, file, true},
		"another file":                     {file, rebuild.Job{Snapshot: "/b.db"}, false},
		"the same content at another path": {unpacked, rebuild.Job{Snapshot: "/proc/2/fd/4", Source: "a"}, true},
		"another content at the same path": {unpacked, rebuild.Job{Snapshot: unpacked.Snapshot, Source: "b"}, false},
		"a download of the agent":          {rebuild.Job{Snapshot: unpacked.Snapshot}, unpacked, false},
	} {
		c.old.Token, c.next.Token = "old", "next"
		got, ok := resumes(&c.old, c.next)
		if ok != c.want || ok && (got.Token != "old" || got.Snapshot != c.next.Snapshot) {
			t.Errorf("%s: resumes returned %+v and %t, want %t, and then the old token with the new path", name, got, ok, c.want)
		}
	}
}
