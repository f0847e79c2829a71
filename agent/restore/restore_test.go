package restore

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
)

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
