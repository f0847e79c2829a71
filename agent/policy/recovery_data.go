package policy

import (
	"fmt"
	"slices"
)

// replaceCluster returns the next step of a recovery to which all survivors have agreed. The step
// depends only on observed facts and on the saved record, so the node continues correctly after a
// crash. The group's tag gets the id of the new cluster before etcd starts, so that no node starts
// the old cluster again.
func (p *pass) replaceCluster(rec Record) Verdict {
	r, unit, data := rec.Recovery, p.v.Unit, p.v.Data
	next := p.successor(r)
	id := next.ClusterID()
	switch {
	case !unit.Known():
		return Verdict{Reason: SystemdUnavailable, Detail: unit.Err}
	case rec.Cluster == id && unit.Value.Stopped():
		return p.step(StartEtcd{Initial: next.Initial()}, "starting etcd with the new data")
	case rec.Cluster == id:
		done := *r
		done.Done, rec.Recovery = p.now, &done
		return p.step(WriteRecord{Why: "recovered", Record: rec}, "etcd has started")
	case !unit.Value.Stopped():
		return p.step(StopEtcd{}, "stopping etcd")
	case !data.Known():
		return Verdict{Reason: DataDirUnavailable, Detail: data.Err}
	case p.notMounted() != "":
		return Verdict{Reason: AwaitMount, Detail: p.notMounted()}
	case p.clusterReplaced():
		return p.dropOldData(rec)
	case p.newDataUnneeded():
		return p.dropNewData(rec)
	case r.withoutSurvivor() && data.Value.Cluster != id:
		return p.restoreData(rec, next)
	case r.Snapshot.Name == "" && r.End == (LogEnd{}):
		return p.saveLogEnd(rec)
	case data.Value.Cluster != id:
		return p.buildData(rec, next)
	}
	return p.adoptData(rec, next)
}

// buildData returns the next step to build the data of the new cluster, if this node has the newest
// data.
func (p *pass) buildData(rec Record, next *Proposal) Verdict {
	if ver, wait := p.chooseData(rec); wait {
		return ver
	}
	if ver, wait := p.compareBackup(rec); wait {
		return ver
	}
	r := rec.Recovery
	build := BuildSuccessor{Token: next.Token(), PeerURL: next.Members[0].PeerURL, Why: "lost-quorum-" + r.Lost.String(), End: r.End, Snapshot: r.Snapshot}
	failures := p.v.Outcomes[build.Key()].Failures
	if r.Snapshot.Name != "" {
		ver := p.step(build, "restoring "+r.Snapshot.String()+", which is newer than the data that is left")
		if failures > 0 {
			ver.Detail += "; to continue with the older data instead, set recover.snapshot to off in quorumd.yaml, and run: systemctl restart quorumd"
		}
		return ver
	}
	if p.v.Data.Value.Empty && failures >= saveAttempts {
		return p.lostInRecovery()
	}
	return p.step(build, "building the data of cluster "+next.ClusterID().String())
}

// compareBackup returns the next step to find out whether the newest backup contains writes that
// all survivors lack. That happens if they were cut off for a long time. The backup then has all
// committed entries of their logs, so this node uses it. The node continues with its own data if the
// backup store cannot be read, or if the backup is from a newer version of etcd.
func (p *pass) compareBackup(rec Record) (Verdict, bool) {
	r := *rec.Recovery
	rec.Recovery = &r
	find := FindBackup{r.Lost}
	last, allowed := p.sinceStop(find), p.cfg.BackupEvery != 0 && p.cfg.Restore != RestoreOff
	switch {
	case p.v.Data.Value.Cluster != r.Lost: // an interrupted build has already archived the old data
		return Verdict{}, false
	case r.Snapshot.Name != "" && !allowed:
		r.Snapshot, r.End = StoredSnapshot{}, LogEnd{} // the node reads the end of its own log again
		return p.step(WriteRecord{Why: "backup compared", Record: rec}, "this node continues without the backup"), true
	case r.Snapshot.Name != "" || p.cfg.BackupEvery == 0 || last.Failures >= failureLimit:
		return Verdict{}, false
	case !last.Done():
		return p.step(find, "looking for a newer backup"), true
	}
	s, err := ParseFoundBackup(last.Detail)
	if version := p.v.EtcdVersion; s.Index > r.End.Index && !version.Ever() && version.Err == "" {
		return Verdict{Reason: Recovering, Detail: "reading the version of etcd", Tasks: []Task{WatchVersions{}}}, true
	}
	allowed = allowed && !p.isTooNew(s.StoredSnapshot)
	if err != nil || s.Index <= r.End.Index || !allowed && s.Index <= r.Committed {
		return Verdict{}, false
	}
	r.Committed = max(r.Committed, s.Index) // so the report counts the entries of an unused backup as missing
	if allowed {
		r.Snapshot, r.End.Index = s.StoredSnapshot, s.Index
	}
	return p.step(WriteRecord{Why: "backup compared", Record: rec}, "the backup "+s.String()+" is newer than the data that is left"), true
}

// adoptData returns the next step to make this node the first member of the new cluster. The data
// of that cluster is already on this node's disk. The tags of the group and of this instance must
// name the new cluster before etcd starts.
func (p *pass) adoptData(rec Record, next *Proposal) Verdict {
	id := next.ClusterID()
	if ver, wait := p.replaceTag(rec.Recovery.Lost, id); wait {
		return ver
	}
	if ver, wait := p.recordSuccessor(rec.Recovery, id); wait {
		return ver
	}
	if ver, wait := p.awaitTag(id); wait {
		return ver
	}
	// An abandoned zone has possibly returned, so that its members have accepted writes since etcd
	// stopped.
	adopted, r := rec.Adopted, *rec.Recovery
	r.Committed, rec.Recovery = max(r.Committed, p.lastCommitted()), &r
	rec.join(next.MemberID(p.v.Self.Instance), id, p.v.Data.Value.Volume)
	rec.EtcdStarted, rec.Adopted, rec.Proposal = true, adopted, nil
	rec.Voters = []Voter{{Member: rec.Member, Instance: p.v.Self.Instance, PeerURL: next.Members[0].PeerURL}}
	rec.Endpoints = []string{p.v.Self.ClientURL}
	return p.step(WriteRecord{Why: "successor", Record: rec}, "cluster "+id.String()+" is ready")
}

// step returns the verdict for one step of a recovery. It adds the error of the last attempt to the
// detail.
func (p *pass) step(a Action, detail string) Verdict {
	if last := p.v.Outcomes[a.Key()]; last.Failures > 0 {
		detail += ": " + last.LastErr
	}
	return Verdict{Reason: Recovering, Detail: detail, Action: a}
}

// lostInRecovery returns the verdict of a node whose data is missing during the recovery.
func (p *pass) lostInRecovery() Verdict {
	remedy := "restore a snapshot: quorumd restore"
	if others := survivorNames(p.survivors(), func(survivor) bool { return true }); others != "" {
		remedy = fmt.Sprintf("to continue with the data of %s, terminate this instance: %s", others, terminateCommand(p.v.Self.Instance))
	}
	return Verdict{Reason: DataLost, Detail: "the data was lost during the recovery; " + remedy}
}

// saveLogEnd reads and saves the last position in the log of the stopped etcd.
func (p *pass) saveLogEnd(rec Record) Verdict {
	read := ReadLogEnd{Cluster: rec.Recovery.Lost}
	last := p.sinceStop(read)
	end, err := ParseLogEnd(last.Detail)
	switch {
	case err != nil && p.v.Data.Value.Empty && last.Failures >= saveAttempts:
		return p.lostInRecovery()
	case err != nil:
		return p.step(read, "reading the end of etcd's log")
	}
	r := *rec.Recovery
	r.End, rec.Recovery = end, &r
	return p.step(WriteRecord{Why: "log end", Record: rec}, "the log ends at "+end.String())
}

// sinceStop returns the outcome of an action, or zero if the action last ran before etcd stopped.
// Such an outcome is from an earlier recovery, which ended because the quorum returned.
func (p *pass) sinceStop(a Action) Outcome {
	if last := p.v.Outcomes[a.Key()]; !last.Started.Before(p.next.DownSince) {
		return last
	}
	return Outcome{}
}

// chooseData returns the next step to agree on the survivor whose data the new cluster gets. This
// is the survivor with the newest log, by the rule that raft uses to elect a leader. chooseData
// returns false when all other survivors have chosen this node's data. This node then builds the
// new cluster.
func (p *pass) chooseData(rec Record) (Verdict, bool) {
	r, others := *rec.Recovery, p.survivors()
	wait := func(format string, args ...any) (Verdict, bool) {
		return Verdict{Reason: Recovering, Detail: fmt.Sprintf(format, args...)}, true
	}
	if r.LeftTo != "" && !p.isLost(r.LeftTo) {
		return wait("%s builds a new cluster with its data, and this node joins that cluster", r.LeftTo)
	}
	unread := func(s survivor) bool { return !s.recovery.underWay() || s.recovery.End == (LogEnd{}) }
	if names := survivorNames(others, unread); names != "" {
		return wait("comparing the data; waiting for %s; run quorumd status there, or terminate an instance that cannot return", names)
	}
	if best := p.newestData(r.End, others); best != p.v.Self.Instance {
		r.LeftTo, rec.Recovery = best, &r
		return p.step(WriteRecord{Why: "another node continues", Record: rec}, string(best)+" has the newest data"), true
	}
	if p.onlyLearner(others) && !rec.offersData() {
		return Verdict{Reason: DataLost, Detail: "only a learner is left, which can lack most of the data; restore a snapshot: quorumd restore"}, true
	}
	if names := survivorNames(others, func(s survivor) bool { return s.recovery.LeftTo != p.v.Self.Instance }); names != "" {
		return wait("this node has the newest data; waiting for the agreement of %s", names)
	}
	return p.otherSuccessor(r.Lost)
}

// newestData returns the instance with the newest log, which is this node's instance or one of the
// others. The parameter end is the end of this node's log. If several logs have the same end,
// newestData returns the lowest of their instance ids.
func (p *pass) newestData(end LogEnd, others []survivor) InstanceID {
	best := p.v.Self.Instance
	for _, s := range others {
		if c := s.recovery.End.Compare(end); c > 0 || c == 0 && s.id < best {
			best, end = s.id, s.recovery.End
		}
	}
	return best
}

// otherSuccessor returns a verdict if another new cluster might already have replaced the lost one.
// This can happen if this node first chose the data of another instance, and that instance was
// terminated later. Before its termination, that instance might have started a new cluster and
// accepted writes. The group's tag then names that instance's cluster.
func (p *pass) otherSuccessor(lost ClusterID) (ver Verdict, wait bool) {
	switch g := p.v.Group; {
	case !isFresh(p, SourceGroup, g, groupFresh):
		return Verdict{Reason: Recovering, Detail: "reading the group: " + g.Err}, true
	case g.Value.ClusterTag != "" && g.Value.ClusterTag != lost.String():
		return Verdict{Reason: TagConflict, Detail: p.otherTagText(lost)}, true
	}
	return Verdict{}, false
}

// clusterReplaced reports whether a new cluster has replaced this node's cluster. The group's tag
// must name the new cluster, and a member of it must respond. An operator might have changed the
// tag by mistake. So the result is true only during a recovery, or after the volume was replaced.
// In both cases, etcd must not start with this node's data.
func (p *pass) clusterReplaced() bool {
	return (p.record().Recovery.underWay() || p.volumeReplaced()) && p.listIsFresh() && p.groupHasNewCluster() && isFresh(p, SourceGroup, p.v.Group, groupFresh)
}

// dropOldData returns the next step to archive the data of the lost cluster. After that, this node
// joins the new cluster.
func (p *pass) dropOldData(rec Record) Verdict {
	if !p.v.Data.Value.Empty {
		return p.step(ArchiveData{Why: "replaced-" + rec.Recovery.Lost.String()}, "cluster "+p.list.Cluster.String()+" has replaced the cluster of this node")
	}
	rec.join(0, 0, Volume{})
	rec.Proposal, rec.Recovery = nil, nil
	return p.step(WriteRecord{Why: "replaced", Record: rec}, "this node joins cluster "+p.list.Cluster.String())
}

// newDataUnneeded reports whether the old cluster serves again after this node has built the data of
// the new cluster, for example because an abandoned zone has returned. Until the node changes the
// group's tag, the new cluster has no writes of its own, so the old cluster is the better one.
func (p *pass) newDataUnneeded() bool {
	rec, d, g := p.record(), p.v.Data.Value, p.v.Group
	r := rec.Recovery
	if !r.underWay() || rec.Cluster != r.Lost || r.withoutSurvivor() || !p.listed || p.list.Cluster != r.Lost {
		return false
	}
	id := p.successor(r).ClusterID()
	tried := p.v.Outcomes[ReplaceTag{Old: r.Lost, New: id}.Key()] != Outcome{}
	return (d.Empty || d.Cluster == id) && !tried && isFresh(p, SourceGroup, g, groupFresh) && g.Value.ClusterTag == r.Lost.String()
}

// dropNewData returns the next step to archive the unused data of the new cluster. After that, this
// node joins the old cluster again, like any node that has lost its data.
func (p *pass) dropNewData(rec Record) Verdict {
	const detail = "the quorum has returned, so no new cluster is needed"
	if !p.v.Data.Value.Empty {
		return p.step(ArchiveData{Why: "unused-" + p.v.Data.Value.Cluster.String()}, detail)
	}
	rec.Recovery = nil
	return p.step(WriteRecord{Why: "quorum returned", Record: rec}, detail)
}

// replaceTag replaces the old cluster's id with the new cluster's id in the tags of all groups. It
// returns false when that is done.
func (p *pass) replaceTag(old, id ClusterID) (Verdict, bool) {
	g := p.v.Group
	left := g.Value.namesCluster(old)
	switch {
	case !isFresh(p, SourceGroup, g, groupFresh):
		return Verdict{Reason: GroupUnavailable, Detail: g.Err}, true
	case !left && g.Value.ClusterTag == id.String():
		return Verdict{}, false
	case !left && g.Value.ClusterTag != "":
		return Verdict{Reason: TagConflict, Detail: p.otherTagText(id)}, true
	}
	write := ReplaceTag{Old: old, New: id}
	if ver, wait := p.notShownYet(Recovering, write); wait {
		return ver, true
	}
	return p.step(write, "the group's tag changes from "+old.String()+" to "+id.String()), true
}

// correctTag writes this cluster's id to the tags of its groups if one of them names a cluster that
// was replaced, or the cluster of another group. This happens if another tool resets the tag, or if
// AWS processes the request of a terminated node late. Without the correction, new nodes would not
// know which cluster to join.
func (p *pass) correctTag() (Verdict, bool) {
	g := p.v.Group
	for _, o := range g.Value.allGroups() {
		lost, err := ParseID[ClusterID](o.ClusterTag)
		if err != nil || p.list.Cluster != p.record().Cluster || !p.isWrongTag(lost) || !isFresh(p, SourceGroup, g, groupFresh) {
			continue
		}
		write := ReplaceTag{Old: lost, New: p.list.Cluster}
		if ver, wait := p.notShownYet(WritingTag, write); wait {
			return ver, true
		}
		return p.writeAWS(WritingTag, "a group's tag names cluster "+lost.String()+", which is older or of another group", write), true
	}
	return Verdict{}, false
}

// hasReplaced reports whether this node's cluster serves, and has replaced the lost one.
func (p *pass) hasReplaced(lost ClusterID) bool {
	return p.listed && p.list.Cluster == p.record().Cluster && p.descendsFrom(lost)
}

// saveReport returns the next step to write the report about a recovery to etcd. It returns false
// if the report is already there. The node's own warning disappears when the node is replaced, but
// the report in etcd stays.
func (p *pass) saveReport() (Verdict, bool) {
	r := p.record().Recovery
	if r == nil || r.Open() || slices.Contains(p.list.Replaced, r.Lost) || !p.hasReplaced(r.Lost) || p.noSpace() {
		return Verdict{}, false
	}
	return p.step(SaveReport{Lost: r.Lost, Text: p.report(r)}, "writing the report about the recovery to etcd"), true
}
