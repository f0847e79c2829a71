package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/rules/fence"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/restorerules"
	"github.com/quorumd/quorumd/agent/rules/witness"
)

// possibleVoter returns an instance outside the group that possibly still has a voter of the
// group's cluster, or "" if there is none.
func possibleVoter(p *know.Pass) model.InstanceID {
	g := p.View.Group.Value
	for _, id := range slices.Sorted(maps.Keys(p.View.Tagged.Value)) {
		i := p.View.Tagged.Value[id]
		if i.Cluster.String() == g.ClusterTag && i.State != model.InstanceTerminated && mayRunOutside(p, id) {
			return id
		}
	}
	return ""
}

// mayRunOutside reports whether an instance is not in the group, and possibly still runs. The
// result is false if an operator has abandoned the instance.
func mayRunOutside(p *know.Pass, id model.InstanceID) bool {
	return isOutside(p, id) && oldMachine(p, id).Fate() != restorerules.Gone
}

// isOutside reports whether an instance is another one, which neither the group nor its tag lists.
func isOutside(p *know.Pass, id model.InstanceID) bool {
	return id != p.View.Self.Instance && !slices.Contains(p.View.Group.Value.Fleet(), id)
}

// oldMachine returns what the agent knows about an instance outside the group, without its current state.
func oldMachine(p *know.Pass, id model.InstanceID) restorerules.Machine {
	if p.IsTerminated(id) {
		return restorerules.Machine{Name: id, Terminated: true}
	}
	return restorerules.Machine{Name: id, Abandoned: p.IsAbandonedByOperator(id)}
}

// outsideText describes an instance outside the group, with the text what after its id and state. If
// the instance is in another group, the result says so.
func outsideText(p *know.Pass, id model.InstanceID, what string) string {
	text := fmt.Sprintf("%s (%s) %s", id, cmp.Or(p.View.Tagged.Value[id].State, p.View.Instances.Value[id].State, p.View.Region.Value.Members[id].State), what)
	if group := witness.OtherGroupOf(p.View, id); group != "" {
		text += "; it is in group " + group + ", so leave it as it is; if this group is a copy, run: " + model.CopyCommand
	}
	return text
}

// ifOwn returns advice about an instance, or "" if the instance is in the group of another cluster.
func ifOwn(p *know.Pass, id model.InstanceID, advice string) string {
	if witness.OtherGroupOf(p.View, id) != "" {
		return ""
	}
	return advice
}

// voterOutside refuses to give up the cluster in the group's tag while an instance outside the group
// possibly has a voter of it. It returns false if there is no such instance.
func voterOutside(p *know.Pass) (model.Verdict, bool) {
	t, tag := p.View.Tagged, p.View.Group.Value.ClusterTag
	switch id := possibleVoter(p); {
	case !know.IsFresh(p, model.SourceTagged, t, know.GroupFresh):
		return model.Verdict{Reason: model.Recovering, Detail: "reading the tags quorumd:member: " + t.Err}, true
	case id != "":
		return refuseFor(p, id, "is not terminated, and may have newer data of cluster "+tag), true
	}
	return model.Verdict{}, false
}

// refuseFor refuses a restore because of an instance outside the group.
func refuseFor(p *know.Pass, id model.InstanceID, what string) model.Verdict {
	if p.View.Instances.Value[id].State == model.InstanceNotFound && slices.Contains(p.View.Group.Value.Fleet(), id) {
		return refused("%s%s %s", id, problem.NotInEC2, what) // nobody can terminate it
	}
	return refused("%s%s", outsideText(p, id, what), ifOwn(p, id, "; bring it back, or if it cannot return, terminate it: "+model.TerminateCommand(id)))
}

// trackNoVoters records since when no instance outside the group can have a voter of the group's
// cluster, as far as EC2 shows. The time begins again when the tag names another cluster, because the
// node that has just started that cluster may not show in the other facts yet.
func trackNoVoters(p *know.Pass) {
	if p.State.NoVotersSince.Before(p.State.TagChanged) {
		p.State.NoVotersSince = time.Time{}
	}
	tag := p.View.Group.Value.ClusterTag
	tagsAreRead := tag != "" && p.View.Tagged.Known() && model.TaggedCluster(p.View).String() == tag
	noVoters := tagsAreRead && !p.HasList && possibleVoter(p) == ""
	p.State.NoVotersSince = know.TrackSince(p.State.NoVotersSince, p.Now, noVoters)
}

// RestoreSnapshot returns the next step for an operator's request to continue the cluster with a
// snapshot. The node accepts the request only if no other data of the cluster is left. After that,
// the node restores the snapshot, and the other nodes join the new cluster.
func RestoreSnapshot(p *know.Pass, r model.Request) model.Verdict {
	if old := p.Record().Recovery; restoresAlready(old, r) {
		return answerRestore(p, r, old)
	}
	if p.Config.Restore == model.RestoreOff {
		return know.Refuse(r, model.RequestRefused, "recover.snapshot is off on this node; to allow the restore of a backup, set it to ask in quorumd.yaml, and run: systemctl restart quorumd")
	}
	if why := cannotAbandon(p, r); why != "" {
		return know.Refuse(r, model.RequestRefused, why)
	}
	s, ver, ready := prepareRestore(p, r)
	if ready {
		var waits bool
		ver, waits = refuseUnfetched(p, r, s)
		ready = !waits
	}
	if ready {
		ver = beginRestore(p, s)
	} else {
		ver.Tasks = append(watchSurvivors(p, 2*time.Second), model.PollFast{})
	}
	if ver.Reason == model.RequestRefused {
		return know.Refuse(r, model.RequestRefused, ver.Detail)
	}
	ver.Blocks = []model.Concern{model.ConcernJoin}
	return ver
}

// restoresAlready reports whether this node has begun to restore what a request asks for. An operator who
// names a snapshot gets only that snapshot, because the log can have the mistake that it must undo.
func restoresAlready(r *model.Recovery, request model.Request) bool {
	if !r.UnderWay() || !r.WithoutSurvivor() {
		return false
	}
	if replaysLog := r.Snapshot.Log.Index != 0; replaysLog && !request.Newest {
		return false
	}
	s := request.Snapshot
	return r.Snapshot.Name == s.Name && r.Snapshot.SHA256 == s.SHA256 && acceptedLog(request, r.Snapshot.Log) == r.Snapshot.Log
}

// beginRestore returns the next step to restore a snapshot: the checks that no other data of the
// cluster is left, and then the record of this node's part in the recovery. The Reason is
// RequestRefused if the snapshot must not be restored.
func beginRestore(p *know.Pass, s model.StoredSnapshot) model.Verdict {
	ver, blocked := onlySnapshotLeft(p, s)
	if !blocked || p.HasList {
		// Check the agents only after onlySnapshotLeft has waited, so that the agents of new instances
		// have had time to respond.
		ver, blocked = ClusterMayExist(p)
	}
	if !blocked {
		rec := p.Record()
		lost := p.View.Group.Value.TagID() // onlySnapshotLeft has checked the id
		rec.Join(0, 0, model.Volume{})
		rec.Proposal, rec.Restart, rec.SoloRestarts = nil, nil, nil
		rec.Recovery = &model.Recovery{Lost: lost, Agreed: true, Snapshot: s, Abandoned: p.AbandonedInstances()}
		for _, id := range slices.Sorted(maps.Keys(p.View.Tagged.Value)) {
			if i := p.View.Tagged.Value[id]; i.Cluster == lost && i.State == model.InstanceTerminated {
				rec.Recovery.Terminated = append(rec.Recovery.Terminated, id)
			}
		}
		ver = model.Verdict{Reason: model.Recovering, Detail: "restoring " + s.String(), Action: model.WriteRecord{Why: "snapshot", Record: rec}}
	}
	ver.Tasks = append(watchSurvivors(p, 2*time.Second), model.PollFast{}, model.WatchVersions{})
	if s.Voters != "" {
		ver.Tasks = append(ver.Tasks, model.WatchInstances{Every: 2 * time.Second, IDs: s.Voters})
	}
	return ver
}

// answerRestore answers the request for a restore that this node has begun. Only the instance that
// has reserved the data of the lost cluster continues with the restore.
func answerRestore(p *know.Pass, r model.Request, old *model.Recovery) model.Verdict {
	have, _, claim := dataOwner(p, old)
	build := p.View.Outcomes[model.BuildSuccessor{Token: fence.Successor(p, old).Token()}.Key()]
	_, shortened := build.Result.(model.ShortLog)
	gap, hasGap := gapInLog(p, old)
	switch {
	// The node has not reserved the data in the backup store yet. restoreData returns the action for
	// that.
	case claim != nil:
		return model.Verdict{Reason: model.Recovering, Detail: "reserving the data in the backup store: " + p.View.Outcomes[claim.Key()].LastErr}
	case have.Instance == p.View.Self.Instance && hasGap:
		return know.Refuse(r, model.RequestRefused, gap.String())
	case have.Instance == p.View.Self.Instance && build.Failures > 0 && !shortened:
		return know.Refuse(r, model.RequestRefused, "this node already tries to restore "+r.Snapshot.String()+", but fails: "+build.LastErr+"; to choose another backup, add --snapshot NAME")
	case have.Instance == p.View.Self.Instance:
		return know.Accept(r, "this node restores "+old.Snapshot.String()+"; to watch the progress, run: quorumd status --watch")
	case !stateKnown(p, have.Instance):
		return awaitState(have.Instance)
	case !witness.IsOwn(p.View, model.StoredCluster{Name: p.View.Self.ClusterName, Group: have.Group}):
		return know.Refuse(r, model.RequestRefused, fmt.Sprintf("%s of another group (%s) has reserved the data of cluster %s; to continue with a copy, add --other-cluster", have.Instance, have.Group, old.Lost))
	}
	return know.Refuse(r, model.RequestRefused, fmt.Sprintf("%s (%s) has reserved the data of cluster %s: continue there, or if that instance cannot return, terminate it; if EC2 does not know it, add %s", have.Instance, have.Group, old.Lost, model.AbandonFlag(have.Instance)))
}

// onlySnapshotLeft returns why the snapshot must not be restored, for example because a voter
// outside the group possibly has newer data. It returns false if nothing prevents the restore.
// onlySnapshotLeft does not check the instances in the group. ClusterMayExist does that.
func onlySnapshotLeft(p *know.Pass, s model.StoredSnapshot) (model.Verdict, bool) {
	g, etcd := p.View.Group, p.View.EtcdVersion
	lost := g.Value.TagID()
	switch {
	case lost == 0:
		return refused("the group's tag quorumd:cluster-id is %q, so the group has no lost cluster", g.Value.ClusterTag), true
	case model.TaggedCluster(p.View).String() != g.Value.ClusterTag:
		return refused("{this node} was a member of cluster %s, and the group's tag names cluster %s: run the command on another node", model.TaggedCluster(p.View), g.Value.ClusterTag), true
	case p.View.Data.Value.LowSpace != "":
		return refused("%s", p.View.Data.Value.LowSpace), true
	case !know.IsFresh(p, model.SourceVersions, etcd, know.VersionFresh) && etcd.Err == "":
		// Wait only for the first result. If the version cannot be read, continue without it, because a
		// wrapper script can hide it.
		return model.Verdict{Reason: model.Recovering, Detail: "reading the version of etcd"}, true
	}
	if ver, blocked := voterOutside(p); blocked {
		return ver, true
	}
	if id := laterMember(p, lost); id != "" {
		return refuseFor(p, id, "may have data of the later cluster "+p.View.Region.Value.Members[id].Cluster.String()), true
	}
	if ver, blocked := oldVoters(p, s, lost); blocked {
		return ver, true
	}
	if isTooNew(p, s) {
		return refused("the snapshot is of etcd %s, and etcd %s is installed: install the newer etcd first", s.Etcd, etcd.Value), true
	}
	return confirmNoVoters(p)
}

// isTooNew reports whether a snapshot is from a newer minor version of etcd than the installed one.
// The result is false if a version is unknown.
func isTooNew(p *know.Pass, s model.StoredSnapshot) bool {
	theirs, _ := model.ParseVersion(s.Etcd)
	own, known := model.ParseVersion(p.View.EtcdVersion.Value)
	return known && !own.SameLine(theirs) && own.Before(theirs)
}

// confirmNoVoters waits until EC2 has shown for 15 seconds that no instance outside the group can
// have a voter. The tag of a new voter can appear some seconds late.
func confirmNoVoters(p *know.Pass) (model.Verdict, bool) {
	proven := p.State.NoVotersSince.Add(know.GroupFresh)
	if noVoters := !p.State.NoVotersSince.IsZero(); noVoters && membersReadSince(p, proven) {
		return model.Verdict{}, false
	}
	ver := model.Verdict{Reason: model.Recovering, Detail: "checking for 15 seconds that EC2 has terminated all members of cluster " + p.View.Group.Value.ClusterTag}
	if p.Now.Before(proven) {
		ver.Recheck = proven
	}
	return ver, true
}

// membersReadSince reports whether the agent has read the tags quorumd:member and the group since a time.
func membersReadSince(p *know.Pass, t time.Time) bool {
	return know.ReadSince(p, model.SourceTagged, p.View.Tagged, t) && know.ReadSince(p, model.SourceGroup, p.View.Group, t)
}

// oldVoters refuses a restore while an instance outside the group can still have a voter that the
// snapshot names. The package restorerules has the rule. possibleVoter finds such instances only by their
// tag quorumd:member. The tag is missing if an instance's role had no permission to write it. The voters
// of another cluster do not matter.
func oldVoters(p *know.Pass, s model.StoredSnapshot, lost model.ClusterID) (model.Verdict, bool) {
	if !ofThisChain(p, s, lost) {
		return model.Verdict{}, false
	}
	answer := restorerules.Decide(restorerules.Evidence{Others: votersOutside(p, s)})
	if answer.MayBegin {
		return model.Verdict{}, false
	}
	var notInEC2 []model.InstanceID
	for _, m := range answer.Left {
		switch {
		case m.Fate() == restorerules.NotInEC2:
			notInEC2 = append(notInEC2, m.Name)
		case !stateKnown(p, m.Name):
			return awaitState(m.Name), true
		default:
			return refuseFor(p, m.Name, "was a voter when the backup was made"), true
		}
	}
	abandon := model.AbandonFlag(slices.Concat(notInEC2, lostByOperator(p))...)
	return refused("EC2 does not know %s, which had voters when the backup was made, and may still run, for example in another region; "+
		"if these instances no longer exist, run 'quorumd recover --yes' with %s", model.JoinIDs(notInEC2), abandon), true
}

// votersOutside returns what the agent knows about the snapshot's voters outside the group. The list ends
// with the first one that may return, because that one already prevents the restore, and each further
// fact would wake the agent when it expires.
func votersOutside(p *know.Pass, s model.StoredSnapshot) (voters []restorerules.Machine) {
	for name := range strings.SplitSeq(s.Voters, ",") {
		id := model.InstanceID(name)
		if id == "" || !isOutside(p, id) {
			continue
		}
		m := oldMachine(p, id)
		m.InFinalBackup = restorerules.IsFinal(p.View.Store.Value, s)
		if m.Fate() != restorerules.Gone && stateKnown(p, id) {
			m.State = p.View.Instances.Value[id].State
		}
		if voters = append(voters, m); m.Fate() == restorerules.MayReturn {
			break
		}
	}
	return voters
}

// restoreData builds the data of the new cluster from the snapshot. Before that, it reserves the
// data of the lost cluster in the backup store, so that only one node continues with this data. If
// another node was first, this node joins that node's cluster.
func restoreData(p *know.Pass, rec model.Record, next *model.Proposal) model.Verdict {
	r, g := rec.Recovery, p.View.Group
	if !know.IsFresh(p, model.SourceGroup, g, know.GroupFresh) {
		return model.Verdict{Reason: model.GroupUnavailable, Detail: g.Err}
	}
	have, since, claim := dataOwner(p, r)
	h, read := p.History(since)
	reserved := claim == nil
	reservedByOtherNode := reserved && have.Instance != p.View.Self.Instance
	reservedForOtherCluster := reserved && have.Cluster != next.ClusterID()
	alreadyReplaced := g.Value.ClusterTag != r.Lost.String() || h.Newest(r.Lost) != r.Lost
	switch {
	case reservedByOtherNode && !stateKnown(p, have.Instance):
		return awaitState(have.Instance)
	case p.HasList, alreadyReplaced, reservedForOtherCluster:
		rec.Recovery = nil
		return model.Verdict{Reason: model.Recovering, Detail: "another node continues with the data of cluster " + r.Lost.String(), Action: model.WriteRecord{Why: "another node continues", Record: rec}}
	case !reserved:
		return p.Step(*claim, "reserving the data of cluster %s in the backup store", claim.Lost)
	case !know.ReadSince(p, model.SourceGroup, g, since) || !read:
		return model.Verdict{Reason: model.Recovering, Detail: "reading the group and the backup store again: " + p.View.Store.Err}
	}
	if ver, wait := afterShortLog(p, rec); wait {
		return ver
	}
	build := buildAction(p, r, next, "lost-")
	ver := p.Step(build, "restoring %s", r.Snapshot)
	if p.View.Outcomes[build.Key()].Failures > 0 {
		ver = ver.Sayingf("%s; to choose another backup, run on {this node}: quorumd recover --yes --snapshot NAME", ver.Text())
	}
	return ver
}

// stateKnown reports whether EC2 has recently shown the state of an instance.
func stateKnown(p *know.Pass, id model.InstanceID) bool {
	_, seen := p.View.Instances.Value[id]
	return seen && know.IsFresh(p, model.SourceInstances, p.View.Instances, know.GroupFresh)
}

// awaitState returns the verdict that waits until EC2 has shown the state of an instance.
func awaitState(id model.InstanceID) model.Verdict {
	return model.Verdict{Reason: model.Recovering, Detail: "reading the state of " + string(id), Tasks: []model.Task{model.WatchInstances{Every: 2 * time.Second, IDs: string(id)}}}
}

// dataOwner returns the second cluster, which continues with the data of the lost one, according to
// the backup store. If the store names none, claim is the action that reserves the data for this
// node.
//
// If EC2 has terminated the instance of the second cluster, that cluster is lost, too. dataOwner
// then returns the third cluster, which continues with the data of the second one, and so on. The
// terminated instance might have served clients. The group's tag and the backup store show that, so
// this node must read both again before it builds the new data. The result since is the earliest
// time for these reads.
func dataOwner(p *know.Pass, r *model.Recovery) (have model.Successor, since time.Time, claim *model.ClaimData) {
	mine := model.Successor{Cluster: fence.Successor(p, r).ClusterID(), Instance: p.View.Self.Instance, Group: p.View.Group.Value.OwnARN()}
	served := false
	have.Cluster = r.Lost
	for range len(p.View.Outcomes) + 1 { // the limit ends a circle of successors
		action := model.ClaimData{Lost: have.Cluster, Successor: mine}
		last := p.View.Outcomes[action.Key()]
		var reserved bool
		have, reserved = last.Result.(model.Successor)
		switch {
		case !reserved:
			return have, since, &action
		case have.Cluster == mine.Cluster && served:
			return have, last.Started.Add(know.GroupFresh), nil
		case have.Cluster == mine.Cluster:
			return have, since, nil
		case have.Instance == mine.Instance:
			// This instance has reserved the data for an earlier request, but has never started the
			// cluster of that request. So the search continues with that cluster.
		case !successorIsLost(p, have):
			return have, since, nil
		default:
			served = true // this successor has possibly served clients before its instance was terminated
		}
	}
	return have, since, nil
}

// successorIsLost reports whether the instance that has reserved the data cannot continue with it. EC2
// proves a termination only in this node's own account and region.
func successorIsLost(p *know.Pass, s model.Successor) bool {
	if p.IsAbandonedByOperator(s.Instance) {
		return true
	}
	inOwnAccount := witness.AccountOf(s.Group) == witness.AccountOf(p.View.Group.Value.OwnARN())
	return inOwnAccount && p.IsTerminated(s.Instance)
}
