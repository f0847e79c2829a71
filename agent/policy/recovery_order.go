package policy

import (
	"fmt"
	"slices"
	"time"
)

// storeWait is how long a survivor waits for the backup store. After that, it continues without the
// store, so that an outage of S3 does not prolong the outage of etcd.
const storeWait = 30 * time.Second

// superseded returns a verdict if a later cluster has replaced the lost one, and newer data of that
// cluster may exist. The group's tag cannot prove the opposite, because other tools reset it. The
// agent uses only what it has read at the time since or later.
func (p *pass) superseded(lost ClusterID, since time.Time) (Verdict, bool) {
	h, read := p.history(since)
	if until := since.Add(storeWait); !read && p.v.Store.Err == "" && p.now.Before(until) {
		return Verdict{Reason: QuorumLost, Detail: "too few voters are left for a quorum; reading the backup store", Recheck: until}, true
	}
	last := h.newest(lost)
	if last == lost {
		return Verdict{}, false
	}
	if _, read := p.region(since); !read {
		return Verdict{Reason: QuorumLost, Detail: "too few voters are left for a quorum; reading the tags of other instances: " + p.v.Region.Err}, true
	}
	replaced := fmt.Sprintf("cluster %s has replaced the cluster of this node, and ", last)
	if id := p.laterMember(lost); id != "" {
		return Verdict{Reason: TagConflict, Detail: replaced + fmt.Sprintf("%s may have its data; set the group's tag quorumd:cluster-id to %s", id, last)}, true
	}
	// If an operator has kept the old cluster, that cluster has the later backups.
	if s := h.backupFor(last); h.follows(s.Cluster(), lost) && h[s.Cluster()].lastSeen().After(h[lost].lastSeen()) {
		return Verdict{Reason: TagConflict, Detail: replaced + fmt.Sprintf("has the newer backup %s; to continue with it, replace this instance, then run: %s", s, recoverCommand)}, true
	}
	return Verdict{}, false
}

// tagOwnCluster returns the next step of a survivor whose group's tag does not name its cluster. If
// the tag is missing or certainly wrong, another tool has changed it. The survivor then writes it
// again.
func (p *pass) tagOwnCluster(own ClusterID) Verdict {
	tag := p.v.Group.Value.ClusterTag
	switch old, _ := ParseID[ClusterID](tag); {
	case tag == "" && p.isOnlyCluster(own):
		return p.changeTag(QuorumLost, WriteTag{Cluster: own}, "the group's tag quorumd:cluster-id is missing, so this node writes it again")
	case p.isWrongTag(old):
		return p.changeTag(QuorumLost, ReplaceTag{Old: old, New: own}, "the group's tag names cluster "+tag+", which is older or of another group, so this node corrects it")
	}
	return Verdict{Reason: QuorumLost, Detail: p.otherTagText(own)}
}

// isOnlyCluster reports whether all witnesses were read, and no node or instance has a cluster that
// is possibly newer than this node's.
func (p *pass) isOnlyCluster(own ClusterID) bool {
	found, unread := p.witnesses()
	return !p.listed && unread.Reason == "" && !slices.ContainsFunc(found, func(w witness) bool {
		return w.kind <= witnessInstance && w.cluster != 0 && w.cluster != own && !p.descendsFrom(w.cluster)
	})
}

// isWrongTag reports whether a tag with this cluster's id is certainly wrong on this node's group.
// Either this node's cluster has replaced that cluster, or another group uses it.
func (p *pass) isWrongTag(tagged ClusterID) bool {
	own := p.record().Cluster
	if tagged == 0 || own == 0 || tagged == own {
		return false
	}
	if p.descendsFrom(tagged) {
		return true
	}
	h, storeRead := p.history(time.Time{})
	_, regionRead := p.region(time.Time{})
	return storeRead && regionRead && p.ownerOf(tagged).inUse && !h.follows(tagged, own)
}

// descendsFrom reports whether this node's cluster has replaced the cluster lost, directly or
// through other clusters. The cluster's data shows that (see [SaveReport]), and so does the backup
// store. The node that has recovered the cluster knows it even before the report is saved.
func (p *pass) descendsFrom(lost ClusterID) bool {
	rec := p.record()
	r := rec.Recovery
	switch {
	case lost == rec.Cluster || rec.Cluster == 0:
		return false
	case p.list.Cluster == rec.Cluster && slices.Contains(p.list.Replaced, lost):
		return true
	case r != nil && !r.Open() && r.Lost == lost && p.successor(r).ClusterID() == rec.Cluster:
		return true
	}
	h, read := p.history(time.Time{})
	return read && h.follows(rec.Cluster, lost)
}

// recordSuccessor returns the next step to record the new cluster in the backup store, before its
// etcd starts. A node that restores a backup must succeed, because other nodes take a missing record
// as the proof that the cluster has never served. A survivor continues after some failures, and the
// node that makes backups then writes the record.
func (p *pass) recordSuccessor(r *Recovery, id ClusterID) (Verdict, bool) {
	write := RecordCluster{Lost: r.Lost, Successor: Successor{id, p.v.Self.Instance, p.v.Group.Value.OwnARN()}}
	last := p.v.Outcomes[write.Key()]
	failures := last.Failures + p.v.Outcomes[FindBackup{r.Lost}.Key()].Failures
	if p.cfg.BackupEvery == 0 || last.Done() || !r.withoutSurvivor() && last.Failures > 0 && failures >= failureLimit {
		return Verdict{}, false
	}
	return p.step(write, "recording cluster "+id.String()+" in the backup store"), true
}
