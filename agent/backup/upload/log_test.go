package upload

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/backup/tryrestore"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/long"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

// mixed makes each kind of write at once, and returns the last revision.
func (l *logLab) mixed(root, app *clientv3.Client, round int) int64 {
	ctx, key := l.ctx, fmt.Sprint("/app/", round, "/")
	l.puts(root, key+"first", 1) // a lease before the first write would belong to the last round's revision
	var all sync.WaitGroup
	all.Go(func() { l.puts(app, key, 20) })
	all.Go(func() {
		for i := range 10 {
			nested := clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut(key+"nested", fmt.Sprint(i)), clientv3.OpDelete(key + "3")}, nil)
			got(root.Txn(ctx).If(clientv3.Compare(clientv3.Version(key+"5"), ">", 0)).Then(nested).Else(clientv3.OpPut(key+"else", "")).Commit())
		}
	})
	all.Go(func() {
		got(root.Put(ctx, key+"leased", "", clientv3.WithLease(got(root.Grant(ctx, 3600)).ID)))
		revoked := got(root.Grant(ctx, 3600)).ID
		got(root.Put(ctx, key+"revoked", "", clientv3.WithLease(revoked)))
		got(root.Revoke(ctx, revoked))
		if _, err := app.Put(ctx, "/denied", ""); err == nil {
			l.Error("a write without permission has succeeded")
		}
	})
	all.Wait()
	got(root.Compact(ctx, l.puts(root, key+"last", 1), clientv3.WithCompactPhysical()))
	return l.puts(root, key+"end", 1)
}

// TestLogIsExact restores each of several moments from S3, after takeovers and with two uploaders at once.
func TestLogIsExact(t *testing.T) {
	long.Keep(t)
	s3proc.Start(t)
	l := newLogLab(t, 3)
	l.useStore("s3://" + s3proc.Bucket + "/etcd")
	l.enableAuth(clientv3.PermissionType(clientv3.PermReadWrite))
	root, app := l.client(l.member(0), "root"), l.client(l.member(1), "app")
	u, truths := l.uploader(l.member(0)).start().sync(), map[replay.Target]string{}
	second := l.uploader(l.member(2))
	for round := range 4 {
		switch round {
		case 1:
			u.stop() // the next uploader begins with a backlog
		case 2:
			u = l.uploader(l.member(1)).start()
		case 3:
			second.start().sync()
			u.snapshot()
		}
		revision := l.mixed(root, app, round)
		truths[replay.Target{Revision: revision}] = l.truth(root)
	}
	// The last state of a revision has the users and the leases that were added before the next one.
	revision := l.puts(root, "/last", 1)
	got(root.UserAdd(l.ctx, "late", "latesecret"))
	got(root.Grant(l.ctx, 3600))
	u.sync()
	second.sync() // the time of an entry can be from either one
	before := l.truth(root)
	truths[replay.Target{Revision: revision}], truths[replay.Target{Time: time.Now().Add(time.Millisecond)}] = before, before
	app = l.client(l.member(1), "app")
	deleted := got(app.Delete(l.ctx, "/app/", clientv3.WithPrefix()))
	u.sync()
	l.wantLatest(root)
	for _, m := range l.etcd.Members() {
		m.Kill()
	}
	for target, want := range truths {
		l.wantSame(target.String(), l.at(target), want)
	}
	found, unread := l.deletions(replay.Witness{}, revision+1)
	found = slices.DeleteFunc(found, func(m replay.Mistake) bool { return m.Keys < 10 || m.Requests > 1 })
	if err := unread.Err(); err != nil || len(found) != 1 || found[0].Deletion != (rebuild.Deletion{Time: found[0].Time, Revision: revision + 1, Keys: deleted.Deleted, User: "app", Key: "/app/"}) {
		t.Errorf("got the deletions %+v, error %v; want %d keys below /app/ by app at revision %d", found, err, deleted.Deleted, revision+1)
	}
	if v, err := l.replays.Verify(l.ctx, got(l.store.Newest(l.ctx, l.id))); err != nil || v.To == "" {
		t.Errorf("verify: got %+v, error %v; want two equal snapshots", v, err)
	}
	if r := (tryrestore.Test{Replayer: l.replays}).Cluster(l.ctx, l.id); r.Err != nil || r.ToRevision != revision+1 {
		t.Errorf("the test of a restore: got %+v, want the end at revision %d", r, revision+1)
	}
	if spans := got(replay.Spans(l.ctx, l.store, 0)); len(spans) != 1 || spans[0].ToRevision != revision+1 {
		t.Errorf("got the spans %v, want one up to revision %d", spans, revision+1)
	}
}

// TestLogStopsAtDoubt covers the requests whose result differs between members, or between versions of
// etcd. A replay may be exact or refuse, but it must never have other data than each member.
func TestLogStopsAtDoubt(t *testing.T) {
	t.Parallel()
	for name, request := range map[string]clientv3.Op{
		"a read of a future revision": clientv3.OpGet("/app/a", clientv3.WithRev(1e6)),
		"PrevKV without permission":   clientv3.OpPut("/app/b", "", clientv3.WithPrevKV()),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, user := newLogLab(t, 1), "root"
			if l.enableAuth(clientv3.PermissionType(clientv3.PermWrite)); request.IsPut() {
				user = "app"
			}
			root, u := l.client(l.member(0), "root"), l.uploader(l.member(0)).start().sync()
			good := l.puts(root, "/before", 3)
			u.sync()
			before := l.truth(root)
			_, _ = l.client(l.member(0), user).Txn(l.ctx).Then(request, clientv3.OpPut("/app/a", "")).Commit() // the result depends on the version
			last := l.puts(root, "/after", 3)
			u.sync()
			if strings.HasPrefix(got(root.Status(l.ctx, l.member(0).ClientURL)).Version, "3.7.") {
				l.wantLatest(root)
				return
			}
			l.wantRefusal(replay.Target{Revision: last}, "the old etcd can have applied it", fmt.Sprintf("to %d, from", good))
			data, warning := l.latest()
			if l.wantSame("without a target", data, before); !strings.Contains(warning, "can have applied it") {
				t.Errorf("got the warning %q, want one about the request", warning)
			}
			u.snapshot()
			l.puts(root, "/next", 1)
			u.sync()
			l.wantLatest(root)
		})
	}
}

// rewrite replaces the stored log with one in which change has altered the entries. All checksums are right.
func (l *logLab) rewrite(change func(*logentry.Entry)) {
	r := got(l.store.LogAfter(l.ctx, backup.Snapshot{Cluster: l.id, Index: 1, Time: time.Now()}))
	var all []logentry.Entry
	l.ok(l.store.ReadLog(l.ctx, r, r.Start.First, func(e logentry.Entry) bool {
		e.Data = bytes.Clone(e.Data)
		all = append(all, e)
		return true
	}))
	l.ok(os.RemoveAll(filepath.Join(l.dir, "log")))
	w := got(l.store.AppendLog(r, 1, ""))
	for _, e := range all {
		change(&e)
		if got(w.Add(e)); e.Revision != 0 {
			l.ok(w.Flush(l.ctx))
		}
	}
}

// TestLogWrongReplay stands for an applier that differs from the etcd that has written the log.
func TestLogWrongReplay(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0)).start().sync()
	good := l.puts(c, "/a", 3)
	before := l.truth(c)
	l.puts(c, "/open", 1)
	u.sync().stop()
	l.puts(c, "/odd", 1)
	l.puts(c, "/b", 5)
	u.start().sync()
	skips := l.fork(t)
	skips.rewrite(func(e *logentry.Entry) {
		if strings.Contains(string(e.Data), "/odd") {
			e.Data = nil
		}
	})
	// The replay reaches this revision, but with other data. Only the mark after the target shows that.
	skips.wantRefusal(replay.Target{Revision: good + 3}, "but etcd had revision", fmt.Sprintf("to %d, from", good+1))
	skips.wantSame("before the skipped entry", skips.at(replay.Target{Revision: good}), before)

	next := u.snapshot()
	l.puts(c, "/c", 1)
	u.sync().stop()
	if _, err := l.replays.Verify(l.ctx, next); err != nil {
		t.Errorf("verify the intact log: %v", err)
	}
	l.rewrite(func(e *logentry.Entry) { e.Data = []byte(strings.Replace(string(e.Data), "/odd", "/ODD", 1)) })
	if _, err := l.replays.Verify(l.ctx, next); err == nil || !strings.Contains(err.Error(), "has other keys than") {
		t.Errorf("verify a log with a wrong key: got the error %v, want one about the keys", err)
	}
}

// TestLogSkipsOverwrittenEntries uploads from an old leader whose last entries a new leader has replaced.
func TestLogSkipsOverwrittenEntries(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 3)
	old, _ := l.staleTail()
	l.uploader(old).start().sync()
	if l.wantLatest(l.client(old, "")); l.stored("NEVER") {
		t.Error("the store has entries that were never committed")
	}
}

// TestLogAfterReceivedSnapshot uploads from an old leader whose last entries stay in its file, below the
// commit index. Another member must close the gap. Without one, a new range must begin.
func TestLogAfterReceivedSnapshot(t *testing.T) {
	t.Parallel()
	catchUp := "--snapshot-catchup-entries=5"
	if probe := newLogLab(t, 1); strings.HasPrefix(got(probe.client(probe.member(0), "").Status(t.Context(), probe.member(0).ClientURL)).Version, "3.5.") {
		catchUp = "--experimental-snapshot-catchup-entries=5"
	}
	l := newLogLab(t, 3, "--snapshot-count=20", catchUp)
	old, other := l.staleTail()
	if err := l.uploader(old).start().failure(); !errors.Is(err, rebuild.ErrGap) || l.stored("NEVER") {
		t.Fatalf("got the error %v; want a gap, and no upload of the entries that were never committed", err)
	}
	alone, c := l.fork(t), l.client(other, "")
	l.uploader(other).start().sync().stop()
	l.wantLatest(c)
	l.uploader(old).start().sync().stop()

	u := alone.uploader(old)
	if u.GapWait = 0; !errors.Is(u.start().failure(), rebuild.ErrGap) {
		t.Fatalf("the first attempt has ended with %v, want a gap", u.err)
	}
	u.start().sync()
	last := alone.puts(c, "/new", 3)
	u.sync()
	alone.wantLatest(c)
	alone.wantRefusal(replay.Target{Revision: last - 30}, "has only revisions 1 to 6", fmt.Sprintf("and revisions %d to %d", last-3, last))
}

// TestLogOfQuietCluster needs the last write at once, although etcd does not flush its commit index. Then
// neither the marks of two uploaders nor the agents' reads may cause an upload.
func TestLogOfQuietCluster(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 3)
	c := l.client(l.member(0), "")
	one, two := l.uploader(l.member(1)).start().sync(), l.uploader(l.member(2)).start().sync()
	revision := l.puts(c, "/LAST", 1)
	if one.sync(); !l.stored("LAST") {
		t.Fatal("the store lacks the last write")
	}
	// Each uploader sees the write until its own mark, and a follower can learn late that it is committed.
	two.sync().sync()
	one.sync().sync()
	files := l.segments()
	got(c.AuthStatus(l.ctx))
	index := got(c.AlarmList(l.ctx)).Header.Revision
	two.stop()
	for range 5 {
		one.sync()
	}
	two.start().sync()
	if now := l.segments(); !reflect.DeepEqual(now, files) || index != revision {
		t.Errorf("without writes: got %d segments and revision %d, want still %d and %d", len(now), index, len(files), revision)
	}
}

func TestLogHasNoSecrets(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	u := l.uploader(l.member(0)).start().sync()
	l.enableAuth(clientv3.PermissionType(clientv3.PermReadWrite))
	c := l.client(l.member(0), "root")
	token, _, _ := strings.Cut(got(c.Authenticate(l.ctx, "root", rootPassword)).Token, ".")
	got(c.UserAdd(l.ctx, "a", "PLAIN1"))
	got(c.UserChangePassword(l.ctx, "a", "PLAIN2"))
	got(c.UserAddWithOptions(l.ctx, "NOPASSWORD", "PLAIN3", &clientv3.UserAddOptions{NoPassword: true}))
	u.sync()
	for text, want := range map[string]bool{token: false, "PLAIN": false, "secret": false, "NOPASSWORD": true} {
		if l.stored(text) != want {
			t.Errorf("the store has the text %q: got %t, want %t", text, !want, want)
		}
	}
	l.wantLatest(c)
}

// TestLogBases checks with which snapshots a replay begins, and where.
func TestLogBases(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0)).start().sync()
	l.puts(c, "/first", 1)
	u.sync() // the agent has now read all entries of the first snapshot
	described, early := got(u.Client.Database(l.ctx, l.member(0).ClientURL)), time.Now()
	revision := l.puts(c, "/a", 2)
	within := l.truth(c)
	l.puts(c, "/b", 5)
	// Under load, a snapshot has more entries than its description says.
	newer := u.snapshot()
	newer.Index, newer.Revision, newer.Time = described.Applied, described.Revision+1, early
	l.ok(l.store.Publish(l.ctx, newer))
	l.puts(c, "/c", 1)
	u.sync()
	l.wantLatest(c)
	l.wantSame("a revision within the snapshot", l.at(replay.Target{Revision: revision}), within)
	if data := l.at(replay.Target{Time: early}); strings.Contains(data, "/a") {
		t.Errorf("a time before the first write: got the data %s", data)
	}
	u.stop()
	l.puts(c, "/d", 1)
	beyond := u.snapshot()
	beyond.Index = described.Applied
	l.ok(l.store.Publish(l.ctx, beyond))
	if data, warning := l.latest(); data != "" || warning != "" {
		t.Errorf("a snapshot that is later than the log, although its description is not: got a replay, or the warning %q", warning)
	}
	l.ok(os.Remove(filepath.Join(l.dir, beyond.Name+".json")))
	u.start().sync()
	for name, change := range map[string]func(*backup.Snapshot){
		"of a stopped member": func(s *backup.Snapshot) { s.Term = 2 },
		"marked":              func(s *backup.Snapshot) { s.Mark = backup.MarkWrong },
	} {
		odd := newer
		change(&odd)
		l.ok(l.store.Publish(l.ctx, odd))
		if r := got(l.replays.To(l.ctx, l.id, replay.Target{Revision: revision + 6})); r.Base.Name == odd.Name {
			t.Errorf("the replay begins with a snapshot that is %s", name)
		}
	}
	l.ok(l.store.Publish(l.ctx, newer))
	l.ok(os.Truncate(filepath.Join(l.dir, newer.Name+".db"), 4096))
	l.wantLatest(c) // from the older snapshot
}

// TestLogRaisesShortLeases needs the TTL that etcd has granted, and not the one in the request.
func TestLogRaisesShortLeases(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1, "--election-timeout=1000", "--heartbeat-interval=100")
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0)).start().sync()
	lease := got(c.Grant(l.ctx, 1)).ID
	got(c.KeepAlive(l.ctx, lease))
	u.sync()
	l.wantLatest(c)
}

func TestLogDuringNoSpace(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1, "--quota-backend-bytes=1000000")
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0)).start().sync()
	for i, refused := 0, 0; refused < 3; i++ {
		if _, err := c.Put(l.ctx, fmt.Sprint("/k", i), strings.Repeat("x", 100_000)); err != nil {
			refused++
		}
	}
	got(c.Delete(l.ctx, "/k0"))
	u.sync()
	l.wantLatest(c)
}

// TestLogBadInput damages the segment in the middle of a log, and asks for targets that it does not have.
func TestLogBadInput(t *testing.T) {
	t.Parallel()
	l, foreign := newLogLab(t, 1), newLogLab(t, 1, "--initial-cluster-token=foreign")
	foreign.uploader(foreign.member(0)).start().sync().stop()
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0)).start().sync()
	good := l.puts(c, "/a", 3)
	atGood := l.truth(c)
	open := l.puts(c, "/open", 1)
	u.sync().stop()
	before, middle := l.truth(c), len(l.segments())
	got(c.Grant(l.ctx, 600)) // a change without a revision, which only the damaged segment has
	l.puts(c, "/b", 3)
	u.start().sync()
	last := l.puts(c, "/c", 3)
	u.sync().stop()
	works := fmt.Sprintf("revisions 1 to %d, from", open)
	for name, harm := range map[string]func(l *logLab, path string) error{
		"missing": func(_ *logLab, path string) error { return os.Remove(path) },
		"empty":   func(_ *logLab, path string) error { return os.Truncate(path, 0) },
		"cut":     func(_ *logLab, path string) error { return os.Truncate(path, got(os.Stat(path)).Size()-3) },
		"changed": func(_ *logLab, path string) error {
			data := got(os.ReadFile(path))
			data[len(data)/2] ^= 1
			return os.WriteFile(path, data, 0o600)
		},
		"swapped": func(l *logLab, path string) error {
			return os.WriteFile(path, got(os.ReadFile(l.segments()[0])), 0o600)
		},
		"foreign": func(_ *logLab, path string) error {
			return os.WriteFile(path, got(os.ReadFile(foreign.segments()[0])), 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := l.fork(t)
			l.ok(harm(l, l.segments()[middle]))
			l.wantRefusal(replay.Target{Revision: last}, "the stored log is damaged", works)
			l.wantSame("an earlier target", l.at(replay.Target{Revision: good}), atGood)
			l.wantSame("the revision that the refusal names", l.at(replay.Target{Revision: open}), before)
			data, warning := l.latest()
			if l.wantSame("without a target", data, before); !strings.Contains(warning, "damaged") {
				t.Errorf("got the warning %q, want one about the damage", warning)
			}
			if (tryrestore.Test{Replayer: l.replays}).Cluster(l.ctx, l.id).Verdict != model.TestFailed {
				t.Error("verify has succeeded")
			}
		})
	}
	whole := fmt.Sprintf("revisions 1 to %d, from", last)
	l.wantRefusal(replay.Target{Revision: last + 1}, whole)
	l.wantRefusal(replay.Target{Time: time.Now().Add(time.Hour)}, "in the future", whole)
	l.wantRefusal(replay.Target{Time: time.Now().Add(-time.Hour)}, whole)
	own := l.id
	l.id++
	l.wantRefusal(replay.Target{Revision: last}, "has no log of cluster "+l.id.String(), "add --cluster "+own.String())
}

// TestLogOfClusterWithSameID creates a cluster again by hand. No replay may mix its two histories.
func TestLogOfClusterWithSameID(t *testing.T) {
	t.Parallel()
	for name, writes := range map[string]int{"shorter log": 0, "longer log": 40} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLogLab(t, 1)
			m := l.member(0)
			c, u := l.client(m, ""), l.uploader(m).start().sync()
			l.puts(c, "/old", 10)
			u.sync()
			old, then := l.truth(c), time.Now()
			l.puts(c, "/old", 1)
			u.sync().stop()
			m.Kill()
			l.ok(os.RemoveAll(m.Dir))
			l.etcd.StartAll()
			c = l.client(m, "")
			l.puts(c, "/new", writes)
			u = l.uploader(m).start().sync()
			last := l.puts(c, "/newer", 20)
			u.sync()
			l.wantSame("the new history", l.at(replay.Target{Revision: last}), l.truth(c))
			l.wantSame("the old history", l.at(replay.Target{Time: then.Add(time.Millisecond)}), old)
			if writes == 0 {
				l.wantRefusal(replay.Target{Revision: 5}, "twice: use --time")
			}
			if _, _, err := l.replays.Latest(l.ctx, got(l.store.Newest(l.ctx, l.id))); err == nil || !strings.Contains(err.Error(), "began again") {
				t.Errorf("without a target: got the error %v, want one about the two histories", err)
			}
			l.ok(l.store.SettleBreaks(l.ctx, l.id, time.Now()))
			l.wantLatest(c)
		})
	}
}

// TestLogBeforeLaterSnapshot has a snapshot with fewer entries than the log, but from a later time. The log
// counts if its member was only behind. It must not if the cluster was created again, and the same script
// has written other values, so that each mark fits.
func TestLogBeforeLaterSnapshot(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	m := l.member(0)
	c, u := l.client(m, ""), l.uploader(m).start().sync()
	revision := l.puts(c, "/old", 10)
	behind, middle := u.snapshot(), l.truth(c)
	l.puts(c, "/later", 40)
	u.sync().stop()
	behind.Time = time.Now()
	l.ok(l.store.Publish(l.ctx, behind))
	l.wantLatest(c)

	m.Kill()
	l.ok(errors.Join(os.RemoveAll(m.Dir), os.Remove(filepath.Join(l.dir, behind.Name+".json"))))
	l.etcd.StartAll()
	l.puts(l.client(m, ""), "/new", 10)
	l.uploader(m).snapshot()
	l.wantSame("the old history", l.at(replay.Target{Revision: revision}), middle)
	l.ok(os.RemoveAll(filepath.Join(l.dir, "final"))) // the record of the break, which an earlier release does not write
	l.useDir(l.dir)
	l.wantSame("the old history without the record", l.at(replay.Target{Revision: revision}), middle)
	if data, warning := l.latest(); data != "" || !strings.Contains(warning, "other data than the later snapshot") {
		t.Errorf("got %d bytes of data from the old log, and the warning %q; want only a warning about other data", len(data), warning)
	}
}

func TestLogNotFromWrongMember(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	u := l.uploader(l.member(0)).start().sync()
	u.stop()
	l.puts(l.client(l.member(0), ""), "/WRONG", 1)
	own := got(u.Client.Database(l.ctx, l.member(0).ClientURL)).Member
	u.fake().findings = func() model.Findings { return model.Findings{{Member: own, State: model.DataWrong}} }
	if err := u.start().failure(); err == nil || l.stored("WRONG") {
		t.Errorf("got the error %v; want one, and no upload", err)
	}
}

// TestLogInDispute has only marked backups. The log continues, but only a named backup can begin a replay.
func TestLogInDispute(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	u, c := l.uploader(l.member(0)), l.client(l.member(0), "")
	own := got(u.Client.Database(l.ctx, l.member(0).ClientURL)).Member
	u.fake().findings = func() model.Findings { return model.Findings{{Member: own, State: model.DataDisputed}} }
	u.start().sync().stop()
	last := l.puts(c, "/during", 3)
	u.start().sync()
	all := got(l.store.List(l.ctx, l.id, 0))
	if len(all) != 1 || all[0].Mark != backup.MarkDisputed {
		t.Fatalf("the store has the backups %+v, want a single one with a mark", all)
	}
	l.wantRefusal(replay.Target{Revision: last}, "no log")
	l.replays.Base = all[0]
	l.wantSame("the named backup with its log", l.at(replay.Target{Revision: last}), l.truth(c))
}
