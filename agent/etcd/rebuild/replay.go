package rebuild

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/auth"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3alarm"
	"go.etcd.io/etcd/server/v3/etcdserver/apply"
	"go.etcd.io/etcd/server/v3/etcdserver/cindex"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
)

// source is the data from which a new cluster is made. The package only reads its files.
type source struct {
	path string // of the database or the snapshot
	tail *tail  // the log entries that the database lacks, or nil if there are none
	// applied is the index of the last log entry that the file contains. Job.source sets it.
	applied uint64
}

// readSource finds the database of a stopped member, and the log entries that it does not contain
// yet. These include entries that are not marked as committed, because the leader may have reported
// their success to clients.
func readSource(ctx context.Context, dirs datadir.Dirs) (source, error) {
	s := source{path: datadir.DatabaseIn(dirs.Data)}
	c, err := Describe(ctx, s.path, true)
	if err != nil {
		return s, err
	}
	tail, err := readTail(dirs, c.Applied)
	if err != nil {
		return s, fmt.Errorf("read etcd's log: %w", err)
	}
	if received, ok := tail.end.receivedSnapshot(); ok && received.Index > tail.applied {
		// etcd has received this snapshot from the leader, but was killed before it used the snapshot.
		s.path = filepath.Join(filepath.Dir(s.path), fmt.Sprintf("%016x.snap.db", received.Index))
		if c, err = Describe(ctx, s.path, true); err != nil {
			return s, err
		}
		tail.applied = max(received.Index, c.Applied)
	}
	switch {
	case tail.end.position() != tail.end.last: // the snapshot from the leader has replaced all entries
	case tail.first > tail.applied+1:
		return s, fmt.Errorf("etcd's log begins at entry %d, but the database ends at entry %d, so the entries between them are missing", tail.first, tail.applied)
	case tail.missingEntries() > 0:
		s.tail = tail
	}
	return s, nil
}

// replay applies the missing log entries to a copy of the database.
func (s source) replay(ctx context.Context, copyPath string, report func(string)) error {
	if s.tail == nil {
		return nil // opening the database would need memory for every key
	}
	report(fmt.Sprintf("applying %d log entries that the database does not contain yet", s.tail.missingEntries()))
	c, err := Describe(ctx, s.path, true) // a restored copy has lost the cluster's version
	if err != nil {
		return err
	}
	db, err := openDatabase(copyPath, c.Version)
	if err != nil {
		return err
	}
	return errors.Join(s.tail.apply(ctx, db), db.close())
}

// copyWhole writes a copy of a member's database that contains all entries of its log.
func copyWhole(ctx context.Context, dirs datadir.Dirs, path string, report func(string)) error {
	s, err := readSource(ctx, dirs)
	if err != nil {
		return err
	}
	if err := copyTo(ctx, path, s.path); err != nil {
		return fmt.Errorf("copy the database: %w", err)
	}
	return s.replay(ctx, path, report)
}

// tail is the last part of a log, with all entries that are missing in the database. It can also
// contain older entries.
type tail struct {
	segments []segment
	end      logEnd
	applied  uint64 // index of the last entry in the database
	first    uint64 // index of the entry to which records[0] belongs
	// records contains the number of each entry's record, counted from the beginning of segments. If a
	// new leader has replaced an entry, the log has several records with the same index. records then
	// contains the last one.
	records []int
}

// readTail finds the log entries that are missing in the database. lastApplied is the index of the
// last entry in the database. readTail keeps only the positions of the entries, because a log can
// be larger than the memory.
func readTail(dirs datadir.Dirs, lastApplied uint64) (*tail, error) {
	all, err := segmentsOf(dirs.LogDir())
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, ErrNoLog
	}
	t := &tail{segments: all, applied: lastApplied}
	for i, s := range all {
		if s.firstIndex <= lastApplied+1 {
			t.segments = all[i:]
		}
	}
	number := 0
	return t, readRecords(t.segments, func(r *walpb.Record) error {
		number++
		if err := t.end.add(r); err != nil {
			return err
		}
		if index := t.end.last.Index; r.GetType() == wal.EntryType && index > lastApplied {
			t.add(index, number)
		}
		return nil
	})
}

func (t *tail) add(index uint64, record int) {
	if len(t.records) == 0 || index < t.first || index > t.first+uint64(len(t.records)) {
		// This is the first entry, or the log has a gap because the leader has sent a snapshot.
		t.first, t.records = index, t.records[:0]
	}
	t.records = append(t.records[:index-t.first], record)
}

// missingEntries returns how many entries of the log the database does not contain.
func (t *tail) missingEntries() int {
	if t.applied < t.first {
		return len(t.records)
	}
	return max(0, len(t.records)-int(t.applied-t.first+1))
}

func (t *tail) apply(ctx context.Context, db *database) error {
	todo, number := t.records[len(t.records)-t.missingEntries():], 0
	return readRecords(t.segments, func(r *walpb.Record) error {
		number++
		if len(todo) == 0 || number != todo[0] {
			return nil
		}
		todo = todo[1:]
		var e raftpb.Entry
		if err := proto.Unmarshal(r.Data, &e); err != nil {
			return err
		}
		return errors.Join(ctx.Err(), db.apply(&e))
	})
}

// database is an etcd database. etcd's own code applies log entries to it, but etcd does not run.
type database struct {
	be      backend.Backend
	lessor  lease.Lessor
	kv      mvcc.WatchableKV
	users   auth.AuthStore
	alarms  *v3alarm.AlarmStore
	applier apply.UberApplier
	version string // of the cluster that has written the log, or empty if it is unknown
}

// minLeaseTTL is the TTL to which etcd raises shorter leases, with the default election timeout. The log
// has only the TTL that the client has requested.
const minLeaseTTL = 2

func openDatabase(path, version string) (*database, error) {
	log := zap.NewNop()
	cfg := backend.DefaultBackendConfig(log)
	cfg.Path = path
	cfg.UnsafeNoFsync = true // faster, and safe because a copy is synced before it is used
	be := backend.New(cfg)
	cluster := membership.NewCluster(log)
	lessor := lease.NewLessor(log, be, cluster, lease.LessorConfig{MinLeaseTTL: minLeaseTTL})
	kv := mvcc.New(log, be, lessor, mvcc.StoreConfig{CompactionSleepInterval: time.Nanosecond}) // no client needs the pauses
	db := &database{be: be, lessor: lessor, kv: kv, version: version}
	tokens, err := auth.NewTokenProvider(log, "", nil, 0)
	if err != nil {
		return nil, errors.Join(err, db.close())
	}
	db.users = auth.NewAuthStore(log, schema.NewAuthBackend(log, be), tokens, 0)
	db.alarms, err = v3alarm.NewAlarmStore(log, schema.NewAlarmBackend(log, be))
	if err != nil {
		return nil, errors.Join(err, db.close())
	}
	db.applier = apply.NewUberApplier(apply.ApplierOptions{
		Logger: log, KV: db.kv, AlarmStore: db.alarms, AuthStore: db.users, Lessor: lessor, Cluster: cluster, RaftStatus: noRaft{},
		ConsistentIndex: cindex.NewConsistentIndex(be), Backend: be, QuotaBackendBytesCfg: -1,
		// Without these two, etcd's code formats each request for a warning, and copies its buffer for each transaction.
		WarningApplyDuration: time.Hour, TxnModeWriteWithSharedBuffer: true,
	})
	return db, nil
}

func (db *database) close() error {
	db.lessor.Stop()
	db.kv.Close()
	return db.be.Close()
}

// apply applies an entry. It skips entries that change the members or their versions, because the
// new cluster has its own members.
func (db *database) apply(e *raftpb.Entry) error {
	_, err := db.applyRequest(e.GetIndex(), requestIn(e.GetType(), e.Data))
	return err
}

// requestIn returns nil for an entry without a request, and for one of etcd 3.5 about members or versions, in the
// format of API v2.
func requestIn(kind raftpb.EntryType, data []byte) *etcdserverpb.InternalRaftRequest {
	r := new(etcdserverpb.InternalRaftRequest)
	if kind != raftpb.EntryNormal || len(data) == 0 || proto.Unmarshal(data, r) != nil {
		return nil
	}
	return r
}

// applyRequest is like apply, but also returns the result. The request and the result can be nil.
func (db *database) applyRequest(index uint64, r *etcdserverpb.InternalRaftRequest) (*apply.Result, error) {
	if r == nil || r.Range != nil || r.AuthUserGet != nil || r.AuthRoleGet != nil || r.AuthStatus != nil {
		return nil, nil
	}
	if lowered := r.ClusterVersionSet.GetVer(); Newer(db.version, lowered) {
		db.version = lowered
	}
	if r.ClusterVersionSet != nil || r.ClusterMemberAttrSet != nil || r.DowngradeInfoSet != nil {
		return nil, checkSupported(r.ClusterVersionSet.GetVer())
	}
	if unknown := r.ProtoReflect().GetUnknown(); len(unknown) > 0 {
		if field, _, _ := protowire.ConsumeTag(unknown); field == fieldV2 {
			return nil, nil
		}
		return nil, fmt.Errorf("entry %d contains a request that this quorumd does not know: install a newer quorumd", index)
	}
	// Most refusals are ordinary. If a lease does not exist, for example, etcd has returned the same
	// error to the client.
	result := db.applier.Apply(&apply.InternalRaftRequestWrapper{InternalRaftRequest: r, SkipRangeExecution: r.Txn != nil}, membership.ApplyBoth)
	if result != nil && result.Err != nil && db.mayHaveApplied(r, result.Err) {
		return nil, fmt.Errorf("quorumd cannot apply entry %d (%v), but %w", index, result.Err, ErrUncertain)
	}
	return result, nil
}

// fieldV2 is the number of InternalRaftRequest.v2, which etcd 3.7 has removed.
const fieldV2 = 2

// noRaft provides the values that the applier copies into its responses. replay ignores the
// responses, so all values are zero.
type noRaft struct{}

func (noRaft) MemberID() types.ID     { return 0 }
func (noRaft) Leader() types.ID       { return 0 }
func (noRaft) CommittedIndex() uint64 { return 0 }
func (noRaft) AppliedIndex() uint64   { return 0 }
func (noRaft) Term() uint64           { return 0 }

// copyTo copies a file and stops if ctx ends. It uses ReadFrom, because some file systems can then
// copy without reading the data.
func copyTo(ctx context.Context, to, from string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close() // ignore the error, because the file was only read
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close() // no sync, because the copy is discarded after a crash
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		n, err := out.ReadFrom(io.LimitReader(in, 64<<20))
		if n == 0 || err != nil {
			return err
		}
	}
}
