package model

import (
	"fmt"
	"time"
)

// UploadLog uploads the new entries of the raft log of this node's member, at the interval
// Config.LogEvery.
type UploadLog struct{}

func (UploadLog) task() {}

// LogKey is the key in View.Outcomes for [UploadLog].
const LogKey = "log"

// LogReport is an agent's part in the uploads of the log. It is zero for an agent without backup.log.
type LogReport struct {
	// Role is never BackupsOff.
	Role BackupRole
	// Uploaded tells how long ago this agent last knew that the store had all writes.
	Uploaded BackupAge
	// Err is why the agent's last attempt has failed, if Role is BackupsStalled.
	Err string
	// Lost is from the agent's [LogCheck].
	Lost LostAge
}

// LogCheck is what an agent has learned from its checks of the stored log.
type LogCheck struct {
	// Lost is the last finding, or zero.
	Lost LostFiles
}

// Then returns the state after a later check, which has ended at a time. A finding stays until the next one.
func (c LogCheck) Then(next LogCheck, at time.Time) LogCheck {
	if next.Lost.At = at; next.Lost.Cluster == 0 {
		next.Lost = c.Lost
	}
	return next
}

// LostFiles says that the store lacks something that the agents have uploaded.
type LostFiles struct {
	Cluster ClusterID
	// At is when the agent has last missed it, by this node's clock.
	At   time.Time
	What string
	// Newest reports whether the store could not restore the newest writes then.
	Newest bool
}

// LostAge is a [LostFiles] with an age instead of its time, because agents never compare their clocks.
type LostAge struct {
	Cluster ClusterID
	Age     time.Duration
	What    string
	Newest  bool
}

// AgeAt returns the finding with its age at a time. It returns zero for zero.
func (l LostFiles) AgeAt(now time.Time) LostAge {
	if l.Cluster == 0 {
		return LostAge{}
	}
	return LostAge{l.Cluster, max(0, now.Sub(l.At)), l.What, l.Newest}
}

// ReadAt returns the finding whose age was read at a time.
func (l LostAge) ReadAt(read time.Time) LostFiles {
	return LostFiles{l.Cluster, read.Add(-l.Age), l.What, l.Newest}
}

// LogPoint is an entry of the log in the backup store.
type LogPoint struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// Revision is etcd's revision after the entry.
	Revision int64 `json:"revision"`
	// Time is when an agent has read the entry.
	Time time.Time `json:"time"`
}

// String returns the revision and the time.
func (p LogPoint) String() string {
	return fmt.Sprintf("revision %d of %s", p.Revision, p.Time.UTC().Format(time.RFC3339))
}

// LogReportOf returns what an agent with this role reports to the others.
func LogReportOf(v *View, role BackupRole, now time.Time) LogReport {
	r := LogReport{Role: role, Uploaded: v.Log.AgeAt(now), Lost: v.LogCheck.Lost.AgeAt(now)}
	if role == BackupsStalled {
		r.Err = v.Outcomes[LogKey].LastErr
	}
	return r
}

// ShortLog is the error and the [Result] of a [BuildSuccessor] whose replay has ended before the mark
// Snapshot.Log, and would end there again. The action has changed nothing.
type ShortLog struct {
	// Confirmed is the last mark that can be restored. It is zero if the log adds nothing to the snapshot.
	Confirmed LogPoint
	Why       string
	// Lossless reports whether the snapshot itself has all writes of the log.
	Lossless bool
}

func (s ShortLog) Error() string { return "not all of the stored log can be used: " + s.Why }

// Text implements [Result].
func (s ShortLog) Text() string { return s.Why }
