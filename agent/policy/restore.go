package policy

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// backupChoice is the backup with which a group continues after all its members are lost.
type backupChoice struct {
	// lost is the newest cluster of the chain. The group's tag must name it before a restore begins.
	lost ClusterID
	// backup has the newest data of that chain, or is zero if there is none.
	backup StoredSnapshot
	ownership
	// broken says why the end of the chain is unknown. It is empty if the end is known.
	broken string
	// rival is a cluster outside the chain that ran later, or 0.
	rival ClusterID
	// several reports whether the group has no tag, and the store has more than one chain.
	several bool
}

// chooseBackup follows the chain of clusters from the cluster in the group's tag to its end, and
// returns the newest backup there. If the tag is missing, tagged is 0, and chooseBackup uses the
// chain that ran last. The caller must have read the region and the backup store.
func (p *pass) chooseBackup(tagged ClusterID) backupChoice {
	h := p.v.Store.Value
	var c backupChoice
	if ends := h.ends(); tagged == 0 && len(ends) > 0 {
		tagged, c.several = ends[0], len(ends) > 1
	}
	_, c.broken = h.chain(tagged)
	c.lost = h.newest(tagged)
	c.backup, c.ownership, c.rival = h.backupFor(c.lost), p.ownerOf(tagged), p.rival(c.lost)
	return c
}

// disagreement says why only an operator can choose the backup, or returns "".
func (c backupChoice) disagreement() string {
	switch {
	case c.broken != "":
		return "the order of clusters in the backup store is unknown: " + c.broken
	case c.several:
		return "the store also has other clusters, and nothing shows which one belongs to this group"
	case c.rival != 0 && c.elsewhere == "":
		return fmt.Sprintf("the backup store shows that cluster %s ran after cluster %s, but not that it replaced it", c.rival, c.lost)
	}
	return ""
}

// askForBackup returns the verdict of a node that waits until an operator chooses how to continue.
// The parameter cause says why there is no cluster.
func (p *pass) askForBackup(c backupChoice, cause string) Verdict {
	if why := c.disagreement(); why != "" {
		return p.askOperator(StoreConflict, cause+"; "+why,
			"Take the name of the right backup from 'quorumd backup list', or start an empty cluster with '"+discardCommand+"'. To restore the backup, run",
			"quorumd recover --other-cluster --snapshot NAME")
	}
	p.nextBackup = c.backup
	switch {
	case c.elsewhere != "" && c.backup.Name != "":
		return p.askOperator(OtherCluster, cause+"; "+c.elsewhere+", so this group is probably a copy",
			"Leave the other group as it is. If both groups hold one cluster, give them the same tag quorumd:cluster. Otherwise start an empty cluster with '"+discardCommand+"', or copy that cluster's newest backup", copyCommand)
	case c.elsewhere != "":
		return p.askOperator(OtherCluster, cause+"; "+c.elsewhere+", so this group is probably a copy",
			"Leave the other group as it is. If both groups hold one cluster, give them the same tag quorumd:cluster. To start an empty cluster, run", discardCommand)
	case c.backup.Name == "":
		lacks := ", and backup.url has no backup of it"
		if p.cfg.BackupEvery == 0 {
			lacks = ", and backup.url is not set"
		}
		return p.askOperator(ClusterMissing, cause+lacks,
			"If all members are lost and you have a snapshot file, run 'quorumd restore FILE'. If you do not need the data, run", discardCommand)
	case !c.backup.Final:
		cause += "; the newest backup lacks all writes after " + c.backup.Taken.UTC().Format(time.DateTime) + " UTC"
	}
	return p.askOperator(ClusterMissing, cause, "If all members are lost, continue with a backup", recoverCommand)
}

// readForRestore returns the verdict of a node that must still read the region or the backup store.
// The Reason is empty when it has read both. While an instance may have a member, it possibly still
// makes a backup. So the node reads the store again after that.
func (p *pass) readForRestore() Verdict {
	p.next.NoMembersSince = trackSince(p.next.NoMembersSince, p.now, p.clusterMayExist().Reason != RequestRefused)
	_, regionRead := p.region(time.Time{})
	_, storeRead := p.history(lastOf(p.next.NoVotersSince, p.next.NoMembersSince))
	switch {
	case !regionRead:
		return p.awaitWitness("the tags of other groups and instances", p.v.Region.Err)
	case !storeRead:
		return p.awaitWitness("the backup store", p.v.Store.Err)
	}
	return Verdict{}
}

// continueCluster returns the next step of a node without data whose group's tag names a cluster of
// which no member responds.
func (p *pass) continueCluster() Verdict {
	if ver, missing := p.copyTag(); missing {
		return ver
	}
	ver := p.restoreNewest()
	ver.Tasks = append(ver.Tasks, WatchTagged{Every: 30 * time.Second}) // to find members on detached instances
	return ver
}

// restoreNewest returns the next step of a new node after all members of the group's cluster are
// lost. If the configuration allows it, the node continues the cluster with its newest backup.
// Otherwise the node waits for an operator.
//
// Several nodes can begin this at the same time. The backup store then decides which one continues,
// see [ClaimData]. The others wait for the cluster of that node.
func (p *pass) restoreNewest() Verdict {
	g := p.v.Group.Value
	missing := "no member of cluster " + g.ClusterTag + " responds"
	if g.Ends() {
		return Verdict{Reason: ClusterMissing, Detail: missing + ", and the group was scaled to zero"}
	}
	tagged, err := ParseID[ClusterID](g.ClusterTag)
	if err != nil {
		return p.askOperator(ClusterMissing, fmt.Sprintf("the group's tag quorumd:cluster-id is %q, which is not the id of a cluster", g.ClusterTag),
			"Set the tag to the cluster's id. To see the ids of clusters with backups, run", "quorumd backup list")
	}
	if ver := p.readForRestore(); ver.Reason != "" {
		return ver
	}
	c := p.chooseBackup(tagged)
	switch {
	case p.beginsChain(tagged):
		return p.askToRepeatCopy()
	case c.elsewhere != "" && p.prefersOwnChain(c):
		// Another tool has set the tag to that of another group. The store still knows this group's own
		// cluster, so the node writes the right tag after this step.
		return p.changeTag(ClusterMissing, DeleteTag{Value: g.ClusterTag}, c.elsewhere+", so this node corrects the group's tag")
	case c.elsewhere == "" && c.rival != 0 && p.builderOf(tagged) != "":
		// A recovery changes the tag before it records the new cluster in the store.
		return Verdict{Reason: ClusterMissing, Detail: missing + " yet, but " + string(p.builderOf(tagged)) + " is starting it"}
	case c.elsewhere != "" || c.disagreement() != "":
		return p.askForBackup(c, missing)
	case c.lost != tagged:
		p.nextBackup = c.backup
		ver := p.followChain(tagged, c.lost)
		ver.Reason = ClusterMissing
		return ver
	case c.backup.Name == "" || !p.restoresAlone(c):
		return p.askForBackup(c, missing)
	}
	p.nextBackup = c.backup
	return p.restoreAlone(c)
}

// builderOf returns the other node of the group that is about to start the cluster id after a
// recovery, or "". The backup store does not know this cluster yet.
func (p *pass) builderOf(id ClusterID) InstanceID {
	if p.v.Store.Value[id].served() {
		return ""
	}
	for _, i := range p.v.Group.Value.Instances {
		f := p.v.Peers[i.ID]
		if (f.Value.Recovery.underWay() || f.Value.HasData && f.Value.Cluster == id) && isFresh(p, SourcePeers, f, p.cfg.StaleAfter) {
			return i.ID
		}
	}
	return ""
}

// prefersOwnChain reports whether this group has a cluster that it must continue instead of the other
// group's cluster in its tag. A later cluster of a deleted group is possibly this stack's under
// another name, so only an operator can decide about it.
func (p *pass) prefersOwnChain(c backupChoice) bool {
	h, own := p.v.Store.Value, p.ownChainEnd()
	return own != 0 && (c.inUse || c.hidden || h[own].lastSeen().After(h[c.lost].lastSeen()))
}

// ownChainEnd returns the cluster of this group that ran last, according to the backup store, or 0.
func (p *pass) ownChainEnd() ClusterID {
	return p.witnessedCluster(p.storeWitnesses(p.v.Store.Value))
}

// restoresAlone reports whether the configuration allows the restore of a backup without an
// operator. A backup of an earlier cluster needs an operator, unless it contains all writes.
func (p *pass) restoresAlone(c backupChoice) bool {
	newest := p.cfg.Restore == RestoreNewest
	return c.backup.Final && (newest || p.cfg.Restore == RestoreFinal) || newest && c.backup.Cluster() == c.lost
}

// restoreAlone returns the next step to restore a backup without an operator.
func (p *pass) restoreAlone(c backupChoice) (ver Verdict) {
	have, _, claim := p.dataOwner(&Recovery{Lost: c.lost, Snapshot: c.backup})
	if claim == nil && have.Instance != p.v.Self.Instance {
		ver = awaitState(have.Instance) // if EC2 has terminated it, another node must continue
		ver.Reason, ver.Detail = ClusterMissing, string(have.Instance)+" continues with a backup, and this node then joins; to see its progress, run quorumd status there"
		if p.v.Instances.Value[have.Instance].State == InstanceNotFound && p.isOwn(StoredCluster{Name: p.v.Self.ClusterName, Group: have.Group}) {
			ver.Detail = string(have.Instance) + " has begun to restore a backup, but EC2 does not know this instance; if it no longer exists, run: quorumd recover --yes " + abandonFlag(have.Instance)
		}
		return ver
	}
	if ver = p.beginRestore(c.backup); ver.Action == nil {
		ver.Reason, ver.Detail = ClusterMissing, "this node cannot restore the newest backup yet: "+ver.Detail
	}
	return ver
}

// followChain returns the next step to change the group's tag from an older cluster to a later one.
// The Reason is RequestRefused if the older cluster possibly still has a member.
func (p *pass) followChain(old, later ClusterID) Verdict {
	ver := p.clusterMayExist()
	if ver.Reason == "" {
		ver = p.voterOutside()
	}
	if ver.Reason == "" {
		ver = p.changeTag(Recovering, ReplaceTag{Old: old, New: later}, "this node corrects the tag")
	}
	ver.Detail = fmt.Sprintf("the group's tag names cluster %s, but cluster %s is newer: %s", old, later, ver.Detail)
	ver.Tasks = append(p.watchSurvivors(5*time.Second), PollFast{})
	return ver
}

// prepareRestore returns the next step before an operator's request can restore its snapshot: the
// group's tag must name the end of this group's chain. The Reason is empty when the restore can
// begin. The result s is the snapshot, which counts as final only if it contains all writes.
func (p *pass) prepareRestore(r Request) (s StoredSnapshot, ver Verdict) {
	s = r.Snapshot
	if p.listed {
		return s, p.clusterMayExist()
	}
	if ver := p.readForRestore(); ver.Reason != "" {
		if err := cmp.Or(p.v.Region.Err, p.v.Store.Err); err != "" {
			return s, refused("%s", p.decision.Cause)
		}
		return s, ver
	}
	tagged, err := ParseID[ClusterID](p.v.Group.Value.ClusterTag)
	if err != nil {
		return s, refused("the group's tag quorumd:cluster-id is %q, which is not the id of a cluster", p.v.Group.Value.ClusterTag)
	}
	c := p.chooseBackup(cmp.Or(tagged, s.Cluster()))
	s.Final = s.Final && c.backup.Final && s.Name == c.backup.Name && c.rival == 0
	switch ver := p.refuseChoice(r, c, tagged); {
	case ver.Reason != "":
		return s, ver
	case tagged == 0:
		return s, p.tagForRestore(r, c)
	case r.OtherCluster && c.elsewhere != "":
		if ver := p.clusterMayExist(); ver.Reason != "" {
			return s, ver
		}
		return s, p.changeTag(Recovering, DeleteTag{Value: tagged.String()}, "this group gets a cluster of its own")
	case c.broken != "":
		return s, p.followChain(tagged, p.newChain())
	case r.OtherCluster && r.Newest && c.backup.Name != "" && p.v.Store.Value[c.lost].Group == "":
		// The operator asks for a copy, and the store does not show that the cluster is this group's.
		return s, p.followChain(tagged, p.newChain())
	case c.lost != tagged:
		return s, p.followChain(tagged, c.lost)
	}
	return s, Verdict{}
}

// refuseChoice refuses a request that would continue another group's cluster, or that would restore
// an older backup which the operator has not named.
func (p *pass) refuseChoice(r Request, c backupChoice, tagged ClusterID) Verdict {
	switch {
	case r.OtherCluster && (!r.Newest || p.beginsChain(tagged)):
	case c.disagreement() != "" && (r.Newest || c.broken != ""):
		return refused("%s; take the name of the right backup from 'quorumd backup list', and add --other-cluster --snapshot NAME", c.disagreement())
	case r.OtherCluster:
	case c.inUse || c.hidden || c.elsewhere != "" && tagged == 0:
		return refused("%s, so this group must not replace that cluster; to continue with a copy of its data, add --other-cluster", c.elsewhere)
	case r.Snapshot.Name == c.backup.Name:
	case r.Newest:
		return refused("the backup store now has the newer backup %s; repeat the command", c.backup)
	case r.Snapshot.Cluster() != c.lost || c.lost == 0:
		return refused("the backup is of cluster %s, but the newest cluster is %s; to restore it anyway, add --other-cluster", r.Snapshot.Cluster(), c.lost)
	}
	return Verdict{}
}

// tagForRestore returns the next step to write the missing tag before a restore. If the group has no
// cluster of its own, a copy begins a new chain, so that the chain of the original stays as it is.
func (p *pass) tagForRestore(r Request, c backupChoice) Verdict {
	found, unread := p.witnesses()
	if unread.Reason != "" {
		return unread
	}
	if ver := p.clusterMayExist(); ver.Reason != "" {
		return ver
	}
	id := p.witnessedCluster(found)
	switch {
	case id != 0:
	case r.OtherCluster:
		id = p.newChain()
	default:
		id = c.lost
	}
	return p.changeTag(Recovering, WriteTag{Cluster: id}, "writing the tag quorumd:cluster-id="+id.String())
}

// newChain returns an id that no cluster has. A restore needs a lost cluster, whose entry in the
// backup store decides which node continues. This id takes its place. All nodes of the group compute
// the same one.
func (p *pass) newChain() ClusterID {
	g, h := p.v.Group.Value, p.v.Store.Value
	for n := 0; ; n++ {
		id := ClusterID(computeMemberID(g.ARN, fmt.Sprint("chain ", n)))
		if _, broken := h.chain(id); broken == "" && h.newest(id) == id {
			return id
		}
	}
}

// beginsChain reports whether an operator's request has written this id to the tag, and no node has
// reserved the data since then.
func (p *pass) beginsChain(tagged ClusterID) bool {
	return tagged == p.newChain() && p.v.Store.Value[tagged].Successor.Cluster == 0
}

// askToRepeatCopy returns the verdict of a node whose group's tag begins a new chain. The request
// possibly runs on another node, or was interrupted.
func (p *pass) askToRepeatCopy() Verdict {
	const cause = "an operator has begun to restore a backup with --other-cluster, but no node restores it yet"
	c := p.chooseBackup(0)
	if c.disagreement() != "" || c.backup.Name == "" {
		return p.askForBackup(c, cause)
	}
	p.nextBackup = c.backup
	return p.askOperator(ClusterMissing, cause, "If that command has ended, repeat it", copyCommand)
}

// tagIsCopy reports whether the cluster in the group's tag belongs to another group that still
// needs it.
func (p *pass) tagIsCopy() bool {
	tagged, _ := ParseID[ClusterID](p.v.Group.Value.ClusterTag)
	return tagged != 0 && p.ownerOf(tagged).inUse
}

// ofThisChain reports whether a snapshot is from the cluster lost, or from a cluster that it has
// replaced.
func (p *pass) ofThisChain(s StoredSnapshot, lost ClusterID) bool {
	ids, _ := p.v.Store.Value.chain(s.Cluster())
	return slices.Contains(ids, lost)
}

// ReplacedByRestore returns the cluster that the command quorumd restore replaces on a node of the
// group g. This is the end of the group's own chain, or 0 if the group has none.
func ReplacedByRestore(self Self, g Group, r Region, h History) ClusterID {
	p := &pass{v: &View{Self: self, Group: Fact[Group]{Value: g}, Region: Fact[Region]{Value: r}, Store: Fact[History]{Value: h}}}
	if tagged, _ := ParseID[ClusterID](g.ClusterTag); tagged != 0 && p.ownerOf(tagged).elsewhere == "" {
		return h.newest(tagged)
	}
	return p.ownChainEnd()
}
