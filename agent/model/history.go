package model

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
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
	// Revision is the highest revision in the cluster's record and in the names of its backups and of the
	// log after them, or 0.
	Revision int64
	// Successor is the cluster that continues with the data, or zero if there is none.
	Successor Successor
	// Break is the oldest break about which no operator has decided, or zero.
	Break Break
	// Disputed reports whether the store has the copies of a dispute, but does not show its end.
	Disputed bool
	// Damaged describes a file about this cluster that cannot be read, or is empty.
	Damaged string
}

// LastSeen returns the last time at which the cluster is known to have run, or zero.
func (c StoredCluster) LastSeen() time.Time { return LastOf(c.Started, c.LastBackup) }

// Served reports whether the cluster has started, or was about to.
func (c StoredCluster) Served() bool { return !c.LastSeen().IsZero() }

// neverServed reports whether it is proven that the cluster has not started so far.
func (c StoredCluster) neverServed() bool { return c.Announced && !c.Served() }

// Cluster returns the cluster of a snapshot, which is part of its name. It returns 0 for an invalid
// name.
func (s StoredSnapshot) Cluster() ClusterID {
	_, rest, _ := strings.Cut(s.Name, "/")
	word, _, _ := strings.Cut(rest, "/")
	id, _ := ParseID[ClusterID](word)
	return id
}

// IDs returns all clusters, sorted.
func (h History) IDs() []ClusterID { return slices.Sorted(maps.Keys(h)) }

// Chain returns a cluster and all its successors, in their order. If the end of the chain is
// unknown, broken says why.
func (h History) Chain(first ClusterID) (ids []ClusterID, broken string) {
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

// Newest returns the last cluster in the chain from first that has started, or first itself.
func (h History) Newest(first ClusterID) ClusterID {
	ids, _ := h.Chain(first)
	for _, id := range slices.Backward(ids) {
		if h[id].Served() {
			return id
		}
	}
	return first
}

// Follows reports whether the cluster later is a direct or indirect successor of the cluster
// earlier.
func (h History) Follows(later, earlier ClusterID) bool {
	ids, _ := h.Chain(earlier)
	return later != earlier && slices.Contains(ids, later)
}

// Ends returns the clusters that have started, and that no started cluster follows. The one that
// ran last comes first.
func (h History) Ends() []ClusterID {
	ids := slices.DeleteFunc(h.IDs(), func(id ClusterID) bool {
		next := h[id].Successor.Cluster
		_, broken := h.Chain(id)
		return broken == "" && (!h[id].Served() || next != 0 && h.Newest(id) != id)
	})
	slices.SortStableFunc(ids, func(a, b ClusterID) int { return h[b].LastSeen().Compare(h[a].LastSeen()) })
	return ids
}

// predecessor returns the cluster that id directly follows, or 0. If there are several, it returns
// the one that ran last.
func (h History) predecessor(id ClusterID) (found ClusterID) {
	for _, other := range h.IDs() {
		if h[other].Successor.Cluster == id && (found == 0 || h[other].LastSeen().After(h[found].LastSeen())) {
			found = other
		}
	}
	return found
}

// BackupFor returns the backup with the newest data of the cluster last, which must be the newest
// of its chain. If that cluster has no backup, the result is the backup of an earlier one. It counts
// as final only if no later cluster can have accepted a write.
func (h History) BackupFor(last ClusterID) StoredSnapshot {
	id := last
	for range len(h) { // the limit ends a circle
		if id == 0 || !h[id].LastBackup.IsZero() {
			break
		}
		id = h.predecessor(id)
	}
	s := h[id].Backup
	ids, broken := h.Chain(id)
	s.Final = s.Final && broken == "" && !slices.ContainsFunc(ids[1:], func(later ClusterID) bool { return !h[later].neverServed() })
	return s
}

// Permit is an operator's permission to start a new, empty cluster. The command quorumd bootstrap
// --fresh writes it to the tag quorumd:cluster-id, after the word [NewClusterTag]. Another tool can
// copy the tag, or write it again later. So the permit names the instance on which the command ran,
// and the time.
type Permit struct {
	Instance InstanceID
	Unix     int64
}

// String returns the permit as the tag contains it.
func (p Permit) String() string { return fmt.Sprintf("%s %d", p.Instance, p.Unix) }

// ParsePermit reads what [Permit.String] has written. It returns the zero Permit for any other text.
func ParsePermit(text string) Permit {
	id, seconds, _ := strings.Cut(text, " ")
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return Permit{}
	}
	return Permit{InstanceID(id), unix}
}

// MayHaveBackups reports whether the store has a backup, or a file that cannot be read.
func (h History) MayHaveBackups() bool {
	return slices.ContainsFunc(h.IDs(), func(id ClusterID) bool { return !h[id].LastBackup.IsZero() || h[id].Damaged != "" })
}

// OldestUnsettled returns the first break about which no operator has decided, or zero.
func OldestUnsettled(all []Break) Break {
	if i := slices.IndexFunc(all, func(b Break) bool { return !b.Settled }); i >= 0 {
		return all[i]
	}
	return Break{}
}
