package policy

import "time"

// findAgain is how long the result of [FindBackup] is used.
const findAgain = 10 * time.Minute

// findBackup returns the newest backup of a cluster, or an empty snapshot if there is none. If the
// agent has not looked since the given time, or if it could not read the backup store, the verdict
// has the next step.
func (p *pass) findBackup(cluster ClusterID, since time.Time) (StoredSnapshot, Verdict) {
	find := FindBackup{cluster}
	last := p.v.Outcomes[find.Key()]
	due := last.Started.Add(findAgain)
	if !last.Done() || last.Started.Before(since) || !p.now.Before(due) {
		ver := Verdict{Reason: ClusterMissing, Detail: "looking for a backup", Action: find}
		if last.Failures > 0 {
			ver.Detail = "the backup store cannot be read: " + last.LastErr
		}
		if at := p.retryAt(find); p.now.Before(at) { // keep the reason, instead of BackOff
			ver.Action, ver.Recheck = nil, at
		}
		return StoredSnapshot{}, ver
	}
	p.recheck = firstOf(p.recheck, due)
	if last.Detail == "" {
		return StoredSnapshot{}, Verdict{}
	}
	s, err := ParseFoundBackup(last.Detail)
	if err != nil {
		return StoredSnapshot{}, Verdict{Reason: ClusterMissing, Detail: "the backup cannot be used: " + err.Error()}
	}
	return s.StoredSnapshot, Verdict{}
}

// restoreNewest returns the next step of a new node after all members of the group's cluster are
// lost. If the configuration allows it, the node continues the cluster with its newest backup.
// Otherwise the node waits for an operator.
//
// Several nodes can begin this at the same time. The backup store then decides which one continues,
// see [ClaimData]. The others wait for the cluster of that node.
func (p *pass) restoreNewest() Verdict {
	tag := p.v.Group.Value.ClusterTag
	missing := "no member of cluster " + tag + " responds"
	askOperator := func(backup string) Verdict {
		p.missing = missing + backup
		return Verdict{Reason: ClusterMissing, Detail: p.missing + "; if all members are lost, continue with a backup: quorumd recover"}
	}
	lost, err := ParseID[ClusterID](tag)
	if err != nil || p.cfg.BackupEvery == 0 || p.cfg.Restore != RestoreFinal && p.cfg.Restore != RestoreNewest {
		return askOperator("")
	}
	if p.v.Group.Value.Ends() {
		return Verdict{Reason: ClusterMissing, Detail: missing + ", and the group was scaled to zero"}
	}
	// While an instance may have a member, it possibly still makes a backup. So look again after that.
	p.next.NoMembersSince = trackSince(p.next.NoMembersSince, p.now, p.clusterMayExist().Reason != RequestRefused)
	s, ver := p.findBackup(lost, lastOf(p.next.NoVotersSince, p.next.NoMembersSince))
	switch {
	case ver.Reason != "":
		return ver
	case s.Name == "":
		return Verdict{Reason: ClusterMissing, Detail: missing + ", and backup.url has no backup of it"}
	case !s.Final && p.cfg.Restore == RestoreFinal:
		return askOperator("; the newest backup lacks all writes after " + s.Taken.UTC().Format(time.DateTime) + " UTC")
	}
	have, _, claim := p.dataOwner(&Recovery{Lost: lost, Snapshot: s})
	if claim == nil && have.Instance != p.v.Self.Instance {
		ver = awaitState(have.Instance) // if EC2 has terminated it, another node must continue
		ver.Reason, ver.Detail = ClusterMissing, string(have.Instance)+" continues with a backup, and this node then joins; to see its progress, run quorumd status there"
		if p.v.Instances.Value[have.Instance].State == InstanceNotFound {
			ver.Detail = string(have.Instance) + " has begun to restore a backup, but EC2 does not know this instance; if it no longer exists, run: quorumd recover --yes --abandon " + string(have.Instance)
		}
		return ver
	}
	if ver = p.beginRestore(s); ver.Action == nil {
		ver.Reason, ver.Detail = ClusterMissing, "this node cannot restore the newest backup yet: "+ver.Detail
	}
	return ver
}
