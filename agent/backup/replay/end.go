package replay

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// ending is what is known about the end of a history that no longer grows.
type ending struct {
	// last has the highest known revision, and a time by which the history had ended.
	last model.LogPoint
	// unproven says why there can be later revisions, or is empty.
	unproven string
}

// after returns the gap between a point and the end, if there can be one.
func (e ending) after(at model.LogPoint) (_ Gap, found bool) {
	if e.last.Revision > at.Revision {
		return Gap{From: at, To: e.last, Open: e.unproven != "", Why: absent}, true
	}
	return Gap{From: at, To: model.LogPoint{Time: e.last.Time}, Why: e.unproven}, e.unproven != ""
}

// endingAt returns the end of the history before a break. The data that could prove it is lost.
func endingAt(b model.Break) ending {
	return ending{model.LogPoint{Revision: b.Before.Revision, Time: b.Seen}, "its data went back then, and nothing proves that the log has its last write"}
}

// storedRevision returns the highest revision that the store shows for the last history of a cluster.
func storedRevision(c model.StoredCluster, breaks []model.Break) int64 {
	if slices.ContainsFunc(breaks, func(b model.Break) bool { return b.Before.Revision >= c.Revision }) {
		return 0
	}
	return c.Revision
}

// KnownRevision returns the highest revision of a cluster's last history that any name in the store shows. What cannot
// be read shows nothing, so that it prevents no restore.
func KnownRevision(ctx context.Context, store *backup.Store, id model.ClusterID) (known int64) {
	h, _ := store.History(ctx)
	if breaks, err := store.Breaks(ctx, id); err == nil {
		known = storedRevision(h[id], breaks)
	}
	if r, _ := lastMarked(ctx, store, id); !r.Ended() {
		known = max(known, r.Mark.Revision)
	}
	return known
}

// endingOf returns the end of a cluster that has a final backup, or a successor. known is a revision that it has reached.
func (p Replayer) endingOf(ctx context.Context, h model.History, id model.ClusterID, known int64) (e ending, ended bool, err error) {
	chain, _ := h.Chain(id)
	e.last.Revision = known
	served := slices.IndexFunc(chain[1:], func(later model.ClusterID) bool { return h[later].Served() })
	if served < 0 {
		return e, h[id].Backup.Final, nil
	}
	next := chain[1+served]
	if e.last.Time = h[next].Started; h[id].Backup.Final {
		return e, true, nil
	}
	members, err := p.Store.MemberEnds(ctx, id)
	if err != nil {
		return e, true, err
	}
	last, proven := backuprules.End(members)
	if e.last.Revision = max(known, last); proven && last >= known {
		return e, true, nil
	}
	continues, err := p.Store.Continues(ctx, next)
	if e.unproven = "too few of its members have saved their last entries to prove that there are none"; continues != 0 {
		e.unproven += fmt.Sprintf("; cluster %s continues with the data of revision %d", next, continues)
	}
	return e, true, err
}

// AfterEnd returns the writes after a point that a cluster with a log has, or can have, if that cluster has ended.
func (p Replayer) AfterEnd(ctx context.Context, id model.ClusterID, at model.LogPoint) (Unread, error) {
	if logged, err := p.Store.LogClusters(ctx); err != nil || !slices.Contains(logged, id) {
		return nil, err
	}
	h, err := p.Store.History(ctx)
	if err != nil {
		return nil, err
	}
	breaks, err := p.Store.Breaks(ctx, id)
	if err != nil {
		return nil, err
	}
	at.Revision = max(at.Revision, 1)
	e, ended, err := p.endingOf(ctx, h, id, max(at.Revision, storedRevision(h[id], breaks)))
	if i := slices.IndexFunc(breaks, func(b model.Break) bool { return !at.Time.After(b.Before.Time) }); i >= 0 {
		e, ended = endingAt(breaks[i]), true // the later histories have no backup
	}
	g, found := e.after(model.LogPoint{Revision: at.Revision}) // the time of the last entries can be an estimate
	if g.Cluster = id; err != nil || !ended || !found {
		return nil, err
	}
	return Unread{g}, nil
}
