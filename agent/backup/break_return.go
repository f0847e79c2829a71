package backup

import (
	"context"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// An emptied etcd of kubeadm gets its first id again, even if a restore has replaced that cluster since. This file
// has the rules for such a cluster, which has returned.

// BreaksOfRunning is like [Store.Breaks], for a cluster that runs now. If it has returned, the lost data is that of
// its last successor, and the restore has settled the earlier breaks.
func (s *Store) BreaksOfRunning(ctx context.Context, cluster model.ClusterID) ([]model.Break, error) {
	ctx, end := AsJob(ctx)
	defer end()
	all, err := s.Breaks(ctx, cluster)
	if err != nil || model.OldestUnsettled(all).Cluster == 0 {
		return all, err
	}
	h, err := s.History(ctx)
	if err != nil {
		return nil, err
	}
	lost := h.ChooseBackup(cluster).Backup
	if !h.Follows(lost.Cluster(), cluster) {
		return all, nil
	}
	for i := range all {
		if b := &all[i]; b.Seen.Before(lost.Taken) {
			b.Settled = true
		} else {
			b.Backup, b.Log = lost.Name, lost.Log
			b.Before = model.LogPoint{Revision: h[lost.Cluster()].Revision, Time: model.LastOf(b.Before.Time, lost.Until())}
		}
	}
	return all, nil
}

// returnOf returns the first break of a replaced cluster after the end of its last successor, or zero.
func returnOf(h model.History, id model.ClusterID, all []model.Break) model.Break {
	last := h.Newest(id)
	i := slices.IndexFunc(all, func(b model.Break) bool { return b.Seen.After(h[last].LastSeen()) })
	if last == id || i < 0 {
		return model.Break{}
	}
	return all[i]
}

// historyOf is like linkedHistory, but a cluster whose return an operator has accepted has the newest data again. So
// it has no successor until the next restore.
func (s *Store) historyOf(ctx context.Context, files map[model.ClusterID][]file) (model.History, error) {
	h, err := s.linkedHistory(ctx, files)
	for id, c := range h {
		recorded, _ := s.recordedBreaks(ctx, files[id]) // c.Damaged has the error
		if len(recorded) > 0 && returnOf(h, id, recorded.forModel()).Settled {
			c.Successor = model.Successor{}
			h[id] = c
		}
	}
	return h, err
}

// LostSuccessors returns the last successor of each of these clusters that has returned.
func (s *Store) LostSuccessors(ctx context.Context, ids []model.ClusterID) (lost []model.ClusterID, _ error) {
	for _, id := range ids {
		recorded, err := s.recordedBreaksOf(ctx, id)
		if err != nil {
			return nil, err
		}
		if len(recorded) == 0 {
			continue
		}
		files, err := s.allFiles(ctx)
		if err != nil {
			return nil, err
		}
		h, err := s.linkedHistory(ctx, files)
		if err != nil {
			return nil, err
		}
		if returnOf(h, id, recorded.forModel()).Cluster != 0 {
			lost = append(lost, h.Newest(id))
		}
	}
	return lost, nil
}
