package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/model"
)

// Moment selects data from the snapshots and the log of a store. Without a target, it selects the newest
// data that is whole.
type Moment struct {
	Cluster model.ClusterID
	// Base is the name of the backup with which the replay must begin, or empty. Only so can a marked one do that.
	Base string
	replay.Target
}

// Latest reports whether the moment has no target.
func (m Moment) Latest() bool { return m.Revision == 0 && m.Time.IsZero() }

// Replayed describes the data of a [Moment].
type Replayed struct {
	// Base is the snapshot with which the replay began. At is where it ended, or zero if the log has added
	// nothing to the newest snapshot.
	Base backup.Snapshot
	At   model.LogPoint
	// Warning is why a moment without a target is before the end of the log, or empty.
	Warning string
	// Unread has the writes that belong to the moment, or can, but that the data lacks.
	Unread replay.Unread
	// Revision is the last one in the data.
	Revision int64
	// Dispute is the open dispute of the cluster, or nil.
	Dispute backup.Dispute
}

// End returns the last revision of the data, and its time.
func (r Replayed) End() model.LogPoint {
	return model.LogPoint{Revision: r.Revision, Time: cmp.Or(r.At.Time, r.Base.Time)}
}

// replayerIn returns a replayer whose temporary files are in one of the directories.
func replayerIn(store *backup.Store, dirs []string, guard reserve.Guard, report func(string)) replay.Replayer {
	return replay.Replayer{Store: store, Report: report, Guard: guard, Temp: func(size int64) (*os.File, error) {
		t, err := (&scratch{dirs: dirs, free: freeFor(guard)}).create(size)
		if err != nil {
			return nil, err
		}
		return t.file, nil
	}}
}

// OpenMoment is like [Open], for a moment of a cluster in a store. It returns disputed data only if the moment names its base.
func OpenMoment(ctx context.Context, store *backup.Store, m Moment, o Options, report func(string)) (s *Snapshot, err error) {
	p := replayerIn(store, o.TempDirs, o.Guard, report)
	var dispute backup.Dispute
	if m.Base == "" {
		dispute = store.DisputeOf(ctx, m.Cluster)
	} else if p.Base, err = store.Info(ctx, m.Base); err != nil {
		return nil, fmt.Errorf("%w; take a name from 'quorumd backup list'", err)
	}
	switch s, err = openWith(ctx, p, m, o); {
	case errors.As(err, new(replay.NotStored)) && dispute != nil:
		return nil, errors.Join(err, dispute.Err())
	case err != nil:
		return nil, err
	case dispute.Suspects(s.Backup):
		s.Close()
		return nil, dispute.Err()
	}
	s.Replayed.Revision, s.Replayed.Dispute = max(s.Contents.Revision, s.Backup.Revision), dispute
	return s, nil
}

func openWith(ctx context.Context, p replay.Replayer, m Moment, o Options) (*Snapshot, error) {
	if m.Target != (replay.Target{}) {
		result, err := p.To(ctx, m.Cluster, m.Target)
		if err != nil {
			return nil, err
		}
		return replayed(ctx, p.Store, result, "")
	}
	s, err := openLatest(ctx, p, m, o)
	if err != nil || s.Replayed.Warning != "" { // the warning's gap has no end
		return s, err
	}
	end := model.LogPoint{Revision: s.Contents.Revision, Time: cmp.Or(s.Replayed.At.Time, s.Backup.Time)}
	later, err := p.AfterEnd(ctx, m.Cluster, end)
	if err != nil { // the data is whole, so the error must not prevent a restore
		later = unusable(m.Cluster, end, err.Error())
	}
	s.Replayed.Unread = append(s.Replayed.Unread, later...)
	return s, nil
}

func openLatest(ctx context.Context, p replay.Replayer, m Moment, o Options) (_ *Snapshot, err error) {
	store, newest := p.Store, p.Base
	if newest.Name == "" {
		if newest, err = store.Newest(ctx, m.Cluster); err != nil {
			return nil, err
		}
	}
	if newest.Name == "" {
		return nil, replay.NotStored{Err: fmt.Errorf("there is no backup of cluster %s that is not marked: take the id from 'quorumd backup list'", m.Cluster)}
	}
	result, warning, err := p.Latest(ctx, newest)
	if err != nil {
		return nil, err
	}
	if result.File != nil {
		return replayed(ctx, store, result, warning)
	}
	o.Store = func(context.Context, string) (*backup.Store, error) { return store, nil }
	only := &opener{Options: o, disk: scratch{dirs: o.TempDirs, free: freeFor(o.Guard)}}
	s, err := only.fromBackup(ctx, "", newest.Name, newest.Name)
	if err != nil {
		only.disk.closeExcept(nil)
		return nil, err
	}
	s.Replayed = Replayed{Base: s.Backup, Warning: warning, Unread: unusable(s.Backup.Cluster, model.LogPoint{Revision: s.Backup.Revision, Time: s.Backup.Time}, warning)}
	return s, nil
}

func replayed(ctx context.Context, store *backup.Store, r replay.Result, warning string) (*Snapshot, error) {
	c, err := rebuild.Verify(ctx, pathOf(r.File), false, func(int64, int64) {})
	if err != nil {
		return nil, errors.Join(err, r.File.Close())
	}
	return &Snapshot{Path: pathOf(r.File), temporary: r.File, Contents: c, Cluster: r.Base.Cluster, Store: store, Backup: r.Base,
		Replayed: Replayed{Base: r.Base, At: r.At, Warning: warning, Unread: append(r.Unread, unusable(r.Base.Cluster, r.At, warning)...)}}, nil
}

// unusable returns the part of the log after the data, if there is a warning about it.
func unusable(cluster model.ClusterID, end model.LogPoint, warning string) replay.Unread {
	if warning == "" {
		return nil
	}
	return replay.Unread{{Cluster: cluster, From: end, Why: warning}}
}
