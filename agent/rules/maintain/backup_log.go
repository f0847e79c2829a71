package maintain

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// LogRole returns this agent's part in the uploads of the log. It is empty without backup.log.
func LogRole(p *know.Pass) model.BackupRole {
	if p.Config.LogEvery == 0 || p.Config.Role == model.RoleWorker {
		return ""
	}
	t := &p.State.Log
	if t.MakingSince = know.TrackSince(t.MakingSince, p.Now, uploadsLog(p)); t.MakingSince.IsZero() {
		return model.BackupsStandby
	}
	// One failure is enough, because the next node possibly has an entry that this one lacks.
	if last := p.View.Outcomes[model.LogKey]; last.Failures > 0 && !last.Ended.Before(t.MakingSince) {
		return model.BackupsStalled
	}
	return model.BackupsWorking
}

// logGrace is the time that the report about an upload can need to reach the other agents.
const logGrace = 10 * time.Second

// uploadsLog reports whether this node uploads the log. The order of the nodes is that of the snapshots.
// Two uploads at once do no harm, so a node also begins as soon as the log is late. It continues until the next
// uploader has succeeded, because that one can lack an entry.
func uploadsLog(p *know.Pass) bool {
	before, isCandidate := candidatesBefore(p)
	if !isCandidate {
		return false
	}
	able := func(m model.Member) bool {
		id := p.List.Instance(m)
		role := p.View.Peers[id].Value.Log.Role
		canUpload := role != "" && role != model.BackupsStalled
		return canUpload && !p.AgentUnresponsive(id)
	}
	if !slices.ContainsFunc(before, able) {
		return true
	}
	wait := 2*p.Config.LogEvery + logGrace
	hasTakenOver := func(m model.Member) bool {
		report := p.View.Peers[p.List.Instance(m)].Value.Log
		isCurrent := report.Uploaded.Cluster == p.List.Cluster && report.Uploaded.Current < wait
		return able(m) && report.Role == model.BackupsWorking && isCurrent
	}
	if uploads := !p.State.Log.MakingSince.IsZero(); uploads && p.View.Log.Cluster == p.List.Cluster && !slices.ContainsFunc(before, hasTakenOver) {
		return true
	}
	if p.State.Log.Newest.Current.IsZero() { // the log possibly waits for its first snapshot
		wait += uploadTime(p)
	}
	return p.Reached(p.State.Log.Unconfirmed().Add(wait))
}

// SavedUntil returns the time up to which the store is known to have all writes, or zero. If an agent has found that
// the store cannot restore the newest writes, all that was confirmed before that no longer counts.
func SavedUntil(p *know.Pass) time.Time {
	if saved := model.LastOf(p.State.Log.Newest.Current, p.State.Backups.Newest.Current); !isLostSince(p, saved) {
		return saved
	}
	return time.Time{}
}

// NewestBackup returns the newest backup of this node's store, or zero if the store has lost files since.
func NewestBackup(p *know.Pass) model.KnownBackup {
	if newest := p.State.Backups.Newest; !isLostSince(p, newest.Current) {
		return newest
	}
	return model.KnownBackup{}
}

// isLostSince reports whether an agent has found at a time or later that the store cannot restore the newest writes.
func isLostSince(p *know.Pass, at time.Time) bool {
	if t := p.RestoreTest(); t != nil && t.Verdict == model.TestFailed && !p.State.Backups.Newest.Taken.After(t.Time) {
		return true // until a new snapshot
	}
	return slices.ContainsFunc(p.LostFiles(), func(l know.LostFiles) bool { return l.Newest && p.View.SharesStore(l.By) && !at.After(l.At) })
}

// SavedLocally reports whether the store of any agent is on a disk of its own machine.
func SavedLocally(p *know.Pass) bool {
	for _, f := range p.View.Peers {
		if f.Value.StoreUse.Local {
			return true
		}
	}
	return p.View.StoreUse.Local
}
