package events

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file has the joins, the leaves and the removals.

// memberHistory finds the changes of the member list.
type memberHistory struct {
	cluster model.ClusterID
	nodes   map[model.MemberID]model.InstanceID
	// unexplained are the changes that wait for the report of the node that has made them.
	unexplained []Event
}

func memberEvent(kind Kind, cluster model.ClusterID, b Beginning) Event {
	return Event{ID: NewID(kind, cluster.String(), b.Member.String()), Kind: kind, Beginning: b}
}

func (r *Recorder) watchOwnMember() {
	rec, m := r.record(), &r.state.Memory
	if isNew := rec.Member != m.Member || rec.Cluster != m.Cluster; isNew && rec.Member != 0 {
		if recovers := rec.Recovery.Open() && rec.Recovery.LeftTo == "" && m.HasServed; !recovers { // the survivor has never left
			r.add(memberEvent(Join, rec.Cluster, Beginning{Time: r.v.Now, Node: rec.Instance, Member: rec.Member, Cause: causeOfJoin(rec, m.Cluster)}))
		}
		m.Member, m.Cluster = rec.Member, rec.Cluster
	}
	if notice := rec.Terminating; notice != nil && rec.Member != 0 {
		r.addOnce(r.leave(notice.Since, notice.Target))
	}
}

func causeOfJoin(rec *model.Record, earlier model.ClusterID) Cause {
	founds := rec.Proposal != nil || rec.Recovery.Open()
	switch {
	case earlier == rec.Cluster:
		return Rejoin
	case earlier != 0 || founds:
		return NewCluster
	case rec.Adopted:
		return Adopted
	}
	return NewNode
}

func (r *Recorder) leave(since time.Time, target string) Event {
	action, isSpot := strings.CutPrefix(target, model.SpotTarget)
	if spot := r.v.Spot.Value; !spot.Time.IsZero() { // the group often reacts before the agent has read the notice
		action, isSpot = spot.Action, true
	}
	if isSpot {
		return r.own(Leave, since, SpotInterruption, "a Spot notice with the action "+action)
	}
	return r.own(Leave, since, Termination, "the group has set the target state "+target)
}

// removal returns the event of an action that has not ended yet.
func (r *Recorder) removal(act model.RemoveMember) Event {
	byOthers := func(cause Cause) Event {
		b := Beginning{Time: r.v.Now, Node: act.Instance, Member: act.Member, Cause: cause, Detail: act.Why}
		if h := r.v.Health[act.Member]; h.Ever() && !h.Known() {
			b.Detail += "; its etcd last responded at " + h.At.UTC().Format(time.RFC3339)
		}
		return memberEvent(Removal, act.Cluster, b)
	}
	repair := func(cause Cause, detail string) Event {
		e := r.own(Repair, r.v.Now, cause, detail)
		e.Member = act.Member // a node with a new disk does not remember it
		return e
	}
	switch act.Why {
	case model.RemovedLeaving:
		if e, known := r.ownRunning(Leave); known {
			return e
		}
		return r.leave(r.v.Now, string(r.v.Lifecycle.Value)) // the node could not save its notice
	case model.RemovedToRejoin:
		if r.record().Data.Repair.Member == act.Member {
			return repair(WrongData, "the member's data differed from that of the majority")
		}
		return repair(Operator, "quorumd rejoin")
	case model.RemovedVolumeReplaced, model.RemovedDataLost:
		return repair(LostData, act.Why)
	case model.RemovedByOperator:
		return byOthers(Operator)
	case model.RemovedTerminated:
		return byOthers(InstanceGone)
	case model.RemovedWithoutAgent, model.RemovedLearnerLeaving:
		return byOthers(Termination)
	case model.RemovedReplaced:
		return byOthers(Replaced)
	}
	return byOthers(JoinFailed)
}

// removed records this node's attempt to remove a member, when that has taken effect.
func (r *Recorder) removed(at time.Time) {
	e := r.work.removal
	switch r.work.removal = (Event{}); e.Kind {
	case Repair: // it ends when the node has joined again
		r.add(e)
	case Leave:
		r.add(ended(e, at, Done, ""))
	case Removal:
		r.add(ended(e, at, Done, "removed by the agent of "+string(r.v.Self.Instance)))
	}
}

func (r *Recorder) watchOtherMembers() {
	h, list := &r.members, &r.v.Members.Value
	if !r.v.Members.Known() {
		return
	}
	isFirst := h.cluster != list.Cluster
	if isFirst {
		h.cluster, h.nodes = list.Cluster, map[model.MemberID]model.InstanceID{}
	}
	found := func(kind Kind, id model.MemberID) {
		h.unexplained = append(h.unexplained, memberEvent(kind, h.cluster, Beginning{Time: r.v.Now, Node: h.nodes[id], Member: id}))
	}
	for _, m := range list.Members {
		node, known := h.nodes[m.ID]
		if node == "" {
			h.nodes[m.ID] = list.Instance(m)
		}
		if !known && !isFirst {
			found(Join, m.ID)
		}
	}
	maps.DeleteFunc(h.nodes, func(id model.MemberID, _ model.InstanceID) bool {
		_, listed := list.Find(id)
		if !listed && r.work.removal.Member == id { // the response was lost, or is on its way
			r.removed(r.v.Now)
		} else if !listed {
			found(Removal, id)
		}
		return !listed
	})
	h.unexplained = slices.DeleteFunc(h.unexplained, r.reportUnexplained)
}

// reportUnexplained returns false while it waits.
func (r *Recorder) reportUnexplained(e Event) bool {
	if slices.ContainsFunc(r.state.Events, func(known Event) bool { return explains(known, e) }) {
		return true
	}
	if !r.hasLasted(e.ID) {
		return false
	}
	e.Detail = "no agent has reported it, as with etcdctl, kubeadm or an earlier release"
	if e.Kind == Removal {
		e = ended(e, e.Time, Done, "")
	} else if e.Node == "" {
		e.Node = r.members.nodes[e.Member]
	}
	r.add(e)
	return true
}

func explains(known, change Event) bool {
	return known.ID == change.ID || change.Kind == Removal && explainsRemoval(known, change)
}

func explainsRemoval(known, removal Event) bool {
	removes := known.Kind == Leave && known.Outcome != Canceled || replacesMember(known)
	return removes && known.Member == removal.Member
}

func replacesMember(e Event) bool {
	return e.Kind == Repair && e.Cause != Unresponsive
}

func (r *Recorder) outcomeOfJoin(e Event) (Outcome, string) {
	switch m, listed := r.v.Members.Value.Find(e.Member); {
	case !r.v.Members.Known():
	case !listed && r.isOwn(e):
		return Failed, "the member was removed before it became a voter"
	case !listed:
		return UnknownOutcome, "the member is gone"
	case !m.Learner && m.Name != "":
		return Done, ""
	}
	return Running, ""
}

func (r *Recorder) outcomeOfLeave(e Event) (Outcome, string) {
	_, listed := r.v.Members.Value.Find(e.Member)
	notice := r.record().Terminating
	hasNotice := notice != nil && Moment(notice.Since).Equal(e.Time)
	wasRemoved := func(other Event) bool { return other.Kind == Removal && other.Member == e.Member }
	switch isGone := r.v.Members.Known() && !listed; {
	case isGone && slices.ContainsFunc(r.state.Events, wasRemoved):
		return Failed, "another node had to remove the member"
	case isGone && r.wasReplacedSince(e.Time):
		return UnknownOutcome, "the cluster was replaced"
	case isGone:
		return Done, ""
	case r.isOwn(e) && !hasNotice:
		return Canceled, "the instance stays"
	}
	return Running, ""
}
