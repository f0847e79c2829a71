package model

import "time"

// Write is something that the agents keep up to date outside of etcd. Only one node writes it, and
// etcd keeps working if that fails. So each agent publishes its attempts, and all agents warn.
type Write int

// The writes. Each instance has its own MemberTagWrite, and the cluster has one of each other.
const (
	NameWrite Write = iota
	GroupTagWrite
	MemberTagWrite
	ImageWrite
	BackupWrite // also the record of the cluster in the backup store
	PruneWrite  // the deletion of old backups
	NumWrites
)

// WriteDescriptions has the texts and the actions of each kind of write.
var WriteDescriptions = [NumWrites]struct {
	name    string // in the status, so it must not change
	Warning string
	Text    string
	// Kinds are the beginnings of the keys in View.Outcomes, up to the first slash.
	Kinds []string
}{
	NameWrite:      {"dns-record", WarnNameFailing, "write the DNS record for clients", []string{WriteName{}.Kind()}},
	GroupTagWrite:  {"group-tag", WarnGroupTagFailing, "change the group's tag quorumd:cluster-id", []string{WriteTag{}.Kind(), ReplaceTag{}.Kind(), DeleteTag{}.Kind()}},
	MemberTagWrite: {"member-tag", WarnNoMemberTag, "write its instance's tag quorumd:member", []string{TagInstance{}.Kind()}},
	ImageWrite:     {"image", WarnImageFailing, "write the image parameter", []string{WriteImage{}.Kind()}},
	BackupWrite:    {"backup", WarnBackupFailing, "write to the backup store", []string{BackupKey(false), RecordCluster{}.Kind()}},
	PruneWrite:     {"prune", WarnPruneFailing, "delete old backups", []string{PruneKey}},
}

// String returns the name of the write in an agent's status.
func (w Write) String() string { return WriteDescriptions[w].name }

// ParseWrite returns the write with a name. It returns false for the writes of later releases.
func ParseWrite(name string) (Write, bool) {
	for w := range NumWrites {
		if w.String() == name {
			return w, true
		}
	}
	return 0, false
}

// AboutWrite reports whether the warning is about a [Write] that keeps failing.
func (w Warning) AboutWrite() bool {
	for _, one := range WriteDescriptions {
		if one.Warning == w.Name {
			return true
		}
	}
	return false
}

// WriteKeptFor is how long a failure counts after the last sign that a node retries. It is longer
// than the pause between two attempts (30 s) together with the time until another agent becomes
// the coordinator (a minute). So the warning does not end in between.
const WriteKeptFor = 2 * time.Minute

// WriteReport describes an agent's last attempt of a write. Its times are ages, because agents
// never compare their clocks.
type WriteReport struct {
	Write Write
	// Age is the time since the attempt ended.
	Age time.Duration
	// Err is empty after a success. The following fields are then zero.
	Err string
	// FailingFor is the time from the first failure in a row, on any node, to the attempt.
	FailingFor time.Duration
	// WaitedFor is the time from the attempt to the last moment at which the agent waited to retry.
	WaitedFor time.Duration
}

// WriteAttempt is the newest attempt of a write that this agent knows of, by this node's clock.
type WriteAttempt struct {
	By    InstanceID
	Ended time.Time
	Err   string
	// Since is when the first failure in a row ended. Needed is the last time at which the write was
	// known to be necessary.
	Since, Needed time.Time
}

func (r WriteReport) Attempt(by InstanceID, read time.Time) WriteAttempt {
	ended := read.Add(-r.Age)
	return WriteAttempt{By: by, Ended: ended, Err: r.Err, Since: ended.Add(-r.FailingFor), Needed: ended.Add(r.WaitedFor)}
}

func (a WriteAttempt) Report(w Write, now time.Time) WriteReport {
	r := WriteReport{Write: w, Age: now.Sub(a.Ended), Err: a.Err}
	if a.Err != "" {
		r.FailingFor, r.WaitedFor = a.Ended.Sub(a.Since), a.Needed.Sub(a.Ended)
	}
	return r
}

func (a WriteAttempt) CountsAt(t time.Time) bool { return t.Before(a.Needed.Add(WriteKeptFor)) }

// Newer returns the newer of two attempts. If both have failed, the result continues the failures of
// the older one, so that a new coordinator does not begin to count again. A later report of the same
// node always counts as newer, because the time of one attempt differs a little between two reports.
func (a WriteAttempt) Newer(b WriteAttempt) WriteAttempt {
	if b.Ended.IsZero() || b.By != a.By && !b.Ended.After(a.Ended) {
		return a
	}
	if a.Err != "" && b.Err != "" && a.CountsAt(b.Since) {
		b.Since, b.Needed = FirstOf(a.Since, b.Since), LastOf(a.Needed, b.Needed)
	}
	return b
}
