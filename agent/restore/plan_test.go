package restore

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestResumes checks which restore continues an interrupted one. The path of a snapshot says nothing
// about its content.
func TestResumes(t *testing.T) {
	file, unpacked := rebuild.Job{Snapshot: "/a.db", Source: "a"}, rebuild.Job{Snapshot: "/proc/1/fd/3", Source: "a"}
	for name, c := range map[string]struct {
		old, next rebuild.Job
		want      bool
	}{
		"the same file":                    {file, file, true},
		"another file":                     {file, rebuild.Job{Snapshot: "/b.db", Source: "b"}, false},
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

// TestResumeNeedsLostCluster repeats an interrupted restore while a member responds again, for example
// because the operator has restored the snapshot on another node.
func TestResumeNeedsLostCluster(t *testing.T) {
	member := httptest.NewTLSServer(http.NotFoundHandler()) // the client does not know the CA of this server
	defer member.Close()
	old := rebuild.Job{Dirs: datadir.Dirs{Data: t.TempDir()}, Snapshot: "/a.db", Source: "a", Token: "old", Expiry: rebuild.Expiry{Applies: true}}
	saved, err := json.Marshal(old)
	must(t, err)
	work := filepath.Join(old.Dirs.Data, datadir.WorkName)
	must(t, os.Mkdir(work, 0o700))
	must(t, os.WriteFile(filepath.Join(work, "job.json"), saved, 0o600))

	r := &Restore{Job: old, Managed: true, cfg: config.Default(), self: model.Self{Instance: "i-1"}, memberURLs: []string{member.URL}}
	r.Job.Token = "next"
	stopped := etcdproc.Start(t, []string{"i-1"}, etcdproc.Options{}).Member("i-1")
	stopped.Stop()
	r.snapshot = &source.Snapshot{Path: filepath.Join(stopped.Dir, "member/snap/db")}
	r.cfg.StateDir, r.cfg.Etcd.VersionCommand = t.TempDir(), []string{"/bin/echo", "3.6.0"}
	err = r.checkJob(t.Context(), Options{Report: func(string) {}})
	if err == nil || !strings.Contains(err.Error(), "may be healthy") || r.Job != old {
		t.Errorf("checkJob returned %v for the job %+v, want the interrupted job, and an error because the cluster may be healthy", err, r.Job)
	}
}
