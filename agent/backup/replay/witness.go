package replay

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
)

// Witness is what a machine knows about a cluster besides the backup store. The store alone cannot show that
// its end is missing, because a cluster without writes uploads nothing. The zero value knows nothing.
type Witness struct {
	// Cluster is this node's cluster, or 0.
	Cluster model.ClusterID
	// Now has etcd's revision at the beginning of the command. It is zero if etcd has not responded.
	Now model.LogPoint
	// OnDisk is the revision in this node's data directory, which belongs to OnDiskCluster. Only [Witness.After] needs them.
	OnDisk        int64
	OnDiskCluster model.ClusterID
	// Every is the interval between two uploads of the log, or 0 if the agents upload none.
	Every time.Duration
	// OwnStore reports whether the store is on this node's disk, and the cluster has other nodes.
	OwnStore bool
	// Others are the nodes whose logs were seen to continue after the end of this node's log.
	Others []Node
}

// Node is another node, whose store had all writes up to the time At.
type Node struct {
	Name model.InstanceID
	At   time.Time
}

// uploadTime is more than an upload of the log takes, also on a busy machine.
const uploadTime = 15 * time.Second

// Lag returns by how much a healthy log can be behind its cluster.
func (w Witness) Lag() time.Duration { return w.Every + uploadTime }

// Elsewhere says where else the log after a time can be, or returns "". It names only a node whose log ends later
// than this node's, so two nodes never name each other.
func (w Witness) Elsewhere(after time.Time) string {
	switch {
	case w.isBehind(after):
		return fmt.Sprintf("the log on %s ends later, so run this command there", w.Others[0].Name)
	case w.OwnStore:
		return "the store is on a local disk, so a node that was a member at that time can have more"
	}
	return ""
}

// isBehind reports whether the log of another node is known to continue after a time.
func (w Witness) isBehind(end time.Time) bool { return len(w.Others) > 0 && w.Others[0].At.After(end) }

// End compares the end of a cluster's data in a store with the witness, and returns the writes that the store
// is known or likely to lack. Those of the last period lag do not count. If the next upload can bring the
// writes, End waits for it.
func (w Witness) End(ctx context.Context, store *backup.Store, cluster model.ClusterID, lag time.Duration, report func(string)) (Unread, error) {
	if cluster != w.Cluster || w.Every == 0 {
		return nil, nil
	}
	for waiting := false; ; waiting = true {
		last, err := lastMarked(ctx, store, cluster)
		end := last.Mark
		gap := Gap{Cluster: cluster, From: end, To: w.Now, Why: absent, Elsewhere: w.Elsewhere(end.Time)}
		switch {
		case err != nil:
			return nil, err
		case w.Now.Revision == 0 && w.isBehind(end.Time):
			return Unread{gap}, nil
		case end.Revision >= w.Now.Revision, lag > 0 && w.Now.Time.Sub(end.Time) <= lag:
			return nil, nil
		case time.Since(w.Now.Time) > w.Lag():
			return Unread{gap}, nil
		case !waiting:
			report("waiting for the next upload of the log")
		}
		if !sleep.For(ctx, time.Second/2) {
			return nil, context.Cause(ctx)
		}
	}
}

// After returns the writes that the witness knows of, and that data of a cluster lacks. The data ends at a point.
func (w Witness) After(cluster model.ClusterID, end model.LogPoint) Unread {
	gap := Gap{Cluster: cluster, From: end, Why: absent, Elsewhere: w.Elsewhere(end.Time)}
	switch isNewer := w.Now.Revision > end.Revision; {
	case isNewer && cluster != w.Cluster:
		gap.Cluster, gap.From = w.Cluster, model.LogPoint{}
	case isNewer && w.Every == 0:
		gap.To, gap.Elsewhere = w.Now, "to save them, run: quorumd backup now"
	case isNewer:
		gap.To = w.Now
	case w.Now.Revision != 0:
		return nil
	case w.OnDiskCluster == cluster && w.OnDisk > end.Revision:
		gap.To.Revision, gap.Open, gap.Why = w.OnDisk, true, "the node's data directory has them, but the store does not"
	case cluster != w.Cluster || !w.isBehind(end.Time):
		return nil
	}
	return Unread{gap}
}

// Unrestorable returns an [Unread] if the agents upload the log, but the store has no snapshot for the newest part of
// it. [Witness.End] does not notice that, because the uploads continue in an emptied store.
func (w Witness) Unrestorable(ctx context.Context, store *backup.Store, cluster model.ClusterID) error {
	if cluster == 0 || cluster != w.Cluster || w.Every == 0 {
		return nil
	}
	r, err := lastMarked(ctx, store, cluster)
	var base backup.Snapshot
	if r.Name != "" {
		base, err = store.OldestWholeBase(ctx, r)
	}
	if err != nil || base.Name != "" {
		return err
	}
	spans, _, err := Promised(ctx, store, cluster)
	if err != nil {
		return err
	}
	gap := Gap{Cluster: cluster, To: w.Now, Why: "the store has no log of that part that follows a snapshot"}
	if len(spans) > 0 {
		gap.From = spans[len(spans)-1].log.Mark
	}
	gap.Elsewhere = w.Elsewhere(gap.From.Time)
	return Unread{gap}
}

// lastMarked returns the newest range of a cluster's log that has a mark, or zero.
func lastMarked(ctx context.Context, store *backup.Store, cluster model.ClusterID) (backup.LogRange, error) {
	for r, err := range store.LogRanges(ctx, cluster) {
		if err != nil {
			return backup.LogRange{}, fmt.Errorf("find the end of the log: %w", err)
		}
		if r.Mark.Index != 0 {
			return r, nil
		}
	}
	return backup.LogRange{}, nil
}
