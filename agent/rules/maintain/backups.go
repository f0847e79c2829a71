package maintain

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/verify"
)

// trackBackups records the newest backup that this agent or another one has found in this node's store. An
// agent reports only what it has read itself, so an error in an age cannot grow from node to node.
func trackBackups(p *know.Pass) {
	track(p, &p.State.Backups, p.View.Backup, func(o model.Peer) model.BackupAge { return o.Backup })
	if p.Config.LogEvery != 0 {
		track(p, &p.State.Log, p.View.Log, func(o model.Peer) model.BackupAge { return o.Log.Uploaded })
	}
}

func track(p *know.Pass, t *model.BackupTracking, own model.KnownBackup, reported func(model.Peer) model.BackupAge) {
	if p.HasList && t.Newest.Cluster != p.List.Cluster {
		*t = model.BackupTracking{Newest: model.KnownBackup{Cluster: p.List.Cluster}, SeenSince: p.Now}
	}
	if t.Newest.Cluster == 0 {
		return
	}
	add := func(b model.KnownBackup) {
		if b.Cluster == t.Newest.Cluster {
			t.Newest.Taken, t.Newest.Current = model.LastOf(t.Newest.Taken, b.Taken), model.LastOf(t.Newest.Current, b.Current)
		}
	}
	add(own)
	for id, f := range p.View.Peers {
		if p.View.SharesStore(id) {
			add(reported(f.Value).ReadAt(f.At))
		}
	}
	if me, listed := p.List.Find(p.Own); p.HasList && (!listed || me.Learner) && p.View.HasOwnStore() {
		t.SeenSince = p.Now // no upload is due before the member votes
	}
}

// BackupRole returns this agent's part in the regular backups.
func BackupRole(p *know.Pass) model.BackupRole {
	if !p.Config.Backups() || p.Config.Role == model.RoleWorker {
		return model.BackupsOff
	}
	t := &p.State.Backups
	if t.MakingSince = know.TrackSince(t.MakingSince, p.Now, makesBackups(p)); t.MakingSince.IsZero() {
		return model.BackupsStandby
	}
	last, every := p.View.Outcomes[model.Backup{}.Key()], p.Config.BackupEvery
	due := model.LastOf(t.MakingSince, last.Succeeded).Add(every + backuprules.TurnWait(p.View, p.View.Health[p.Own].Value.DBSize, p.Config.BackupRate))
	if last.Failures >= know.LastingFailures && last.Ended.After(t.MakingSince) || p.Reached(due.Add(max(every/2, time.Minute)+uploadTime(p))) {
		return model.BackupsStalled
	}
	return model.BackupsWorking
}

// Evidence returns what is known about the data in the backups. The agent that makes the backups stores
// that. While the data of a voter differs, all agents do, because the cluster can lose its quorum before
// another agent takes over.
func Evidence(p *know.Pass, role model.BackupRole) model.Evidence {
	if role == model.BackupsOff {
		return model.Evidence{}
	}
	t := p.State.Verify
	e := model.Evidence{Cluster: p.State.Backups.Newest.Cluster, Findings: t.Findings, Compared: t.Newest, Alarm: p.CorruptAlarm(),
		Review: role.Makes() || p.Difference() != ""}
	if e.Cluster == 0 {
		e.Cluster = p.View.Record.Cluster
	}
	isVoter := func(id model.MemberID) bool {
		return slices.ContainsFunc(p.VotersNow(), func(v model.Voter) bool { return v.Member == id })
	}
	if t.Findings.AnyDiffers() && p.DisputedVoters() == nil {
		e.Findings = t.Findings.Only(func(f model.Finding) bool { return f.State != model.DataDisputed || !isVoter(f.Member) })
	}
	return e
}

// makesBackups reports whether this node uploads the cluster's snapshots. Usually only the first
// candidate of each store does that. A node also does if no agent before it can, or if the backups are late for
// another reason. If two nodes make backups, the second one usually finds that none is due.
func makesBackups(p *know.Pass) bool {
	earlier, isCandidate := candidatesBefore(p)
	if !isCandidate {
		return false
	}
	before := 0
	for _, m := range earlier {
		id := p.List.Instance(m)
		if role := p.View.Peers[id].Value.BackupRole; role != model.BackupsOff && role != model.BackupsStalled && !p.AgentUnresponsive(id) {
			before++
		}
	}
	if before == 0 {
		return true
	}
	// The agents before this one can see other members as healthy, or be of a release that reports
	// nothing. Each node gives the one before it the time for an upload.
	wait := 2*(p.Config.BackupEvery+uploadTime(p)) + time.Duration(before-1)*(uploadTime(p)+15*time.Second)
	return p.Reached(p.State.Backups.Unconfirmed().Add(wait))
}

// candidatesBefore returns the candidates with this node's store that come before its member, if that is one.
func candidatesBefore(p *know.Pass) (before []model.Member, isCandidate bool) {
	knowsOwnMember := p.Own != 0 && p.MemberUnclear.IsEmpty()
	if !p.HasList || !knowsOwnMember || verify.InDoubt(p) {
		return nil, false
	}
	all := backupCandidates(p)
	own := slices.IndexFunc(all, func(m model.Member) bool { return m.ID == p.Own })
	hasOtherStore := func(m model.Member) bool { return !p.View.SharesStore(p.List.Instance(m)) }
	return slices.DeleteFunc(all[:max(own, 0)], hasOtherStore), own >= 0
}

// backupCandidates returns the healthy voters whose data is not wrong, sorted by id. The leader is last,
// because it already has the most work.
func backupCandidates(p *know.Pass) []model.Member {
	var followers, leader []model.Member
	for _, m := range p.List.Members {
		switch {
		case !p.IsHealthy(m, p.Config.StaleAfter) || p.IsWrong(m.ID):
		case m.ID == p.View.Health[p.Own].Value.Leader:
			leader = append(leader, m)
		default:
			followers = append(followers, m)
		}
	}
	return append(followers, leader...)
}

// uploadTime returns how long the upload of a snapshot may take.
func uploadTime(p *know.Pass) time.Duration {
	return backuprules.UploadTime(p.View.Health[p.Own].Value.DBSize, p.Config.BackupRate)
}
