package policy

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// The commands that settle a disagreement between the group's tag and the other witnesses.
const (
	recoverCommand = "quorumd recover"
	copyCommand    = "quorumd recover --other-cluster"
	discardCommand = "quorumd bootstrap --fresh --discard"
)

// witness is evidence that this node's group already has a cluster, or has had one.
type witness struct {
	kind witnessKind
	text string
	// cluster is the cluster's id if that cluster certainly belongs to this group. Otherwise it is 0.
	cluster ClusterID
}

// witnessKind says where a witness was found. The kinds are sorted by their weight: if witnesses
// name different clusters, the first kind decides.
type witnessKind int

const (
	witnessTag        witnessKind = iota // the group's tag quorumd:cluster-id
	witnessNode                          // this node's saved state, or the report of another agent in the group
	witnessInstance                      // the tag quorumd:member of an instance that still exists
	witnessStore                         // the backup store
	witnessTerminated                    // the tag quorumd:member of a terminated instance
	witnessJoining                       // the tag quorumd:member of an instance in the group, which possibly has no data
	witnessGroup                         // another group
	witnessCA                            // the SSM parameter with the CA
)

// witnesses returns all evidence of an existing cluster, sorted by kind. If a witness cannot be
// read, unread has the verdict of a node that waits for it.
func (p *pass) witnesses() (found []witness, unread Verdict) {
	if tag := p.v.Group.Value.ClusterTag; tag != "" {
		found = append(found, witness{kind: witnessTag, text: "the group's tag names cluster " + tag})
	}
	found = append(found, p.nodeWitnesses()...)
	r, regionRead := p.region(p.next.NoTagSince)
	h, storeRead := p.history(p.next.NoTagSince)
	switch {
	case !regionRead:
		return found, p.awaitWitness("the tags of other groups and instances", p.v.Region.Err)
	case !storeRead:
		return found, p.awaitWitness("the backup store", p.v.Store.Err)
	}
	found = slices.Concat(found, p.instanceWitnesses(r), p.storeWitnesses(h), p.groupWitnesses(r))
	if created := p.v.Self.CACreated; !created.IsZero() {
		launched, known := p.firstLaunch()
		switch {
		case !known:
			unread = p.awaitWitness("the instances of the group", p.v.Instances.Err)
		case created.Before(launched.Truncate(time.Second)): // a certificate has only whole seconds
			found = append(found, witness{kind: witnessCA, text: "an earlier node created the CA in certificates.ca on " + created.UTC().Format(time.DateTime) + " UTC"})
		}
	}
	// The other nodes have possibly started the cluster that this node proposes.
	if own := p.record().Proposal; own != nil && !p.record().EtcdStarted {
		found = slices.DeleteFunc(found, func(w witness) bool { return w.cluster == own.ClusterID() })
	}
	slices.SortStableFunc(found, func(a, b witness) int { return cmp.Compare(a.kind, b.kind) })
	return found, unread
}

// awaitWitness returns the verdict of a node that has not read a witness yet. The parameter err is
// the error of the last attempt, or empty.
func (p *pass) awaitWitness(what, err string) Verdict {
	if err == "" {
		return Verdict{Reason: WitnessUnavailable, Detail: "reading " + what}
	}
	return p.askOperator(WitnessUnavailable, fmt.Sprintf("no cluster starts, because this node cannot read %s: %s", what, err),
		"Correct this error, and the nodes continue on their own. To check the permissions, run", "quorumd doctor")
}

// askOperator returns the verdict of a node without a member that waits for an operator. The first
// two lines of quorumd status then show the cause, and what to do.
func (p *pass) askOperator(why Reason, cause, do, command string) Verdict {
	p.decision = Summary{Reason: why, Cause: cause, Do: do, Command: command}
	return Verdict{Reason: why, Detail: fmt.Sprintf("%s. %s: %s", cause, do, command)}
}

// nodeWitnesses returns the nodes of the group that have had a member. Data without a saved member
// names no cluster for certain, because it can be a copy. It prevents a proposal, see candidate.
func (p *pass) nodeWitnesses() (found []witness) {
	if rec := p.record(); rec.Member != 0 {
		found = append(found, witness{witnessNode, fmt.Sprintf("this node was member %s of cluster %s", rec.Member, rec.Cluster), rec.Cluster})
	}
	for _, i := range p.v.Group.Value.Instances {
		if f := p.v.Peers[i.ID]; f.Value.HasData && f.Value.Member != 0 && isFresh(p, SourcePeers, f, p.cfg.StaleAfter) {
			found = append(found, witness{witnessNode, fmt.Sprintf("%s has data of cluster %s", i.ID, f.Value.Cluster), f.Value.Cluster})
		}
	}
	return found
}

// instanceWitnesses returns the instances with the tag quorumd:member that are or were in this
// group. A detached instance is in no group. It counts unless something shows that it belongs to
// another cluster.
func (p *pass) instanceWitnesses(r Region) (found []witness) {
	g := p.v.Group.Value
	for _, id := range r.ids() {
		m := r.Members[id]
		_, listed := g.Find(id)
		text := fmt.Sprintf("%s (%s) has the tag quorumd:member=%s", id, m.State, m.Cluster)
		switch wasHere := m.Group != "" && !g.IsOther(m.Group); {
		case listed && m.State != InstanceTerminated, id == p.v.Self.Instance:
			// The agent of this instance reports whether it has data, see nodeWitnesses. Without data,
			// the tag still shows that the node once began to join a cluster.
			found = append(found, witness{witnessJoining, text, m.Cluster})
		case m.State == InstanceTerminated:
			if wasHere {
				found = append(found, witness{witnessTerminated, text, m.Cluster})
			}
		case g.IsOther(m.Group) || p.ownerOf(m.Cluster).elsewhere != "":
		case wasHere || m.ClusterName == p.v.Self.ClusterName && m.ClusterName != "":
			found = append(found, witness{witnessInstance, text, m.Cluster})
		case m.ClusterName == "":
			found = append(found, witness{kind: witnessInstance, text: text + " and is in no group"})
		}
	}
	return found
}

// storeWitnesses returns the clusters in the backup store, the newest first. All of them count,
// because a stack that is created again can have another name.
func (p *pass) storeWitnesses(h History) (found []witness) {
	named := false
	for _, id := range h.ends() {
		w := witness{kind: witnessStore, text: "the backup store knows cluster " + id.String()}
		if p.isOwn(h[id]) && !named {
			w.cluster, named = id, true
		}
		found = append(found, w)
	}
	if len(found) == 0 && len(h) > 0 { // the store has partly expired, or is still being copied
		found = append(found, witness{kind: witnessStore, text: "the backup store has files of cluster " + h.ids()[0].String()})
	}
	return found
}

// groupWitnesses returns the other groups whose cluster this group should probably join, because
// they have the same launch template or cluster name. If the tags quorumd:cluster of two groups have
// different values, an operator has decided that the groups hold different clusters.
func (p *pass) groupWitnesses(r Region) (found []witness) {
	g, name := p.v.Group.Value, p.v.Self.ClusterName
	if g.NewCluster && g.Permit == (Permit{}) {
		return nil // an earlier release has written the tag for quorumd bootstrap --fresh
	}
	groups := slices.Clone(r.Groups)
	sameName := map[string]bool{}
	for _, id := range r.ids() {
		m := r.Members[id]
		if m.ClusterName == "" || m.ClusterName != name {
			continue
		}
		sameName[m.Group] = true
		if !slices.ContainsFunc(groups, func(o Group) bool { return o.Name == m.Group }) { // its tag is missing
			groups = append(groups, Group{Name: m.Group, ClusterTag: m.Cluster.String()})
		}
	}
	for _, o := range groups {
		same := o.LaunchTemplate != "" && o.LaunchTemplate == g.LaunchTemplate || o.keyName() == name || sameName[o.Name]
		if !same || !g.IsOther(o.Name) || o.ClusterName != "" && g.ClusterName != "" {
			continue
		}
		common := cmp.Or(o.ClusterName, o.Name)
		if name != g.keyName() {
			common = name // keep the name that this agent already uses
		}
		found = append(found, witness{kind: witnessGroup, text: fmt.Sprintf(
			"group %s holds cluster %s, and this node's group seems to belong to the same cluster. To join that cluster, set the tag quorumd:cluster=%s on both groups, %s and %[1]s",
			o.Name, o.ClusterTag, common, g.Name)})
	}
	return found
}

// firstLaunch returns when the oldest instance of the group was launched.
func (p *pass) firstLaunch() (first time.Time, known bool) {
	for _, i := range p.founders() {
		if p.v.Instances.Value[i.ID].State == InstanceNotFound {
			continue // the group can list an instance longer than EC2 does
		}
		launched := p.v.Instances.Value[i.ID].Launched
		if launched.IsZero() {
			return time.Time{}, false
		}
		first = firstOf(first, launched)
	}
	return first, !first.IsZero()
}

// forbidsEmptyCluster decides whether the nodes may agree on a new, empty cluster. They may only if
// every witness was read, and none knows a cluster. A missing tag alone proves nothing, because
// other tools delete tags. The result is true if the cluster must not start. The verdict then has
// the next step.
func (p *pass) forbidsEmptyCluster() (Verdict, bool) {
	found, unread := p.witnesses()
	if len(found) > 0 && found[0].kind == witnessTag {
		return p.continueCluster(), true
	}
	if allowed, known := p.freshStartAllowed(); !known {
		return unread, true
	} else if allowed {
		// The operator has overridden all witnesses, except the nodes of the group.
		p.decision, unread = Summary{}, Verdict{}
		found = slices.DeleteFunc(found, func(w witness) bool { return w.kind != witnessNode })
	}
	switch rec := p.record(); {
	case len(found) == 0:
		return unread, unread.Reason != ""
	case rec.Proposal.Active() && !rec.Proposal.Committed:
		return p.withdraw(rec), true
	case unread.Reason != "":
		return unread, true
	}
	if id := p.witnessedCluster(found); id != 0 {
		return p.writeTagAgain(id, found), true
	}
	return p.explainWitnesses(found), true
}

// witnessedCluster returns the cluster that the group's tag named before it was deleted. It returns
// 0 if no witness knows that for certain, or if the witnesses of the same kind disagree.
func (p *pass) witnessedCluster(found []witness) ClusterID {
	var first witness
	h := p.v.Store.Value
	for _, w := range found {
		switch {
		case w.cluster == 0 || p.ownerOf(w.cluster).elsewhere != "":
		case first.cluster == 0:
			first = w
		case w.kind != first.kind || w.cluster == first.cluster || h.follows(first.cluster, w.cluster):
		case h.follows(w.cluster, first.cluster):
			first = w
		default:
			return 0
		}
	}
	return first.cluster
}

// writeTagAgain returns the next step to write the deleted tag quorumd:cluster-id again. The node
// waits 15 seconds before that, because AWS can show an old state of the group, and because
// quorumd bootstrap --fresh needs a moment to write its own value.
func (p *pass) writeTagAgain(id ClusterID, found []witness) Verdict {
	w := found[slices.IndexFunc(found, func(w witness) bool { return w.cluster == id })]
	ver := Verdict{Reason: ClusterMissing, Detail: "the group has no tag quorumd:cluster-id, but " + w.text + ", so this node writes the tag again"}
	if due := p.next.NoTagSince.Add(groupFresh); !readSince(p, SourceGroup, p.v.Group, due) {
		if p.now.Before(due) {
			ver.Recheck = due
		}
		return ver
	}
	write := WriteTag{Cluster: id}
	if later, wait := p.notShownYet(ClusterMissing, write); wait {
		return later
	}
	ver.Action = write
	return ver
}

// explainWitnesses returns the verdict of a node that knows of a cluster, but not whether this
// cluster belongs to the node's group.
func (p *pass) explainWitnesses(found []witness) Verdict {
	if i := slices.IndexFunc(found, func(w witness) bool { return w.kind == witnessStore }); i >= 0 {
		return p.askForBackup(p.chooseBackup(0), "the group has no tag quorumd:cluster-id, but "+found[i].text)
	}
	if i := slices.IndexFunc(found, func(w witness) bool { return w.kind == witnessGroup }); i >= 0 {
		command := "quorumd bootstrap --fresh"
		if slices.ContainsFunc(found, func(w witness) bool { return w.kind != witnessGroup }) {
			command = discardCommand
		}
		return p.askOperator(SecondGroup, found[i].text, "Set that tag. Or, to start a new, empty cluster, run", command)
	}
	return p.askOperator(ClusterMissing, "the group has no tag quorumd:cluster-id, but "+found[0].text,
		"If the group had a cluster, set the tag to its id, or run quorumd restore FILE. To start a new, empty cluster instead, run", discardCommand)
}

// trackTag records since when the group has had no tag quorumd:cluster-id.
func (p *pass) trackTag() {
	if g := p.v.Group; g.Known() {
		p.next.NoTagSince = trackSince(p.next.NoTagSince, g.At, g.Value.ClusterTag == "")
	}
}
