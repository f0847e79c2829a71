package upload

import (
	"context"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
)

// originLasts is much longer than an agent needs to begin the log of a healthy member.
const originLasts = 5 * time.Minute

// logOrigin is where the member's log was before this agent's first snapshot of a cluster. The log waits for a healthy
// member, but an operator's snapshot does not. So the first range begins here, and has all writes after that snapshot.
type logOrigin struct {
	mu      sync.Mutex
	cluster model.ClusterID
	// entry shows whether the member still has the same history. Its Sum is empty if the origin is of no use.
	entry backup.EntryID
	at    time.Time
}

// noteOrigin must be called before a snapshot begins. After an error, the log only gets a snapshot of its own.
func (b *Backups) noteOrigin(ctx context.Context) {
	if !b.HasLog {
		return
	}
	o, v := &b.origin, b.Agent.View()
	o.mu.Lock()
	defer o.mu.Unlock()
	if db, err := b.Client.Database(ctx, v.MemberURL()); err == nil && db.Cluster != o.cluster {
		o.cluster, o.entry, o.at = db.Cluster, b.appliedEntry(ctx, db.Applied), time.Now()
	}
}

// firstRange returns the range with which the log of a cluster begins.
func (b *Backups) firstRange(ctx context.Context, db etcd.Database) backup.LogRange {
	o := &b.origin
	o.mu.Lock()
	defer o.mu.Unlock()
	isRecent := o.cluster == db.Cluster && o.entry.Sum != "" && time.Since(o.at) < originLasts
	if !isRecent || b.appliedEntry(ctx, o.entry.Index) != o.entry {
		return backup.LogRange{}.Next(db.Cluster, time.Now())
	}
	r := backup.LogRange{}.Next(db.Cluster, o.at)
	r.Start.First = min(o.entry.Index, db.Applied)
	return r
}

// forget ends the use of the origin, because the log has begun, or cannot begin there.
func (o *logOrigin) forget(cluster model.ClusterID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cluster, o.entry = cluster, backup.EntryID{}
}

// appliedEntry returns zero if the member's files do not show the entry.
func (b *Backups) appliedEntry(ctx context.Context, index uint64) backup.EntryID {
	dirs, err := b.Dirs.Find(ctx)
	if err != nil {
		return backup.EntryID{}
	}
	e, found := rebuild.EntryAt(dirs, index)
	if !found {
		return backup.EntryID{}
	}
	return backup.EntryID{Index: index, Sum: e.Sum()}
}
