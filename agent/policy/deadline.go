package policy

import (
	"strings"
	"time"
)

// findDeadline sets deadlinePassed if EC2 ends this instance so soon that the node must leave
// without further waiting. EC2 ends the instance at a Spot interruption, or when a terminate hook
// expires. The hooks of other programs matter only if their default result is ABANDON. If the group
// has no hook for this agent, EC2 can end the instance at any time.
func (l *leaver) findDeadline() {
	if s := l.v.Spot; s.Ever() && !s.Value.Time.IsZero() {
		l.addDeadline(l.spotEnds(s.Value.Time), spotNotice/2)
	}
	if l.isRetained() {
		return
	}
	switch g := l.v.Group; {
	case l.hooked:
		l.addDeadline(l.hookExpires(), l.hook.Timeout/4)
	case len(g.Value.Hooks) == 0 && g.Err+g.Value.HooksErr != "":
		// AWS has not responded since the agent started, so the hooks are unknown. Assume a hook
		// with a short timeout.
		l.addDeadline(l.notice.Since.Add(shortHook), shortHook/2)
	case g.Ever() && l.notice.Target != string(TargetWarmedRunning):
		// No hook waits for this agent, so EC2 is possibly stopping the instance already.
		l.addDeadline(l.notice.Since, 0)
	}
	l.addOtherHooks()
}

// addOtherHooks adds the times at which the terminate hooks of other programs expire, because EC2
// can then end the instance.
func (l *leaver) addOtherHooks() {
	for _, h := range l.v.Group.Value.Hooks {
		if !h.endsInstance() || l.hooked && h.Name == l.hook.Name {
			continue
		}
		at := l.notice.Since.Add(h.Timeout)
		// If the group shows that the instance still waits after the hook's timeout, the other program
		// has completed or extended the hook.
		if !l.open || !l.v.Group.At.After(at) {
			l.addDeadline(at, h.Timeout/2)
		}
	}
}

// spotNotice is the time between EC2's notice of a Spot interruption and the interruption itself.
const spotNotice = 2 * time.Minute

// shortHook is the assumed timeout of a terminate hook that cannot be read.
const shortHook = time.Minute

// trackSpot records when this node first saw the Spot interruption notice.
func (p *pass) trackSpot() {
	s, saved := p.v.Spot, p.record().Terminating
	switch {
	case !s.Ever() || s.Value.Time.IsZero():
		p.next.SpotSince = time.Time{}
	case !p.next.SpotSince.IsZero():
	case saved != nil && strings.HasPrefix(saved.Target, spotTarget):
		// An earlier process of the agent saw the notice and saved it. The saved time is wrong if the
		// machine's clock was changed since then, so assume that the interruption is due now.
		p.next.SpotSince = p.now.Add(-spotNotice)
	case p.now.Before(p.v.Started.Add(lifecycleStale)) && (saved != nil && saved.Since.Before(p.v.Started) || s.Value.Time.After(p.now.Add(spotNotice))):
		// The notice is possibly older than this process. Either the node was already leaving, so that it
		// has not saved the notice, or this machine's clock is certainly slow.
		p.next.SpotSince = p.now.Add(-spotNotice)
	default:
		p.next.SpotSince = p.now
	}
}

// trackTarget records when the metadata last showed that this instance is not terminating.
func (p *pass) trackTarget() {
	if l := p.v.Lifecycle; l.Known() && !l.Value.Terminates() {
		p.next.StayedAt = l.At
	}
}

// spotEnds returns when a Spot interruption ends this instance. The parameter announced is the time
// in EC2's notice, by EC2's clock. If this machine's clock is slow, the node would wait too long.
// So the result is at most two minutes after the node first saw the notice.
func (l *leaver) spotEnds(announced time.Time) time.Time {
	return firstOf(announced, l.next.SpotSince.Add(spotNotice))
}

// spotTakesQuorum reports whether the cluster is about to lose its quorum, because EC2 interrupts
// this Spot instance while other instances terminate, too. For example, only one of three voters
// remains. The node then leaves without waiting for its replacement, because etcd can remove
// members only while it has a quorum.
func (l *leaver) spotTakesQuorum() bool {
	s := l.v.Spot
	staying := 0
	for _, m := range l.list.Members {
		if !m.Learner && m.ID != l.member.ID && !l.terminatingInstance(l.list.Instance(m)) {
			staying++
		}
	}
	return s.Ever() && !s.Value.Time.IsZero() && staying < Quorum(len(l.list.Voters()))
}

// isRetained reports whether the group keeps this instance running after its terminate hooks have
// ended.
func (l *leaver) isRetained() bool {
	s, ok := l.state()
	return ok && s.Retained()
}

// lastTransfer is the time that a leader needs to transfer the leadership and then remove its
// member. Each of these two requests can take 10 s until it times out. If the instance ends sooner,
// the node only removes its member. The other members then elect a leader within a second or two.
const lastTransfer = 20 * time.Second

// addDeadline records a time at which EC2 can end this instance. The node stops waiting for other
// nodes 30 seconds earlier (Config.Margin). If several members leave now, this margin is 30 seconds
// for each of them, because they leave one after another. The margin is never longer than
// maxMargin.
func (l *leaver) addDeadline(at time.Time, maxMargin time.Duration) {
	leaving := time.Duration(1)
	for _, m := range l.list.Members {
		if id := l.list.Instance(m); !m.Learner && id != l.v.Self.Instance && l.terminatingInstance(id) {
			leaving++
		}
	}
	act := at.Add(-min(leaving*l.cfg.Margin, maxMargin))
	if !l.now.Before(act) {
		l.deadlinePassed, l.deadlineAt = true, firstOf(l.deadlineAt, act)
	}
	l.endTime = firstOf(l.endTime, at)
	l.deadlines = append(l.deadlines, act, at.Add(-lastTransfer))
}

// nextDeadline returns the next time at which a deadline changes the decision, or zero if there is
// none.
func (l *leaver) nextDeadline() (next time.Time) {
	for _, t := range l.deadlines {
		if t.After(l.now) {
			next = firstOf(next, t)
		}
	}
	return next
}

// hookExpires returns when this agent's hook expires: one timeout after its last acknowledged
// heartbeat, or at its global limit if that is earlier.
func (l *leaver) hookExpires() time.Time {
	base := l.notice.Since
	// After a restart, the agent does not know when its earlier process sent the last heartbeat.
	// Assume that it was one interval before the current process started.
	if began := l.v.Started.Add(-HeartbeatInterval(l.hook)); began.After(base) {
		base = began
	}
	switch r := l.v.Outcomes[HeartbeatKey(l.hook.Name)]; {
	case r.Succeeded.After(base):
		base = r.Succeeded
	case l.v.Group.Err != "" && !l.next.StayedAt.IsZero():
		// AWS does not respond, so the heartbeats fail. The hook has possibly been open since the
		// metadata last showed that this instance is not terminating.
		base = firstOf(base, l.next.StayedAt)
	}
	// Heartbeats cannot extend the hook beyond its global limit, which begins when the hook opens. The
	// hook possibly opened one timeout before the agent saw the notice.
	return firstOf(base.Add(l.hook.Timeout), l.notice.Since.Add(l.hook.Global-l.hook.Timeout))
}

// endsInstance reports whether EC2 terminates an instance when this terminate hook expires, even if
// other hooks are still open. EC2 does this if the hook's default result is ABANDON, which is also
// the result if the operator has set none.
func (h Hook) endsInstance() bool {
	return h.Transition == TransitionTerminating && h.DefaultResult != Continue
}

// hookWarnings warns about hooks that end an instance before its node can leave.
func (p *pass) hookWarnings(warn func(name, format string, args ...any)) {
	own, _ := p.hook(TransitionTerminating)
	for _, h := range p.v.Group.Value.Hooks {
		if h.endsInstance() && h.Name != own.Name && h.Timeout < p.cfg.ReplacementWait+p.cfg.Margin {
			warn(WarnShortHook, "terminate hook %s ends an instance after %s, even if its member has not left etcd; to let the node leave first, run: %s",
				h.Name, h.Timeout, continueHookCommand(p.v.Group.Value.Name, h.Name))
		}
	}
}
