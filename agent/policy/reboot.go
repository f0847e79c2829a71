package policy

import (
	"slices"
	"strings"
	"time"
)

// These are the time limits of reboots, and of requests for the lock.
const (
	// positionKept is how long a FleetLock client keeps its position in the queue after its last
	// request. The client Zincati repeats its request every few minutes.
	positionKept = 15 * time.Minute
	// operatorPositionKept is how long an operator keeps the position after the last request. The
	// command quorumd lock acquire repeats its request every few seconds while it runs.
	operatorPositionKept = 15 * time.Second
	// reservedKept is how long a slot stays reserved for a client that does not repeat its request.
	reservedKept = 10 * time.Minute
	// scriptsAgain is how long the agent waits before it repeats a reboot script that failed.
	scriptsAgain = 10 * time.Minute
	// rebootWithin is how long a machine can take to go down after logind has accepted the reboot.
	// systemd gives every unit 90 s to stop.
	rebootWithin = 5 * time.Minute
	// steadyWithin is how long the agent waits for a FleetLock client to release the lock
	// (steady-state) after the machine has rebooted and is healthy. After that time, the agent
	// releases the lock itself.
	steadyWithin = 5 * time.Minute
	// blockedLimit is how long a node keeps the lock while it cannot continue, for example because AWS
	// does not respond.
	blockedLimit = 3 * time.Minute
	// relapseAfter applies to the pause after a reboot (RebootConfig.PauseBetween). The pause starts
	// again only if the node has been unhealthy for this long.
	relapseAfter = 30 * time.Second
	// rebootWatch is the interval at which the agent reads the group while this node needs the lock.
	rebootWatch = 5 * time.Second
)

// PendingClaim is a FleetLock client or an operator that waits for the lock at this node. The agent
// keeps it only in memory. After a restart, the agent finds the client in the lock's queue, and the
// operator's command repeats its request.
type PendingClaim struct {
	// Reason is LockForFleetLock or LockForOperator.
	Reason      LockReason
	Client, Why string
	// Scripts reports whether scripts must run before the reboot, see Request.Scripts.
	Scripts bool
	// RequestedAt is the time of the last request.
	RequestedAt time.Time
}

// claim returns the claim with which this node acquires or changes its slot.
func (p *pass) claim(why LockReason, phase LockPhase) LockClaim {
	t := LockClaim{Reason: why, Phase: phase, Member: p.own, Cluster: p.list.Cluster}
	if h, ok := p.ownLock(); ok {
		t.Revision, t.Client, t.Why = h.Revision, h.Client, h.Why
	}
	return t
}

// trackLock records since when no other node has held the lock. If another node has acquired and
// released the lock between two reads, the time starts again.
func (p *pass) trackLock() {
	f := p.v.Lock
	if !f.Known() {
		return
	}
	l := f.Value
	if slices.ContainsFunc(l.Holders, func(h Holder) bool { return h.Instance != p.v.Self.Instance }) {
		p.next.ClearSince = time.Time{}
		return
	}
	_, held := p.ownLock()
	if p.next.ClearSince.IsZero() || l.LastAcquired != p.next.LockAcquired && !held {
		p.next.ClearSince = p.now
	}
	p.next.LockAcquired = l.LastAcquired
}

// reboot returns the next step of a reboot, a defragmentation, or an operator's work on the
// machine. The node needs the lock for each of these, and keeps the lock until it is healthy again.
func reboot(p *pass) Verdict {
	if ver, ok := p.updateReboots(); ok {
		return ver
	}
	if h, ok := p.ownLock(); ok && h.Reason != LockForLeave {
		return p.withFreshLock(p.withLock(h))
	}
	if ver, terminating := p.instanceTerminating(); terminating {
		return ver
	}
	if ver := p.makeRoom(); ver.Reason != Idle {
		return ver
	}
	notReady, waiting := p.notReady(), p.next.Pending
	if notReady.Reason == "" {
		return p.disrupt(p.rebootSelf())
	}
	if waiting == nil {
		if ver := p.disrupt(p.defragment()); ver.Reason != Idle {
			return ver
		}
		return notReady
	}
	ver := p.disrupt(p.disruptForClient(*waiting, Request{}))
	ver.Recheck = firstOf(firstOf(ver.Recheck, notReady.Recheck), waiting.expiry())
	return ver
}

// trackReboot updates the state of the concern reboot. It removes an expired request for the lock.
// It also records since when a reboot has waited for logged-in users, and since when this node has
// been healthy after a reboot.
func (p *pass) trackReboot() {
	n := &p.next
	h, held := p.ownLock()
	if a := n.Pending; a != nil && a.isResolved(p.now, h) {
		n.Pending = nil
	}
	if n.ReservedRevision != h.Revision {
		n.ReservedRevision, n.ReservedSince = h.Revision, p.now
	}
	w, _ := p.rebootCauses()
	n.UsersSince = trackSince(n.UsersSince, p.now, w.exists() && !w.requested && len(p.v.Login.Value.Users) > 0 && p.windowBlocker(w).Reason == "")
	if held && h.Boot != p.v.Self.Boot && (h.Reason == LockForReboot || h.Reason == LockForFleetLock) {
		p.trackHealthAfterReboot(h)
	} else {
		n.HealthySince, n.UnhealthySince = time.Time{}, time.Time{}
	}
}

// trackHealthAfterReboot records since when this node has been healthy or unhealthy after its
// reboot. The healthy time starts only after the post-reboot scripts have run.
func (p *pass) trackHealthAfterReboot(h Holder) {
	n := &p.next
	healthy, _ := p.nodeHealthy(p.cfg.StaleAfter)
	n.UnhealthySince = trackSince(n.UnhealthySince, p.now, !healthy)
	// Do not restart the pause after each short failure, because the pause can last for hours.
	lapsed := !healthy && !p.now.Before(n.UnhealthySince.Add(relapseAfter))
	done := p.v.Outcomes[ScriptsKey(ScriptsAfter)]
	n.HealthySince = trackSince(n.HealthySince, p.now, !lapsed && (!n.HealthySince.IsZero() || healthy && done.Done() && done.Detail == revisionText(h)))
}

// expiry returns when the claim expires if the request is not repeated.
func (a PendingClaim) expiry() time.Time {
	if a.Reason == LockForOperator {
		return a.RequestedAt.Add(operatorPositionKept)
	}
	return a.RequestedAt.Add(positionKept)
}

// isResolved reports whether the agent can forget the claim. Either the request has expired, or
// this node has marked the lock as in progress for this claim. The parameter h is this node's slot.
func (a PendingClaim) isResolved(now time.Time, h Holder) bool {
	return !now.Before(a.expiry()) || h.Phase == InProgress && h.Reason == a.Reason && h.Client == a.Client
}

// restoreQueue finds the FleetLock client that was waiting for the lock when this agent restarted.
// The client keeps its position in the queue, and has the usual time to repeat its request.
func (p *pass) restoreQueue() {
	if p.next.QueueRestored || !p.v.Lock.Known() {
		return
	}
	p.next.QueueRestored = true
	for _, w := range p.v.Lock.Value.Queue {
		if p.next.Pending == nil && w.Instance == p.v.Self.Instance && w.Boot == p.v.Self.Boot && w.Client != "" {
			p.next.Pending = &PendingClaim{Reason: LockForFleetLock, Client: w.Client, RequestedAt: p.v.Started}
		}
	}
}

// requestWaits reports whether there is an open request for the lock from the same client or
// operator as the claim a.
func (p *pass) requestWaits(a *PendingClaim) bool {
	return slices.ContainsFunc(p.v.Requests, func(r Request) bool {
		return a.Reason == LockForFleetLock && r.Kind == PreReboot && r.Client == a.Client ||
			a.Reason == LockForOperator && r.Kind == LockAcquire
	})
}

// instanceTerminating reports whether this instance is terminating, according to AWS or to a saved
// notice.
func (p *pass) instanceTerminating() (Verdict, bool) {
	target, terminating := p.isTerminating()
	if terminating || p.record().Terminating != nil || p.next.UnsavedNotice != nil {
		return Verdict{Reason: InstanceTerminating, Detail: target}, true
	}
	return Verdict{}, false
}

// targetUnavailable reports whether the metadata cannot be read. The agent then might not know that
// the instance is terminating.
func (p *pass) targetUnavailable() (Verdict, bool) {
	if !isFresh(p, SourceTarget, p.v.Lifecycle, lifecycleStale) || !p.v.Spot.Known() {
		return Verdict{Reason: MetadataUnavailable, Detail: p.v.Lifecycle.Err + p.v.Spot.Err}, true
	}
	return Verdict{}, false
}

// localBlocker returns why this node must not reboot now, for example because users are logged in.
// It does not check the other nodes. The Reason is empty if this node can reboot.
func (p *pass) localBlocker(w rebootCause) Verdict {
	if ver := p.windowBlocker(w); ver.Reason != "" {
		return ver
	}
	if ver := p.loginBlocker(); ver.Reason != "" {
		return ver
	}
	if until := p.next.UsersSince.Add(p.cfg.Reboot.UserGrace); !w.requested && p.now.Before(until) {
		return Verdict{Reason: UsersLoggedIn, Detail: strings.Join(p.v.Login.Value.Users, "; "), Recheck: until}
	}
	return p.scriptFailed()
}

// scriptFailed returns a verdict if a pre-reboot script has failed within the last 10 minutes
// (scriptsAgain). Otherwise the Reason is empty.
func (p *pass) scriptFailed() Verdict {
	if r := p.v.Outcomes[ScriptsKey(ScriptsBefore)]; r.Failures > 0 {
		if again := r.Ended.Add(scriptsAgain); p.now.Before(again) {
			return Verdict{Reason: ScriptFailed, Detail: r.LastErr, Recheck: again}
		}
	}
	return Verdict{}
}

// loginBlocker returns why logind might refuse to reboot the machine now, for example because a
// backup job inhibits reboots. The Reason is empty if logind would accept the reboot.
func (p *pass) loginBlocker() Verdict {
	l := p.v.Login
	if !isFresh(p, SourceLogin, l, loginStale) {
		return Verdict{Reason: LogindUnavailable, Detail: l.Err}
	}
	if len(l.Value.Blocks) > 0 {
		return Verdict{Reason: Inhibited, Detail: strings.Join(l.Value.Blocks, "; ")}
	}
	return Verdict{}
}

// loginStale is the maximum age of logind's state. The agent reads it every few seconds, and after
// each D-Bus signal of logind.
const loginStale = 30 * time.Second

// windowBlocker returns a verdict if a reboot must wait for a reboot window. The Reason is empty if
// it need not wait.
func (p *pass) windowBlocker(w rebootCause) Verdict {
	if w.requested {
		return Verdict{}
	}
	open, next := p.cfg.Reboot.Windows.At(p.now)
	p.recheck = firstOf(p.recheck, next)
	if open {
		return Verdict{}
	}
	return Verdict{Reason: AwaitWindow, Detail: "until " + next.UTC().Format(time.DateTime), Recheck: next}
}
