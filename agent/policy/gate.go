package policy

import (
	"fmt"
	"net/url"
	"slices"
)

// protectVoter blocks actions by which the cluster could lose this node's vote. It returns why the
// action must not run, or "" if it can run. It checks all actions that stop or restart etcd,
// archive its data, or let AWS stop the machine. Such an action can run if this node's member
// certainly does not vote, if the node holds the lock, or if a majority has agreed to restart etcd.
func (p *pass) protectVoter(ver Verdict) string {
	if p.cfg.Role == RoleWorker {
		_, reboots := ver.Action.(Reboot)
		if _, completes := ver.Action.(CompleteHook); reboots || completes {
			return p.workerVotes()
		}
		return ""
	}
	switch a := ver.Action.(type) {
	case StopEtcd:
		return p.stopForbidden(a, ver)
	case BuildSuccessor, ClaimData, RecordCluster:
		return p.needsRecovery()
	case ReplaceTag:
		// A node without data follows the chain of clusters only if no node of the group has a member.
		if !p.record().Recovery.underWay() && p.clusterMayExist().Reason == "" {
			return ""
		}
		if p.hasReturnedData() && a.New == p.v.Data.Value.Cluster {
			return "" // the backup store shows that this cluster is the newest one
		}
		if !p.isWrongTag(a.Old) && p.successorOn() == "" {
			return p.needsRecovery()
		}
	case RestartEtcd:
		return p.needsAgreement(a)
	case Defragment:
		return p.defragForbidden()
	case StartEtcd:
		return p.startForbidden()
	case ArchiveData:
		return p.dataInUse()
	case Reboot:
		return p.needsLock("")
	case CompleteHook:
		if s, _ := p.state(); a.Result == Abandon || OpenTransition(s) != TransitionLaunching {
			return p.stillVotes(ver)
		}
	}
	return ""
}

// workerVotes returns why the setting role: worker is wrong on this node, or "" if it is right. The
// setting is wrong if a voter of the cluster runs on this instance. A worker reboots and terminates
// without a check of the quorum, so the cluster could lose this vote.
func (p *pass) workerVotes() string {
	here := func(member string) bool {
		u, err := url.Parse(member)
		return err == nil && u.Hostname() != "" && u.Hostname() == p.v.Self.Address
	}
	for _, m := range p.list.Members {
		if !m.Learner && (p.list.Instance(m) == p.v.Self.Instance || slices.ContainsFunc(slices.Concat(m.PeerURLs, m.ClientURLs), here)) {
			return fmt.Sprintf("member %s of the cluster runs on this instance: set role: member", m.ID)
		}
	}
	return ""
}

// stopForbidden returns why etcd must not be stopped now, or "" if it can be stopped.
func (p *pass) stopForbidden(a StopEtcd, ver Verdict) string {
	switch {
	case a.Pause && p.cannotStartAgain() != "":
		return p.cannotStartAgain()
	case a.Pause:
		return p.needsPlan(p.plan())
	case p.mayStopWrongEtcd():
		return ""
	case p.record().Recovery.underWay():
		return "" // the agent starts a recovery only after a proof that the quorum is permanently lost
	}
	return p.stillVotes(ver)
}

// cannotStartAgain returns why etcd would not start after a stop or a restart, or "" if it would.
func (p *pass) cannotStartAgain() string {
	switch {
	case p.unmounted():
		return "etcd would not start again, because " + p.v.Data.Value.Unmounted + " is not mounted"
	case p.wrongStart() != nil:
		return p.wrongStartText()
	case p.volumeReplaced():
		return "etcd would not start again, because its volume was replaced"
	}
	return ""
}

// defragForbidden returns why this node's member must not be defragmented now, or "" if it can be
// defragmented.
func (p *pass) defragForbidden() string {
	if p.noSpace() {
		return "" // no node can acquire the lock now, so makeRoom defragments one member after another
	}
	return p.needsLock(LockForDefrag)
}

// startForbidden returns why etcd must not be started now, or "" if it can be started.
func (p *pass) startForbidden() string {
	r := p.record()
	if p.unmounted() {
		return p.notMounted()
	}
	if p.wrongStart() != nil {
		return p.wrongStartText()
	}
	if r.Recovery.underWay() && r.Cluster == r.Recovery.Lost {
		return fmt.Sprintf("this node's data is of cluster %s, which is being replaced by a new cluster", r.Cluster)
	}
	if p.groupHasNewCluster() {
		return fmt.Sprintf("this node's data is of cluster %s, and the group now has cluster %s: to join cluster %[2]s, run: quorumd restore --join", r.Cluster, p.list.Cluster)
	}
	if u := p.v.Unit; !u.Known() || !u.Value.Down() && u.Value.Active != "deactivating" {
		return "etcd runs already, and this action would restart it"
	}
	return ""
}

// needsAgreement returns why etcd must not be restarted now, or "" if it can be restarted. To
// restart only its own unresponsive member, this node needs the lock. For any other restart, a
// majority must publish the restart plan.
func (p *pass) needsAgreement(a RestartEtcd) string {
	if why := p.cannotStartAgain(); why != "" {
		return why
	}
	if a.Plan == singleRestart {
		return p.needsLock(LockForRestart)
	}
	e := p.plan()
	if e != nil && e.Plan.ID() != a.Plan {
		e = nil
	}
	return p.needsPlan(e)
}

// stillVotes returns why this node's member is possibly still a voter. It returns "" if the member
// is certainly no voter. It also returns "" for the last voter if the group is scaled to zero or
// deleted.
func (p *pass) stillVotes(ver Verdict) string {
	switch {
	case ver.Reason == ScalingToZero || ver.Reason == FinalBackup || ver.Reason == EndsWithoutBackup:
		return "" // the group is scaled to zero or deleted, so its last voter can stop
	case p.memberUnclear != "":
		return p.memberUnclear
	case p.own != 0 && !p.wasRemoved(p.id) && !p.neverFounded() && !p.clusterEnded():
		return fmt.Sprintf("no other member confirms that %s was removed", p.id)
	}
	return ""
}

// dataInUse returns why the data directory must not be archived, for example because it possibly
// belongs to a voter. It returns "" if the directory can be archived.
func (p *pass) dataInUse() string {
	d := p.v.Data
	id := identity{d.Value.Member, d.Value.Cluster}
	m, listed := p.list.Find(id.member)
	copied := p.isCopy() || listed && p.belongsElsewhere(m)
	switch {
	case !d.Known():
		return "the data directory cannot be read"
	case !p.v.Unit.Known() || !p.v.Unit.Value.Stopped():
		return "etcd is not stopped"
	case p.unmounted():
		return p.notMounted()
	case p.clusterReplaced(), p.newDataUnneeded():
		return ""
	case p.attachedHere() != "":
		return p.attachedHere()
	case !d.Value.Empty && !copied && !p.wasRemoved(id):
		return fmt.Sprintf("no other member confirms that %s was removed", id)
	}
	return ""
}

// needsRecovery returns why this node must not replace its cluster with a new cluster now. It
// returns "" if the node can replace the cluster.
func (p *pass) needsRecovery() string {
	if !p.record().Recovery.underWay() || !p.v.Unit.Known() || !p.v.Unit.Value.Stopped() {
		return "etcd still runs, or there is no proof that the quorum is permanently lost"
	}
	return ""
}

// needsPlan returns why etcd must not be restarted for the plan e now, or "" if it can be
// restarted. This node must have begun its part in the plan, and a majority must publish the plan.
func (p *pass) needsPlan(e *RestartAttempt) string {
	if !e.Open() || e.Step != StepInProgress || !p.majorityPublishes(&e.Plan) {
		return "no majority agrees to restart etcd"
	}
	return ""
}

// needsLock returns why this node must not begin a disruption now, or "" if it can begin. The node
// must hold the lock, and must have marked it as in progress. If the parameter r is set, the node
// must hold the lock for this reason.
func (p *pass) needsLock(r LockReason) string {
	if h, ok := p.ownLock(); !ok || h.Phase != InProgress || r != "" && h.Reason != r {
		return "this node does not hold the lock for this action, or has not marked the lock as in progress"
	}
	return ""
}
