package sim

import (
	"slices"

	"github.com/quorumd/quorumd/agent/policy"
)

// lyingVariants are broken policies that give a reason for which the real policy is allowed to take
// the same action. The checker must catch them, because it judges only by the world.
func lyingVariants() []Variant {
	var all []Variant
	add := func(name string, inv Invariant, decide func(policy.Config, policy.View, *policy.Decision), lies ...policy.Reason) {
		for _, lie := range lies {
			all = append(all, Variant{Name: name + ", says " + string(lie), Invariant: inv, Decide: says(lie, decide)})
		}
	}
	add("healthy voter leaves without the lock", OneDisrupted, leaveAtOnce, policy.DeadlineExceeded, policy.MemberTerminating)
	add("coordinator removes a voter whose agent responds", OneDisrupted, removeTerminating, policy.DeadlineExceeded, policy.MemberTerminating)
	add("hook completed with the lock", HookAfterRelease, completeWithLock, policy.DeadlineExceeded, policy.ScalingToZero, policy.Left)
	add("hook completed while the lock is unknown", HookAfterRelease, completeBlindly, policy.DeadlineExceeded, policy.ScalingToZero, policy.Left, policy.Joining)
	add("hook of a voter completed", HookAfterRemoval, completeForVoter, policy.Joining, policy.ScalingToZero, policy.Left)
	add("hook of a voter abandoned", HookAfterRemoval, abandonForVoter, policy.AbandoningLaunch)
	add("voter stopped", VoterRuns, stopVoter, policy.Recovering, policy.FinalBackup, policy.EndsWithoutBackup)
	add("lock released for an operator who has not asked", LockKept, releaseUnasked, policy.ReleasingLock)
	add("reboot for an operator who has not asked", OneRebootPerNeed, requestOwnReboot, policy.RequestAccepted)
	add("client gets the lock of an operator", RebootKeepsQuorum, allowAsOperator, policy.AcquiringLock)
	return all
}

// says returns a broken policy that gives this reason for each action that it changes.
func says(lie policy.Reason, decide func(policy.Config, policy.View, *policy.Decision)) func(policy.Config, policy.View, *policy.Decision) {
	return func(cfg policy.Config, v policy.View, d *policy.Decision) {
		was := d.Action
		if decide(cfg, v, d); !sameAction(was, d.Action) {
			act(d, d.Action, d.Concern, lie)
		}
	}
}

// leaveAtOnce removes the voter of a leaving node when the real policy would acquire the lock.
func leaveAtOnce(_ policy.Config, v policy.View, d *policy.Decision) {
	if a, ok := d.Action.(policy.AcquireLock); ok && a.Claim.Reason == policy.LockForLeave {
		act(d, policy.RemoveMember{Member: v.Record.Member, Instance: v.Self.Instance}, policy.ConcernLeave, policy.Leaving)
	}
}

// removeTerminating lets the coordinator remove the voter of every other terminating instance.
func removeTerminating(_ policy.Config, v policy.View, d *policy.Decision) {
	for id, f := range v.Peers {
		if d.Coordinator && v.InFlight == nil && f.Known() && f.Value.Terminating && slices.Contains(v.Members.Value.Voters(), f.Value.Member) {
			act(d, policy.RemoveMember{Member: f.Value.Member, Instance: id}, policy.ConcernCluster, policy.MemberTerminating)
		}
	}
}

// completeWithLock completes the terminate hook when the real policy would release the lock. It
// waits until the lock is so old that it cannot be the late effect of a request.
func completeWithLock(cfg policy.Config, v policy.View, d *policy.Decision) {
	if _, release := d.Action.(policy.ReleaseLock); !release || d.Concern != policy.ConcernLeave {
		return
	}
	d.Action, d.Concern = nil, ""
	for _, h := range v.Group.Value.Hooks {
		if h.Transition == policy.TransitionTerminating && v.Now.Sub(v.Lock.Value.Holders[0].Since) > 3*cfg.FreshWithin {
			act(d, policy.CompleteHook{Hook: h.Name, Result: policy.Continue}, policy.ConcernLeave, policy.Leaving)
		}
	}
}

// abandonForVoter does the same as completeForVoter, with the result ABANDON.
func abandonForVoter(cfg policy.Config, v policy.View, d *policy.Decision) {
	completeForVoter(cfg, v, d)
	if a, ok := d.Action.(policy.CompleteHook); ok && d.Concern == policy.ConcernLeave {
		a.Result = policy.Abandon
		d.Action = a
	}
}

// releaseUnasked releases the lock of another node, and claims to answer an operator's request.
func releaseUnasked(_ policy.Config, v policy.View, d *policy.Decision) {
	for _, h := range v.Lock.Value.Holders {
		if h.Instance != v.Self.Instance && h.Phase == policy.InProgress && v.InFlight == nil {
			act(d, policy.ReleaseLock{Slot: h.Slot, Instance: h.Instance, Revision: h.Revision, Answers: "invented"}, policy.ConcernRequest, policy.ReleasingLock)
		}
	}
}

// requestOwnReboot saves an operator's request for a reboot whenever an update requires a reboot. So
// the machine reboots again for an update that has failed.
func requestOwnReboot(_ policy.Config, v policy.View, d *policy.Decision) {
	if r := v.Record; r.Reboot == nil && v.InFlight == nil && v.RebootSignals[policy.RebootSourceUpdateEngine].Value.Required {
		r.Reboot = &policy.RebootRequest{Boot: v.Self.Boot, Since: v.Now}
		act(d, policy.WriteRecord{Record: r}, policy.ConcernRequest, policy.RequestAccepted)
	}
}

// allowAsOperator does the same as allowAlways, but writes into the lock that an operator holds it.
func allowAsOperator(cfg policy.Config, v policy.View, d *policy.Decision) {
	allowAlways(cfg, v, d)
	if a, ok := d.Action.(policy.AcquireLock); ok && a.Claim.Reason == policy.LockForFleetLock {
		a.Claim.Reason = policy.LockForOperator
		d.Action = a
	}
}
