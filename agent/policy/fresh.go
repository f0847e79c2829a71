package policy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Permit is an operator's permission to start a new, empty cluster. The command quorumd bootstrap
// --fresh writes it to the tag quorumd:cluster-id, after the word [NewClusterTag]. Another tool can
// copy the tag, or write it again later. So the permit names the instance on which the command ran,
// and the time.
type Permit struct {
	Instance InstanceID
	Unix     int64
}

// String returns the permit as the tag contains it.
func (p Permit) String() string { return fmt.Sprintf("%s %d", p.Instance, p.Unix) }

// ParsePermit reads what [Permit.String] has written. It returns the zero Permit for any other text.
func ParsePermit(text string) Permit {
	id, seconds, _ := strings.Cut(text, " ")
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return Permit{}
	}
	return Permit{InstanceID(id), unix}
}

// freshStartAllowed reports whether the group's tag has a valid permit. The permit ends when its
// instance leaves the group, or when the backup store shows a later cluster. The result known is
// false until the agent has tried to read the store.
func (p *pass) freshStartAllowed() (allowed, known bool) {
	permit := p.v.Group.Value.Permit
	if i, listed := p.v.Group.Value.Find(permit.Instance); !listed || i.State.Terminating() {
		return false, true
	}
	h, read := p.history(p.next.NoTagSince)
	for _, c := range h {
		if p.isOwn(c) && c.lastSeen().Unix() > permit.Unix {
			return false, true
		}
	}
	return true, read || p.v.Store.Err != ""
}

// freshStart handles the command quorumd bootstrap --fresh. It replaces the id of a cluster that no
// longer exists in the group's tag by a permit. After that, the group's agents form a new, empty
// cluster.
func (p *pass) freshStart(r Request) Verdict {
	ver := p.clusterMayExist()
	if ver.Reason == "" {
		ver = p.dataLeft(r.Discard)
	}
	if ver.Reason == "" {
		ver = p.permitNewCluster()
	}
	switch ver.Reason {
	case "":
		return Verdict{Reason: RequestAccepted, Action: AnswerRequest{ID: r.ID, OK: true,
			Answer: "the agents of the group now agree on a new, empty cluster"}}
	case RequestRefused:
		ver.Action = AnswerRequest{ID: r.ID, Answer: ver.Detail}
		return ver
	}
	// Block ConcernJoin until the request is answered. Otherwise ConcernJoin could save a new
	// proposal, which this request would delete again.
	ver.Blocks, ver.Tasks = []Concern{ConcernJoin}, []Task{WatchGroup{Every: 2 * time.Second}, WatchTagged{Every: 2 * time.Second}, PollFast{}}
	return ver
}

// dataLeft refuses a new, empty cluster if a witness shows that data of an old cluster may exist, or
// if a witness cannot be read. The Reason is empty if the new cluster can start. If discard is true,
// no witness prevents it.
func (p *pass) dataLeft(discard bool) Verdict {
	const remedy = "; if you do not need its data, run: " + discardCommand
	found, unread := p.witnesses()
	if _, read := p.region(p.next.NoTagSince); !read && p.v.Region.Err == "" {
		return Verdict{Reason: RequestAccepted, Detail: "reading the tags of other groups and instances"}
	}
	for _, w := range found {
		if w.kind == witnessInstance && w.cluster != 0 && !discard {
			return refused("%s, and may have data; attach it to the group again%s", w.text, remedy)
		}
	}
	switch {
	case discard:
		return Verdict{}
	case unread.Reason != "" && p.v.Region.Err+p.v.Store.Err != "":
		return refused("an old cluster may exist, because this node cannot read a witness: %s%s", p.v.Region.Err+p.v.Store.Err, remedy)
	case unread.Reason != "":
		return Verdict{Reason: RequestAccepted, Detail: unread.Detail}
	}
	// If the tag names the old cluster, or has a permit, the operator knows of that cluster. Then only
	// data matters.
	deleted := p.v.Outcomes[DeleteTag{}.Key()].Ended
	permitted, _ := p.freshStartAllowed()
	knows := len(found) > 0 && found[0].kind == witnessTag || permitted || p.now.Before(deleted.Add(lateLimit))
	h := p.v.Store.Value
	for _, id := range h.ids() {
		if s := h[id].Backup; s.Name != "" {
			return refused("cluster %s has the backup %s; to continue with a backup, run: %s%s", id, s, recoverCommand, remedy)
		}
	}
	for _, w := range found {
		// The agents of this group have reported that they have no data (clusterMayExist), and another
		// group keeps its cluster.
		if w.kind <= witnessNode || w.kind == witnessJoining || w.kind == witnessGroup {
			continue
		}
		withoutData := w.kind == witnessTerminated || w.kind == witnessCA || w.kind == witnessStore && !h.mayHaveBackups()
		if !withoutData || !knows {
			return refused("an old cluster may exist: %s%s", w.text, remedy)
		}
	}
	return Verdict{}
}

// mayHaveBackups reports whether the store has a backup, or a file that cannot be read.
func (h History) mayHaveBackups() bool {
	return slices.ContainsFunc(h.ids(), func(id ClusterID) bool { return !h[id].LastBackup.IsZero() || h[id].Damaged != "" })
}

// detachedData refuses a new, empty cluster if an instance outside the group possibly has data of
// the cluster in the group's tag. The Reason is empty if there is no such instance.
func (p *pass) detachedData() Verdict {
	t := p.v.Tagged
	switch id := p.possibleVoter(); {
	case p.tagIsCopy():
	case !isFresh(p, SourceTagged, t, groupFresh) || !p.afterOwnRecord(SourceTagged, t.At):
		return Verdict{Reason: RequestAccepted, Detail: "reading the tags quorumd:member: " + t.Err}
	case id != "":
		return refused("%s%s", p.outsideText(id, "is not in the group, but may have data of cluster "+p.v.Group.Value.ClusterTag),
			p.ifOwn(id, "; attach it to the group again, or if you do not need its data, terminate it: "+terminateCommand(id)))
	}
	return Verdict{}
}

// permitNewCluster returns the next step before the group can form a new cluster. The steps delete
// this node's saved member id and the old cluster's id in the group's tag. The last step writes the
// permit. The Reason is empty when nothing is left to do.
func (p *pass) permitNewCluster() Verdict {
	if rec := p.record(); rec.Member != 0 || rec.Proposal != nil {
		rec.join(0, 0, Volume{})
		rec.Proposal, rec.Recovery = nil, nil
		return Verdict{Reason: RequestAccepted, Detail: "deleting the old member id", Action: WriteRecord{Why: "old member deleted", Record: rec}}
	}
	if tag := p.v.Group.Value.ClusterTag; tag != "" {
		if ver := p.detachedData(); ver.Reason != "" {
			return ver
		}
		return p.changeTag(RequestAccepted, DeleteTag{Value: tag}, "deleting the tag quorumd:cluster-id="+tag)
	}
	if allowed, _ := p.freshStartAllowed(); allowed {
		return Verdict{}
	}
	// The time must be later than all clusters in the store, even if their nodes had wrong clocks.
	permit := Permit{p.v.Self.Instance, p.now.Unix()}
	for _, c := range p.v.Store.Value {
		permit.Unix = max(permit.Unix, c.lastSeen().Unix())
	}
	return p.changeTag(RequestAccepted, WriteTag{Detached: permit.String()}, "allowing a new, empty cluster")
}
