package commands

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// undeleteLab is a real cluster, and the configuration of one of its nodes.
type undeleteLab struct {
	*testing.T
	etcd   *etcdproc.Cluster
	client *clientv3.Client
	dir    string
	env    []string
}

func need[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newUndeleteLab(t *testing.T, members int, args ...string) *undeleteLab {
	l := &undeleteLab{T: t, dir: t.TempDir(), etcd: etcdproc.Start(t, []string{"a", "b", "c"}[:members], etcdproc.Options{Args: append(args, "--bcrypt-cost=4")})}
	l.client = need(clientv3.New(clientv3.Config{Endpoints: l.etcd.ClientURLs(), Logger: zap.NewNop(), MaxCallSendMsgSize: 8 << 20}))
	t.Cleanup(func() { l.client.Close() })
	state := t.TempDir()
	l.env = []string{"QUORUMD_CONFIG=" + l.file("quorumd.yaml", ""), "QUORUMD_STATE_DIR=" + state, "QUORUMD_ETCD_DATA_DIR=" + t.TempDir(), "QUORUMD_BACKUP_URL=file://" + l.dir}
	need(0, record.Store{Dir: state}.Save(model.Record{Instance: "a", Member: 1, Cluster: l.cluster(), Endpoints: l.etcd.ClientURLs()}))
	return l
}

func (l *undeleteLab) cluster() model.ClusterID {
	return model.ClusterID(need(l.client.Get(l.Context(), "none")).Header.ClusterId)
}

func (l *undeleteLab) file(name, text string) string {
	path := filepath.Join(l.dir, name)
	return need(path, os.WriteFile(path, []byte(text), 0o600))
}

func (l *undeleteLab) put(key, value string, options ...clientv3.OpOption) {
	need(l.client.Put(l.Context(), key, value, options...))
}

// backUpAndDelete stores a snapshot, and then deletes all keys.
func (l *undeleteLab) backUpAndDelete() {
	ctx := l.Context()
	one := need(clientv3.New(clientv3.Config{Endpoints: l.etcd.ClientURLs()[:1], Logger: zap.NewNop()}))
	defer one.Close()
	info := backup.Snapshot{Cluster: l.cluster(), Revision: need(one.Get(ctx, "none")).Header.Revision, Time: time.Now()}
	store, data := need(backup.Open(ctx, "file://"+l.dir, backup.Options{})), need(one.Snapshot(ctx))
	defer data.Close()
	need(0, store.Publish(ctx, need(store.Upload(ctx, data, info))))
	need(l.client.Delete(ctx, "", clientv3.WithPrefix()))
}

// keys returns each key with its lease and its value, in the order of their creation.
func (l *undeleteLab) keys() (all []string) {
	for _, kv := range need(l.client.Get(l.Context(), "", clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend))).Kvs {
		all = append(all, fmt.Sprintf("%s %x %s", kv.Key, kv.Lease, kv.Value))
	}
	return all
}

func (l *undeleteLab) wantKeys(want []string) {
	l.Helper()
	if got := l.keys(); !slices.Equal(got, want) {
		l.Fatalf("the cluster has %d keys, want %d:\n got %.40q\nwant %.40q", len(got), len(want), got[:min(len(got), 20)], want[:min(len(want), 20)])
	}
}

// typist types a line, after it has called a function.
type typist struct {
	line  string
	first func()
}

func (a typist) Read(p []byte) (int, error) {
	a.first()
	return copy(p, a.line), io.EOF
}

// undelete runs the command, and checks its exit code and that its output has the texts.
func (l *undeleteLab) undelete(ctx context.Context, in io.Reader, args string, code int, texts ...string) {
	l.Helper()
	var out bytes.Buffer
	got := run(ctx, strings.Fields("backup undelete --latest "+args), l.env, cli.NewUI(in, &out, &out, nil))
	if got != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out.String(), text) }) {
		l.Fatalf("%s: got the exit code %d, want %d and %q in:\n%s", args, got, code, texts, &out)
	}
}

func TestUndelete(t *testing.T) {
	t.Parallel()
	l, ctx := newUndeleteLab(t, 1, "--max-request-bytes=4000000"), t.Context()
	for _, key := range []string{"/app/z", "/app/\x00\xff\n*", "/app/large", "/app/raced", "/app/exists", "/app/gone"} {
		l.put(key, key)
	}
	l.put("/app/large", strings.Repeat("\xfe\x00\x01", 1e6))
	l.put("/app/z", "updated last")
	need(l.client.Delete(ctx, "/app/gone"))
	lease := need(l.client.Grant(ctx, 600)).ID
	l.put("/app/lock", "", clientv3.WithLease(lease))
	before := l.keys()
	l.put("/other", "")
	l.put("/quorumd/etcd/lock/members/pause", "")
	l.backUpAndDelete()
	need(l.client.Revoke(ctx, lease))
	l.put("/app/exists", "new")
	now := l.keys()

	l.undelete(ctx, nil, "", cli.ExitUsage, "a moment and a pattern are required")
	l.undelete(ctx, nil, `--match a\b`, cli.ExitUsage, "invalid pattern")
	l.undelete(ctx, nil, "--yes --match /app/* --match /app", cli.ExitFailed, "no key was written: no key of that moment matches /app:")
	l.undelete(ctx, nil, "--yes --match /quorumd/*", cli.ExitFailed, "no key of that moment matches")
	l.undelete(ctx, nil, "--match /app/* --dry-run", cli.ExitOK, "to be written: 4 (3.0 MB)", "as they are: 1", "leases: 1", "/app/z\n"+`/app/\x00\xff\x0a\*`+"\n/app/large\n")
	l.undelete(ctx, strings.NewReader("no\n"), "--match /app/*", cli.ExitFailed, "  /app/large\n", "not confirmed")
	l.wantKeys(now)

	l.undelete(ctx, typist{"yes\n", func() { l.put("/app/raced", "new") }}, "--match /app/*", cli.ExitOK, "Wrote 3 keys.")
	now = slices.Concat(now, []string{"/app/raced 0 new"}, before[:3])
	l.wantKeys(now)
	l.undelete(ctx, nil, "--match /app/* --output json", cli.ExitOK, `"written": 0`, `"existing": 5`)
	l.undelete(ctx, nil, "--match * --leases --yes", cli.ExitOK, "Wrote 2 keys.")
	l.wantKeys(append(now, before[5], "/other 0 "))
	if ttl := need(l.client.TimeToLive(ctx, lease)).GrantedTTL; ttl != 600 {
		t.Errorf("the lease has the TTL %d, want 600", ttl)
	}
}

// TestUndeleteFromEarlierSnapshot takes the steps of docs/undo.md for a store without a log.
func TestUndeleteFromEarlierSnapshot(t *testing.T) {
	t.Parallel()
	l, ctx, earlier := newUndeleteLab(t, 1), t.Context(), t.TempDir()
	l.put("/app/key", "value")
	before := l.keys()
	l.backUpAndDelete()
	name := need(need(backup.Open(ctx, "file://"+l.dir, backup.Options{})).Newest(ctx, l.cluster())).Name
	l.backUpAndDelete()
	l.undelete(ctx, nil, "--yes --match /app/*", cli.ExitFailed, "no key of that moment matches")

	need(exec.CommandContext(ctx, "sh", "-c", `cd "$1" && cp --parents "$2".* "$3"`, "sh", l.dir, name, earlier).Output())
	l.undelete(ctx, nil, "--yes --match /app/* --url file://"+earlier, cli.ExitOK)
	l.wantKeys(before)
}

// TestUndeleteNamesEncryptionKey has a Secret that Kubernetes has encrypted. Without that key, it can list no Secret.
func TestUndeleteNamesEncryptionKey(t *testing.T) {
	t.Parallel()
	l := newUndeleteLab(t, 1)
	l.put("/registry/secrets/shop/db", "k8s:enc:aescbc:v1:key1:\x00data")
	l.backUpAndDelete()
	l.undelete(t.Context(), nil, "--yes --match /registry/*", cli.ExitOK,
		"warning: these values are encrypted", "/registry/secrets/shop/db (encryption key aescbc:key1)", "To remove a key again")
}

// TestUndeleteWithoutSpace has an etcd that is nearly full, and then one that is full.
func TestUndeleteWithoutSpace(t *testing.T) {
	t.Parallel()
	l, ctx := newUndeleteLab(t, 1, "--quota-backend-bytes=2000000"), t.Context()
	for i := range 100 { // etcd writes a page with one large value again for each neighbor, which doubles the size for a moment
		l.put(fmt.Sprint("/large/", i), strings.Repeat("x", 1e4))
	}
	l.put("/small", "")
	l.backUpAndDelete()
	l.undelete(ctx, nil, "--yes --match /large/*", cli.ExitFailed, "no key was written: the keys need about 1.3 MB")
	fill := func() {
		if _, err := l.client.Put(ctx, "/too-much", strings.Repeat("x", 14e5)); err == nil {
			t.Error("the database is not full")
		}
	}
	l.undelete(ctx, typist{"yes\n", fill}, "--match /small", cli.ExitFailed, "database is full", "has written 0 of 1 key")
	l.undelete(ctx, nil, "--yes --match /small", cli.ExitFailed, "no key was written: etcd's database is full")
}

func TestUndeleteWithoutPermission(t *testing.T) {
	t.Parallel()
	l, ctx := newUndeleteLab(t, 1), t.Context()
	for _, key := range []string{"/a/1", "/a/2", "/b/1"} {
		l.put(key, "")
	}
	l.backUpAndDelete()
	for _, name := range []string{"root", "agent"} {
		need(l.client.UserAdd(ctx, name, "secret"))
		need(l.client.RoleAdd(ctx, name))
		need(l.client.UserGrantRole(ctx, name, name))
	}
	for prefix, permission := range map[string]clientv3.PermissionType{"/quorumd/": clientv3.PermissionType(clientv3.PermReadWrite),
		"/a/1": clientv3.PermissionType(clientv3.PermReadWrite), "/a/2": clientv3.PermissionType(clientv3.PermRead)} {
		need(l.client.RoleGrantPermission(ctx, "agent", prefix, clientv3.GetPrefixRangeEnd(prefix), permission))
	}
	need(l.client.AuthEnable(ctx))
	l.undelete(ctx, nil, "--yes --match /a/*", cli.ExitFailed, "no key was written", "may read the keys below /quorumd/")
	l.env = append(l.env, "QUORUMD_ETCD_USERNAME=agent", "QUORUMD_ETCD_PASSWORD_FILE="+l.file("password", "secret"))
	l.undelete(ctx, nil, "--yes --match /*/1", cli.ExitFailed, `no key was written: etcd's user "agent" may not read the key /b/1`)
	l.undelete(ctx, nil, "--yes --match /a/*", cli.ExitFailed, `"agent" may not write the key /a/2`, "has written 1 of 2 keys", "quorumd etcdctl --user root user grant-role agent root")
}

// TestUndeleteInterrupted ends the command after its first key. During the second run, the leader is killed.
func TestUndeleteInterrupted(t *testing.T) {
	t.Parallel()
	l := newUndeleteLab(t, 3)
	const keys = 300
	for i := range keys {
		l.put(fmt.Sprint("/", keys-i), "")
	}
	before := l.keys()
	l.backUpAndDelete()
	// afterWrite returns a typist that calls a function after the next write.
	afterWrite := func(f func()) typist {
		events := l.client.Watch(t.Context(), "/", clientv3.WithPrefix(), clientv3.WithRev(need(l.client.Get(t.Context(), "none")).Header.Revision+1))
		return typist{"yes\n", func() { go func() { <-events; f() }() }}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out bytes.Buffer
	code := run(ctx, strings.Fields("backup undelete --latest --match *"), l.env, cli.NewUI(afterWrite(cancel), &out, &out, nil))
	written := len(l.keys())
	if want := fmt.Sprintf("has written %d of %d keys, and has overwritten none", written, keys); code != cli.ExitFailed || !strings.Contains(out.String(), want) {
		t.Fatalf("got the exit code %d, want %d and %q in:\n%s", code, cli.ExitFailed, want, &out)
	}
	leader := l.etcd.Members()[slices.IndexFunc(l.etcd.Members(), func(m *etcdproc.Member) bool {
		s := need(l.client.Status(t.Context(), m.ClientURL))
		return s.Leader == s.Header.MemberId
	})]
	killed := make(chan struct{})
	l.undelete(t.Context(), afterWrite(func() { leader.Kill(); close(killed) }), "--match *", cli.ExitOK, fmt.Sprintf("Wrote %d keys.", keys-written))
	<-killed
	l.wantKeys(before)
}
