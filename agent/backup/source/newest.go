package source

import (
	"context"
	"fmt"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/model"
)

// This file compares the newest data of a store with all that the store knows about later writes.

// OpenChosen is like [OpenMoment], for data that replaces that of a cluster. It finds the cluster unless the moment
// names one. Without a target, each later write that the store shows counts as unread.
func OpenChosen(ctx context.Context, cfg config.Config, store *backup.Store, m Moment, o Options, report func(string)) (s *Snapshot, err error) {
	ctx, end := backup.AsJob(ctx)
	defer end()
	if m.Base != "" {
		m.Cluster = model.StoredSnapshot{Name: m.Base}.Cluster()
	}
	last := m.Cluster
	if m.Cluster == 0 {
		if m.Cluster, last, err = chainEnd(ctx, cfg, store, report); err != nil {
			return nil, err
		}
	}
	if !m.Latest() {
		return OpenMoment(ctx, store, m, o, report)
	}
	known := replay.KnownRevision(ctx, store, m.Cluster) // before the replay, because the cluster can still write
	if s, err = OpenMoment(ctx, store, m, o, report); err != nil {
		return nil, err
	}
	if s.Replayed.reach(known); last != m.Cluster {
		s.Replayed.Unread = append(s.Replayed.Unread, replay.Gap{Cluster: last, Why: "that cluster has no usable snapshot"})
	}
	return s, nil
}

// Try returns how far the agent comes with a backup and the log after it. It keeps no data.
func Try(ctx context.Context, cfg config.Config, store *backup.Store, b backup.Snapshot, report func(string)) (Replayed, error) {
	ctx, end := backup.AsJob(ctx)
	defer end()
	known := replay.KnownRevision(ctx, store, b.Cluster)
	guard := reserve.Guard{Data: cfg.Etcd.DataDir, Use: model.EssentialFile} // no etcd runs on this node
	result, warning, err := replayerIn(store, TempDirs(cfg.Etcd.DataDir), guard, report).Latest(ctx, b)
	if err != nil {
		return Replayed{}, fmt.Errorf("replay the log: %w", err)
	}
	r := Replayed{Base: b, Revision: b.Revision, Warning: warning}
	if result.File != nil {
		_ = result.File.Close() // ignore the error, because the content is not needed
		r.Base, r.At, r.Revision = result.Base, result.At, result.At.Revision
	}
	r.Unread = unusable(b.Cluster, r.End(), warning)
	r.reach(known)
	return r, nil
}

// reach notes a gap if the data ends before a revision that the store shows.
func (r *Replayed) reach(known int64) {
	if len(r.Unread) == 0 && !r.Base.Final && known > r.Revision {
		r.Unread = replay.Unread{{Cluster: r.Base.Cluster, From: r.End(), To: model.LogPoint{Revision: known}, Open: true,
			Why: "no usable backup has them, and the log after the last one lacks them"}}
	}
}
