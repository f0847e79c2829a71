package recovery

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/fence"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/volume"
)

// replaceCluster returns the next step of a recovery to which all survivors have agreed. The step
// depends only on observed facts and on the saved record, so the node continues correctly after a
// crash. The group's tag gets the id of the new cluster before etcd starts, so that no node starts
// the old cluster again.
func replaceCluster(p *know.Pass, rec model.Record) model.Verdict {
	r, unit, data := rec.Recovery, p.View.Unit, p.View.Data
	next := fence.Successor(p, r)
	id := next.ClusterID()
	switch {
	case !unit.Known():
		return model.Verdict{Reason: model.SystemdUnavailable, Detail: unit.Err}
	case rec.Cluster == id && unit.Value.Stopped():
		return p.Step(model.StartEtcd{Initial: next.Initial()}, "starting etcd with the new data")
	case rec.Cluster == id:
		done := *r
		done.Done, rec.Recovery = p.Now, &done
		return p.Step(model.WriteRecord{Why: "recovered", Record: rec}, "etcd has started")
	case !unit.Value.Stopped():
		return p.Step(model.StopEtcd{}, "stopping etcd")
	case !data.Known():
		return model.Verdict{Reason: model.DataDirUnavailable, Detail: data.Err}
	case p.NotMounted() != "":
		return model.Verdict{Reason: model.AwaitMount, Detail: p.NotMounted()}
	case ClusterReplaced(p):
		return dropOldData(p, rec)
	case NewDataUnneeded(p):
		return dropNewData(p, rec)
	case r.WithoutSurvivor() && data.Value.Cluster != id:
		return restoreData(p, rec, next)
	case r.Snapshot.Name == "" && r.End == (model.LogEnd{}):
		return saveLogEnd(p, rec)
	case data.Value.Cluster != id:
		return buildData(p, rec, next)
	}
	return adoptData(p, rec, next)
}

// buildData returns the next step to build the data of the new cluster, if this node has the newest
// data.
func buildData(p *know.Pass, rec model.Record, next *model.Proposal) model.Verdict {
	if ver, wait := chooseData(p, rec); wait {
		return ver
	}
	if ver, wait := afterShortLog(p, rec); wait {
		return ver
	}
	if ver, wait := compareBackup(p, rec); wait {
		return ver
	}
	r := rec.Recovery
	build := buildAction(p, r, next, "lost-quorum-")
	build.Confirmed = p.State.Verify.Findings.Confirms(p.View.Data.Value.Member)
	failures := p.View.Outcomes[build.Key()].Failures
	if r.Snapshot.Name != "" {
		ver := p.Step(build, "restoring %s, which is newer than the data that is left", r.Snapshot)
		if failures > 0 {
			ver = ver.Sayingf("%s; to continue with the older data instead, set recover.snapshot to off in quorumd.yaml, and run: systemctl restart quorumd", ver.Text())
		}
		return ver
	}
	if p.View.Data.Value.Empty && failures >= know.SaveAttempts {
		return lostInRecovery(p)
	}
	ver := p.Step(build, "building the data of cluster %s", next.ClusterID())
	// Each attempt copies the database, and only an operator can end this refusal.
	refused := failures >= know.FailureLimit && p.View.Outcomes[build.Key()].Result == model.DataAlarm{}
	if refused && !build.Confirmed {
		ver.Reason, ver.Action = model.DataLost, nil
		if id := sourceOfData(p, r); id != "" {
			ver = ver.Sayingf("%s; first add the word differs to the tag %s of volume %s, or the next node fetches this data again", ver.Text(), model.DataTagKey, id)
		}
	}
	return ver
}

// compareBackup returns the next step to find out whether the newest backup or its log has writes that
// all survivors lack. That happens if they were cut off for a long time. The backup then has all
// committed entries of their logs, so this node uses it. The node continues with its own data if the
// backup store cannot be read, or if the backup is from a newer version of etcd.
func compareBackup(p *know.Pass, rec model.Record) (model.Verdict, bool) {
	r := *rec.Recovery
	rec.Recovery = &r
	find := model.FindBackup{Cluster: r.Lost}
	last, allowed := sinceStop(p, find), p.Config.Backups() && p.Config.Restore != model.RestoreOff
	switch {
	case p.View.Data.Value.Cluster != r.Lost: // an interrupted build has already archived the old data
		return model.Verdict{}, false
	case r.Snapshot.Name != "" && !allowed:
		r.Snapshot, r.End = model.StoredSnapshot{}, model.LogEnd{} // the node reads the end of its own log again
		return p.Step(model.WriteRecord{Why: "backup compared", Record: rec}, "{this node} continues without the backup"), true
	case r.Snapshot.Name != "" || r.Disks.Whole || !p.Config.Backups() || last.Failures >= know.FailureLimit:
		return model.Verdict{}, false
	case !last.Done():
		return p.Step(find, "looking for a newer backup"), true
	}
	s, _ := last.Result.(model.FoundBackup) // zero if there is no backup
	s.StoredSnapshot = usableLog(p, r.Lost, s.StoredSnapshot)
	end := endOf(s, r.End)
	newer := end.Compare(r.End) > 0
	if version := p.View.EtcdVersion; newer && !version.Ever() && version.Err == "" {
		return model.Verdict{Reason: model.Recovering, Detail: "reading the version of etcd", Tasks: []model.Task{model.WatchVersions{}}}, true
	}
	allowed = allowed && !isTooNew(p, s.StoredSnapshot)
	if !newer || !allowed && end.Index <= r.Committed {
		return model.Verdict{}, false
	}
	r.Committed = max(r.Committed, end.Index) // so the report counts the entries of an unused backup as missing
	if allowed {
		r.Snapshot, r.End = s.StoredSnapshot, end
	}
	return p.Step(model.WriteRecord{Why: "backup compared", Record: rec}, "the backup %s is newer than the data that is left", s), true
}

// adoptData returns the next step to make this node the first member of the new cluster. The data
// of that cluster is already on this node's disk. The tags of the group and of this instance must
// name the new cluster before etcd starts.
func adoptData(p *know.Pass, rec model.Record, next *model.Proposal) model.Verdict {
	id := next.ClusterID()
	// The group's tag must never name a cluster whose only data would end with this instance.
	if ver, due := volume.KeepBuilding(p, rec.Recovery, id); due {
		return ver
	}
	if ver, wait := fence.ReplaceTag(p, rec.Recovery.Lost, id); wait {
		return ver
	}
	if ver, due := volume.Keep(p, id); due {
		return ver
	}
	if ver, wait := recordSuccessor(p, rec.Recovery, id); wait {
		return ver
	}
	if ver, wait := tagSuccessor(p, rec.Recovery, id); wait {
		return ver
	}
	// An abandoned zone has possibly returned, so that its members have accepted writes since etcd
	// stopped.
	adopted, r := rec.Adopted, *rec.Recovery
	r.Committed, rec.Recovery = max(r.Committed, lastCommitted(p)), &r
	rec.Join(next.MemberID(p.View.Self.Instance), id, p.View.Data.Value.Volume)
	rec.EtcdStarted, rec.Adopted, rec.Proposal = true, adopted, nil
	rec.Voters = []model.Voter{{Member: rec.Member, Instance: p.View.Self.Instance, PeerURL: next.Members[0].PeerURL}}
	rec.Endpoints = []string{p.View.Self.ClientURL}
	return p.Step(model.WriteRecord{Why: "successor", Record: rec}, "cluster %s is ready", id)
}

// lostInRecovery returns the verdict of a node whose data is missing during the recovery.
func lostInRecovery(p *know.Pass) model.Verdict {
	remedy := say.Detail("restore a snapshot: quorumd restore")
	if others := know.SurvivorNames(p.Survivors(), func(know.Survivor) bool { return true }); others != "" {
		remedy = say.Detailf("to continue with the data of %s, terminate {this instance}: %s", others, model.TerminateCommand(p.View.Self.Instance))
	}
	return model.Verdict{Reason: model.DataLost}.Sayingf("the data was lost during the recovery; %s", remedy)
}

// saveLogEnd reads and saves the last position in the log of the stopped etcd.
func saveLogEnd(p *know.Pass, rec model.Record) model.Verdict {
	read := model.ReadLogEnd{Cluster: rec.Recovery.Lost}
	last := sinceStop(p, read)
	if p.Config.DataVolume && last.Started.Before(p.View.Outcomes[model.WriteRecord{}.Key()].Succeeded) && last.Done() {
		last = model.Outcome{} // the copy of a volume can have replaced that log
	}
	log, known := last.Result.(model.DiskLog)
	end := log.End
	switch {
	case !known && p.View.Data.Value.Empty && last.Failures >= know.SaveAttempts:
		return lostInRecovery(p)
	case !known:
		return p.Step(read, "reading the end of etcd's log")
	}
	detail := say.Detailf("the log ends at %s", end)
	if p.IsWrong(p.View.Data.Value.Member) {
		end, detail = model.WrongLog, say.Detailf("the data of {this node} is wrong, so the new cluster does not get it")
	}
	r := *rec.Recovery
	r.End, rec.Recovery = end, &r
	if p.Config.DataVolume {
		if r.Disks.Member, r.Disks.Voters = log.Member, log.Voters; p.VolumeReplaced() {
			r.Disks.Member = 0
		}
	}
	return p.Step(model.WriteRecord{Why: "log end", Record: rec}, "%s", detail)
}

// sinceStop returns the outcome of an action, or zero if the action last ran before etcd stopped.
// Such an outcome is from an earlier recovery, which ended because the quorum returned.
func sinceStop(p *know.Pass, a model.Action) model.Outcome {
	if last := p.View.Outcomes[a.Key()]; !last.Started.Before(p.State.DownSince) {
		return last
	}
	return model.Outcome{}
}

// chooseData returns the next step to agree on the survivor whose data the new cluster gets. This
// is the survivor with the newest log, by the rule that raft uses to elect a leader. chooseData
// returns false when all other survivors have chosen this node's data. This node then builds the
// new cluster.
func chooseData(p *know.Pass, rec model.Record) (model.Verdict, bool) {
	r, others := *rec.Recovery, p.Survivors()
	wait := func(format string, args ...any) (model.Verdict, bool) {
		return model.Verdict{Reason: model.Recovering}.Sayingf(format, args...), true
	}
	if ver, due := addSurvivors(p, rec); due {
		return ver, true
	}
	if ver, due := followChoice(p, rec, others); due {
		return ver, true
	}
	if r.LeftTo != "" && !p.IsLost(r.LeftTo) {
		return wait("%s builds a new cluster with its data, and {this node} joins that cluster", r.LeftTo)
	}
	if ver, wait := lostSuccessor(p, rec); wait {
		return ver, true
	}
	if names := know.SurvivorNames(others, lacksLogEnd); names != "" {
		return wait("comparing the data; waiting for %s; run quorumd status there, or terminate an instance that cannot return", names)
	}
	if ver, wait := awaitDisks(p, rec, others); wait {
		return ver, true
	}
	if best := newestData(p, r.End, others); best != p.View.Self.Instance {
		r.LeftTo, rec.Recovery = best, &r
		return p.Step(model.WriteRecord{Why: "another node continues", Record: rec}, "%s has the newest data", best), true
	}
	if r.End == model.WrongLog {
		return model.Verdict{Reason: model.DataLost, Detail: "only data that differed from that of the majority is left; restore a backup: quorumd restore",
			Remedy: p.Config.Advise(problem.RestoreChosen).On(p.View.Self.Instance)}, true
	}
	if p.IsDisputed(p.View.Data.Value.Member) {
		return model.Verdict{Reason: model.DataLost, Detail: "the data that is left is disputed, and can be wrong; choose a copy from 'quorumd backup list', or the data directory of a node, and restore it: quorumd restore",
			Remedy: p.Config.Advise(problem.RestoreChosen).On(p.View.Self.Instance)}, true
	}
	if onlyLearner(p, others) && !rec.OffersData() && !r.Disks.Whole {
		return model.Verdict{Reason: model.DataLost, Detail: "only a learner is left, which can lack most of the data; restore a snapshot: quorumd restore"}, true
	}
	if names := know.SurvivorNames(others, func(s know.Survivor) bool { return s.Recovery.LeftTo != p.View.Self.Instance }); names != "" {
		return wait("{this node} has the newest data; waiting for the agreement of %s", names)
	}
	return otherSuccessor(p, r.Lost)
}

func lacksLogEnd(s know.Survivor) bool {
	return !s.Recovery.UnderWay() || s.Recovery.End == (model.LogEnd{})
}

// newestData returns the instance with the newest log, which is this node's instance or one of the
// others. The parameter end is the end of this node's log. If several logs have the same end,
// newestData returns the lowest of their instance ids.
func newestData(p *know.Pass, end model.LogEnd, others []know.Survivor) model.InstanceID {
	best := p.View.Self.Instance
	for _, s := range others {
		if c := s.Recovery.End.Compare(end); c > 0 || c == 0 && s.ID < best {
			best, end = s.ID, s.Recovery.End
		}
	}
	return best
}

// otherSuccessor returns a verdict if another new cluster might already have replaced the lost one.
// This can happen if this node first chose the data of another instance, and that instance was
// terminated later. Before its termination, that instance might have started a new cluster and
// accepted writes. The group's tag then names that instance's cluster.
func otherSuccessor(p *know.Pass, lost model.ClusterID) (ver model.Verdict, wait bool) {
	switch g := p.View.Group; {
	case !know.IsFresh(p, model.SourceGroup, g, know.GroupFresh):
		return model.Verdict{Reason: model.Recovering, Detail: "reading the group: " + g.Err}, true
	case g.Value.ClusterTag != "" && g.Value.ClusterTag != lost.String():
		return fence.OtherTag(p, lost), true
	}
	return model.Verdict{}, false
}

// ClusterReplaced reports whether a new cluster has replaced this node's cluster. The group's tag
// must name the new cluster, and a member of it must respond. An operator might have changed the
// tag by mistake. So the result is true only during a recovery, or after the volume was replaced.
// In both cases, etcd must not start with this node's data.
func ClusterReplaced(p *know.Pass) bool {
	if dataMustNotStart := p.Record().Recovery.UnderWay() || p.VolumeReplaced(); !dataMustNotStart {
		return false
	}
	return p.ListIsFresh() && p.GroupHasNewCluster() && p.GroupIsFresh()
}

// dropOldData returns the next step to archive the data of the lost cluster. After that, this node
// joins the new cluster.
func dropOldData(p *know.Pass, rec model.Record) model.Verdict {
	if !p.View.Data.Value.Empty {
		return p.Step(model.ArchiveData{Why: "replaced-" + rec.Recovery.Lost.String()}, "cluster %s has replaced the cluster of {this node}", p.List.Cluster)
	}
	rec.Join(0, 0, model.Volume{})
	rec.Proposal, rec.Recovery = nil, nil
	return p.Step(model.WriteRecord{Why: "replaced", Record: rec}, "{this node} joins cluster %s", p.List.Cluster)
}

// NewDataUnneeded reports whether the old cluster serves again after this node has built the data of
// the new cluster, for example because an abandoned zone has returned. Until the node changes the
// group's tag, the new cluster has no writes of its own, so the old cluster is the better one.
func NewDataUnneeded(p *know.Pass) bool {
	rec, d, g := p.Record(), p.View.Data.Value, p.View.Group
	r := rec.Recovery
	isSurvivorOfOld := r.UnderWay() && rec.Cluster == r.Lost && !r.WithoutSurvivor()
	if !isSurvivorOfOld || !p.Serves(r.Lost) {
		return false
	}
	id := fence.Successor(p, r).ClusterID()
	tried := p.View.Outcomes[model.ReplaceTag{Old: r.Lost, New: id}.Key()] != model.Outcome{}
	if oldDataIsGone := d.Empty || d.Cluster == id; !oldDataIsGone || tried {
		return false
	}
	return p.GroupIsFresh() && g.Value.ClusterTag == r.Lost.String()
}

// dropNewData returns the next step to archive the unused data of the new cluster. After that, this
// node joins the old cluster again, like any node that has lost its data.
func dropNewData(p *know.Pass, rec model.Record) model.Verdict {
	const detail = "the quorum has returned, so no new cluster is needed"
	if !p.View.Data.Value.Empty {
		return p.Step(model.ArchiveData{Why: "unused-" + p.View.Data.Value.Cluster.String()}, "%s", detail)
	}
	rec.Recovery = nil
	return p.Step(model.WriteRecord{Why: "quorum returned", Record: rec}, "%s", detail)
}
