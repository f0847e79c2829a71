package rebuild

import (
	"fmt"
	"os"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
)

// This file finds out which versions of etcd can start with a member's data.

// HasOldEntries reports whether etcd would replay an entry of the v2 API at its next start. etcd 3.5 writes
// such entries even if no client uses that API, and 3.7.3 panics at them. It also works while etcd runs.
func HasOldEntries(dirs datadir.Dirs) (bool, error) {
	tail, err := readReplayed(dirs)
	return tail.lastOld > tail.replayAfter(), err
}

// DataVersion returns the oldest minor version that can start with the data of a stopped etcd. That is the cluster's
// version, which etcd raises before it changes any format. The log can be ahead of the database.
func DataVersion(dirs datadir.Dirs) (model.Version, error) {
	tail, err := readReplayed(dirs)
	if err != nil {
		return model.Version{}, err
	}
	var stored string
	err = viewFile(datadir.DatabaseIn(dirs.Data), func(_ *os.File, _ int64, tx *bbolt.Tx) error {
		if b := tx.Bucket(schema.Cluster.Name()); b != nil {
			stored = string(b.Get(schema.ClusterClusterVersionKeyName))
		}
		return nil
	})
	if err != nil {
		return model.Version{}, fmt.Errorf("read the version of etcd's database: %w", err)
	}
	v, ok := model.ParseVersion(stored)
	switch {
	case !ok:
		return v, fmt.Errorf("etcd's database has the invalid cluster version %q", stored)
	case v.Before(tail.cluster):
		return tail.cluster, nil
	}
	return v, nil
}

// replayed describes the part of a log that etcd replays at its start, and possibly some entries before it.
type replayed struct {
	end logEnd
	// lastOld is the index of the last entry of the v2 API, and cluster the last cluster version that an entry sets.
	lastOld uint64
	cluster model.Version
}

// replayAfter returns the index of the snapshot from which etcd starts, or 0 if that is not certain.
func (t replayed) replayAfter() uint64 {
	if s, committed := t.end.receivedSnapshot(); committed {
		return s.Index
	}
	return 0
}

// readReplayed reads the newest segment, and older ones only while the snapshot is before them.
func readReplayed(dirs datadir.Dirs) (tail replayed, err error) {
	segments, err := segmentsOf(dirs.LogDir())
	for n := len(segments) - 1; n >= 0 && err == nil; n-- {
		tail = replayed{}
		if err = readRecords(segments[n:], tail.add); segments[n].firstIndex <= tail.replayAfter() {
			break
		}
	}
	if err != nil {
		return replayed{}, fmt.Errorf("read etcd's log: %w", err)
	}
	return tail, nil
}

func (t *replayed) add(r *walpb.Record) error {
	if r.GetType() != wal.EntryType {
		return t.end.add(r)
	}
	var e raftpb.Entry
	if err := proto.Unmarshal(r.Data, &e); err != nil {
		return err
	}
	if e.GetType() != raftpb.EntryNormal || len(e.Data) == 0 {
		return nil
	}
	const v2Field = 2 // of InternalRaftRequest; a bare request of the v2 API has its method there
	var req etcdserverpb.InternalRaftRequest
	err := proto.Unmarshal(e.Data, &req)
	if unknown := req.ProtoReflect().GetUnknown(); err != nil || len(unknown) > 0 && unknown[0]>>3 == v2Field {
		t.lastOld = e.GetIndex()
	} else if v, ok := model.ParseVersion(req.GetClusterVersionSet().GetVer()); ok {
		t.cluster = v
	}
	return nil
}
