package restore

import (
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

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
	want(m.Dir, 1, "can be newer")
	m.Stop()
	want(m.Dir, 1, "own data is newer than the snapshot (revision 2)")
	want(m.Dir, put.Header.Revision, "")
	want(t.TempDir(), 1, "")
}
