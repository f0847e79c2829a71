package rebuild

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/etcdserver/cindex"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
)

// firstIndex returns the raft index at which the new log begins. last is the highest index in the
// old data.
//
// etcd's default tokens end with the index of the login. Before etcd checks a token, it waits until
// it has applied this index. So in a cluster with a lower index, a client with an old token gets
// only timeouts, and never logs in again.
//
// The old data does not show the highest index in a token. A backup can be old, and an earlier
// restore of the same backup can have raised the index, too. So the index is the number of
// microseconds since 1970, which grows faster than any log. Until the year 2255, it is below 2^53,
// so etcd's metrics and JSON parsers keep its exact value. If the clock is behind, the index rises
// like the revision.
func firstIndex(last uint64, now time.Time) uint64 {
	if clock := uint64(max(now.UnixMicro(), 0)); clock > last {
		return clock
	}
	return last + model.RevisionBump
}

// expireTokens moves the new log in built above the old index, if the new or the replaced data has
// users. Without users, there are no tokens, and the log keeps its low index. That matters for a
// member that an operator adds by hand: if the index is above 5,000, etcd starts a new member only
// after a further entry, and a cluster without clients has none.
func (j Job) expireTokens(ctx context.Context, from source, built datadir.Dirs) error {
	now, err := Describe(ctx, datadir.DatabaseIn(built.Data), true)
	if err != nil {
		return err
	}
	if j.Together != (Together{}) { // only what all nodes know may decide
		if !now.HasUsers {
			return nil
		}
		return beginLogAt(built, firstIndex(from.applied, time.UnixMicro(j.Together.UnixMicro)))
	}
	// Ignore these errors, because missing or damaged data is a reason to restore.
	old, _ := Describe(ctx, datadir.DatabaseIn(j.Dirs.Data), true)
	if !now.HasUsers && !old.HasUsers {
		return nil
	}
	end, _ := LastEntry(j.Dirs)
	return beginLogAt(built, firstIndex(max(from.applied, old.Applied, end.Index), time.Now()))
}

// beginLogAt moves the log that etcdutl has written to the given index, because etcdutl always begins
// at 1. The files then look like those of a member that has received a snapshot from its leader. All
// versions of etcd start from such files.
func beginLogAt(dirs datadir.Dirs, index uint64) error {
	db := datadir.DatabaseIn(dirs.Data)
	moved, err := moveSnapshot(filepath.Dir(db), index)
	if err != nil {
		return err
	}
	if err := replaceLog(dirs.LogDir(), moved); err != nil {
		return err
	}
	be := backend.NewDefaultBackend(zap.NewNop(), db)
	cindex.UpdateConsistentIndexForce(be.BatchTx(), index, moved.GetTerm())
	return be.Close()
}

// moveSnapshot changes the index of raft's only snapshot in a directory. etcd 3.5 reads the members
// from this file.
func moveSnapshot(dir string, index uint64) (*raftpb.SnapshotMetadata, error) {
	files := snap.New(zap.NewNop(), dir)
	s, err := files.Load()
	if err != nil {
		return nil, err
	}
	old := fmt.Sprintf("%016x-%016x.snap", s.Metadata.GetTerm(), s.Metadata.GetIndex())
	if err := os.Remove(filepath.Join(dir, old)); err != nil {
		return nil, err
	}
	s.Metadata.Index = new(index)
	return s.Metadata, files.SaveSnap(s)
}

// replaceLog replaces the log in a directory with one that contains only the given snapshot. It keeps
// the ids, the term and the vote.
func replaceLog(dir string, s *raftpb.SnapshotMetadata) error {
	old, err := wal.OpenForRead(zap.NewNop(), dir, &walpb.Snapshot{})
	if err != nil {
		return err
	}
	defer old.Close() // ignore the error, because the log was only read
	ids, state, _, err := old.ReadAll()
	if err != nil {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	w, err := wal.Create(zap.NewNop(), dir, ids)
	if err != nil {
		return err
	}
	state.Commit = s.Index
	return errors.Join(w.SaveSnapshot(&walpb.Snapshot{Index: s.Index, Term: s.Term, ConfState: s.ConfState}), w.Save(state, nil), w.Close())
}
