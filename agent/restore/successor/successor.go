// Package successor builds and records the cluster that follows a lost one, for the agent's own recoveries.
package successor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/backup/upload"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
)

// Successor builds a new cluster from the data of this node's stopped etcd, or from a snapshot.
type Successor struct {
	Dirs  *etcdunit.Dirs
	Self  model.Self
	Etcd  etcdunit.VersionReader
	Store *backup.Store // nil without backups
	Log   *slog.Logger
}

var errNoStore = errors.New("no backup URL is configured: set backup.url in quorumd.yaml and run 'systemctl restart quorumd'")

// LogEnd returns the position of the last entry in this node's raft log, with its member and that member's voters.
func (s Successor) LogEnd(ctx context.Context) (model.DiskLog, error) {
	dirs, err := s.Dirs.Find(ctx)
	if err != nil {
		return model.DiskLog{}, err
	}
	return rebuild.ReadLog(dirs)
}

// Build replaces this node's data with the data of the new
// cluster. The work runs in a child process, because it needs much memory, and because etcd's code
// ends the whole process after some errors.
func (s Successor) Build(ctx context.Context, how model.BuildSuccessor) error {
	dirs, err := s.Dirs.FindForStart(ctx)
	if err != nil {
		return err
	}
	return durable.ExplainReadOnly(s.build(ctx, dirs, how), dirs.Data, dirs.WAL)
}

func (s Successor) build(ctx context.Context, dirs datadir.Dirs, how model.BuildSuccessor) error {
	if err := s.Dirs.Prepare(ctx, dirs); err != nil {
		return err
	}
	job := NewCluster(dirs, s.Self, how.Token, how.Why)
	job.PeerURL, job.End, job.Above, job.KeepLocks, job.Confirmed = how.PeerURL, how.End, how.Above, how.KeepLocks, how.Confirmed
	job.Etcd, _ = s.Etcd.Version(ctx) // an unknown version must not prevent the recovery
	if !how.KeepLocks {               // writes are missing, in which a lease can have ended
		written := how.Snapshot.Until()
		if how.Snapshot.Name == "" {
			written = rebuild.LastWritten(dirs)
		}
		job.Expiry = rebuild.ExpirySince(written)
	}
	if how.Snapshot.Name != "" {
		snapshot, err := s.download(ctx, dirs.Data, how.Snapshot)
		if backup.LacksKey(err) {
			return model.KeyMissing{Why: err.Error()}
		}
		if err != nil {
			return err
		}
		defer snapshot.Close() // also frees the disk space, because the file is already deleted
		if job.Snapshot = replay.Path(snapshot); how.Snapshot.Log.Index != 0 {
			job.Source = how.Snapshot.Log.String() // an interrupted job can have had another end of the log
		}
	}
	return rebuild.RunChild(ctx, job, func(step string) {
		s.Log.Info("building new data for etcd", "step", step)
	})
}

// BuildEmpty replaces this node's data with that of a new cluster without keys.
func (s Successor) BuildEmpty(ctx context.Context, how model.BuildEmpty) error {
	dirs, err := s.Dirs.FindForStart(ctx)
	if err != nil {
		return err
	}
	job := NewCluster(dirs, s.Self, how.Token, "before-bootstrap")
	job.Source, job.PeerURL, job.Above = rebuild.NoKeys, how.PeerURL, how.Above
	if err = s.Dirs.Prepare(ctx, dirs); err == nil {
		err = rebuild.RunChild(ctx, job, func(step string) { s.Log.Debug("building new data for etcd", "step", step) })
	}
	return durable.ExplainReadOnly(err, dirs.Data, dirs.WAL)
}

// download copies a snapshot from the backup store to the disk with etcd's data, and checks it. The
// file is deleted while it is still open, so that a crash leaves no file behind.
func (s Successor) download(ctx context.Context, dir string, want model.StoredSnapshot) (*os.File, error) {
	if s.Store == nil {
		return nil, errNoStore
	}
	snapshot, err := s.Store.Info(ctx, want.Name)
	if err != nil {
		return nil, err
	}
	if snapshot.SHA256 != want.SHA256 {
		return nil, fmt.Errorf("snapshot %s was replaced: its SHA-256 is %s instead of %s", want.Name, snapshot.SHA256, want.SHA256)
	}
	if want.Log.Index != 0 {
		return s.replay(ctx, dir, snapshot, want.Log)
	}
	f, err := unnamedFile(dir, 2*snapshot.Size)
	if err != nil {
		return nil, err
	}
	s.Log.Info("downloading snapshot", "snapshot", want.Name, "bytes", snapshot.Size)
	if err := s.Store.Download(ctx, snapshot, f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// replay returns a snapshot with the data at a mark of the stored log, or a [model.ShortLog].
func (s Successor) replay(ctx context.Context, dir string, b backup.Snapshot, to model.LogPoint) (*os.File, error) {
	r, err := s.Store.LogAfter(ctx, b)
	if err != nil {
		return nil, err
	}
	if r.Mark.Index < to.Index {
		return nil, model.ShortLog{Confirmed: r.Mark, Why: "its end was deleted"}
	}
	p := replay.Replayer{Store: s.Store, Temp: func(size int64) (*os.File, error) { return unnamedFile(dir, size) },
		Guard:  reserve.Guard{Data: dir, Use: model.EssentialFile},
		Report: func(step string) { s.Log.Info("building new data for etcd", "step", step) }}
	result, err := p.After(ctx, b, r, to)
	short := replay.Short{}
	switch {
	case errors.As(err, &short) && b.Lacks(short.Confirmed) && short.Confirmed.Index < to.Index:
		return nil, model.ShortLog{Confirmed: short.Confirmed, Why: short.Why}
	case errors.As(err, &short):
		return nil, model.ShortLog{Why: short.Why}
	case err == nil && result.File == nil:
		return nil, model.ShortLog{Why: "the snapshot already has its last entry", Lossless: true}
	}
	return result.File, err
}

// unnamedFile returns an empty file that is already deleted, if the disk has space for size and for etcd.
func unnamedFile(dir string, size int64) (*os.File, error) {
	if err := datadir.CheckSpace(dir, model.CopySpace(size)); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(dir, ".snapshot")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Claim registers a new cluster in the backup store as the
// successor of the lost cluster. If a successor is already registered, Claim returns that one.
func (s Successor) Claim(ctx context.Context, lost model.ClusterID, want model.Successor) (model.Successor, error) {
	if s.Store == nil {
		return model.Successor{}, errNoStore
	}
	if err := s.Store.Announce(ctx, want.Cluster); err != nil {
		return model.Successor{}, err
	}
	have, err := s.Store.Claim(ctx, lost, []byte(want.String()))
	if err != nil {
		return model.Successor{}, err
	}
	return model.ParseSuccessor(string(have))
}

// Record writes the new cluster and its revision to the backup store.
func (s Successor) Record(ctx context.Context, c model.RecordCluster) error {
	if s.Store == nil {
		return errNoStore
	}
	dirs, err := s.Dirs.Find(ctx)
	if err != nil {
		return err
	}
	return upload.RecordClusterAt(ctx, s.Store, c.Successor, s.Self.ClusterName, rebuild.HighestRevision(ctx, dirs), c.Lost)
}

// NewCluster describes a new cluster whose only member is on this node.
func NewCluster(dirs datadir.Dirs, self model.Self, token, why string) rebuild.Job {
	return rebuild.Job{Dirs: dirs, Name: string(self.Instance), PeerURL: self.PeerURL, Token: token, Why: why}
}
