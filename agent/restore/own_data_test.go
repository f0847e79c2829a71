package restore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestNewerOwnData checks that a survivor's operator learns that a backup is older than the node's data.
func TestNewerOwnData(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m := cl.Member("i-a")
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{m.ClientURL}, Logger: zap.NewNop()})
	must(t, err)
	defer client.Close()
	put, err := client.Put(t.Context(), "key", "value")
	must(t, err)
	want := func(dir string, revision int64, text string) {
		t.Helper()
		var r Restore
		r.Job.Dirs.Data, r.Contents.Revision = dir, revision
		if got := r.NewerOwnData(t.Context()); !strings.Contains(got, text) || text == "" && got != "" {
			t.Errorf("a snapshot at revision %d: got %q, want %q", revision, got, text)
		}
	}
	want(m.Dir, put.Header.Revision, "can be newer")
	m.Stop()
	want(m.Dir, 1, "own data is newer than the snapshot (revision 2)")
	want(m.Dir, put.Header.Revision, "")
	want(t.TempDir(), 1, "")
}

// TestUnfinishedRestoreKnowsOldData judges on a node whose record is that of the new cluster, and whose data is archived.
func TestUnfinishedRestoreKnowsOldData(t *testing.T) {
	t.Parallel()
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	m.Stop()
	var r Restore
	r.cfg.StateDir, r.Job.Dirs.Data = t.TempDir(), m.Dir
	old, err := datadir.Inspect(r.Job.Dirs)
	must(t, err)
	r.saved = record.Restore{Phase: record.PhaseStopped, Cluster: old.Cluster, OldMembers: []model.MemberID{old.Member}}
	if r.target().read().Own.Access == nil {
		t.Error("the stopped node ignores its data, which is from an earlier restore")
	}
	archive := filepath.Join(m.Dir+".archive", "1-restore")
	must(t, errors.Join(os.Mkdir(filepath.Dir(archive), 0o700), os.Rename(m.Dir, archive)))
	must(t, record.Store{Dir: r.cfg.StateDir}.Save(model.Record{Instance: "i-a", Cluster: 9, Member: 0xb}))
	for _, r.saved = range []record.Restore{
		{Phase: record.PhaseReplacing, OldCluster: old.Cluster},                  // next to kubeadm
		{Phase: record.PhaseReplacing, OldMembers: []model.MemberID{old.Member}}, // without the agent
		{Phase: record.PhaseDone, OldCluster: old.Cluster, OldMembers: []model.MemberID{old.Member}},
	} {
		knows := r.saved.Phase != record.PhaseDone
		for _, cluster := range []model.ClusterID{0, old.Cluster} { // a file, and a backup
			v, err := Judge(t.Context(), &source.Snapshot{Path: filepath.Join(archive, "member/snap/db"), Cluster: cluster}, r.target(), Options{})
			if hasCompared := len(v.Notes) == 0; (err == nil) != knows || hasCompared != knows {
				t.Errorf("after %+v, cluster %s: got %+v and the error %v; want that the node knows its old data: %t", r.saved, cluster, v, err, knows)
			}
		}
	}
}

// TestJudgeRefusesSkippedVersion checks that the refusal comes before the restore changes anything,
// and that its step leads to a restore that is accepted.
func TestJudgeRefusesSkippedVersion(t *testing.T) {
	t.Parallel()
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	m.WaitClusterVersion()
	m.Stop()
	data, err := rebuild.DataVersion(datadir.Dirs{Data: m.Dir})
	must(t, err)
	ahead := func(minors int) string { return fmt.Sprintf("%d.%d.9", data.Major, data.Minor+minors) }
	snapshot := &source.Snapshot{Path: datadir.DatabaseIn(m.Dir), Contents: rebuild.Contents{Version: data.String()}}
	step := fmt.Sprintf("install etcd %d.%d first", data.Major, data.Minor+1)
	for _, c := range []struct {
		served, running, installed string
		refuses                    bool
	}{
		{ahead(0), "", ahead(2), true},
		{ahead(1), "", ahead(2), true},
		{ahead(0), ahead(2), ahead(2), true}, // the new version has started, but never served
		{"", ahead(0), ahead(2), true},
		{ahead(0), "", ahead(1), false},
		{ahead(2), "", ahead(2), false},
		{"", "", ahead(2), false},
	} {
		on := Target{Dirs: datadir.Dirs{Data: t.TempDir()}, Etcd: c.installed}
		on.Config.StateDir = t.TempDir()
		starts := record.Starts{Served: &record.Launch{Etcd: c.served}, Running: &record.Launch{Etcd: c.running}}
		must(t, record.Store{Dir: on.Config.StateDir}.SaveStarts(starts))
		if _, err := Judge(t.Context(), snapshot, on, Options{}); (err != nil) != c.refuses || c.refuses && !strings.Contains(err.Error(), step) {
			t.Errorf("data of %s, %+v: got the error %v", data, c, err)
		}
		if !c.refuses {
			continue
		}
		on.Etcd = ahead(1)
		if _, err := Judge(t.Context(), snapshot, on, Options{}); err != nil {
			t.Errorf("data of %s, %+v: after the step %q, got the error %v", data, c, step, err)
		}
	}
}
