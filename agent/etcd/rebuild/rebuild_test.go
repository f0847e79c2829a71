package rebuild

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/long"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

func client(t *testing.T, m *etcdproc.Member) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{m.ClientURL}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func withTimeout(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// jobFor returns a job that keeps the data of a member.
func jobFor(m *etcdproc.Member, token string) Job {
	return Job{Dirs: datadir.Dirs{Data: m.Dir}, Name: m.Name, PeerURL: m.PeerURL, Token: token, Why: "quorum lost"}
}

// TestRun kills all members of a cluster, and makes a new cluster from the newest data. The new
// cluster must contain all writes for which a client got a success. A member that joins later must
// get the same data.
func TestRun(t *testing.T) {
	ctx := withTimeout(t)
	cl := etcdproc.Start(t, []string{"i-a", "i-b", "i-c"}, etcdproc.Options{Args: []string{"--snapshot-count", "200"}})
	c := client(t, cl.Member("i-a"))
	want := map[string]string{}
	lease, err := c.Grant(ctx, 3600)
	must(t, err)
	for i := range 500 {
		key, value := fmt.Sprintf("key-%d", i%300), fmt.Sprint(i)
		_, err := c.Put(ctx, key, value, clientv3.WithLease(lease.ID))
		must(t, err)
		want[key] = value
	}
	_, err = c.Delete(ctx, "key-1")
	must(t, err)
	delete(want, "key-1")
	for _, m := range cl.Members() {
		m.Kill()
	}

	var newest *etcdproc.Member
	var end model.LogEnd
	for _, m := range cl.Members() {
		last, err := LastEntry(datadir.Dirs{Data: m.Dir})
		must(t, err)
		if last.Compare(end) > 0 {
			newest, end = m, last
		}
	}
	// Add two entries to the member's log that are not marked as committed. The first one is a write,
	// which the new cluster must contain. The second one is a NOSPACE alarm of another member. The new
	// cluster must still accept writes.
	must(t, appendLog(newest, end,
		&etcdserverpb.InternalRaftRequest{ID: 1, Put: &etcdserverpb.PutRequest{Key: []byte("acknowledged"), Value: []byte("last")}},
		&etcdserverpb.InternalRaftRequest{ID: 2, Alarm: &etcdserverpb.AlarmRequest{
			Action: etcdserverpb.AlarmRequest_ACTIVATE, Alarm: etcdserverpb.AlarmType_NOSPACE, MemberID: 1}}))
	last, err := LastEntry(datadir.Dirs{Data: newest.Dir})
	must(t, err)
	if want := (model.LogEnd{Term: end.Term, Index: end.Index + 2}); last != want {
		t.Fatalf("LastEntry returned %v after two new entries, want %v", last, want)
	}
	want["acknowledged"] = "last"

	job := jobFor(newest, "successor")
	job.End = model.LogEnd{Term: last.Term, Index: last.Index + 1}
	if err := Run(ctx, job, func(string) {}); err == nil || !strings.Contains(err.Error(), "when the recovery began") {
		t.Fatalf("Run returned %v, want an error, because the log lacks an entry that it had before", err)
	}
	job.End = last
	must(t, Run(ctx, job, func(step string) { t.Log(step) }))
	// With a higher index, etcd would skip the first entries of its new log.
	first, err := LastEntry(job.Dirs)
	must(t, err)
	if c, err := Describe(ctx, datadir.DatabaseIn(newest.Dir), true); err != nil || c.Applied != first.Index {
		t.Errorf("the new database has the raft index %d, error %v; want %d, where the new log ends", c.Applied, err, first.Index)
	}
	cl.SetToken(job.Token)
	newest.StartExisting(newest)
	newest.WaitHealthy()
	checkKeys(ctx, t, newest, want)
	checkIDs(ctx, t, newest, job)
	if _, err := client(t, newest).Get(ctx, "key-2", clientv3.WithRev(100)); !errors.Is(err, rpctypes.ErrCompacted) {
		t.Errorf("a read at a revision of the old cluster returned the error %v, want %q", err, rpctypes.ErrCompacted)
	}
	checkJoin(ctx, t, cl, newest)
}

// TestDiscardedEntries checks a former leader whose log ends with entries that were never
// committed. The next leader has sent it a snapshot with a lower index, which replaces these
// entries. The new cluster must not contain them.
func TestDiscardedEntries(t *testing.T) {
	ctx := withTimeout(t)
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	_, err := client(t, m).Put(ctx, "key", "value")
	must(t, err)
	m.Stop()
	job := jobFor(m, "successor")
	end, err := LastEntry(job.Dirs)
	must(t, err)
	must(t, appendLog(m, end, &etcdserverpb.InternalRaftRequest{ID: 1, Put: &etcdserverpb.PutRequest{Key: []byte("discarded")}}))
	want := model.LogEnd{Term: end.Term + 1, Index: end.Index}
	must(t, changeLog(m, func(w *wal.WAL, _ *raftpb.HardState) error {
		snapshot := &walpb.Snapshot{Term: new(want.Term), Index: new(want.Index), ConfState: &raftpb.ConfState{}}
		return errors.Join(w.SaveSnapshot(snapshot), w.Save(&raftpb.HardState{Term: new(want.Term), Commit: new(want.Index)}, nil))
	}))
	if got, err := LastEntry(job.Dirs); err != nil || got != want {
		t.Errorf("LastEntry returned %v, error %v; want the position of the snapshot, %v", got, err, want)
	}
	must(t, Run(ctx, job, func(string) {}))
	m.StartExisting(m)
	m.WaitHealthy()
	checkKeys(ctx, t, m, map[string]string{"key": "value"})
}

// appendLog adds requests to the log of a stopped member, without marking them as committed.
func appendLog(m *etcdproc.Member, last model.LogEnd, requests ...*etcdserverpb.InternalRaftRequest) error {
	var entries []*raftpb.Entry
	for _, r := range requests {
		data, err := proto.Marshal(r)
		if err != nil {
			return err
		}
		last.Index++
		entries = append(entries, &raftpb.Entry{Term: new(last.Term), Index: new(last.Index), Type: raftpb.EntryNormal.Enum(), Data: data})
	}
	return changeLog(m, func(w *wal.WAL, state *raftpb.HardState) error { return w.Save(state, entries) })
}

// changeLog opens the log of a stopped member for writing, and calls change.
func changeLog(m *etcdproc.Member, change func(*wal.WAL, *raftpb.HardState) error) error {
	dir := filepath.Join(m.Dir, "member", "wal")
	snaps, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil {
		return err
	}
	w, err := wal.Open(zap.NewNop(), dir, snaps[len(snaps)-1])
	if err != nil {
		return err
	}
	defer w.Close()
	_, state, _, err := w.ReadAll()
	if err != nil {
		return err
	}
	return change(w, state)
}

func checkKeys(ctx context.Context, t *testing.T, m *etcdproc.Member, want map[string]string) {
	t.Helper()
	resp, err := client(t, m).Get(ctx, "", clientv3.WithPrefix())
	must(t, err)
	got := map[string]string{}
	for _, kv := range resp.Kvs {
		got[string(kv.Key)] = string(kv.Value)
	}
	for k, v := range want {
		if got[k] != v {
			t.Errorf("in the new cluster, %s has the value %q, want %q", k, got[k], v)
		}
	}
	if len(got) != len(want) {
		t.Errorf("the new cluster has %d keys, want %d", len(got), len(want))
	}
	if resp.Header.Revision < model.RevisionBump {
		t.Errorf("the new cluster has revision %d, want at least %d, because clients may have seen lower revisions in the old cluster", resp.Header.Revision, model.RevisionBump)
	}
}

func checkIDs(ctx context.Context, t *testing.T, m *etcdproc.Member, job Job) {
	t.Helper()
	cluster, member, err := job.IDs()
	must(t, err)
	resp, err := client(t, m).Put(ctx, "after", "the recovery")
	must(t, err)
	if h := resp.Header; h.ClusterId != uint64(cluster) || h.MemberId != uint64(member) {
		t.Errorf("the new cluster has the member %x and the cluster id %x, want %s and %s", h.MemberId, h.ClusterId, member, cluster)
	}
}

// checkJoin adds a member to the new cluster, and compares the data of both members.
func checkJoin(ctx context.Context, t *testing.T, cl *etcdproc.Cluster, first *etcdproc.Member) {
	t.Helper()
	joined := cl.Add("i-new")
	c := client(t, first)
	_, err := c.MemberAdd(ctx, []string{joined.PeerURL})
	must(t, err)
	joined.StartExisting(first, joined)
	joined.WaitHealthy()
	// After this linearizable read, the new member has applied all entries.
	resp, err := client(t, joined).Get(ctx, "after")
	must(t, err)
	hashes := map[uint32]bool{}
	for _, m := range []*etcdproc.Member{first, joined} {
		h, err := c.HashKV(ctx, m.ClientURL, resp.Header.Revision)
		must(t, err)
		hashes[h.Hash] = true
	}
	if len(hashes) != 1 {
		t.Errorf("the members have different data: hashes %v", hashes)
	}
}

// TestRunAgain interrupts Run at each step and then runs the job again.
func TestRunAgain(t *testing.T) {
	for name, logs := range map[string]string{"log next to the data": "log", "log inside the data directory": "data/log"} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			runAgain(t, filepath.Join(dir, "data"), filepath.Join(dir, logs))
		})
	}
}

func runAgain(t *testing.T, data, logs string) {
	ctx := withTimeout(t)
	cl := etcdproc.New(t, etcdproc.Options{Args: []string{"--wal-dir", logs}})
	m := cl.Add("i-a")
	m.Dir = data
	cl.StartAll()
	_, err := client(t, m).Put(ctx, "key", "value")
	must(t, err)
	m.Kill()
	for step := 1; ; step++ {
		job := jobFor(m, fmt.Sprint("token-", step))
		job.Dirs.WAL = logs
		if err := runUntil(ctx, job, step); err == nil {
			if step < 4 {
				t.Errorf("Run succeeded after %d interruptions, want one for each of its 3 steps", step-1)
			}
			break
		}
		if step%2 == 0 { // run another job, which must first complete or discard the old one
			job.Token += "-other"
		}
		must(t, Run(ctx, job, func(string) {}))
		data, err := datadir.Inspect(job.Dirs)
		must(t, err)
		if want, _, _ := job.IDs(); data.Cluster != want {
			t.Fatalf("the data belongs to cluster %s after Run was interrupted at step %d and repeated, want cluster %s", data.Cluster, step, want)
		}
		j, err := Interrupted(job.Dirs)
		must(t, err)
		if j != nil {
			t.Errorf("Interrupted returned the job %+v, although Run has completed it after an interruption at step %d", j, step)
		}
	}
	m.StartExisting(m)
	m.WaitHealthy()
	checkKeys(ctx, t, m, map[string]string{"key": "value"})
}

// TestCorrupt checks a member with a CORRUPT alarm. Its data must not be used for a new cluster. If
// the alarm names no member, the data of any member can be wrong. But an alarm of another member,
// which is lost, must not prevent the recovery.
func TestCorrupt(t *testing.T) {
	ctx := withTimeout(t)
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	_, err := client(t, m).Put(ctx, "key", "value")
	must(t, err)
	m.Kill()
	old, err := datadir.Inspect(datadir.Dirs{Data: m.Dir})
	must(t, err)
	for of, want := range map[model.MemberID]error{old.Member: ErrCorrupt, 0: ErrCorrupt, old.Member + 1: nil} {
		survivor := *m
		survivor.Dir = filepath.Join(t.TempDir(), "copy")
		copyData(t, m.Dir, survivor.Dir)
		end, err := LastEntry(datadir.Dirs{Data: survivor.Dir})
		must(t, err)
		must(t, appendLog(&survivor, end, &etcdserverpb.InternalRaftRequest{ID: 1, Alarm: &etcdserverpb.AlarmRequest{
			Action: etcdserverpb.AlarmRequest_ACTIVATE, Alarm: etcdserverpb.AlarmType_CORRUPT, MemberID: uint64(of)}}))
		job := jobFor(&survivor, "successor")
		err = RunChild(ctx, job, func(string) {})
		if isAlarm := model.BuildResult(err) == (model.DataAlarm{}); !errors.Is(err, want) || isAlarm != (want != nil) {
			t.Errorf("RunChild returned %v for a CORRUPT alarm of member %s, want %v", err, of, want)
		}
		data, err := datadir.Inspect(job.Dirs)
		must(t, err)
		if kept := data.Cluster == old.Cluster; kept != (want != nil) {
			t.Errorf("after a CORRUPT alarm of member %s, the node has its old data: %t, want the opposite", of, kept)
		}
		if job.Confirmed = true; of == old.Member {
			if err := Run(ctx, job, func(string) {}); err != nil {
				t.Errorf("Run returned %v for data that a majority has confirmed, want no error", err)
			}
		}
	}
}

// TestOlderEtcd checks that a node keeps its data if its etcd could not start the new cluster.
func TestOlderEtcd(t *testing.T) {
	ctx := withTimeout(t)
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	m.WaitClusterVersion()
	m.Stop()
	job := jobFor(m, "successor")
	job.Etcd = "3.4.37"
	old, err := datadir.Inspect(job.Dirs)
	must(t, err)
	if err := Run(ctx, job, func(string) {}); err == nil || !strings.Contains(err.Error(), "but etcd 3.4.37 is installed") {
		t.Errorf("Run returned %v for an older etcd, want an error that names its version", err)
	}
	if data, err := datadir.Inspect(job.Dirs); err != nil || data.Cluster != old.Cluster {
		t.Errorf("the node has data of cluster %s (%v), want its old data of cluster %s", data.Cluster, err, old.Cluster)
	}
}

// TestNoSpace checks a disk with too little space for a copy of the database. Run must report how
// much space is missing, and must not change the old data.
func TestNoSpace(t *testing.T) {
	ctx := withTimeout(t)
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	m.Kill()
	db := filepath.Join(m.Dir, "member", "snap", "db")
	info, err := os.Stat(db)
	must(t, err)
	must(t, os.Truncate(db, 1<<42)) // the file system stores no blocks for the new part of the file
	if err := Run(ctx, jobFor(m, "successor"), func(string) {}); err == nil || !strings.Contains(err.Error(), "MB are needed: enlarge the volume") {
		t.Errorf("Run returned %v for a database of 4 TB, want an error that shows how much space is missing", err)
	}
	must(t, os.Truncate(db, info.Size()))
	m.StartExisting(m)
	m.WaitHealthy()
}

// runUntil runs a job until a step begins, as if the process crashed there.
func runUntil(ctx context.Context, job Job, step int) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	return Run(ctx, job, func(name string) {
		if step--; step == 0 {
			panic(name)
		}
	})
}

// TestSnapshot checks that a snapshot can be restored, and that damaged snapshots are refused. The
// restored files must belong to the owner of the data directory. Run must not look for a user named
// etcd, because Fedora CoreOS has none.
func TestSnapshot(t *testing.T) {
	long.Keep(t)
	ctx := withTimeout(t)
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m := cl.Member("i-a")
	c := client(t, m)
	_, err := c.Put(ctx, "key", "value")
	must(t, err)
	r, err := c.Snapshot(ctx)
	must(t, err)
	data, err := io.ReadAll(r)
	must(t, err)
	_, err = c.Put(ctx, "later", "value")
	must(t, err)
	list, err := c.MemberList(ctx)
	must(t, err)
	m.Stop()

	dir := t.TempDir()
	save := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		must(t, os.WriteFile(path, data, 0o600))
		return path
	}
	path := save("snapshot", data)
	got, err := Describe(ctx, path, false)
	must(t, err)
	if id := model.MemberID(list.Members[0].ID); got.Revision != 2 || got.Size != int64(len(data)) || !got.Has(id) || got.Has(id+1) {
		t.Errorf("Describe returned %+v, want revision 2, %d bytes and member %s", got, len(data), id)
	}
	changed := slices.Clone(data)
	changed[len(changed)/2]++
	for name, data := range map[string][]byte{
		"empty": nil, "incomplete": data[:len(data)/2], "incomplete sector": data[:len(data)-100], "changed": changed, "half a checksum": data[:len(data)-16],
	} {
		if _, err := Describe(ctx, save(name, data), false); !errors.Is(err, ErrDamaged) {
			t.Errorf("Describe of a damaged snapshot (%s) returned %v, want the error %q", name, err, ErrDamaged)
		}
	}
	if _, err := Describe(ctx, save("without checksum", data[:len(data)-32]), false); !errors.Is(err, ErrNoChecksum) {
		t.Errorf("Describe of a snapshot without its checksum returned %v, want the error %q", err, ErrNoChecksum)
	}

	const headers = 2 * 4096 // the first two pages of the database
	for name, data := range map[string][]byte{"cut off": data[:headers], "overwritten": slices.Concat(data[:headers], bytes.Repeat([]byte{7}, len(data)))} {
		if _, err := Describe(ctx, save(name, data), true); !errors.Is(err, ErrDamaged) {
			t.Errorf("Describe of a damaged database without a checksum (%s) returned %v, want the error %q", name, err, ErrDamaged)
		}
	}

	owner := os.Geteuid()
	if owner == 0 {
		owner = 4711 // this user has no name
		must(t, os.Chown(m.Dir, owner, owner))
	}
	job := jobFor(m, "restored")
	job.Snapshot = path
	must(t, Run(ctx, job, func(string) {}))
	must(t, filepath.WalkDir(m.Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil && int(info.Sys().(*syscall.Stat_t).Uid) != owner {
			t.Errorf("%s belongs to user %d, want %d", path, info.Sys().(*syscall.Stat_t).Uid, owner)
		}
		return err
	}))
	m.StartExisting(m)
	m.WaitHealthy()
	checkKeys(ctx, t, m, map[string]string{"key": "value"})
	checkIDs(ctx, t, m, job)
	seen := revisionOf(ctx, t, m)

	// An operator can also restore the archived data, which has no checksum.
	m.Stop()
	archived, err := filepath.Glob(m.Dir + ".archive/*/member/snap/db")
	must(t, err)
	job = jobFor(m, "restored again")
	job.Snapshot, job.NoChecksum = strings.Join(archived, " "), true
	must(t, Run(ctx, job, func(string) {}))
	m.StartExisting(m)
	m.WaitHealthy()
	checkKeys(ctx, t, m, map[string]string{"key": "value", "later": "value"})
	if got := revisionOf(ctx, t, m); got <= seen {
		t.Errorf("etcd has revision %d after the second restore, want more than %d, which clients have seen", got, seen)
	}
}

func TestNewer(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want bool
	}{{"3.7.0", "3.6.16", true}, {"3.6.16", "3.6.0", false}, {"3.5.0", "3.6.0", false}, {"4.0.0", "3.7.0", true}, {"", "3.6.0", false}, {"3.6.0", "unknown", false}} {
		if got := Newer(c.a, c.b); got != c.want {
			t.Errorf("Newer(%q, %q) returned %t, want the opposite", c.a, c.b, got)
		}
	}
}
