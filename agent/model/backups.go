package model

import "time"

// BackupRole is an agent's part in the regular backups. It is empty for an agent of an earlier
// release, which does not report it.
type BackupRole string

// The roles. They are in the status, so they must not change.
const (
	BackupsOff     BackupRole = "off"     // the node has no backup.url, or is a worker
	BackupsStandby BackupRole = "standby" // the agent leaves the backups to another one
	BackupsWorking BackupRole = "working" // the agent makes the backups
	BackupsStalled BackupRole = "stalled" // the agent tries to, but its attempts fail or hang
)

// Makes reports whether the agent runs the task [Backup].
func (r BackupRole) Makes() bool { return r == BackupsWorking || r == BackupsStalled }

// PruneKey is the key in View.Outcomes for the deletion of old backups.
const PruneKey = "prune"

// KnownBackup is the newest backup of a cluster. Its times are by this node's clock, and zero if no
// backup is known.
type KnownBackup struct {
	Cluster ClusterID
	// Taken is when the backup began. Current is the last time at which it was known to have all data.
	// That is later than Taken while the data does not change.
	Taken, Current time.Time
}

// NamedBackup identifies a backup, so that another node can look for it in its own store. It is zero if
// no backup is known.
type NamedBackup struct {
	Cluster ClusterID
	Name    string
	// Time is the time in the backup's description, by the clock of the node that made it.
	Time time.Time
}

// BackupAge is a [KnownBackup] with ages instead of times, because agents never compare their clocks.
// It is zero if no backup is known.
type BackupAge struct {
	Cluster        ClusterID
	Taken, Current time.Duration
}

// AgeAt returns the ages of the backup at a time.
func (b KnownBackup) AgeAt(now time.Time) BackupAge {
	if b.Taken.IsZero() {
		return BackupAge{}
	}
	return BackupAge{b.Cluster, max(0, now.Sub(b.Taken)), max(0, now.Sub(b.Current))}
}

// ReadAt returns the times of a backup whose ages were read at a time.
func (a BackupAge) ReadAt(read time.Time) KnownBackup {
	return KnownBackup{a.Cluster, read.Add(-a.Taken), read.Add(-a.Current)}
}

// BackupTracking is what an agent remembers about the backups of the cluster that it has seen last.
type BackupTracking struct {
	// Newest is the newest backup that any agent has found in the store.
	Newest KnownBackup
	// SeenSince is when this agent first saw the cluster.
	SeenSince time.Time
	// MakingSince is when this agent began to make the backups, or zero if it does not.
	MakingSince time.Time
}

// Unconfirmed returns since when the newest backup possibly lacks data. If no backup is known, the time
// counts from when the agent first saw the cluster.
func (t BackupTracking) Unconfirmed() time.Time {
	if t.Newest.Current.IsZero() {
		return t.SeenSince
	}
	return t.Newest.Current
}
