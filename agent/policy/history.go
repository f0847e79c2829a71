package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// History is what the backup store knows about clusters. Each recovery and each restore gives a
// cluster a new id, and records the new cluster as the successor of the old one. The successors
// form a chain, and the newest data is at its end.
type History map[ClusterID]StoredCluster

// StoredCluster is what the backup store knows about one cluster.
type StoredCluster struct {
	// Name is the cluster's name, and Group the ARN of its group. Both are empty if only agents of an
	// earlier release have run the cluster.
	Name, Group string
	// Started is when the cluster was recorded. It has possibly served clients since then. The time is
	// zero if there is no such record.
	Started time.Time
	// Announced reports whether an agent has announced the cluster before a restore. That agent
	// records the cluster before etcd starts, so without the record, the cluster has never served.
	Announced bool
	// LastBackup is when the last backup was made, or zero if there is none. Backup is the usable
	// backup with the most writes, or zero if there is none.
	LastBackup time.Time
	Backup     StoredSnapshot
	// Successor is the cluster that continues with the data, or zero if there is none.
	Successor Successor
	// Damaged describes a file about this cluster that cannot be read, or is empty.
	Damaged string
}

// lastSeen returns the last time at which the cluster is known to have run, or zero.
func (c StoredCluster) lastSeen() time.Time { return lastOf(c.Started, c.LastBackup) }

// served reports whether the cluster has started, or was about to.
func (c StoredCluster) served() bool { return !c.lastSeen().IsZero() }

// neverServed reports whether it is proven that the cluster has not started so far.
func (c StoredCluster) neverServed() bool { return c.Announced && !c.served() }

// Cluster returns the cluster of a snapshot, which is part of its name. It returns 0 for an invalid
// name.
func (s StoredSnapshot) Cluster() ClusterID {
	_, rest, _ := strings.Cut(s.Name, "/")
	word, _, _ := strings.Cut(rest, "/")
	id, _ := ParseID[ClusterID](word)
	return id
}

// ids returns all clusters, sorted.
func (h History) ids() []ClusterID { return slices.Sorted(maps.Keys(h)) }

// chain returns a cluster and all its successors, in their order. If the end of the chain is
// unknown, broken says why.
func (h History) chain(first ClusterID) (ids []ClusterID, broken string) {
	for id := first; id != 0; id = h[id].Successor.Cluster {
		if len(ids) > len(h) {
			return []ClusterID{first}, fmt.Sprintf("the files in successors/ form a circle after cluster %s", first)
		}
		ids = append(ids, id)
		if broken == "" {
			broken = h[id].Damaged
		}
	}
	return ids, broken
}

// newest returns the last cluster in the chain from first that has started, or first itself.
func (h History) newest(first ClusterID) ClusterID {
	ids, _ := h.chain(first)
	for _, id := range slices.Backward(ids) {
		if h[id].served() {
			return id
		}
	}
	return first
}

// follows reports whether the cluster later is a direct or indirect successor of the cluster
// earlier.
func (h History) follows(later, earlier ClusterID) bool {
	ids, _ := h.chain(earlier)
	return later != earlier && slices.Contains(ids, later)
}

// ends returns the clusters that have started, and that no started cluster follows. The one that
// ran last comes first.
func (h History) ends() []ClusterID {
	ids := slices.DeleteFunc(h.ids(), func(id ClusterID) bool {
		next := h[id].Successor.Cluster
		_, broken := h.chain(id)
		return broken == "" && (!h[id].served() || next != 0 && h.newest(id) != id)
	})
	slices.SortStableFunc(ids, func(a, b ClusterID) int { return h[b].lastSeen().Compare(h[a].lastSeen()) })
	return ids
}

// predecessor returns the cluster that id directly follows, or 0. If there are several, it returns
// the one that ran last.
func (h History) predecessor(id ClusterID) (found ClusterID) {
	for _, other := range h.ids() {
		if h[other].Successor.Cluster == id && (found == 0 || h[other].lastSeen().After(h[found].lastSeen())) {
			found = other
		}
	}
	return found
}

// backupFor returns the backup with the newest data of the cluster last, which must be the newest
// of its chain. If that cluster has no backup, the result is the backup of an earlier one. It counts
// as final only if no later cluster can have accepted a write.
func (h History) backupFor(last ClusterID) StoredSnapshot {
	id := last
	for range len(h) { // the limit ends a circle
		if id == 0 || !h[id].LastBackup.IsZero() {
			break
		}
		id = h.predecessor(id)
	}
	s := h[id].Backup
	ids, broken := h.chain(id)
	s.Final = s.Final && broken == "" && !slices.ContainsFunc(ids[1:], func(later ClusterID) bool { return !h[later].neverServed() })
	return s
}

// WatchStore regularly reads the backup store into View.Store. The field Every is the time between
// two reads.
type WatchStore struct{ Every time.Duration }

func (WatchStore) task() {}

// storeFresh is the maximum age of View.Store. To read a store with the backups of many years can
// take two minutes.
const storeFresh = 5 * time.Minute

// history returns the content of the backup store, which is empty if backups are off. The result is
// false until the agent has read the store at the given time or later.
func (p *pass) history(since time.Time) (History, bool) {
	if p.cfg.BackupEvery == 0 {
		return nil, true
	}
	return watched(p, SourceStore, p.v.Store, since, storeFresh, time.Minute)
}

// watched returns the value of a source that the agent reads only while a decision needs it. The
// result is false unless the value is at most maxAge old, and was read at the time since or later.
// Until then, the agent reads the source every 5 seconds, and after that at the interval idle.
func watched[T any](p *pass, s Source, f Fact[T], since time.Time, maxAge, idle time.Duration) (T, bool) {
	old := f.At.Before(since)
	p.tooOld[s] = p.tooOld[s] || old
	ok := !old && isFresh(p, s, f, maxAge)
	every := idle
	if !ok {
		every = 5 * time.Second
	}
	if p.watch[s] == 0 || every < p.watch[s] {
		p.watch[s] = every
	}
	return f.Value, ok
}

// watchTasks returns the tasks that read the sources for which a decision has called watched.
func (p *pass) watchTasks() (tasks []Task) {
	if every := p.watch[SourceStore]; every != 0 {
		tasks = append(tasks, WatchStore{every})
	}
	if every := p.watch[SourceRegion]; every != 0 {
		tasks = append(tasks, WatchRegion{every})
	}
	return tasks
}
