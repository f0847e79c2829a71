package policy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// StoredSnapshot is a snapshot in the backup store.
type StoredSnapshot struct {
	Name string `json:"name"`
	// SHA256 is the checksum of the whole file.
	SHA256 string    `json:"sha256"`
	Taken  time.Time `json:"taken"`
	// Etcd is the version of etcd from which the snapshot was taken.
	Etcd string `json:"etcd"`
	// Voters are the instances that had voters when the snapshot was taken, separated by commas.
	Voters string `json:"voters,omitempty"`
	// Final reports whether the snapshot contains all writes, because it was made after the last
	// voter had stopped etcd.
	Final bool `json:"final,omitempty"`
}

// FoundBackup is the result of [FindBackup].
type FoundBackup struct {
	StoredSnapshot
	// Index is the raft index of a log entry that the snapshot contains, or 0 if that is unknown.
	Index uint64
}

// Text returns all fields of the backup, for [ParseFoundBackup].
func (s FoundBackup) Text() string {
	return strings.Join([]string{s.Name, s.SHA256, s.Taken.Format(time.RFC3339Nano), s.Etcd, s.Voters, strconv.FormatUint(s.Index, 10), strconv.FormatBool(s.Final)}, " ")
}

// ParseFoundBackup reads what [FoundBackup.Text] has written.
func ParseFoundBackup(text string) (FoundBackup, error) {
	words := strings.Split(text, " ")
	if len(words) != 7 {
		return FoundBackup{}, fmt.Errorf("invalid description of a backup: %.200q", text)
	}
	taken, err := time.Parse(time.RFC3339Nano, words[2])
	index, errIndex := strconv.ParseUint(words[5], 10, 64)
	s := StoredSnapshot{Name: words[0], SHA256: words[1], Taken: taken, Etcd: words[3], Voters: words[4], Final: words[6] == "true"}
	return FoundBackup{s, index}, errors.Join(err, errIndex)
}

// String returns the snapshot's name and the time when it was taken.
func (s StoredSnapshot) String() string {
	return fmt.Sprintf("%s of %s UTC", s.Name, s.Taken.UTC().Format(time.DateTime))
}

// Successor is the cluster that continues with the data of a lost cluster. The backup store has at
// most one successor for each lost cluster, and never replaces a successor.
type Successor struct {
	Cluster ClusterID
	// Instance is the only instance that can start this cluster.
	Instance InstanceID
	// Group is the ARN of the instance's group.
	Group string
}

// String returns the successor in the form that is stored in the backup store.
func (s Successor) String() string { return fmt.Sprintf("%s %s %s", s.Cluster, s.Instance, s.Group) }

// ParseSuccessor reads what [Successor.String] has written.
func ParseSuccessor(text string) (Successor, error) {
	words := strings.SplitN(text, " ", 3) // the ARN has the group's name, which can have spaces
	if len(words) == 3 {
		id, err := ParseID[ClusterID](words[0])
		if s := (Successor{id, InstanceID(words[1]), words[2]}); err == nil && id != 0 && s.Instance.Valid() && s.String() == text {
			return s, nil
		}
	}
	return Successor{}, fmt.Errorf("invalid successor %.200q: must be a cluster id, an instance id and the ARN of a group", text)
}

// possibleVoter returns an instance outside the group that possibly still has a voter of the
// group's cluster, or "" if there is none.
func (p *pass) possibleVoter() InstanceID {
	g := p.v.Group.Value
	for _, id := range slices.Sorted(maps.Keys(p.v.Tagged.Value)) {
		i := p.v.Tagged.Value[id]
		if i.Cluster.String() == g.ClusterTag && i.State != InstanceTerminated && p.mayRunOutside(id) {
			return id
		}
	}
	return ""
}

// mayRunOutside reports whether an instance is not in the group, and possibly still runs. The
// result is false if an operator has abandoned the instance.
func (p *pass) mayRunOutside(id InstanceID) bool {
	return id != p.v.Self.Instance && !slices.Contains(p.v.Group.Value.Fleet(), id) && !p.isTerminated(id) && !p.isAbandonedByOperator(id)
}

// outsideText describes an instance outside the group, with the text what after its id and state. If
// the instance is in another group, the result says so.
func (p *pass) outsideText(id InstanceID, what string) string {
	text := fmt.Sprintf("%s (%s) %s", id, cmp.Or(p.v.Tagged.Value[id].State, p.v.Instances.Value[id].State, p.v.Region.Value.Members[id].State), what)
	if group := p.otherGroupOf(id); group != "" {
		text += "; it is in group " + group + ", so leave it as it is; if this group is a copy, run: " + copyCommand
	}
	return text
}

// ifOwn returns advice about an instance, or "" if the instance is in the group of another cluster.
func (p *pass) ifOwn(id InstanceID, advice string) string {
	if p.otherGroupOf(id) != "" {
		return ""
	}
	return advice
}

// voterOutside refuses to give up the cluster in the group's tag while an instance outside the group
// possibly has a voter of it. The Reason is empty if there is no such instance.
func (p *pass) voterOutside() Verdict {
	t, tag := p.v.Tagged, p.v.Group.Value.ClusterTag
	switch id := p.possibleVoter(); {
	case !isFresh(p, SourceTagged, t, groupFresh):
		return Verdict{Reason: Recovering, Detail: "reading the tags quorumd:member: " + t.Err}
	case id != "":
		return p.refuseFor(id, "is not terminated, and may have newer data of cluster "+tag)
	}
	return Verdict{}
}

// refuseFor refuses a restore because of an instance outside the group.
func (p *pass) refuseFor(id InstanceID, what string) Verdict {
	return refused("%s%s", p.outsideText(id, what), p.ifOwn(id, "; bring it back, or if it cannot return, terminate it: "+terminateCommand(id)))
}

// trackNoVoters records since when no instance outside the group can have a voter of the group's
// cluster, as far as EC2 shows.
func (p *pass) trackNoVoters() {
	tag := p.v.Group.Value.ClusterTag
	noVoters := tag != "" && !p.listed && p.v.Tagged.Known() && TaggedCluster(p.v).String() == tag && p.possibleVoter() == ""
	p.next.NoVotersSince = trackSince(p.next.NoVotersSince, p.now, noVoters)
}

// restoreSnapshot returns the next step for an operator's request to continue the cluster with a
// snapshot. The node accepts the request only if no other data of the cluster is left. After that,
// the node restores the snapshot, and the other nodes join the new cluster.
func (p *pass) restoreSnapshot(r Request) Verdict {
	if old := p.record().Recovery; old.underWay() && old.withoutSurvivor() && old.Snapshot.Name == r.Snapshot.Name && old.Snapshot.SHA256 == r.Snapshot.SHA256 {
		return p.answerRestore(r, old)
	}
	if p.cfg.Restore == RestoreOff {
		return refuse(r, RequestRefused, "recover.snapshot is off on this node; to allow the restore of a backup, set it to ask in quorumd.yaml, and run: systemctl restart quorumd")
	}
	if why := p.cannotAbandon(r); why != "" {
		return refuse(r, RequestRefused, why)
	}
	s, ver := p.prepareRestore(r)
	if ver.Reason == "" {
		ver = p.beginRestore(s)
	} else {
		ver.Tasks = append(p.watchSurvivors(2*time.Second), PollFast{})
	}
	if ver.Reason == RequestRefused {
		return refuse(r, RequestRefused, ver.Detail)
	}
	ver.Blocks = []Concern{ConcernJoin}
	return ver
}

// beginRestore returns the next step to restore a snapshot: the checks that no other data of the
// cluster is left, and then the record of this node's part in the recovery. The Reason is
// RequestRefused if the snapshot must not be restored.
func (p *pass) beginRestore(s StoredSnapshot) Verdict {
	ver := p.onlySnapshotLeft(s)
	if ver.Reason == "" || p.listed {
		// Check the agents only after onlySnapshotLeft has waited, so that the agents of new instances
		// have had time to respond.
		ver = p.clusterMayExist()
	}
	if ver.Reason == "" {
		rec := p.record()
		lost, _ := ParseID[ClusterID](p.v.Group.Value.ClusterTag) // onlySnapshotLeft has checked the id
		rec.join(0, 0, Volume{})
		rec.Proposal, rec.Restart, rec.SoloRestarts = nil, nil, nil
		rec.Recovery = &Recovery{Lost: lost, Agreed: true, Snapshot: s, Abandoned: p.abandonedInstances()}
		for _, id := range slices.Sorted(maps.Keys(p.v.Tagged.Value)) {
			if i := p.v.Tagged.Value[id]; i.Cluster == lost && i.State == InstanceTerminated {
				rec.Recovery.Terminated = append(rec.Recovery.Terminated, id)
			}
		}
		ver = Verdict{Reason: Recovering, Detail: "restoring " + s.String(), Action: WriteRecord{Why: "snapshot", Record: rec}}
	}
	ver.Tasks = append(p.watchSurvivors(2*time.Second), PollFast{}, WatchVersions{})
	if s.Voters != "" {
		ver.Tasks = append(ver.Tasks, WatchInstances{Every: 2 * time.Second, IDs: s.Voters})
	}
	return ver
}

// answerRestore answers the request for a restore that this node has begun. Only the instance that
// has reserved the data of the lost cluster continues with the restore.
func (p *pass) answerRestore(r Request, old *Recovery) Verdict {
	have, _, claim := p.dataOwner(old)
	build := p.v.Outcomes[BuildSuccessor{Token: p.successor(old).Token()}.Key()]
	switch {
	// The node has not reserved the data in the backup store yet. restoreData returns the action for
	// that.
	case claim != nil:
		return Verdict{Reason: Recovering, Detail: "reserving the data in the backup store: " + p.v.Outcomes[claim.Key()].LastErr}
	case have.Instance == p.v.Self.Instance && build.Failures > 0:
		return refuse(r, RequestRefused, "this node already tries to restore "+r.Snapshot.String()+", but fails: "+build.LastErr+"; to choose another backup, add --snapshot NAME")
	case have.Instance == p.v.Self.Instance:
		return accept(r, "this node restores "+r.Snapshot.String()+"; to watch the progress, run: quorumd status --watch")
	case !p.stateKnown(have.Instance):
		return awaitState(have.Instance)
	case !p.isOwn(StoredCluster{Name: p.v.Self.ClusterName, Group: have.Group}):
		return refuse(r, RequestRefused, fmt.Sprintf("%s of another group (%s) has reserved the data of cluster %s; to continue with a copy, add --other-cluster", have.Instance, have.Group, old.Lost))
	}
	return refuse(r, RequestRefused, fmt.Sprintf("%s (%s) has reserved the data of cluster %s: continue there, or if that instance cannot return, terminate it; if EC2 does not know it, add %s", have.Instance, have.Group, old.Lost, abandonFlag(have.Instance)))
}

// onlySnapshotLeft returns why the snapshot must not be restored, for example because a voter
// outside the group possibly has newer data. The Reason is empty if nothing prevents the restore.
// onlySnapshotLeft does not check the instances in the group. clusterMayExist does that.
func (p *pass) onlySnapshotLeft(s StoredSnapshot) Verdict {
	g, etcd := p.v.Group, p.v.EtcdVersion
	lost, _ := ParseID[ClusterID](g.Value.ClusterTag)
	switch {
	case lost == 0:
		return refused("the group's tag quorumd:cluster-id is %q, so the group has no lost cluster", g.Value.ClusterTag)
	case TaggedCluster(p.v).String() != g.Value.ClusterTag:
		return refused("this node was a member of cluster %s, and the group's tag names cluster %s: run the command on another node", TaggedCluster(p.v), g.Value.ClusterTag)
	case p.v.Data.Value.LowSpace != "":
		return refused("%s", p.v.Data.Value.LowSpace)
	case !isFresh(p, SourceVersions, etcd, versionFresh) && etcd.Err == "":
		// Wait only for the first result. If the version cannot be read, continue without it, because a
		// wrapper script can hide it.
		return Verdict{Reason: Recovering, Detail: "reading the version of etcd"}
	}
	if ver := p.voterOutside(); ver.Reason != "" {
		return ver
	}
	if id := p.laterMember(lost); id != "" {
		return p.refuseFor(id, "may have data of the later cluster "+p.v.Region.Value.Members[id].Cluster.String())
	}
	if ver := p.oldVoters(s, lost); ver.Reason != "" {
		return ver
	}
	if p.isTooNew(s) {
		return refused("the snapshot is of etcd %s, and etcd %s is installed: install the newer etcd first", s.Etcd, etcd.Value)
	}
	return p.confirmNoVoters()
}

// isTooNew reports whether a snapshot is from a newer minor version of etcd than the installed one.
// The result is false if a version is unknown.
func (p *pass) isTooNew(s StoredSnapshot) bool {
	theirs, _ := ParseVersion(s.Etcd)
	own, known := ParseVersion(p.v.EtcdVersion.Value)
	return known && !own.sameLine(theirs) && own.Before(theirs)
}

// confirmNoVoters waits until EC2 has shown for 15 seconds that no instance outside the group can
// have a voter. The tag of a new voter can appear some seconds late.
func (p *pass) confirmNoVoters() Verdict {
	proven := p.next.NoVotersSince.Add(groupFresh)
	if !p.next.NoVotersSince.IsZero() && readSince(p, SourceTagged, p.v.Tagged, proven) && readSince(p, SourceGroup, p.v.Group, proven) {
		return Verdict{}
	}
	ver := Verdict{Reason: Recovering, Detail: "checking for 15 seconds that EC2 has terminated all members of cluster " + p.v.Group.Value.ClusterTag}
	if p.now.Before(proven) {
		ver.Recheck = proven
	}
	return ver
}

// oldVoters checks the instances that had voters when the snapshot was taken, and are not in the
// group now. If such an instance is not terminated, the snapshot must not be restored.
// possibleVoter finds such instances only by their tag quorumd:member. The tag is missing if an
// instance's role had no permission to write it. The voters of another cluster do not matter.
//
// An instance that EC2 does not know can still serve, so it counts as terminated only after an hour,
// see isTerminated. A final snapshot needs no such proof, because its voters have stopped etcd.
func (p *pass) oldVoters(s StoredSnapshot, lost ClusterID) Verdict {
	if !p.ofThisChain(s, lost) {
		return Verdict{}
	}
	var unproven []InstanceID
	for id := range strings.SplitSeq(s.Voters, ",") {
		id := InstanceID(id)
		if id == "" || !p.mayRunOutside(id) {
			continue
		}
		if !p.stateKnown(id) {
			return awaitState(id)
		}
		switch p.v.Instances.Value[id].State {
		case InstanceTerminated:
		case InstanceNotFound:
			unproven = append(unproven, id)
		default:
			return p.refuseFor(id, "was a voter when the backup was made")
		}
	}
	// Ask the store, because s.Final is also false if only a later cluster may have more writes.
	if newest := p.v.Store.Value[s.Cluster()].Backup; len(unproven) == 0 || newest.Name == s.Name && newest.Final {
		return Verdict{}
	}
	abandon := abandonFlag(slices.Concat(unproven, p.lostByOperator())...)
	return refused("EC2 does not know %s, which had voters when the backup was made, and may still run, for example in another region; "+
		"if these instances no longer exist, run 'quorumd recover --yes' with %s", joinIDs(unproven), abandon)
}

// restoreData builds the data of the new cluster from the snapshot. Before that, it reserves the
// data of the lost cluster in the backup store, so that only one node continues with this data. If
// another node was first, this node joins that node's cluster.
func (p *pass) restoreData(rec Record, next *Proposal) Verdict {
	r, g := rec.Recovery, p.v.Group
	if !isFresh(p, SourceGroup, g, groupFresh) {
		return Verdict{Reason: GroupUnavailable, Detail: g.Err}
	}
	have, since, claim := p.dataOwner(r)
	h, read := p.history(since)
	switch {
	case claim == nil && have.Instance != p.v.Self.Instance && !p.stateKnown(have.Instance):
		return awaitState(have.Instance)
	case p.listed || g.Value.ClusterTag != r.Lost.String() || h.newest(r.Lost) != r.Lost || claim == nil && have.Cluster != next.ClusterID():
		rec.Recovery = nil
		return Verdict{Reason: Recovering, Detail: "another node continues with the data of cluster " + r.Lost.String(), Action: WriteRecord{Why: "another node continues", Record: rec}}
	case claim != nil:
		return p.step(*claim, "reserving the data of cluster "+claim.Lost.String()+" in the backup store")
	case !readSince(p, SourceGroup, g, since) || !read:
		return Verdict{Reason: Recovering, Detail: "reading the group and the backup store again: " + p.v.Store.Err}
	}
	build := BuildSuccessor{Token: next.Token(), PeerURL: next.Members[0].PeerURL, Why: "lost-" + r.Lost.String(), Snapshot: r.Snapshot}
	ver := p.step(build, "restoring "+r.Snapshot.String())
	if p.v.Outcomes[build.Key()].Failures > 0 {
		ver.Detail += "; to choose another backup, run on this node: quorumd recover --yes --snapshot NAME"
	}
	return ver
}

// stateKnown reports whether EC2 has recently shown the state of an instance.
func (p *pass) stateKnown(id InstanceID) bool {
	_, seen := p.v.Instances.Value[id]
	return seen && isFresh(p, SourceInstances, p.v.Instances, groupFresh)
}

// awaitState returns the verdict that waits until EC2 has shown the state of an instance.
func awaitState(id InstanceID) Verdict {
	return Verdict{Reason: Recovering, Detail: "reading the state of " + string(id), Tasks: []Task{WatchInstances{Every: 2 * time.Second, IDs: string(id)}}}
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
func (p *pass) dataOwner(r *Recovery) (have Successor, since time.Time, claim *ClaimData) {
	mine := Successor{p.successor(r).ClusterID(), p.v.Self.Instance, p.v.Group.Value.OwnARN()}
	served := false
	have.Cluster = r.Lost
	for range len(p.v.Outcomes) + 1 { // the limit ends a circle of successors
		action := ClaimData{Lost: have.Cluster, Successor: mine}
		last := p.v.Outcomes[action.Key()]
		var err error
		have, err = ParseSuccessor(last.Detail)
		switch {
		case err != nil:
			return have, since, &action
		case have.Cluster == mine.Cluster && served:
			return have, last.Started.Add(groupFresh), nil
		case have.Cluster == mine.Cluster:
			return have, since, nil
		case have.Instance == mine.Instance:
			// This instance has reserved the data for an earlier request, but has never started the
			// cluster of that request. So the search continues with that cluster.
		case !p.isAbandonedByOperator(have.Instance) && (accountOf(have.Group) != accountOf(mine.Group) || !p.isTerminated(have.Instance)):
			return have, since, nil
		default:
			served = true // this successor has possibly served clients before its instance was terminated
		}
	}
	return have, since, nil
}
