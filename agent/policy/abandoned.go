package policy

import (
	"fmt"
	"time"
)

// removeAbandoned removes the voter of a terminating instance whose agent does not respond. Without
// the agent, this voter does not leave, but fails when EC2 stops the instance. If another node left
// at the same time, the cluster could lose its quorum.
func removeAbandoned(p *pass) (Verdict, bool) {
	for _, m := range p.list.Members {
		id := p.list.Instance(m)
		if m.Learner || m.ID == p.own || p.isTerminated(id) || !p.isAbandoned(id) {
			continue
		}
		ver := Verdict{Reason: MemberTerminating, Detail: fmt.Sprintf("%s (%s): its agent does not respond", m.ID, id)}
		var why Verdict
		if p.hookExpiresSoon(id) {
			ver.Reason = DeadlineExceeded // the terminate hook expires soon, so there is no time to wait for the lock
		} else {
			why = p.blockedByHolder(m, "")
		}
		switch {
		case !p.mayRemove(m.ID):
			ver.Reason = WouldLoseQuorum
		case why.Reason != "":
			ver = why
		default:
			ver.Action = p.remove(m, id, "leaving without its agent")
		}
		return ver, true
	}
	return Verdict{}, false
}

// trackTerminating records when the group first showed each instance as terminating.
func (p *pass) trackTerminating() {
	var next map[InstanceID]time.Time
	for _, i := range p.v.Group.Value.Instances {
		if !i.State.Terminates() {
			continue
		}
		if next == nil {
			next = make(map[InstanceID]time.Time)
		}
		next[i.ID] = trackSince(p.next.TerminatingSince[i.ID], p.now, true)
	}
	p.next.TerminatingSince = next
}

// hookExpiresSoon reports whether the terminate hook of another instance has possibly had no
// heartbeat for half of its timeout. The time before the termination does not count, because the
// hook was not open then.
func (p *pass) hookExpiresSoon(id InstanceID) bool {
	half := p.terminateTimeout() / 2
	if at := p.next.TerminatingSince[id].Add(half); p.now.Before(at) {
		p.recheck = firstOf(p.recheck, at)
		return false
	}
	return p.unresponsiveFor(id, half)
}

// isAbandoned reports whether an instance is terminating while its agent does not respond. The
// agent must have been unresponsive for a minute (Config.CoordinatorTimeout), or for half of the
// terminate hook's timeout if that is shorter. An agent that is just restarting responds again
// before that.
func (p *pass) isAbandoned(id InstanceID) bool {
	g := p.v.Group
	i, ok := g.Value.Find(id)
	if !ok || !i.State.Terminates() || i.State.Retained() || !isFresh(p, SourceGroup, g, lifecycleStale) {
		return false
	}
	return p.unresponsiveFor(id, max(min(p.cfg.CoordinatorTimeout, p.terminateTimeout()/2), p.cfg.StaleAfter))
}

// terminateTimeout returns the shortest timeout of the group's terminate hooks. If an agent sends
// no heartbeats, its hook expires after this time, and EC2 can terminate the instance. If the group
// has no terminate hook, the result is 100 hours, which is longer than a hook can stay open.
func (p *pass) terminateTimeout() time.Duration {
	shortest := 100 * time.Hour
	for _, h := range p.v.Group.Value.Hooks {
		if h.Transition == TransitionTerminating {
			shortest = min(shortest, h.Timeout)
		}
	}
	return shortest
}

// agentDown reports whether m is a voter on another instance, and the agent on that instance does
// not respond.
func (p *pass) agentDown(m Member) bool {
	id := p.list.Instance(m)
	return !m.Learner && m.ID != p.own && id != "" && p.unresponsiveFor(id, p.cfg.StaleAfter)
}

// agentDownInterval is how often an agent reads the group while the agent of another voter does not
// respond. The group shows whether that voter's instance is terminating.
const agentDownInterval = 10 * time.Second
