package backuprules

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Backup is what the rules know about a stored snapshot.
type Backup struct {
	// Time is when the snapshot began, by the clock of the node that made it.
	Time     time.Time
	Revision int64
	// Users is zero if the state of etcd's users is unknown.
	Users model.Users
	// Index is the raft index of the last entry, or 0 if it is unknown. Term is 0 unless the member was stopped.
	Index, Term uint64
	// Final reports whether the snapshot contains all writes of a cluster that has ended.
	Final bool
	// Marked reports whether the data can be wrong.
	Marked bool
}

// Unchanged reports whether etcd still has the keys and the users of the backup. Unknown users count as changed.
func (b Backup) Unchanged(revision int64, users model.Users) bool {
	return b.Revision == revision && b.Users.Same(users)
}

// Lacks reports whether an entry of the log is later than the backup. Like raft, it takes the higher term
// first, because a stopped member can end with entries that were never committed.
func (b Backup) Lacks(p model.LogPoint) bool {
	if b.Index == 0 || b.Final {
		return false
	}
	return p.Index > b.Index || b.Term != 0 && p.Term > b.Term
}

// Predecessor returns the backup that decides when the next one is due, or zero if that is due at once. good
// is the newest backup without a mark, and marked has the later ones, the newest first. A marked backup is
// replaced at once, unless the next one would also be marked.
func Predecessor[B any](good B, marked []B, nextIsMarked bool) (none B) {
	switch {
	case len(marked) == 0:
		return good
	case nextIsMarked:
		return marked[0]
	}
	return none
}

// refreshAfter is the age at which a new backup is due even if etcd's data has not changed.
// Otherwise a lifecycle rule that deletes old objects from the bucket could delete the last backup.
const refreshAfter = 24 * time.Hour

// IsDue reports whether to make a new backup after a predecessor of this time. If that time is in the future, a
// clock was wrong, so IsDue returns true.
func IsDue(predecessor time.Time, unchanged bool, now time.Time, every time.Duration) bool {
	age := now.Sub(predecessor)
	if age < 0 || age >= refreshAfter {
		return true
	}
	return age >= every && !unchanged
}

// IsDueUnread reports whether to make a new backup although the newest one cannot be read. Otherwise this one
// file would prevent all later backups. last is the time of this agent's last such backup, or nil.
func IsDueUnread(last *time.Time, now time.Time, every time.Duration) bool {
	return last == nil || now.Sub(*last) >= every
}

// Known returns what an agent reports about the backup that an attempt has made or found. Its times are relative
// to the end of the attempt, so that a later step of the wall clock does not change its age.
func Known(cluster model.ClusterID, backup time.Time, unchanged bool, began, end time.Time) model.KnownBackup {
	taken := end.Add(-max(0, end.Sub(backup)))
	if unchanged {
		return model.KnownBackup{Cluster: cluster, Taken: taken, Current: began}
	}
	return model.KnownBackup{Cluster: cluster, Taken: taken, Current: taken}
}

// Purpose is why the agent uploads a snapshot.
type Purpose int

const (
	// Regular means that a backup is due, or that a range needs a base.
	Regular Purpose = iota
	// LastData means that the instance ends soon, and possibly no other node has the data. The upload runs at
	// full speed, and the backup never expires.
	LastData
	// InsteadOfLog means that the snapshot makes room on etcd's disk.
	InsteadOfLog
	// Manual means that an operator has asked, so the retention keeps the snapshot longer.
	Manual
)

// NextPurpose returns the purpose of a snapshot that would usually be regular. One that follows the rescue of a
// terminating node's data is newer, and is the last one instead.
func NextPurpose(rescued, terminating bool) Purpose {
	if rescued && terminating {
		return LastData
	}
	return Regular
}

// Refuses reports whether the state of the member's data prevents the snapshot. The last data is stored with a
// mark instead, because it can be the only copy.
func (p Purpose) Refuses(data model.DataState) bool { return p != LastData && data == model.DataWrong }

// DiskUse returns how much of etcd's disk the snapshot may take.
func (p Purpose) DiskUse() model.DiskUse {
	if p == Regular || p == Manual {
		return model.ExtraFile
	}
	return model.EssentialFile
}

// LastBackup is the newest backup of the cluster.
type LastBackup struct {
	Cluster model.ClusterID
	Name    string
	At      time.Time
	Bytes   int64
	// Unchanged reports whether etcd still had the keys and users of an earlier backup, so none was uploaded.
	Unchanged bool
	// MarkedAt is the time of a later backup with a mark or a flaw, or zero. It decides only when the next one is due. If all
	// backups are marked, the fields above are zero, except for Cluster.
	MarkedAt time.Time
	// Unrecorded is why the cluster could not be recorded in the store, or nil. Backups work without
	// the record, but the agent retries and warns as after a failed backup.
	Unrecorded error
}

// Known returns the backup that an attempt has made or found.
func (b LastBackup) Known(began, end time.Time) model.KnownBackup {
	if b.At.IsZero() {
		return model.KnownBackup{}
	}
	return Known(b.Cluster, b.At, b.Unchanged, began, end)
}

// Named returns the backup as the agent reports it to other agents.
func (b LastBackup) Named() model.NamedBackup {
	return model.NamedBackup{Cluster: b.Cluster, Name: b.Name, Time: b.At.UTC()}
}
