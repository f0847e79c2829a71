package rebuild

import (
	"context"
	"time"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
)

// HighestRevision returns the highest revision in the data of a stopped etcd and in its archives, or
// 0. It ignores what it cannot read, because missing or damaged data is a reason to restore.
func HighestRevision(ctx context.Context, dirs datadir.Dirs) (highest int64) {
	for _, dir := range append(datadir.Archives(dirs.Data), dirs.Data) {
		c, _ := Describe(ctx, datadir.DatabaseIn(dir), true)
		highest = model.HigherRevision(highest, c.Revision)
	}
	return highest
}

// RaiseAgain raises the revision of data that a job has installed, because another cluster can have served since
// then. etcd must never have started with this data.
func (j Job) RaiseAgain(ctx context.Context) error {
	return j.raiseRevision(ctx, datadir.DatabaseIn(j.Dirs.Data))
}

// raiseRevision sets the revision of the new database above all that clients can have seen, and
// marks all earlier revisions as compacted. This is what etcdutl's --bump-revision and
// --mark-compacted do. But etcdutl does it while it copies the database, and the log must be applied
// before. So etcdutl would need a second copy.
func (j Job) raiseRevision(ctx context.Context, path string) error {
	c, err := Describe(ctx, path, true)
	if err != nil {
		return err
	}
	revision := j.Together.Revision
	if revision == 0 {
		revision = model.FirstRevision(max(c.Revision, j.Above, HighestRevision(ctx, j.Dirs)), time.Now())
	}
	be := backend.NewDefaultBackend(zap.NewNop(), path)
	tx := be.BatchTx()
	tx.LockOutsideApply()
	tx.UnsafePut(schema.Key, mvcc.RevToBytes(mvcc.Revision{Main: revision}, mvcc.NewRevBytes()), []byte{})
	mvcc.UnsafeSetScheduledCompact(tx, revision)
	tx.Unlock()
	return be.Close()
}
