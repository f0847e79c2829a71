package assemble

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/quorumd/quorumd/agent"
	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/durable"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/policy"
)

// successor builds a new cluster from the data of this node's stopped etcd, or from a snapshot.
type successor struct {
	dirs  *etcdDirs
	self  policy.Self
	etcd  agent.VersionReader
	store *backup.Store // nil without backups
	log   *slog.Logger
}

var errNoStore = errors.New("no backup URL is configured: set backup.url in quorumd.yaml and run 'systemctl restart quorumd'")

// LogEnd implements [agent.SuccessorBuilder]. It returns the position of the last entry in this
// node's raft log.
func (s successor) LogEnd(ctx context.Context) (policy.LogEnd, error) {
	dirs, err := s.dirs.Find(ctx)
	if err != nil {
		return policy.LogEnd{}, err
	}
	return rebuild.LastEntry(dirs)
}

// Build implements [agent.SuccessorBuilder]. It replaces this node's data with the data of the new
// cluster. The work runs in a child process, because it needs much memory, and because etcd's code
// ends the whole process after some errors.
func (s successor) Build(ctx context.Context, how policy.BuildSuccessor) error {
	dirs, err := s.dirs.FindForStart(ctx)
	if err != nil {
		return err
	}
	return durable.ExplainReadOnly(s.build(ctx, dirs, how), dirs.Data, dirs.WAL)
}

func (s successor) build(ctx context.Context, dirs datadir.Dirs, how policy.BuildSuccessor) error {
	if err := s.dirs.Prepare(ctx, dirs); err != nil {
		return err
	}
	job := newCluster(dirs, s.self, how.Token, how.Why)
	job.PeerURL, job.End = how.PeerURL, how.End
	job.Etcd, _ = s.etcd.Version(ctx) // an unknown version must not prevent the recovery
	if how.Snapshot.Name != "" {
		snapshot, err := s.download(ctx, dirs.Data, how.Snapshot)
		if err != nil {
			return err
		}
		defer snapshot.Close() // also frees the disk space, because the file is already deleted
		job.Snapshot = fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), snapshot.Fd())
	}
	return rebuild.RunChild(ctx, job, func(step string) {
		s.log.Info("building new data for etcd", "step", step)
	})
}

// download copies a snapshot from the backup store to the disk with etcd's data, and checks it. The
// file is deleted while it is still open, so that a crash leaves no file behind.
func (s successor) download(ctx context.Context, dir string, want policy.StoredSnapshot) (*os.File, error) {
	if s.store == nil {
		return nil, errNoStore
	}
	snapshot, err := s.store.Info(ctx, want.Name)
	if err != nil {
		return nil, err
	}
	if snapshot.SHA256 != want.SHA256 {
		return nil, fmt.Errorf("snapshot %s was replaced: its SHA-256 is %s instead of %s", want.Name, snapshot.SHA256, want.SHA256)
	}
	if err := datadir.CheckSpace(dir, 2*snapshot.Size+datadir.StartSpace); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(dir, ".snapshot")
	if err != nil {
		return nil, err
	}
	s.log.Info("downloading snapshot", "snapshot", want.Name, "bytes", snapshot.Size)
	if err := errors.Join(os.Remove(f.Name()), s.store.Download(ctx, snapshot, f)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Claim implements [agent.SuccessorBuilder]. It registers a new cluster in the backup store as the
// successor of the lost cluster. If a successor is already registered, Claim returns that one.
func (s successor) Claim(ctx context.Context, lost policy.ClusterID, want policy.Successor) (policy.Successor, error) {
	if s.store == nil {
		return policy.Successor{}, errNoStore
	}
	if err := s.store.Announce(ctx, want.Cluster); err != nil {
		return policy.Successor{}, err
	}
	have, err := s.store.Claim(ctx, lost, []byte(want.String()))
	if err != nil {
		return policy.Successor{}, err
	}
	return policy.ParseSuccessor(string(have))
}

// Record implements [agent.SuccessorBuilder].
func (s successor) Record(ctx context.Context, c policy.RecordCluster) error {
	if s.store == nil {
		return errNoStore
	}
	return recordCluster(ctx, s.store, c.Successor, s.self.ClusterName, c.Lost)
}

// newCluster describes a new cluster whose only member is on this node.
func newCluster(dirs datadir.Dirs, self policy.Self, token, why string) rebuild.Job {
	return rebuild.Job{Dirs: dirs, Name: string(self.Instance), PeerURL: self.PeerURL, Token: token, Why: why}
}
