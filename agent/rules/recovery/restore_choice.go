package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/fence"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/witness"
)

// BackupChoice is the choice of [model.History.ChooseBackup], with what only the agent knows about it.
type BackupChoice struct {
	model.BackupChoice
	witness.Ownership
	// rival is a cluster outside the chain that ran later, or 0.
	rival model.ClusterID
}

// ChooseBackup returns the backup with which a group continues after all its members are lost. If the
// group's tag is missing, tagged is 0. The caller must have read the region and the backup store.
func ChooseBackup(p *know.Pass, tagged model.ClusterID) BackupChoice {
	c := p.View.Store.Value.ChooseBackup(tagged)
	return BackupChoice{BackupChoice: c, Ownership: witness.OwnerOf(p.View, c.First), rival: witness.Rival(p.View, c.Last)}
}

// ofOtherGroup reports whether the chain belongs to another group, which possibly no longer exists.
func (c BackupChoice) ofOtherGroup() bool { return c.Ownership != witness.Ownership{} }

// mayRunElsewhere reports whether another group possibly still needs the chain.
func (c BackupChoice) mayRunElsewhere() bool { return c.InUse || c.Hidden }

// hasRival reports whether this group has possibly run a later cluster outside its chain.
func (c BackupChoice) hasRival() bool { return c.rival != 0 && !c.ofOtherGroup() }

// inDoubt reports whether only an operator can choose the backup.
func (c BackupChoice) inDoubt() bool {
	return !c.EndKnown() || c.Several || c.hasRival() || c.hasBreak()
}

func (c BackupChoice) hasBreak() bool { return c.Break.Backup != "" }

// doubt says why a choice is in doubt.
func (c BackupChoice) doubt() string {
	switch {
	case !c.EndKnown():
		return "the order of clusters in the backup store is unknown: " + c.Broken
	case c.Several:
		return "the store also has other clusters, and nothing shows which one belongs to this group"
	case c.hasBreak():
		return fmt.Sprintf("the data of cluster %s went back, and the last backup from before that is %s", c.Break.Cluster, c.Break.Backup)
	}
	return fmt.Sprintf("the backup store shows that cluster %s ran after cluster %s, but not that it replaced it", c.rival, c.Last)
}

// AskForBackup returns the verdict of a node that waits until an operator chooses how to continue.
// The parameter cause says why there is no cluster.
func AskForBackup(p *know.Pass, c BackupChoice, cause say.Text) model.Verdict {
	if c.inDoubt() {
		return witness.AskOperator(problem.StoreConflict, cause, say.Detail(c.doubt()))
	}
	return c.named(askAbout(p, c, cause))
}

// named returns the verdict with this choice's backup, so that quorumd recover restores the same one.
func (c BackupChoice) named(ver model.Verdict) model.Verdict {
	ver.Backup = &c.Backup
	return ver
}

// askAbout returns the question for an operator if the choice is not in doubt.
func askAbout(p *know.Pass, c BackupChoice, cause say.Text) model.Verdict {
	if p.View.Store.Value[c.Backup.Cluster()].Disputed {
		cause = say.Detailf("%s; the data of its members was disputed", cause)
	}
	switch {
	case c.ofOtherGroup() && c.Found():
		return witness.AskOperator(problem.CopyWithBackup, cause, say.Detail(c.Elsewhere))
	case c.ofOtherGroup():
		return witness.AskOperator(problem.CopyWithoutBackup, cause, say.Detail(c.Elsewhere))
	case !c.Found() && !p.View.Store.Value[c.Last].LastBackup.IsZero():
		return witness.AskOperator(problem.BackupsMarked, cause)
	case !c.Found() && !p.Config.Backups():
		return witness.AskOperator(problem.NoStore, cause)
	case !c.Found():
		return witness.AskOperator(problem.NoBackup, cause)
	case !c.Backup.Final:
		return witness.AskOperator(problem.RestoreBackup, cause, say.Time(c.Backup.Until()))
	}
	return witness.AskOperator(problem.RestoreBackup, cause)
}

// readForRestore returns the verdict of a node that must still read the region or the backup store.
// It returns false when it has read both. While an instance may have a member, it possibly still
// makes a backup. So the node reads the store again after that.
func readForRestore(p *know.Pass) (model.Verdict, bool) {
	members, _ := ClusterMayExist(p)
	p.State.NoMembersSince = know.TrackSince(p.State.NoMembersSince, p.Now, members.Reason != model.RequestRefused)
	_, regionRead := p.Region(time.Time{})
	_, storeRead := p.History(model.LastOf(p.State.NoVotersSince, p.State.NoMembersSince))
	switch {
	case !regionRead:
		return witness.Await("the tags of other groups and instances", p.View.Region.Err), true
	case !storeRead:
		return witness.Await("the backup store", p.View.Store.Err), true
	}
	return model.Verdict{}, false
}

// ContinueCluster returns the next step of a node without data whose group's tag names a cluster of
// which no member responds.
func ContinueCluster(p *know.Pass) model.Verdict {
	if ver, missing := fence.CopyTag(p); missing {
		return ver
	}
	ver := restoreNewest(p)
	if ver.Backup != nil && ver.Backup.Name != "" {
		ver.Tasks = append(ver.Tasks, model.WatchVersions{})
	}
	ver.Tasks = append(ver.Tasks, model.WatchTagged{Every: 30 * time.Second}) // to find members on detached instances
	return ver
}

// restoreNewest returns the next step of a new node after all members of the group's cluster are
// lost. If the configuration allows it, the node continues the cluster with its newest backup.
// Otherwise the node waits for an operator.
//
// Several nodes can begin this at the same time. The backup store then decides which one continues,
// see [model.ClaimData]. The others wait for the cluster of that node.
func restoreNewest(p *know.Pass) model.Verdict {
	g := p.View.Group.Value
	missing := say.Detailf("no member of cluster %s responds", g.ClusterTag)
	if g.Ends() {
		return model.Verdict{Reason: model.ClusterMissing}.Sayingf("%s, and the group was scaled to zero", missing)
	}
	tagged, err := model.ParseID[model.ClusterID](g.ClusterTag)
	if err != nil {
		return witness.AskOperator(problem.TagInvalid, say.Name(strconv.Quote(g.ClusterTag)))
	}
	if ver, blocked := readForRestore(p); blocked {
		return ver
	}
	c := ChooseBackup(p, tagged)
	switch {
	case beginsChain(p, tagged):
		return askToRepeatCopy(p)
	case c.ofOtherGroup() && prefersOwnChain(p, c):
		// Another tool has set the tag to that of another group. The store still knows this group's own
		// cluster, so the node writes the right tag after this step.
		return fence.ChangeTag(p, model.ClusterMissing, model.DeleteTag{Value: g.ClusterTag}, "%s, so {this node} corrects the group's tag", c.Elsewhere)
	case c.hasRival() && builderOf(p, tagged) != "":
		// A recovery changes the tag before it records the new cluster in the store.
		return model.Verdict{Reason: model.ClusterMissing}.Sayingf("%s yet, but %s is starting it", missing, builderOf(p, tagged))
	case c.ofOtherGroup() || c.inDoubt():
		if unread := volumesBeforeBackup(p, model.StoredSnapshot{}); len(unread) > 0 {
			missing = say.Detailf("%s; %s", missing, unreadText(p, tagged, unread))
		}
		return AskForBackup(p, c, missing)
	case c.Last != tagged:
		ver := followChain(p, tagged, c.Last)
		ver.Reason = model.ClusterMissing
		return c.named(ver)
	case c.Found() && isTooNew(p, c.Backup):
		return c.named(witness.AskOperator(problem.BackupTooNew, missing, say.Name(fmt.Sprint(c.Backup.Etcd)), say.Name(p.View.EtcdVersion.Value)))
	}
	unread := volumesBeforeBackup(p, c.Backup)
	switch givesUp := p.Config.RecoverAlways && len(unread) > 0 && p.Reached(patienceEnds(p.State.NoVotersSince, p.Now)); {
	case p.Config.DataVolume && p.State.NoVotersSince.IsZero() && !p.View.Tagged.Ever() && p.View.Tagged.Err == "":
		return witness.Await("the tags quorumd:member", "")
	case len(unread) > 0 && unread[0].ID == model.UnlistedVolumes && p.View.Volumes.Err == "":
		return witness.Await("the volumes", "")
	case len(unread) > 0 && !givesUp:
		return AskForBackup(p, c, say.Detailf("%s; %s", missing, unreadText(p, tagged, unread)))
	case !c.Found() || !restoresAlone(p, c):
		return AskForBackup(p, c, missing)
	}
	return c.named(restoreAlone(p, c))
}

// builderOf returns the other node of the group that is about to start the cluster id after a
// recovery, or "". The backup store does not know this cluster yet.
func builderOf(p *know.Pass, id model.ClusterID) model.InstanceID {
	if p.View.Store.Value[id].Served() {
		return ""
	}
	builds := func(o model.Peer) bool {
		hasBuilt := o.HasData && o.Cluster == id
		return o.Recovery.UnderWay() || hasBuilt
	}
	for builder := range witness.Nodes(p, builds) {
		return builder
	}
	return ""
}

// prefersOwnChain reports whether this group has a cluster that it must continue instead of the other
// group's cluster in its tag. A later cluster of a deleted group is possibly this stack's under
// another name, so only an operator can decide about it.
func prefersOwnChain(p *know.Pass, c BackupChoice) bool {
	h, own := p.View.Store.Value, witness.OwnChainEnd(p.View)
	ownRanLater := h[own].LastSeen().After(h[c.Last].LastSeen())
	return own != 0 && (c.mayRunElsewhere() || ownRanLater)
}

// restoresAlone reports whether the configuration allows the restore of a backup without an
// operator. A backup of an earlier cluster needs an operator, unless it contains all writes. So does any after a dispute.
func restoresAlone(p *know.Pass, c BackupChoice) bool {
	switch p.Config.Restore {
	case model.RestoreFinal:
		return c.Backup.Final
	case model.RestoreNewest:
		return c.Backup.Final || c.Backup.Cluster() == c.Last && !p.View.Store.Value[c.Last].Disputed
	}
	return false
}

// restoreAlone returns the next step to restore a backup without an operator.
func restoreAlone(p *know.Pass, c BackupChoice) (ver model.Verdict) {
	have, _, claim := dataOwner(p, &model.Recovery{Lost: c.Last, Snapshot: c.Backup})
	if claim == nil && have.Instance != p.View.Self.Instance {
		ver = awaitState(have.Instance) // if EC2 has terminated it, another node must continue
		ver.Reason = model.ClusterMissing
		ver = ver.Sayingf("%s continues with a backup, and {this node} then joins; to see its progress, run quorumd status there", have.Instance)
		if p.View.Instances.Value[have.Instance].State == model.InstanceNotFound && witness.IsOwn(p.View, model.StoredCluster{Name: p.View.Self.ClusterName, Group: have.Group}) {
			ver.Detail = string(have.Instance) + " has begun to restore a backup, but EC2 does not know that instance; if it no longer exists, run: quorumd recover --yes " + model.AbandonFlag(have.Instance)
		}
		return ver
	}
	if ver = beginRestore(p, c.Backup); ver.Action == nil {
		ver.Reason = model.ClusterMissing
		return ver.Sayingf("{this node} cannot restore the newest backup yet: %s", ver.Text())
	}
	return ver
}

// followChain returns the next step to change the group's tag from an older cluster to a later one.
// The Reason is RequestRefused if the older cluster possibly still has a member.
func followChain(p *know.Pass, old, later model.ClusterID) model.Verdict {
	ver, blocked := ClusterMayExist(p)
	if !blocked {
		ver, blocked = voterOutside(p)
	}
	if !blocked {
		ver = fence.ChangeTag(p, model.Recovering, model.ReplaceTag{Old: old, New: later}, "{this node} corrects the tag")
	}
	ver = ver.Sayingf("the group's tag names cluster %s, but cluster %s is newer: %s", old, later, ver.Text())
	ver.Tasks = append(watchSurvivors(p, 5*time.Second), model.PollFast{})
	return ver
}

// prepareRestore returns the next step before an operator's request can restore its snapshot: the
// group's tag must name the end of this group's chain. The result ready is true when the restore
// can begin. The result s is the snapshot, which counts as final only if it contains all writes.
func prepareRestore(p *know.Pass, r model.Request) (s model.StoredSnapshot, ver model.Verdict, ready bool) {
	s = r.Snapshot
	if p.HasList {
		ver, blocked := ClusterMayExist(p)
		return s, ver, !blocked
	}
	if ver, blocked := readForRestore(p); blocked {
		if ver.Question != nil { // the read has failed
			return s, refused("%s", ver.Question.Cause), false
		}
		return s, ver, false
	}
	tagged, err := model.ParseID[model.ClusterID](p.View.Group.Value.ClusterTag)
	if err != nil {
		return s, refused("the group's tag quorumd:cluster-id is %q, which is not the id of a cluster", p.View.Group.Value.ClusterTag), false
	}
	c := ChooseBackup(p, cmp.Or(tagged, s.Cluster()))
	s.Final, s.Log = c.HasAllWrites(s) && c.rival == 0, model.LogPoint{}
	if r.Newest && c.Is(s) {
		s.Log = acceptedLog(r, c.Backup.Log)
	}
	copiesNewest := r.OtherCluster && r.Newest && c.Found()
	ownerUnknown := p.View.Store.Value[c.Last].Group == ""
	switch ver, blocked := refuseChoice(p, r, c, tagged); {
	case blocked:
		return s, ver, false
	case tagged == 0:
		return s, tagForRestore(p, r, c), false
	case r.OtherCluster && c.ofOtherGroup():
		if ver, blocked := ClusterMayExist(p); blocked {
			return s, ver, false
		}
		return s, fence.ChangeTag(p, model.Recovering, model.DeleteTag{Value: tagged.String()}, "this group gets a cluster of its own"), false
	case !c.EndKnown():
		return s, followChain(p, tagged, NewChain(p)), false
	case copiesNewest && ownerUnknown:
		return s, followChain(p, tagged, NewChain(p)), false
	case c.Last != tagged:
		return s, followChain(p, tagged, c.Last), false
	}
	return s, model.Verdict{}, true
}

// refuseChoice refuses a request that would continue another group's cluster, or that would restore
// an older backup which the operator has not named.
func refuseChoice(p *know.Pass, r model.Request, c BackupChoice, tagged model.ClusterID) (model.Verdict, bool) {
	namesCopy := r.OtherCluster && !r.Newest
	repeatsCopy := r.OtherCluster && beginsChain(p, tagged)
	reliesOnStore := r.Newest || !c.EndKnown()
	takesOverWithoutTag := c.ofOtherGroup() && tagged == 0
	switch {
	case namesCopy, repeatsCopy:
	case c.inDoubt() && reliesOnStore:
		return refused("%s; take the name of the right backup from 'quorumd backup list', and add --other-cluster --snapshot NAME", c.doubt()), true
	case r.OtherCluster:
	case c.mayRunElsewhere(), takesOverWithoutTag:
		return refused("%s, so this group must not replace that cluster; to continue with a copy of its data, add --other-cluster", c.Elsewhere), true
	case c.Is(r.Snapshot):
	case r.Newest:
		return refused("the backup store now has the newer backup %s; repeat the command", c.Backup), true
	case c.NeedsOtherCluster(r.Snapshot):
		return refused("the backup is of cluster %s, but the newest cluster is %s; to restore it anyway, add --other-cluster", r.Snapshot.Cluster(), c.Last), true
	}
	return model.Verdict{}, false
}

// tagForRestore returns the next step to write the missing tag before a restore. If the group has no
// cluster of its own, a copy begins a new chain, so that the chain of the original stays as it is.
func tagForRestore(p *know.Pass, r model.Request, c BackupChoice) model.Verdict {
	found, unread, complete := witness.All(p)
	if !complete {
		return unread
	}
	if ver, blocked := ClusterMayExist(p); blocked {
		return ver
	}
	id := witness.KnownCluster(p.View, found)
	switch {
	case id != 0:
	case r.OtherCluster:
		id = NewChain(p)
	default:
		id = c.Last
	}
	return fence.ChangeTag(p, model.Recovering, model.WriteTag{Cluster: id}, "writing the tag quorumd:cluster-id=%s", id)
}

// NewChain returns an id that no cluster has. A restore needs a lost cluster, whose entry in the
// backup store decides which node continues. This id takes its place. All nodes of the group compute
// the same one.
func NewChain(p *know.Pass) model.ClusterID {
	g, h := p.View.Group.Value, p.View.Store.Value
	for n := 0; ; n++ {
		id := model.ClusterID(model.ComputeMemberID(g.ARN, fmt.Sprint("chain ", n)))
		if _, broken := h.Chain(id); broken == "" && h.Newest(id) == id {
			return id
		}
	}
}

// beginsChain reports whether an operator's request has written this id to the tag, and no node has
// reserved the data since then.
func beginsChain(p *know.Pass, tagged model.ClusterID) bool {
	return tagged == NewChain(p) && p.View.Store.Value[tagged].Successor.Cluster == 0
}

// askToRepeatCopy returns the verdict of a node whose group's tag begins a new chain. The request
// possibly runs on another node, or was interrupted.
func askToRepeatCopy(p *know.Pass) model.Verdict {
	cause := say.Detail("an operator has begun to restore a backup with --other-cluster, but no node restores it yet")
	c := ChooseBackup(p, 0)
	if c.inDoubt() || !c.Found() {
		return AskForBackup(p, c, cause)
	}
	return c.named(witness.AskOperator(problem.RepeatRestore, cause))
}

// tagIsCopy reports whether the cluster in the group's tag belongs to another group that still
// needs it.
func tagIsCopy(p *know.Pass) bool {
	tagged := p.View.Group.Value.TagID()
	return tagged != 0 && witness.OwnerOf(p.View, tagged).InUse
}

// ofThisChain reports whether a snapshot is from the cluster lost, or from a cluster that it has
// replaced.
func ofThisChain(p *know.Pass, s model.StoredSnapshot, lost model.ClusterID) bool {
	ids, _ := p.View.Store.Value.Chain(s.Cluster())
	return slices.Contains(ids, lost)
}
