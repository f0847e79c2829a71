package policy

// Backup uploads snapshots of this node's etcd, at the interval Config.BackupEvery. It is a task, so
// that no action waits for a long upload.
type Backup struct {
	// Final uploads one snapshot of the stopped etcd at once, because the last voter is about to leave.
	Final bool
	// Rescue uploads one snapshot at once, because this node's instance ends, and no other node is
	// known to have the data. The snapshot does not count as final, because it can lack writes. If
	// Stopped is set, the snapshot is of the stopped etcd, and contains its whole log.
	Rescue, Stopped bool
}

// Once reports whether the task ends after one upload.
func (b Backup) Once() bool { return b.Final || b.Rescue }

// Key returns the key of the task's result in View.Outcomes.
func (b Backup) Key() string {
	switch {
	case b.Rescue && b.Stopped:
		return "backup/stopped"
	case b.Rescue:
		return "backup/rescue"
	}
	return BackupKey(b.Final)
}

// BackupKey returns the key in View.Outcomes for a [Backup].
func BackupKey(final bool) string {
	if final {
		return "backup/final"
	}
	return "backup"
}

func (Backup) task() {}

// makesBackups reports whether this node uploads the cluster's snapshots. Only one node does that:
// the node of the healthy follower with the lowest member id. The leader already has the most work,
// so its node uploads snapshots only if no follower is healthy. If the agents observe different
// states, two nodes upload snapshots for a while, which is harmless.
func (p *pass) makesBackups() bool {
	if p.cfg.BackupEvery == 0 || !p.listed || p.own == 0 || p.memberUnclear != "" {
		return false
	}
	leader := p.v.Health[p.own].Value.Leader
	chosen := MemberID(0)
	for _, m := range p.list.Members { // sorted by id
		if !p.isHealthy(m, p.cfg.StaleAfter) {
			continue
		}
		if m.ID != leader {
			return m.ID == p.own
		}
		chosen = m.ID
	}
	return chosen == p.own
}

// rescueTasks returns the task that uploads this node's data before its instance ends, for a node
// that cannot hand the data to another member. The node must not stop etcd for that. If etcd runs,
// the upload begins when the instance is about to end.
func (l *leaver) rescueTasks() []Task {
	u := l.v.Unit
	switch {
	case !l.hasDataToSave() || !u.Known():
	case u.Value.Stopped() && l.record().Member == 0 && l.v.Members.Err != "":
		return []Task{Backup{Rescue: true, Stopped: true}} // a returned volume, see offerData
	case l.deadlinePassed && !u.Value.Down():
		return []Task{Backup{Rescue: true}}
	}
	return nil
}

// hasDataToSave reports whether backups are on, and this node has data of its own cluster.
func (p *pass) hasDataToSave() bool {
	d, rec := p.v.Data.Value, p.record()
	own := d.Cluster == rec.Cluster || d.Cluster.String() == p.v.Group.Value.ClusterTag || rec.Recovery.underWay()
	return p.cfg.BackupEvery != 0 && !d.Empty && own && p.wrongStart() == nil
}

// saveData makes a node upload its data before it leaves a group that was scaled to zero while etcd
// had no quorum. No node can prove that it has the newest data, so each one uploads its own. A
// learner's data can be incomplete, so its node does not retry for long.
func (l *leaver) saveData() (ver Verdict, wait bool) {
	task := Backup{Rescue: true, Stopped: true}
	switch d := l.v.Data; {
	case l.cfg.BackupEvery != 0 && !d.Known():
		return Verdict{Reason: DataDirUnavailable, Detail: d.Err}, true
	case !l.hasDataToSave() || !l.ownVotes() && l.v.Outcomes[task.Key()].Failures >= failureLimit:
		return Verdict{}, false
	}
	ver, wait = l.lastBackup(task)
	l.next.StoppedForBackup = l.next.StoppedForBackup || wait
	return ver, wait
}

// lastBackup makes a node upload a snapshot before it leaves a group that was scaled to zero or is
// being deleted. It first stops etcd, so that the snapshot contains all writes of this member. New
// nodes can then continue the cluster. If EC2 ends the instance soon, the node does not complete the
// hook, because the upload can still succeed until the instance ends.
func (l *leaver) lastBackup(task Backup) (ver Verdict, wait bool) {
	last, u := l.v.Outcomes[task.Key()], l.v.Unit
	stopped := u.Known() && u.Value.Stopped()
	switch {
	case l.cfg.BackupEvery == 0 || l.hookCompleted() || stopped && last.Done() && !last.Started.Before(l.next.DownSince):
		return Verdict{}, false
	case !u.Known():
		return Verdict{Reason: SystemdUnavailable, Detail: u.Err}, true
	case !stopped:
		ver = l.step(StopEtcd{}, "stopping etcd, so that the backup contains all writes")
	default:
		ver = Verdict{Detail: last.LastErr, Tasks: []Task{task}}
	}
	ver.Reason = FinalBackup
	if l.deadlinePassed {
		ver.Reason = EndsWithoutBackup
	}
	return ver, true
}
