package rebuild

import (
	"context"
	"errors"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestKnownApplier fails when the applier gets a version that refusal.go does not describe.
func TestKnownApplier(t *testing.T) {
	if Newer(version.Version, "3.7.0") {
		t.Errorf("the applier is from etcd %s: add what it refuses, and 3.7 applies, to refusal.go", version.Version)
	}
}

func putOp(r *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
}

func readOp(key string, revision int64) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key), Revision: revision}}}
}

func nestedOp(ops ...*pb.RequestOp) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: ops}}}
}

func txnOf(ops ...*pb.RequestOp) *pb.InternalRaftRequest {
	return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: ops}}
}

// refusedRequest is a request of the user app that the applier refuses.
type refusedRequest struct {
	name    string
	request *pb.InternalRaftRequest
	full    bool // a NOSPACE alarm comes before the request
	// until is the last minor version in which an etcd applies the request, or empty if none does.
	until string
}

// refusedRequests returns the cases for [stoppedWithUsers].
func refusedRequests() []refusedRequest {
	own, foreign := &pb.PutRequest{Key: []byte("own")}, &pb.PutRequest{Key: []byte("foreign")}
	blind := &pb.PutRequest{Key: []byte("blind"), PrevKv: true}
	failed := txnOf(putOp(blind))
	failed.Txn.Compare = []*pb.Compare{{Key: own.Key, Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: 7}}}
	deletion := &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: foreign.Key}}
	return []refusedRequest{
		{"a write next to a read of a future revision", txnOf(readOp("own", 999), putOp(own)), false, "3.6"},
		{"a write next to a forbidden read", txnOf(readOp("foreign", 0), putOp(own)), false, "3.6"},
		{"PrevKv without the permission to read", txnOf(putOp(blind)), false, "3.6"},
		{"a forbidden write in a nested transaction", txnOf(nestedOp(putOp(foreign))), false, "3.6"},
		{"a nested write to a full database", txnOf(nestedOp(putOp(own))), true, "3.6"},
		{"a forbidden deletion in a full database", deletion, true, "3.5"},
		{"a forbidden deletion", deletion, false, ""},
		{"a forbidden write", &pb.InternalRaftRequest{Put: foreign}, false, ""},
		{"a forbidden write in a transaction", txnOf(putOp(own), putOp(foreign)), false, ""},
		{"a lease that does not exist", txnOf(putOp(&pb.PutRequest{Key: own.Key, Lease: 7})), false, ""},
		{"a compare that fails", failed, false, ""},
		{"only a read of a future revision", txnOf(readOp("own", 999)), false, ""},
		{"a write to a full database", txnOf(putOp(own)), true, ""},
	}
}

// stoppedWithUsers returns a stopped member, and the header of a request of the user app. This user
// can read and write the key own, can only write the key blind, and cannot use the key foreign.
func stoppedWithUsers(ctx context.Context, t *testing.T, etcd string) (*etcdproc.Member, *pb.RequestHeader) {
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{Version: etcd}).Member("i-a")
	m.WaitClusterVersion()
	c := client(t, m)
	ok := func(_ any, err error) { t.Helper(); must(t, err) }
	ok(c.Put(ctx, "foreign", "value"))
	for _, name := range []string{"root", "app"} {
		ok(c.UserAdd(ctx, name, "secret"))
		ok(c.RoleAdd(ctx, name))
		ok(c.UserGrantRole(ctx, name, name))
	}
	ok(c.RoleGrantPermission(ctx, "app", "own", "", clientv3.PermissionType(clientv3.PermReadWrite)))
	ok(c.RoleGrantPermission(ctx, "app", "blind", "", clientv3.PermissionType(clientv3.PermWrite)))
	status, err := c.AuthStatus(ctx)
	must(t, err)
	ok(c.AuthEnable(ctx))
	m.Stop()
	return m, &pb.RequestHeader{ID: 1, Username: "app", AuthRevision: status.AuthRevision}
}

// copyData copies a data directory. It does not write the 128 MB of zeros that etcd has reserved for its log.
func copyData(t *testing.T, from, to string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "cp", "-R", "--sparse=always", from, to).CombinedOutput(); err != nil {
		t.Fatalf("copy %s: %v: %s", from, err, out)
	}
}

// withRequest returns a copy of a stopped member whose log ends with the committed request.
func withRequest(t *testing.T, m *etcdproc.Member, user *pb.RequestHeader, c refusedRequest) *etcdproc.Member {
	survivor := *m
	survivor.Dir = filepath.Join(t.TempDir(), "copy")
	copyData(t, m.Dir, survivor.Dir)
	end, err := LastEntry(datadir.Dirs{Data: survivor.Dir})
	must(t, err)
	var requests []*pb.InternalRaftRequest
	if c.full {
		requests = append(requests, &pb.InternalRaftRequest{ID: 2, Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE, MemberID: 1}})
	}
	c.request.Header = user
	requests = append(requests, c.request)
	must(t, appendLog(&survivor, end, requests...))
	must(t, changeLog(&survivor, func(w *wal.WAL, state *raftpb.HardState) error {
		state.Commit = new(end.Index + uint64(len(requests)))
		return w.Save(state, nil)
	}))
	return &survivor
}

// etcdApplies reports whether the real etcd changes a key when it starts with the log of a member.
func etcdApplies(t *testing.T, m *etcdproc.Member) bool {
	before := HighestRevision(t.Context(), datadir.Dirs{Data: m.Dir})
	m.StartExisting(m)
	defer m.Stop()
	m.WaitClusterVersion()
	// A linearizable read waits for each committed entry. The database file could lack the last ones,
	// because etcd saves nothing if SIGTERM comes before it has installed its handler.
	ctx := withTimeout(t)
	root, err := clientv3.New(clientv3.Config{Context: ctx, Endpoints: []string{m.ClientURL}, Username: "root", Password: "secret", Logger: zap.NewNop()})
	must(t, err)
	defer root.Close()
	after, err := root.Get(ctx, "own")
	must(t, err)
	return after.Header.Revision != before
}

// TestRefusedRequests gives each log to Run, and to the real etcd. Run must fail if that etcd applies
// the request, and must not fail for a request that each etcd refuses.
func TestRefusedRequests(t *testing.T) {
	m, user := stoppedWithUsers(withTimeout(t), t, "")
	before, err := Describe(t.Context(), datadir.DatabaseIn(m.Dir), true)
	must(t, err)
	if !etcdApplies(t, withRequest(t, m, user, refusedRequest{request: txnOf(putOp(&pb.PutRequest{Key: []byte("own")}))})) {
		t.Fatal("etcd does not apply a valid request in its log")
	}
	for _, c := range refusedRequests() {
		applied, uncertain := etcdApplies(t, withRequest(t, m, user, c)), c.until != "" && !Newer(before.Version, c.until+".0")
		t.Logf("%s: applied by etcd %s: %t", c.name, before.Version, applied)
		if applied && !uncertain {
			t.Errorf("%s: etcd %s applies the request, want a refusal", c.name, before.Version)
		}
		err = Run(withTimeout(t), jobFor(withRequest(t, m, user, c), "successor"), func(string) {})
		if uncertain && !errors.Is(err, ErrUncertain) || !uncertain && err != nil {
			t.Errorf("%s: Run returned %v for a log of etcd %s; want ErrUncertain: %t", c.name, err, before.Version, uncertain)
		}
	}
}

// TestAfterUncertainLog checks the ways to continue with a log whose result is unknown. The last backup
// of the member must have its database, and the advice in the error must work.
func TestAfterUncertainLog(t *testing.T) {
	ctx := withTimeout(t)
	m, user := stoppedWithUsers(ctx, t, "3.6")
	m = withRequest(t, m, user, refusedRequests()[0])
	job, db := jobFor(m, "successor"), datadir.DatabaseIn(m.Dir)
	must(t, Export(ctx, job.Dirs, func(r io.Reader, c Contents) error {
		n, err := io.Copy(io.Discard, r)
		if !errors.Is(c.WithoutLog, ErrUncertain) || n < c.Size {
			t.Errorf("Export passed %d bytes and %+v, want the database without the log", n, c)
		}
		return err
	}))
	err := Run(ctx, job, func(string) {})
	if err == nil || !strings.HasSuffix(err.Error(), "quorumd restore --no-checksum "+db) {
		t.Fatalf("Run returned %v, want the command that restores the database", err)
	}
	t.Log(err)
	job = jobFor(m, "restored")
	job.Snapshot, job.NoChecksum = db, true
	must(t, Run(ctx, job, func(string) {}))
	m.StartExisting(m)
	m.WaitHealthy()
}
