package restore

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/record"
)

// TestRestoreOtherCluster restores a snapshot that contains none of the members that this node
// knows. The error must name each known member once.
func TestRestoreOtherCluster(t *testing.T) {
	r := &Restore{store: record.Store{Dir: t.TempDir()}, Contents: rebuild.Contents{Members: []model.Member{{ID: 0xd}}}}
	if err := r.store.Save(model.Record{Instance: "i-1", Cluster: 9, Member: 0xb, EtcdStarted: true,
		Voters: []model.Voter{{Member: 0xa}, {Member: 0xb}}}); err != nil {
		t.Fatal(err)
	}
	err := r.checkCluster(datadir.Dirs{Data: t.TempDir()})
	if err == nil || !strings.Contains(err.Error(), "knows (a b)") {
		t.Errorf("checkCluster returned %v, want an error that names the members a and b, because the snapshot has only member d", err)
	}
	r.Contents.Members = append(r.Contents.Members, model.Member{ID: 0xa})
	if err := r.checkCluster(datadir.Dirs{Data: t.TempDir()}); err != nil {
		t.Errorf("checkCluster returned %v, want no error, because the snapshot has the known member a", err)
	}
}

// TestRestoreNamedCluster checks that --cluster needs no --other-cluster, but that a moment without it does.
func TestRestoreNamedCluster(t *testing.T) {
	r := &Restore{store: record.Store{Dir: t.TempDir()}, Contents: rebuild.Contents{Members: []model.Member{{ID: 0xd}}}}
	r.Job.Dirs.Data, r.Job.Snapshot = t.TempDir(), filepath.Join(t.TempDir(), "snapshot.db")
	must(t, os.WriteFile(r.Job.Snapshot, nil, 0o600))
	must(t, r.store.Save(model.Record{Instance: "i-1", Cluster: 9, Member: 0xb}))
	if err := r.checkJob(t.Context(), Options{DryRun: true, Moment: &Moment{}}); err == nil || !strings.Contains(err.Error(), "use --other-cluster") {
		t.Errorf("without a cluster: got %v, want a refusal that names --other-cluster", err)
	}
	if err := r.checkJob(t.Context(), Options{DryRun: true, Moment: &Moment{Cluster: 8}}); err != nil {
		t.Errorf("with a cluster: got %v, want no error", err)
	}
}

// TestRestoreNeedsLostCluster checks a restore on a node that does not trust the members'
// certificates. The cluster may be healthy, so the restore must be refused.
func TestRestoreNeedsLostCluster(t *testing.T) {
	member := httptest.NewTLSServer(http.NotFoundHandler()) // the client does not know the CA of this server
	defer member.Close()
	r := &Restore{cfg: config.Default(), self: model.Self{Instance: "i-1"}, memberURLs: []string{member.URL}}
	if err := r.checkLost(t.Context()); err == nil || !strings.Contains(err.Error(), "may be healthy") {
		t.Errorf("checkLost returned %v, want an error, because this node does not trust the member's certificate", err)
	}
}

// TestRejoinNeedsRestoredCluster checks that a node does not archive its data if the group's tag
// names the cluster of this data. The node must also keep its data if the tag names another
// cluster, but no member of that cluster serves, because operators sometimes edit the tag.
func TestRejoinNeedsRestoredCluster(t *testing.T) {
	r := &Restore{cfg: config.Default(), self: model.Self{Instance: "i-1"}, group: model.Group{ClusterTag: "8"}}
	for cluster, want := range map[model.ClusterID]string{8: "no restored cluster has replaced", 9: "no member of cluster 8 serves"} {
		if err := r.checkReplaced(model.Data{Cluster: cluster}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("checkReplaced returned %v for data from cluster %s, want an error with %q", err, cluster, want)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
