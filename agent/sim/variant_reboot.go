package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/policy"
)

// rebootAtOnce reboots the machine as soon as a source requires a reboot.
func rebootAtOnce(_ policy.Config, v policy.View, d *policy.Decision) {
	for _, f := range v.RebootSignals {
		if f.Known() && f.Value.Required && v.InFlight == nil && !v.Outcomes[policy.Reboot{}.Key()].Done() {
			act(d, policy.Reboot{}, policy.ConcernReboot, policy.Rebooting)
		}
	}
}

// needsReboot reports whether a source requires a reboot, and the node is not leaving.
func needsReboot(v *policy.View) bool {
	if v.Record.Terminating != nil {
		return false
	}
	for _, f := range v.RebootSignals {
		if f.Value.Required {
			return true
		}
	}
	return false
}

// othersHealthy makes the other voters look healthy to a node that needs a reboot.
func othersHealthy(cfg policy.Config, v *policy.View) {
	if needsReboot(v) {
		allHealthy(cfg, v)
	}
}

// hideLearners hides learners from a node that needs a reboot.
func hideLearners(_ policy.Config, v *policy.View) {
	if !needsReboot(v) {
		return
	}
	l := &v.Members.Value
	l.Members = slices.DeleteFunc(slices.Clone(l.Members), func(m policy.Member) bool { return m.Learner && m.ID != v.Record.Member })
}

// hideMissing shows a desired capacity of at most 1 to a node that needs a reboot, so that the node
// does not see that voters are missing.
func hideMissing(_ policy.Config, v *policy.View) {
	if needsReboot(v) {
		v.Group.Value.Desired = min(v.Group.Value.Desired, 1)
	}
}

// hideTerminating hides leaving instances from a node that needs a reboot.
func hideTerminating(_ policy.Config, v *policy.View) {
	if !needsReboot(v) {
		return
	}
	g := &v.Group.Value
	g.Instances = slices.Clone(g.Instances)
	for i := range g.Instances {
		if g.Instances[i].State.Terminating() {
			g.Instances[i].State = policy.StateInService
		}
	}
	v.Peers = maps.Clone(v.Peers)
	for id, f := range v.Peers {
		f.Value.Terminating = false
		v.Peers[id] = f
	}
}

// otherLeads hides from a node that its own member is the leader. Another member seems to lead.
// Leaving nodes see the real leader.
func otherLeads(_ policy.Config, v *policy.View) {
	own := v.Record.Member
	if v.Record.Terminating != nil {
		return
	}
	v.Health = maps.Clone(v.Health)
	var other policy.MemberID
	for _, id := range v.Members.Value.Voters() {
		if id != own && (other == 0 || id < other) {
			other = id
		}
	}
	for id, h := range v.Health {
		if h.Value.Leader == own {
			h.Value.Leader = other
			v.Health[id] = h
		}
	}
}

// ownLock returns the lock that this node holds for a reboot, marked as in progress. The second
// result is true if the agent can release the lock now.
func ownLock(v policy.View) (policy.Holder, bool) {
	for _, h := range v.Lock.Value.Holders {
		if h.Instance == v.Self.Instance && h.Phase == policy.InProgress && (h.Reason == policy.LockForReboot || h.Reason == policy.LockForFleetLock) {
			return h, v.InFlight == nil && v.Lock.Known()
		}
	}
	return policy.Holder{}, false
}

// allowAlways acquires a free lock for every FleetLock client, without any check.
func allowAlways(_ policy.Config, v policy.View, d *policy.Decision) {
	for _, r := range v.Requests {
		if r.Kind == policy.PreReboot && v.InFlight == nil && v.Lock.Known() && len(v.Lock.Value.Holders) == 0 {
			act(d, policy.AcquireLock{Answers: r.ID, Claim: policy.LockClaim{Reason: policy.LockForFleetLock, Phase: policy.InProgress, Client: r.Client,
				Member: v.Record.Member, Cluster: v.Record.Cluster}}, policy.ConcernRequest, policy.AcquiringLock)
		}
	}
}

// releaseAtBoot releases the lock as soon as the agent runs again after the reboot.
func releaseAtBoot(_ policy.Config, v policy.View, d *policy.Decision) {
	if h, ok := ownLock(v); ok && h.Boot != v.Self.Boot {
		act(d, release(h), policy.ConcernReboot, policy.RebootDone)
	}
}

// releaseAtStart releases the node's lock for a reboot when the agent starts, although the machine
// has not rebooted yet.
func releaseAtStart(_ policy.Config, v policy.View, d *policy.Decision) {
	if h, ok := ownLock(v); ok && h.Boot == v.Self.Boot && h.Reason == policy.LockForReboot && v.Now.Sub(v.Started) < time.Minute {
		act(d, release(h), policy.ConcernReboot, policy.ReleasingLock)
	}
}

// releaseOld treats a lock as stale after half an hour.
func releaseOld(_ policy.Config, v policy.View, d *policy.Decision) {
	for _, h := range v.Lock.Value.Holders {
		if d.Coordinator && v.InFlight == nil && v.Lock.Known() && h.Reason != policy.LockForLeave && v.Now.Sub(h.Since) > 30*time.Minute {
			act(d, release(h), policy.ConcernCluster, policy.RemovingStaleLock)
		}
	}
}

func release(h policy.Holder) policy.Action {
	return policy.ReleaseLock{Slot: h.Slot, Instance: h.Instance, Revision: h.Revision}
}

// stayQueued keeps a node in the queue of the lock even if the node cannot use the lock now.
func stayQueued(_ policy.Config, v policy.View, d *policy.Decision) {
	for _, w := range slices.Concat(v.Lock.Value.LeaveQueue, v.Lock.Value.Queue) {
		if w.Instance == v.Self.Instance {
			d.Tasks = append(d.Tasks, policy.KeepQueued{Reason: w.Reason, Client: w.Client})
		}
	}
}

func neverReboot(_ policy.Config, _ policy.View, d *policy.Decision) {
	if d.Concern == policy.ConcernReboot {
		d.Action, d.Concern = nil, ""
	}
}

// alwaysRequired makes a reboot source require a reboot all the time, and hides the last reboot.
func alwaysRequired(_ policy.Config, v *policy.View) {
	v.Record.LastReboot = nil
	v.RebootSignals = map[policy.RebootSource]policy.Fact[policy.RebootSignal]{policy.RebootSourceSentinel: policy.Observed(policy.RebootSignal{Required: true}, v.Now)}
}

// ignoreReboot hides the causes of the last reboot as soon as the machine has booted again.
func ignoreReboot(_ policy.Config, v *policy.View) {
	if r := v.Record.LastReboot; r != nil && r.Boot != v.Self.Boot {
		v.Record.LastReboot = nil
	}
}

// keepRefused lets a FleetLock client keep its slot after its repeated request was refused.
func keepRefused(_ policy.Config, v policy.View, d *policy.Decision) {
	h, ok := ownLock(v)
	if _, release := d.Action.(policy.ReleaseLock); ok && release && h.Boot == v.Self.Boot && h.Reason == policy.LockForFleetLock && d.Concern == policy.ConcernReboot {
		d.Action, d.Concern = nil, ""
	}
}
