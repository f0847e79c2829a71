package policy

import (
	"slices"
	"strings"
	"time"
)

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
	numWrites
)

var writes = [numWrites]struct {
	name    string // in the status, so it must not change
	warning string
	text    string
	// kinds are the beginnings of the keys in View.Outcomes, up to the first slash.
	kinds []string
}{
	NameWrite:      {"dns-record", WarnNameFailing, "write the DNS record for clients", []string{WriteName{}.Kind()}},
	GroupTagWrite:  {"group-tag", WarnGroupTagFailing, "change the group's tag quorumd:cluster-id", []string{WriteTag{}.Kind(), ReplaceTag{}.Kind(), DeleteTag{}.Kind()}},
	MemberTagWrite: {"member-tag", WarnNoMemberTag, "write its instance's tag quorumd:member", []string{TagInstance{}.Kind()}},
	ImageWrite:     {"image", WarnImageFailing, "write the image parameter", []string{WriteImage{}.Kind()}},
	BackupWrite:    {"backup", WarnBackupFailing, "write to the backup store", []string{BackupKey(false), RecordCluster{}.Kind()}},
}

// String returns the name of the write in an agent's status.
func (w Write) String() string { return writes[w].name }

// ParseWrite returns the write with a name. It returns false for the writes of later releases.
func ParseWrite(name string) (Write, bool) {
	for w := range numWrites {
		if w.String() == name {
			return w, true
		}
	}
	return 0, false
}

// AboutWrite reports whether the warning is about a [Write] that keeps failing.
func (w Warning) AboutWrite() bool {
	for _, one := range writes {
		if one.warning == w.Name {
			return true
		}
	}
	return false
}

const (
	// writeWarnAfter is how far apart two failed attempts must be, without a success between them,
	// before the agents warn. Shorter failures are usual in AWS.
	writeWarnAfter = time.Minute
	// writeKeptFor is how long a failure counts after the last sign that a node retries. It is longer
	// than the pause between two attempts (30 s) together with the time until another agent becomes
	// the coordinator (a minute). So the warning does not end in between.
	writeKeptFor = 2 * time.Minute
)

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

// writeAttempt is the newest attempt of a write that this agent knows of, by this node's clock.
type writeAttempt struct {
	by    InstanceID
	ended time.Time
	err   string
	// since is when the first failure in a row ended. needed is the last time at which the write was
	// known to be necessary.
	since, needed time.Time
}

func (r WriteReport) attempt(by InstanceID, read time.Time) writeAttempt {
	ended := read.Add(-r.Age)
	return writeAttempt{by: by, ended: ended, err: r.Err, since: ended.Add(-r.FailingFor), needed: ended.Add(r.WaitedFor)}
}

func (a writeAttempt) report(w Write, now time.Time) WriteReport {
	r := WriteReport{Write: w, Age: now.Sub(a.ended), Err: a.err}
	if a.err != "" {
		r.FailingFor, r.WaitedFor = a.ended.Sub(a.since), a.needed.Sub(a.ended)
	}
	return r
}

func (a writeAttempt) countsAt(t time.Time) bool { return t.Before(a.needed.Add(writeKeptFor)) }

// newer returns the newer of two attempts. If both have failed, the result continues the failures of
// the older one, so that a new coordinator does not begin to count again. A later report of the same
// node always counts as newer, because the time of one attempt differs a little between two reports.
func (a writeAttempt) newer(b writeAttempt) writeAttempt {
	if b.ended.IsZero() || b.by != a.by && !b.ended.After(a.ended) {
		return a
	}
	if a.err != "" && b.err != "" && a.countsAt(b.since) {
		b.since, b.needed = firstOf(a.since, b.since), lastOf(a.needed, b.needed)
	}
	return b
}

// trackWrites records the newest attempt of each write on any node, and returns those of this node
// for the other agents. Call it after all concerns, with the tasks of the decision.
func (p *pass) trackWrites(tasks []Task) (own []WriteReport) {
	last := &p.next.writes
	for _, other := range p.otherAttempts() {
		if other.write != MemberTagWrite {
			last[other.write] = last[other.write].newer(other.writeAttempt)
		}
	}
	for w, a := range p.ownAttempts(tasks) {
		last[w] = last[w].newer(a)
		if last[w].by == p.v.Self.Instance && last[w].countsAt(p.now) {
			own = append(own, last[w].report(Write(w), p.now))
		}
	}
	return own
}

// ownAttempts returns this agent's last attempt of each write.
func (p *pass) ownAttempts(tasks []Task) (all [numWrites]writeAttempt) {
	for key, r := range p.v.Outcomes {
		kind, _, _ := strings.Cut(key, "/")
		for w, a := range all {
			// Comparing the errors makes the result independent of the map's order.
			if slices.Contains(writes[w].kinds, kind) && (r.Ended.After(a.ended) || r.Ended.Equal(a.ended) && r.LastErr > a.err) {
				all[w] = writeAttempt{by: p.v.Self.Instance, ended: r.Ended, err: r.LastErr, since: r.Ended, needed: r.Ended}
			}
		}
	}
	if err := p.v.Tagged.Err; p.isUntagged && err != "" { // the agent writes the tag only after it has read the tags
		all[MemberTagWrite] = writeAttempt{by: p.v.Self.Instance, ended: p.now, err: err, since: p.now, needed: p.now}
	}
	for w, a := range all {
		if a.err != "" && p.waitsToRetry(Write(w), a, tasks) {
			all[w].needed = p.now
		}
	}
	return all
}

// waitsToRetry reports whether this agent will repeat a failed write, although the pause can be
// longer than writeKeptFor.
func (p *pass) waitsToRetry(w Write, a writeAttempt, tasks []Task) bool {
	switch w {
	case BackupWrite:
		return slices.ContainsFunc(tasks, func(t Task) bool { _, ok := t.(Backup); return ok })
	case MemberTagWrite:
		return p.isUntagged
	}
	// Only one action runs at a time, and a defragmentation can take minutes.
	return p.v.InFlight != nil && p.v.InFlight.Started.Before(a.ended.Add(writeKeptFor))
}

type otherAttempt struct {
	write Write
	writeAttempt
}

// otherAttempts returns the attempts that the other agents of this cluster have reported, sorted by
// instance.
func (p *pass) otherAttempts() (all []otherAttempt) {
	for id, f := range p.v.Peers {
		if f.Value.ClusterName != p.v.Self.ClusterName {
			continue
		}
		for _, r := range f.Value.Writes {
			all = append(all, otherAttempt{r.Write, r.attempt(id, f.At)})
		}
	}
	slices.SortStableFunc(all, func(a, b otherAttempt) int { return strings.Compare(string(a.by), string(b.by)) })
	return all
}

// writeWarnings warns about the writes that keep failing, on this node or on another one.
func (p *pass) writeWarnings(warn func(name, format string, args ...any)) {
	check := func(w Write, a writeAttempt) {
		if a.err != "" && a.countsAt(p.now) && a.ended.Sub(a.since) >= writeWarnAfter {
			warn(writes[w].warning, "the agent of %s cannot %s; the attempts have failed for %d min; last error: %s",
				a.by, writes[w].text, int(p.now.Sub(a.since).Minutes()), a.err)
		}
	}
	for w, a := range p.next.writes {
		check(Write(w), a)
	}
	for _, other := range p.otherAttempts() {
		if other.write == MemberTagWrite {
			check(other.write, other.writeAttempt)
		}
	}
}
