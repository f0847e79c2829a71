package rebuild

import (
	"fmt"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
)

// NoKeys is the [Job.Source] of an empty cluster. Such a job needs directories without data. No snapshot
// has this source, so quorumd restore never takes an interrupted job of this kind for its own.
const NoKeys = "no keys"

// requireNoData returns an error unless the directories have no member. An empty cluster never takes
// the place of data, not even of data that has appeared since the agent decided.
func requireNoData(dirs datadir.Dirs) error {
	data, err := datadir.Inspect(dirs)
	if err == nil && !data.Empty {
		err = fmt.Errorf("%s has etcd data of cluster %s, so no empty cluster starts there", dirs.Data, data.Cluster)
	}
	return err
}

// writeEmptyDatabase creates a database without keys, and returns its path.
func (w workDir) writeEmptyDatabase() (string, error) {
	path := w.path(copyFile)
	be := backend.NewDefaultBackend(zap.NewNop(), path)
	tx := be.BatchTx()
	tx.LockOutsideApply()
	for _, b := range schema.AllBuckets {
		tx.UnsafeCreateBucket(b)
	}
	tx.Unlock()
	return path, be.Close()
}
