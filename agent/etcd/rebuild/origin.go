package rebuild

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model"
)

// Origin says with which data a job has built a cluster. The file is a part of the new data, so one rename installs
// both, whichever command or agent runs the job. etcd ignores it.
type Origin struct {
	Cluster model.ClusterID `json:"cluster"`
	// Revision is the last one in that data.
	Revision int64 `json:"revision"`
	// Survivor is the member whose whole log the data contains, or 0 for a snapshot.
	Survivor model.MemberID `json:"survivor,omitzero"`
	// Defaults reports whether that data is of a cluster that began with the settings of a new cluster.
	Defaults bool `json:"defaults,omitzero"`
}

func originIn(dataDir string) string { return filepath.Join(dataDir, "member", "quorumd-origin.json") }

// OriginOf returns the origin of the data in a directory. It is zero if no job has left one, or if it is damaged.
func OriginOf(dataDir string) (o Origin) {
	data, err := smallfile.Read(originIn(dataDir), smallfile.MaxState)
	if err != nil || json.Unmarshal(data, &o) != nil {
		return Origin{}
	}
	return o
}

// saveOrigin describes the new data in a directory, before its revision is raised. The caller syncs the file.
func (j Job) saveOrigin(ctx context.Context, dir string) error {
	if j.Source == NoKeys {
		return nil
	}
	c, err := Describe(ctx, datadir.DatabaseIn(dir), true)
	if err != nil {
		return err
	}
	o := Origin{Revision: max(c.Revision, 1)}
	if o.Cluster, _, err = j.IDs(); err != nil {
		return err
	}
	if o.Defaults, err = hasDefaults(ctx, datadir.DatabaseIn(dir)); err != nil {
		return err
	}
	if j.Snapshot == "" {
		old, _ := datadir.Inspect(j.Dirs) // an unknown member must not prevent the recovery
		o.Survivor = old.Member
	}
	data, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return os.WriteFile(originIn(dir), append(data, '\n'), 0o600)
}

// hasDefaults reports whether a database has the key of [etcd.Client.SaveDefaults].
func hasDefaults(ctx context.Context, path string) (has bool, _ error) {
	be := backend.NewDefaultBackend(zap.NewNop(), path)
	defer be.Close()
	tx := be.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	err := tx.UnsafeForEach(schema.Key, func(revision, stored []byte) error {
		key, value, err := decodeRevision(revision, stored)
		if err != nil {
			return err
		}
		if etcd.IsDefaultsKey(key) {
			has = len(value) > 0 // the value is empty after a deletion
		}
		return context.Cause(ctx)
	})
	return has, err
}
