package upload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"go.etcd.io/bbolt"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// logLab is a real cluster, and a store for its log.
type logLab struct {
	*testing.T
	ctx     context.Context
	etcd    *etcdproc.Cluster
	id      model.ClusterID
	dir     string // of the store
	store   *backup.Store
	replays replay.Replayer
}

const rootPassword = "rootsecret"

func newLogLab(t *testing.T, members int, args ...string) *logLab {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	l := &logLab{T: t, ctx: ctx, etcd: etcdproc.Start(t, []string{"i-a", "i-b", "i-c"}[:members], etcdproc.Options{Args: append(args, "--bcrypt-cost=4")})}
	l.member(0).WaitClusterVersion()
	l.id = model.ClusterID(got(l.client(l.member(0), "").Get(ctx, "none")).Header.ClusterId)
	l.useDir(t.TempDir())
	return l
}

// got returns the result of a call that must succeed.
func got[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (l *logLab) ok(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *logLab) useDir(dir string) { l.dir = dir; l.useStore("file://" + dir) }

func (l *logLab) useStore(url string) {
	l.store = got(backup.Open(l.ctx, url, backup.Options{}))
	temp := l.TempDir()
	l.replays = replay.Replayer{Store: l.store, Report: func(string) {}, Temp: func(int64) (*os.File, error) { return os.CreateTemp(temp, "") }}
}

// fork returns the same cluster with a copy of its store.
func (l *logLab) fork(t *testing.T) *logLab {
	other, dir := *l, t.TempDir()
	other.T = t
	other.ok(os.CopyFS(dir, os.DirFS(l.dir)))
	other.useDir(dir)
	return &other
}

func (l *logLab) member(i int) *etcdproc.Member { return l.etcd.Members()[i] }

func (l *logLab) client(m *etcdproc.Member, user string) *clientv3.Client {
	cfg := clientv3.Config{Endpoints: []string{m.ClientURL}, Logger: zap.NewNop(), Context: l.ctx}
	if user != "" {
		cfg.Username, cfg.Password = user, user+"secret"
	}
	c := got(clientv3.New(cfg))
	l.Cleanup(func() { c.Close() })
	return c
}

// enableAuth adds the users root and app. The user app has this permission below /app/.
func (l *logLab) enableAuth(permission clientv3.PermissionType) {
	c := l.client(l.member(0), "")
	for _, name := range []string{"root", "app"} {
		got(c.UserAdd(l.ctx, name, name+"secret"))
		got(c.RoleAdd(l.ctx, name))
		got(c.UserGrantRole(l.ctx, name, name))
	}
	got(c.RoleGrantPermission(l.ctx, "app", "/app/", "/app0", permission))
	got(c.AuthEnable(l.ctx))
}

// puts writes n keys, and returns the last revision.
func (l *logLab) puts(c *clientv3.Client, prefix string, n int) (revision int64) {
	for i := range n {
		revision = got(c.Put(l.ctx, fmt.Sprint(prefix, i), fmt.Sprint("value", i))).Header.Revision
	}
	return revision
}

// uploader is a LogUploader that runs.
type uploader struct {
	*LogUploader
	l       *logLab
	current atomic.Pointer[time.Time]
	ended   chan struct{}
	err     error
	cancel  func()
	// retries repeats each attempt that fails, as the agent does.
	retries bool
	// checks and losses are set only for a watchful uploader.
	checks atomic.Int64
	losses chan model.LostFiles
}

// uploader returns an uploader for a member, which does not run yet.
func (l *logLab) uploader(m *etcdproc.Member) *uploader {
	password := filepath.Join(l.TempDir(), "password")
	l.ok(os.WriteFile(password, []byte(rootPassword), 0o600))
	self := model.Self{Instance: model.InstanceID(m.Name), ClientURL: m.ClientURL}
	client := got(etcd.New(etcd.Config{Cluster: "test", Self: self, Username: "root", PasswordFile: password}))
	l.Cleanup(func() { client.Close() })
	b := &Backups{Store: l.store, Client: client, Agent: &fakeAgent{view: func() model.View { return model.View{Self: self} }}, Log: slog.New(slog.DiscardHandler),
		Dirs: dirsOf(m, l.TempDir()), HasLog: true}
	return &uploader{l: l, LogUploader: &LogUploader{Backups: b, Every: 50 * time.Millisecond, GapWait: time.Hour}}
}

func (u *uploader) start() *uploader {
	ctx, cancel := context.WithCancel(u.l.ctx)
	u.cancel, u.ended = cancel, make(chan struct{})
	go func() {
		defer close(u.ended)
		for again := true; again; again = u.retries && sleep.For(ctx, 50*time.Millisecond) {
			u.err = u.UploadLog(ctx, func(_ model.ClusterID, at time.Time) { u.current.Store(&at) })
		}
	}()
	u.l.Cleanup(u.stop)
	return u
}

func (u *uploader) stop() { u.cancel(); <-u.ended }

// reconnect waits until the uploader's client reaches a member that was killed and started again.
func (u *uploader) reconnect(m *etcdproc.Member) {
	for _, err := u.Client.Database(u.l.ctx, m.ClientURL); err != nil; _, err = u.Client.Database(u.l.ctx, m.ClientURL) {
		sleep.For(u.l.ctx, 50*time.Millisecond)
		u.l.ok(u.l.ctx.Err())
	}
}

// failure waits until the uploader has ended, and returns its error.
func (u *uploader) failure() error { <-u.ended; return u.err }

// sync waits until the uploader reports that the store has all writes so far.
func (u *uploader) sync() *uploader {
	u.l.Helper()
	u.users(u.l.ctx) // afterwards, the member has applied the writes through other members, too
	for began := time.Now(); ; {
		if at := u.current.Load(); at != nil && at.After(began) {
			return u
		}
		select {
		case <-u.ended:
			u.l.Fatalf("the uploader has ended: %v", u.err)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (u *uploader) snapshot() backup.Snapshot { return got(u.Upload(u.l.ctx, func(int64, int64) {})) }

// segments returns the paths of the stored segments, in the order of their entries.
func (l *logLab) segments() (paths []string) {
	l.ok(filepath.WalkDir(filepath.Join(l.dir, "log"), func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".zst" {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

// stored reports whether a segment contains a text.
func (l *logLab) stored(text string) bool {
	z := got(zstd.NewReader(nil))
	defer z.Close()
	for _, path := range l.segments() {
		if bytes.Contains(got(z.DecodeAll(got(os.ReadFile(path)), nil)), []byte(text)) {
			return true
		}
	}
	return false
}

// truth returns the data in a snapshot of etcd.
func (l *logLab) truth(c *clientv3.Client) string {
	got(c.Get(l.ctx, "none")) // the member has applied all writes afterwards
	r, f := got(c.Snapshot(l.ctx)), got(os.CreateTemp(l.TempDir(), ""))
	defer r.Close()
	got(f.ReadFrom(r))
	return l.dump(f)
}

// dump closes a snapshot, and returns each byte of its data. It does not use the product's comparison.
func (l *logLab) dump(f *os.File) string {
	defer f.Close()
	db, out := got(bbolt.Open(replay.Path(f), 0, &bbolt.Options{ReadOnly: true})), new(bytes.Buffer)
	defer db.Close()
	l.ok(db.View(func(tx *bbolt.Tx) (err error) {
		for _, name := range []string{"key", "lease", "auth", "authUsers", "authRoles", "alarm"} {
			err = errors.Join(err, tx.Bucket([]byte(name)).ForEach(func(k, v []byte) error {
				_, err := fmt.Fprintf(out, "%s %q %q\n", name, k, v)
				return err
			}))
		}
		return err
	}))
	return out.String()
}

func (l *logLab) at(t replay.Target) string {
	l.Helper()
	result, err := l.replays.To(l.ctx, l.id, t)
	l.ok(err)
	return l.dump(result.File)
}

// latest returns the data of a restore without a target, and its warning.
func (l *logLab) latest() (data, warning string) {
	l.Helper()
	result, warning, err := l.replays.Latest(l.ctx, got(l.store.Newest(l.ctx, l.id)))
	if l.ok(err); result.File == nil {
		return "", warning
	}
	return l.dump(result.File), warning
}

func (l *logLab) wantSame(what, got, want string) {
	l.Helper()
	if got == want {
		return
	}
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	at = max(0, at-60)
	l.Errorf("%s: the replay differs from etcd:\n got: %.300s\nwant: %.300s", what, got[at:], want[at:])
}

func (l *logLab) wantLatest(c *clientv3.Client) {
	l.Helper()
	data, warning := l.latest()
	if l.wantSame("the end of the log", data, l.truth(c)); warning != "" {
		l.Errorf("got the warning %q, want none", warning)
	}
}

func (l *logLab) wantRefusal(t replay.Target, texts ...string) {
	l.Helper()
	_, err := l.replays.To(l.ctx, l.id, t)
	for _, text := range texts {
		if err == nil || !bytes.Contains([]byte(err.Error()), []byte(text)) {
			l.Errorf("restore %s: got the error %v, want one with %q", t, err, text)
		}
	}
}

// staleTail leaves entries with the key NEVER in the log of the leader, which are never committed. It
// returns that member, and one of the others. The store's log ends before these entries.
func (l *logLab) staleTail() (old, other *etcdproc.Member) {
	var followers []*etcdproc.Member
	for _, m := range l.etcd.Members() {
		if s := got(l.client(m, "").Status(l.ctx, m.ClientURL)); s.Leader == s.Header.MemberId {
			old = m
		} else {
			followers = append(followers, m)
		}
	}
	c, u := l.client(old, ""), l.uploader(old).start().sync()
	l.puts(c, "/first", 5)
	u.sync().stop()
	followers[0].Kill()
	followers[1].Kill()
	var writers sync.WaitGroup
	for i := range 200 {
		writers.Go(func() {
			ctx, cancel := context.WithTimeout(l.ctx, 500*time.Millisecond)
			defer cancel()
			_, _ = c.Put(ctx, fmt.Sprint("/NEVER", i), "") // cannot succeed
		})
	}
	writers.Wait()
	if err := l.uploader(old).start().failure(); err == nil || l.stored("NEVER") {
		l.Fatalf("without a quorum: got the error %v; want one, and no upload of the entries that are not committed", err)
	}
	old.Kill()
	if wal := got(filepath.Glob(old.Dir + "/member/wal/*.wal")); !bytes.Contains(got(os.ReadFile(wal[0])), []byte("NEVER")) {
		l.Fatal("the old leader has not written the entries to its log")
	}
	for _, m := range followers {
		m.StartExisting(l.etcd.Members()...)
	}
	followers[0].WaitHealthy()
	l.puts(l.client(followers[0], ""), "/second", 60)
	old.StartExisting(l.etcd.Members()...)
	old.WaitHealthy()
	l.puts(l.client(old, ""), "/third", 5)
	return old, followers[0]
}
