package restart

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// Blocker returns why this node's etcd must not stop for a restart, a reboot or an operator: its next start
// cannot work. It returns false if nothing is known against that start.
func Blocker(p *know.Pass, maxAge time.Duration) (model.Verdict, bool) {
	f := p.View.Change
	if !f.Ever() && f.Err == "" { // a worker has no etcd
		return model.Verdict{}, false
	}
	// The agent reads the unit rarely, so only the last check before a step needs a new observation.
	isLastCheck := maxAge <= p.Config.FreshWithin
	if !f.Known() || isLastCheck && !know.IsFresh(p, model.SourceChange, f, maxAge) {
		return readingUnit(p), true
	}
	ver, blocked := Obstacle(p)
	// The unit can have been changed or corrected just before.
	if isLastCheck && f.At.Before(p.View.StopWanted()) || blocked && f.At.Before(p.View.LockRequested()) {
		p.ReadAgain(model.SourceChange)
		return readingUnit(p), true
	}
	return ver, blocked
}

// KeptOut returns why this node must not restart etcd or reboot: a certificate would keep its member out. It is no part of
// [Blocker] and [Obstacle], because an operator takes the lock to renew it, and a correction is for a member that is out.
func KeptOut(p *know.Pass) (model.Verdict, bool) {
	if why := p.KeptOutBy(); why != "" {
		return unsafe("the member would not return, because %s: replace it", why)
	}
	return model.Verdict{}, false
}

// restartKeptOut is like KeptOut, but wrong certificates never block the way back to plain text.
func restartKeptOut(p *know.Pass) (model.Verdict, bool) {
	if t := p.View.Change.Value.TLS; t.Goal != 0 && t.Goal < max(t.Runs, t.Next) {
		return model.Verdict{}, false
	}
	return KeptOut(p)
}

func readingUnit(p *know.Pass) model.Verdict {
	return model.Verdict{Reason: model.HealthUnknown, Detail: strings.TrimSuffix("reading etcd's unit again: "+p.View.Change.Err, ": "), Tasks: []model.Task{model.PollFast{}}}
}

// Obstacle returns what the last observations show against the next start of etcd.
func Obstacle(p *know.Pass) (model.Verdict, bool) {
	c := p.View.Change.Value
	if c.Unusable != "" {
		return unsafe("%s", c.Unusable)
	}
	if c.TLS.RefusesStart() {
		return unsafe("%s", model.PlainStartText(c.TLS.PlainStart))
	}
	if ver, blocked := CheckUnitForTLS(p); blocked {
		return ver, true
	}
	if own := p.View.Health[p.Own].Value; c.LacksRoom(own) {
		return unsafe("the next start would have a quota of %s, which leaves no room for the database of %s, so etcd would refuse all writes: raise etcd.quota, or first compact and defragment etcd",
			model.Megabytes(c.Quota), model.Megabytes(own.DBSize))
	}
	runs, changes := changesMinorVersion(p)
	if !changes {
		return model.Verdict{}, false
	}
	cluster, known := p.ClusterVersion()
	if !known {
		return model.Verdict{Reason: model.HealthUnknown, Detail: "reading the cluster's version"}, true
	}
	switch model.CheckVersion(c.Version, cluster) {
	case model.EtcdTooNew:
		return unsafe("the next start would run etcd %s, but the cluster runs %s: first upgrade all members to %d.%d", c.Version, cluster.Line(), cluster.Major, cluster.Minor+1)
	case model.EtcdTooOld:
		return unsafe("the next start would run etcd %s, which cannot read the data of a cluster that runs %s: install %s again", c.Version, cluster.Line(), runs)
	}
	if line, first := runs.UpgradeStart(c.Version); line != "" && runs.Before(c.Version) {
		return unsafe("the next start would run etcd %s, but an upgrade from %s is not safe: first update to %s or a later patch version", c.Version, runs, first)
	}
	if c.OldEntries {
		return oldEntries(p), true
	}
	return model.Verdict{}, false
}

func unsafe(format string, args ...any) (model.Verdict, bool) {
	return model.Verdict{Reason: model.ChangeUnsafe, Detail: fmt.Sprintf(format, args...)}, true
}

// changesMinorVersion returns the version that this node's member has last reported, and whether the next
// start has another minor version.
func changesMinorVersion(p *know.Pass) (runs model.Version, changes bool) {
	next := p.View.Change.Value.Version
	if next == (model.Version{}) {
		return runs, false
	}
	runs, known := model.ParseVersion(p.View.Health[p.Own].Value.Version)
	return runs, known && !runs.SameLine(next)
}

// oldEntries returns the verdict while the log has entries that the next version cannot read.
func oldEntries(p *know.Pass) model.Verdict {
	what := fmt.Sprintf("etcd %s cannot read the entries of 3.5 in this member's log", p.View.Change.Value.Version)
	if r := p.View.Outcomes[model.OutgrowLog{}.Key()]; r.Failures > 0 {
		ver, _ := unsafe("%s, and %s: install etcd 3.6 again with ETCD_SNAPSHOT_COUNT=10000, apply that, and repeat the upgrade", what, r.LastErr)
		return ver
	}
	return model.Verdict{Reason: model.OldLogEntries, Detail: what + ", so the agent adds entries until etcd writes a snapshot"}
}

// Tasks returns the tasks that prepare a change of the minor version. They need no request, so that an
// unplanned reboot also finds a log that the new version can read.
func Tasks(p *know.Pass) []model.Task {
	_, changes := changesMinorVersion(p)
	if corrects := !p.State.Change.OutdatedSince.IsZero() && triesOtherVersion(p); !changes && !corrects {
		return nil
	}
	tasks := []model.Task{model.WatchVersions{}}
	serves := !p.State.Change.HealthySince.IsZero() && !p.NoSpace() && !p.CorruptAlarm()
	if ver, _ := Obstacle(p); ver.Reason == model.OldLogEntries && serves {
		tasks = append(tasks, model.OutgrowLog{}, model.PollFast{})
	}
	return tasks
}
