package replay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
)

// Span is the part of a range of the log that can be restored, as far as the names of the files show.
type Span struct {
	Cluster model.ClusterID `json:"cluster"`
	From    time.Time       `json:"from"`
	To      time.Time       `json:"to"`
	// FromRevision is that in the description of the oldest snapshot, which can have a few more.
	FromRevision int64 `json:"from_revision"`
	ToRevision   int64 `json:"to_revision"`

	log  backup.LogRange
	base backup.Snapshot
}

// String returns the revisions and the times in the form of the flags.
func (s Span) String() string {
	return fmt.Sprintf("revisions %d to %d, from %s to %s", s.FromRevision, s.ToRevision, s.From.Format(time.RFC3339), s.To.Format(time.RFC3339))
}

// ReachesEnd reports whether the store has all segments between the newest snapshot of a span and its end.
func (s Span) ReachesEnd(ctx context.Context, store *backup.Store) bool {
	stock, err := store.CheckLog(s.log).Newest(ctx, s.log.Mark)
	return err == nil && stock.Restorable()
}

// readDelay is more than the usual time between a write and the moment at which an agent reads its entry.
const readDelay = 2 * time.Second

// Spans returns what a replay can try of a cluster, or of all clusters for 0. The oldest span is first. A span can
// begin with a snapshot that has a flaw, so that the replay names that cause.
func Spans(ctx context.Context, store *backup.Store, cluster model.ClusterID) ([]Span, error) {
	return spansFrom(ctx, store, cluster, store.OldestBase)
}

func spansFrom(ctx context.Context, store *backup.Store, cluster model.ClusterID, base func(context.Context, backup.LogRange) (backup.Snapshot, error)) (spans []Span, err error) {
	ids := []model.ClusterID{cluster}
	if cluster == 0 {
		if ids, err = store.LogClusters(ctx); err != nil {
			return nil, err
		}
	}
	for _, id := range ids {
		for r, err := range store.LogRanges(ctx, id) {
			var b backup.Snapshot
			if err == nil {
				b, err = base(ctx, r)
			}
			if err != nil {
				return nil, err
			}
			spans = appendSpan(spans, r, b)
		}
	}
	slices.SortStableFunc(spans, func(a, b Span) int { return a.From.Compare(b.From) })
	return spans, nil
}

// appendSpan adds the part of a range after a snapshot, if there is one.
func appendSpan(spans []Span, r backup.LogRange, b backup.Snapshot) []Span {
	if b.Name == "" || r.Mark.Index <= b.Index || b.Time.After(r.Mark.Time) {
		return spans
	}
	from := model.FirstOf(b.Time.UTC().Add(readDelay+time.Second).Truncate(time.Second), r.Mark.Time)
	return append(spans, Span{r.Cluster, from, r.Mark.Time, b.Revision, r.Mark.Revision, r, b})
}

// spans is like [Spans], but has only the log after p.Base if that is set.
func (p Replayer) spans(ctx context.Context, cluster model.ClusterID) ([]Span, error) {
	if p.Base.Name == "" {
		return Spans(ctx, p.Store, cluster)
	}
	r, err := p.Store.LogAfter(ctx, p.Base)
	return appendSpan(nil, r, p.Base), err
}

// Target is a moment in the history of a cluster. It has either a revision or a time.
type Target struct {
	// Revision selects the last state with this revision that the log confirms. So it includes the leases and
	// users that were changed before the next one.
	Revision int64
	// Time selects the writes that an agent had read by then. It never includes a later write.
	Time time.Time
	// History selects one history of the cluster by its number, from 1 on. With 0, any history can have the target.
	History int
}

func (t Target) String() string {
	if t.Revision != 0 {
		return fmt.Sprintf("revision %d", t.Revision)
	}
	return t.Time.UTC().Format(time.RFC3339Nano)
}

func (s Span) has(t Target) bool {
	if t.History != 0 && t.History != s.log.History+1 {
		return false
	}
	if t.Revision != 0 {
		return s.FromRevision <= t.Revision && t.Revision <= s.ToRevision
	}
	return !t.Time.Before(s.base.Time) && !t.Time.After(s.To)
}

// To returns exactly the data of a cluster at a target, or an error that names what can be restored.
func (p Replayer) To(ctx context.Context, cluster model.ClusterID, t Target) (Result, error) {
	spans, err := p.spans(ctx, cluster)
	if err != nil {
		return Result{}, err
	}
	s, err := p.spanWith(ctx, cluster, t, spans)
	if err != nil {
		return Result{}, err
	}
	result, err := p.to(ctx, s.log, rebuild.Forward{Revision: t.Revision, Time: t.Time}, t.Revision)
	if short := (Short{}); errors.As(err, &short) {
		if short.Confirmed.Index == 0 {
			return result, NotStored{fmt.Errorf("cannot restore %s: %w; choose a later target, or a snapshot by its name; the log has %s", t, err, s)}
		}
		s.From, s.To, s.ToRevision = model.FirstOf(s.From, short.Confirmed.Time), short.Confirmed.Time.UTC(), short.Confirmed.Revision
		if s.ToRevision <= s.FromRevision {
			return result, fmt.Errorf("cannot restore %s: %s; only the snapshot %s is before that point; a target after the next snapshot can work", t, short.Why, s.base.Name)
		}
		return result, fmt.Errorf("cannot restore %s: %s; before that point, the log has %s; a target after the next snapshot can work, too", t, short.Why, s)
	}
	return result, err
}

// spanWith returns the newest one of a cluster's spans that has a target.
func (p Replayer) spanWith(ctx context.Context, cluster model.ClusterID, t Target, spans []Span) (Span, error) {
	having := slices.DeleteFunc(slices.Clone(spans), func(s Span) bool { return !s.has(t) })
	if len(having) == 0 {
		return Span{}, p.outside(ctx, cluster, t, spans)
	}
	s := having[len(having)-1]
	if t.Revision != 0 && having[0].log.History != s.log.History {
		return Span{}, fmt.Errorf("the data of cluster %s went back, so it has had %s twice: use --time; the log has %s", cluster, t, list(having))
	}
	return s, nil
}

// refuseUnsettled returns an error if the data of a cluster went back, and no operator has accepted that. Its newest
// data can then be that of either history.
func (p Replayer) refuseUnsettled(ctx context.Context, cluster model.ClusterID) error {
	all, err := p.Store.Breaks(ctx, cluster)
	b := model.OldestUnsettled(all)
	if err != nil || b.Backup == "" || p.Base.Name != "" {
		return err
	}
	remedy := "restore the backup " + b.Backup + " by its name"
	if b.Log.Index != 0 {
		remedy = "replace --latest with: --time " + Target{Time: b.Log.Time}.String()
	}
	return fmt.Errorf("cluster %s began again with other data at %s, so it has no single newest data. For the data from before that, which ends at revision %d, "+
		"%s. For the later data, name a later time, or one of its backups", cluster, stamp(b.Seen), b.Before.Revision, remedy)
}

// outside returns the error for a target that no span of its cluster has. It is a [NotStored] if another node can have it.
func (p Replayer) outside(ctx context.Context, cluster model.ClusterID, t Target, own []Span) error {
	err := noLog(cluster)
	if len(own) > 0 {
		err = fmt.Errorf("the log of cluster %s has only %s", cluster, list(own))
	}
	all, _ := Spans(ctx, p.Store, 0) // ignore the error, because the result only improves the message
	if i := slices.IndexFunc(all, func(s Span) bool { return s.Cluster != cluster && s.has(t) }); i >= 0 {
		return NotStored{fmt.Errorf("cannot restore %s: %w; the log of cluster %s has this target: to use it, add --cluster %[3]s", t, err, all[i].Cluster)}
	}
	if t.Time.After(time.Now()) {
		return fmt.Errorf("cannot restore %s, which is in the future: %w", t, err)
	}
	return NotStored{fmt.Errorf("cannot restore %s: %w", t, err)}
}

func noLog(cluster model.ClusterID) error {
	return fmt.Errorf("the store has no log of cluster %s that follows a snapshot (the agents upload it only with backup.log.every)", cluster)
}

func list(spans []Span) string {
	texts := make([]string, len(spans))
	for i, s := range spans {
		texts[i] = s.String()
	}
	return strings.Join(texts, ", and ")
}

// Latest returns the data at the last mark after a snapshot that a replay confirms. The File of the result
// is nil if the log adds nothing to the snapshot. If the log has later marks, warning says why they are
// useless. It is an error if the cluster has a break about which no operator has decided.
func (p Replayer) Latest(ctx context.Context, b backup.Snapshot) (result Result, warning string, err error) {
	if err := p.refuseUnsettled(ctx, b.Cluster); err != nil {
		return result, "", err
	}
	r, err := p.Store.LogAfter(ctx, b)
	if err != nil || r.Name == "" {
		return result, "", err
	}
	result, err = p.After(ctx, b, r, r.Mark)
	short := Short{}
	if !errors.As(err, &short) {
		return result, "", err
	}
	warning = fmt.Sprintf("the log ends at %s, but not all of it can be used: %s", r.Mark, short.Why)
	if !b.Lacks(short.Confirmed) {
		return Result{}, warning, nil
	}
	result, err = p.After(ctx, b, r, short.Confirmed)
	return result, warning, err
}
