package sim

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/policy"
)

// audit calls policy.Next, and checks the invariants InputsKept, RecheckCorrect and UnknownCautious
// for this call.
func (w *world) audit(a *agent, v policy.View) (policy.State, policy.Decision) {
	before, kept := copyState(a.State), copyView(v)
	state, d := w.decide(w.cfg, a.State, v)
	if !reflect.DeepEqual(before, a.State) || !reflect.DeepEqual(kept, v) {
		w.check.fail(w.now, InputsKept, "%s: Next changed its input", a.m.id)
	}
	w.auditRecheck(a, state, v, d)
	w.auditUnknown(a, v, d)
	return state, d
}

// auditRecheck checks that Next makes the same decision from the same facts until the decision's
// Recheck or Stale time, whichever is earlier.
func (w *world) auditRecheck(a *agent, state policy.State, v policy.View, d policy.Decision) {
	until := v.Now.Add(20 * time.Minute)
	for _, t := range [...]time.Time{d.Recheck, d.Stale} {
		if !t.IsZero() && t.Before(until) {
			until = t
		}
	}
	left := until.Sub(v.Now)
	for _, t := range [...]time.Duration{left / 3, left - 1} {
		if t <= 0 {
			continue
		}
		later := v
		later.Now = v.Now.Add(t)
		_, e := w.decide(w.cfg, state, later)
		if !sameAction(d.Action, e.Action) || !sameReasons(d, e) {
			w.check.fail(w.now, RecheckCorrect, "%s: the decision is %s now, but %s after %s, although it should stay the same for %s", a.m.id, describe(d), describe(e), t, left)
			return
		}
	}
}

func sameAction(a, b policy.Action) bool {
	return (a == nil) == (b == nil) && (a == nil || a.Key() == b.Key())
}

func sameReasons(d, e policy.Decision) bool {
	for _, c := range policy.Concerns() {
		if d.Verdicts[c].Reason != e.Verdicts[c].Reason {
			return false
		}
	}
	return true
}

func describe(d policy.Decision) string {
	s := ""
	for _, c := range policy.Concerns() {
		s += string(d.Verdicts[c].Reason) + " "
	}
	if d.Action != nil {
		s += d.Action.Key()
	}
	return s
}

// disruptive reports whether an action can do harm if the agent decides on it without knowing all
// facts.
func disruptive(v *policy.View, a policy.Action) bool {
	switch a := a.(type) {
	case policy.RemoveMember, policy.StopEtcd, policy.ArchiveData, policy.CompleteHook, policy.Promote,
		policy.MoveLeader, policy.MarkInProgress, policy.WriteTag, policy.DeleteTag, policy.ReplaceTag, policy.BuildSuccessor, policy.Reboot, policy.RestartEtcd, policy.Defragment:
		return true
	case policy.AcquireLock:
		return a.Claim.Phase == policy.InProgress
	// A release can do harm if the node that holds the lock can still go down. Then two nodes could be
	// down at the same time.
	case policy.ReleaseLock:
		return slices.ContainsFunc(v.Lock.Value.Holders, func(h policy.Holder) bool {
			// If logind has not carried out the reboot, the node does not go down, so the release
			// does no harm.
			stalled := h.Reason == policy.LockForReboot && h.Boot == v.Self.Boot && v.Login.Known() && !v.Login.Value.ShuttingDown
			return h.Revision == a.Revision && h.Phase == policy.InProgress && h.Reason != policy.LockForLeave && !stalled
		})
	case policy.StartEtcd:
		return a.New
	}
	return false
}

// difference compares two decisions from the same state. full is the decision with all facts, and
// partial is the decision without one of them.
type difference struct {
	without       string // the missing fact
	full, partial policy.Decision
	// The reasons of the two decisions for the concern partial.Concern.
	reasonFull, reasonPartial policy.Reason
	tagged                    bool // the group's tag names a cluster
}

// ofPeer reports whether the missing fact is the report of another agent.
func (x difference) ofPeer() bool { return strings.HasPrefix(x.without, "peer") }

func (x difference) ofMembers() bool { return x.without == policy.SourceMembers.String() }

// harmless lists the exceptions to the invariant UnknownCautious. In each case, a missing fact
// leads to a disruptive action that does no harm.
var harmless = []func(difference) bool{
	// With all facts, the agent has the same reason to act, but first takes a more urgent action.
	func(x difference) bool { return x.full.Action != nil && x.reasonFull == x.reasonPartial },
	// With all facts, the agent first waits until it has observed the effects of its last action, or
	// until it can retry a failed action.
	func(x difference) bool { return x.reasonFull == policy.Refreshing || x.reasonFull == policy.BackOff },
	// Without the fact, this agent takes over as coordinator, for example because the leader's agent
	// does not seem to respond.
	func(x difference) bool { return x.partial.Coordinator && !x.full.Coordinator },
	// Without the fact, a leaving node first acquires the lock, marks it as in progress, or transfers
	// the leadership. These are the usual steps before it removes its member.
	func(x difference) bool {
		_, removes := x.full.Action.(policy.RemoveMember)
		_, marks := x.partial.Action.(policy.MarkInProgress)
		return removes && x.full.Concern == policy.ConcernLeave && (marks || x.reasonPartial == policy.MovingLeader || x.reasonPartial == policy.AcquiringLock)
	},
	// With all facts, a leaving node knows that its instance ends soon, and only waits for a new probe.
	// Without the group, it uses the slot that it already holds to leave.
	func(x difference) bool {
		return x.without == policy.SourceGroup.String() && x.partial.Concern == policy.ConcernLeave && x.reasonPartial == policy.AcquiringLock && x.reasonFull == policy.HealthUnknown
	},
	// With all facts, this node waits for another healthy voter to leave first. If the health of
	// that voter is unknown, this node counts that voter as down. It then removes its own member
	// only if the remaining voters are still a quorum.
	func(x difference) bool {
		_, removes := x.partial.Action.(policy.RemoveMember)
		return removes && x.partial.Concern == policy.ConcernLeave && strings.HasPrefix(x.without, "health of ") && x.reasonFull == policy.AwaitLock
	},
	// The data is a copy from another instance, so the node can archive it at any time.
	func(x difference) bool { return x.reasonPartial == policy.ClonedDisk },
	// Near its deadline, a node acts even if facts are missing.
	func(x difference) bool { return x.reasonPartial == policy.DeadlineExceeded },
	// A node without data and without a saved member has already left the cluster.
	func(x difference) bool { return x.reasonPartial == policy.Left },
	// This node is leaving, and the report of another agent is missing. That report could only show
	// that the other node is leaving, too. The group shows this a little later.
	func(x difference) bool { return x.ofPeer() && x.partial.Concern == policy.ConcernLeave },
	// With all facts, this node does not acquire the lock while another node is leaving. Without
	// the other agent's report, it acquires the lock, and the leaving node waits until the lock is
	// released.
	func(x difference) bool {
		return x.ofPeer() && x.partial.Concern != policy.ConcernCluster && x.reasonFull == policy.MemberTerminating
	},
	// This leaving node has lost its data and its saved state. Without the member list, it does not
	// know that it still has a member, so it releases the lock. That member cannot run, so it needs no
	// lock.
	func(x difference) bool {
		_, removes := x.full.Action.(policy.RemoveMember)
		return removes && x.ofMembers() && x.partial.Concern == policy.ConcernLeave && x.reasonPartial == policy.ReleasingLock
	},
	// With all facts, a leaving node first deletes its saved member, because a new cluster has replaced
	// the member's cluster. Without its data, it first stops the etcd of that member.
	func(x difference) bool {
		_, stops := x.partial.Action.(policy.StopEtcd)
		return stops && x.partial.Concern == policy.ConcernLeave && x.reasonFull == policy.MemberRemoved
	},
	// At its deadline, a leaving node releases the lock even if it does not know whether etcd has
	// stopped. Its member was already removed, so the cluster no longer needs this etcd.
	func(x difference) bool {
		_, stops := x.full.Action.(policy.StopEtcd)
		return stops && x.reasonFull == policy.Leaving && x.reasonPartial == policy.ReleasingLock
	},
	// The node has completed its terminate hook, so EC2 terminates the instance. The cluster no
	// longer depends on this node.
	func(x difference) bool {
		left := x.full.Verdicts[policy.ConcernLeave]
		return left.Reason == policy.Left && left.Action == nil && x.partial.Concern == policy.ConcernLeave
	},
	// The coordinator removes the member of a terminating instance whose agent does not respond. It
	// removes a voter only if the others are still a quorum.
	func(x difference) bool { return x.ofPeer() && x.reasonPartial == policy.MemberTerminating },
	// The coordinator promotes a learner because it has not seen that the learner's node is leaving.
	// The node then leaves as a voter.
	func(x difference) bool {
		return x.ofPeer() && x.reasonFull == policy.MemberTerminating && x.reasonPartial == policy.PromotingLearner
	},
	// With all facts, the coordinator first writes the group's tag or removes a stale lock. Then it
	// promotes the learner, or removes it if it is stuck. These steps need neither the tag nor the lock.
	func(x difference) bool {
		return (x.reasonFull == policy.WritingTag || x.reasonFull == policy.RemovingStaleLock) &&
			(x.reasonPartial == policy.PromotingLearner || x.reasonPartial == policy.LearnerStuck)
	},
	// A node that does not know about its Spot interruption tries to join instead of leaving. A
	// joining node first archives data that is not its own, or removes its member if the member's
	// volume was replaced. These steps do no harm if the node then leaves instead.
	func(x difference) bool {
		return x.without == "spot" && slices.Contains([]policy.Reason{policy.MemberRemoved, policy.ClonedDisk, policy.VolumeReplaced}, x.reasonPartial)
	},
	// If the group is scaled to zero, a leaving node waits for 5 minutes (Config.ZeroWait) after
	// its last read of the member list. If it has never read the list, the 5 minutes begin at the
	// start of its agent, so they can end earlier.
	func(x difference) bool { return x.ofMembers() && x.reasonPartial == policy.ScalingToZero },
	// With all facts, the coordinator first removes the member of a terminated instance, and then the
	// stale lock. The other order is safe, too.
	func(x difference) bool { return x.reasonPartial == policy.RemovingStaleLock },
	// With all facts, the agent first saves which reboot sources require the reboot. If the sources
	// are unknown, it reboots only because an operator requested the reboot, and has nothing to
	// save.
	func(x difference) bool {
		_, saves := x.full.Action.(policy.WriteRecord)
		return saves && x.full.Concern == policy.ConcernReboot && x.partial.Concern == policy.ConcernReboot
	},
	// With all facts, the agent starts the initial cluster. Without the fact, it first writes the
	// group's tag, which is the usual step before the start.
	func(x difference) bool {
		s, ok := x.full.Action.(policy.StartEtcd)
		return ok && s.New && x.reasonPartial == policy.WritingTag
	},
	// A leaving node has agreed to the initial cluster, but has not started etcd. Without the member
	// list, it starts etcd, because the cluster could need its vote. With the list, it sees that the
	// cluster has a quorum without it.
	func(x difference) bool {
		return x.ofMembers() && x.partial.Concern == policy.ConcernLeave && x.reasonPartial == policy.Bootstrapping
	},
	// A new node copies the tag of the cluster's other group, which is always safe. The coordinator
	// also writes the tag. With all facts, it does more urgent work first, and writes the tag
	// later.
	func(x difference) bool {
		if x.partial.Concern == policy.ConcernJoin {
			return x.reasonPartial == policy.WritingTag && x.tagged
		}
		return x.reasonPartial == policy.WritingTag && x.full.Concern == x.partial.Concern
	},
}

// auditUnknown repeats the decision without one fact, for each fact in turn. It reports a
// disruptive action that the agent takes only because the fact is missing.
func (w *world) auditUnknown(a *agent, v policy.View, d policy.Decision) {
	try := func(what string, less policy.View) {
		_, e := w.decide(w.cfg, a.State, less)
		if e.Action == nil || !disruptive(&less, e.Action) || sameAction(d.Action, e.Action) {
			return
		}
		x := difference{what, d, e, d.Verdicts[e.Concern].Reason, e.Verdicts[e.Concern].Reason, v.Group.Value.ClusterTag != ""}
		if slices.ContainsFunc(harmless, func(allowed func(difference) bool) bool { return allowed(x) }) {
			return
		}
		// Perhaps the agent waits only because its member list is too old. So allow the action if
		// the agent would also take it with a new copy of the same list.
		if x.ofMembers() {
			newer := v
			newer.Members.Stamp(v.Now)
			if _, f := w.decide(w.cfg, a.State, newer); sameAction(f.Action, e.Action) {
				return
			}
		}
		w.check.fail(w.now, UnknownCautious, "%s: without the fact %q the decision is %s, but with all facts the decision is %s", a.m.id, what, describe(e), describe(d))
	}
	for s := range policy.NumSources {
		if s == policy.SourceHealth || s == policy.SourcePeers {
			continue // the facts about each member and each agent are removed one by one below
		}
		less := v
		less.RebootSignals = maps.Clone(v.RebootSignals)
		less.Observed(s).Forget()
		try(s.String(), less)
	}
	less := v
	less.RebootSignals = nil
	try("reboot sources", less)
	less = v
	less.EtcdVersion.Forget()
	try("the node's etcd version", less)
	less = v
	less.ClusterVersion.Forget()
	try("the cluster's version", less)
	for id := range v.Health {
		less = v
		less.Health = maps.Clone(v.Health)
		delete(less.Health, id)
		try("health of "+id.String(), less)
	}
	for id := range v.Peers {
		less = v
		less.Peers = maps.Clone(v.Peers)
		delete(less.Peers, id)
		try("peer "+string(id), less)
	}
}

func copyState(s policy.State) policy.State {
	s.Learners, s.NotFoundSince, s.Terminated = maps.Clone(s.Learners), maps.Clone(s.NotFoundSince), maps.Clone(s.Terminated)
	s.KeepsVolume = maps.Clone(s.KeepsVolume)
	if s.Pending != nil {
		pending := *s.Pending
		s.Pending = &pending
	}
	return s
}

// copyView copies everything in a view that Next could change by mistake.
func copyView(v policy.View) policy.View {
	v.Health, v.Peers, v.Outcomes = maps.Clone(v.Health), maps.Clone(v.Peers), maps.Clone(v.Outcomes)
	v.Instances.Value, v.Tagged.Value = maps.Clone(v.Instances.Value), maps.Clone(v.Tagged.Value)
	v.Requests = slices.Clone(v.Requests)
	v.RebootSignals = maps.Clone(v.RebootSignals)
	v.Lock.Value.Queue = slices.Clone(v.Lock.Value.Queue)
	if o := v.Record.LastReboot; o != nil {
		v.Record.LastReboot = &policy.LastReboot{Boot: o.Boot, For: slices.Clone(o.For), Earlier: slices.Clone(o.Earlier)}
	}
	v.Group.Value.Instances = slices.Clone(v.Group.Value.Instances)
	v.Group.Value.Hooks = slices.Clone(v.Group.Value.Hooks)
	v.Members.Value.Members = slices.Clone(v.Members.Value.Members)
	v.Members.Value.Joins = maps.Clone(v.Members.Value.Joins)
	v.Lock.Value.Holders = slices.Clone(v.Lock.Value.Holders)
	v.Lock.Value.LeaveQueue = slices.Clone(v.Lock.Value.LeaveQueue)
	v.Record.Endpoints = slices.Clone(v.Record.Endpoints)
	if p := v.Record.Proposal; p != nil {
		q := *p
		q.Members = slices.Clone(p.Members)
		v.Record.Proposal = &q
	}
	if e := v.Record.Restart; e != nil {
		f := *e
		f.Plan.Order = slices.Clone(e.Plan.Order)
		v.Record.Restart = &f
	}
	v.Record.Voters = slices.Clone(v.Record.Voters)
	if l := v.Record.Terminating; l != nil {
		m := *l
		v.Record.Terminating = &m
	}
	return v
}
