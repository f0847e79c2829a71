package reboot

import (
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/lock"
	"github.com/quorumd/quorumd/agent/rules/restart"
)

// Request saves or cancels an operator's request to reboot.
func Request(p *know.Pass, r model.Request) model.Verdict {
	rec := p.Record()
	have := rec.Reboot != nil && rec.Reboot.Boot == p.View.Self.Boot
	if p.View.Record.Instance != p.View.Self.Instance {
		return know.Refuse(r, p.FirstRecord().Reason, "this node has not saved its first record yet: try again in a moment")
	}
	if r.Kind == model.CancelReboot {
		if rebootBegun(p) {
			return know.Refuse(r, model.Rebooting, "the reboot has begun")
		}
		if !have {
			return know.Accept(r, "no reboot is requested")
		}
		rec.Reboot = nil
		return model.Verdict{Reason: model.RequestAccepted, Detail: "canceled", Action: model.WriteRecord{Why: "reboot request", Record: rec}}
	}
	if ver, terminating := p.InstanceTerminating(); terminating {
		return know.Refuse(r, ver.Reason, "the instance is terminating: this node leaves, and does not reboot")
	}
	h, underLock := operatorSlot(p)
	if have && underLock == requestedUnderLock(p) {
		return know.Accept(r, requestedText(p, *rec.Reboot))
	}
	rec.Reboot = &model.RebootRequest{Boot: p.View.Self.Boot, Why: r.Why, Since: p.Now}
	if underLock {
		rec.Reboot.Since = h.Since
	}
	return model.Verdict{Reason: model.RequestAccepted, Detail: r.Why, Action: model.WriteRecord{Why: "reboot request", Record: rec}}
}

// requestedText returns the answer to a reboot request that is saved.
func requestedText(p *know.Pass, r model.RebootRequest) string {
	const rest = "quorumd status shows what the reboot waits for"
	if requestedUnderLock(p) {
		return fmt.Sprintf("reboot requested (%s); this node keeps the operator's lock until quorumd lock release; %s", r.Why, rest)
	}
	text := fmt.Sprintf("reboot requested at %s UTC (%s); ", r.Since.UTC().Format(time.DateTime), r.Why)
	if pause, ok := activePause(p); ok {
		return text + "the request waits, because reboots are paused " + pause.String()
	}
	if why, small := lock.StaysTooSmall(p); small {
		return text + "the request waits, because " + why.Detail
	}
	return text + rest
}

// PreReboot answers a FleetLock client's request for the lock.
func PreReboot(p *know.Pass, r model.Request) model.Verdict {
	if p.Config.Role == model.RoleWorker && r.Group != p.Config.LockGroup {
		return know.Refuse(r, model.WrongGroup, fmt.Sprintf("this node is in reboot group %q, not in %q", p.Config.LockGroup, r.Group))
	}
	if clientRepeats(p, r.Client) {
		return refuseRepeat(p, r)
	}
	return RequestLock(p, r, &model.PendingClaim{Reason: model.LockForFleetLock, Client: r.Client, Scripts: r.Scripts, RequestedAt: p.Now})
}

// RequestLock returns the next step for a request for the lock, from a FleetLock client or an
// operator. The agent accepts the request only after it has marked the lock as in progress. If the
// agent refuses the request, a client that repeats it keeps its position in the queue.
func RequestLock(p *know.Pass, r model.Request, a *model.PendingClaim) model.Verdict {
	h, held := p.OwnLock()
	if ver, terminating := p.InstanceTerminating(); terminating {
		if h.Client != "" && h.Client == a.Client { // a node that cannot leave yet must not keep the slot for it
			trackClientRequest(p, h.Revision)
		}
		return know.Refuse(r, ver.Reason, "the instance is terminating: "+ver.Detail)
	}
	if why, inUse := otherUser(p, *a); inUse {
		return know.Refuse(r, why.Reason, why.Detail)
	}
	if _, repeated := operatorSlot(p); !repeated { // otherUser has refused all but the operator
		if why, aborts := abortBlocker(p); aborts {
			return know.Refuse(r, why.Reason, why.Detail)
		}
	}
	if a.Reason != model.LockForOperator || r.Waits {
		p.State.Pending = a
	} else if old := p.State.Pending; old != nil && old.Reason == model.LockForOperator {
		p.State.Pending = nil // the operator's command no longer waits for the lock
	}
	if a.Reason == model.LockForFleetLock {
		trackClientRequest(p, h.Revision)
	}
	d := disruptForClient(p, *a, r)
	ver, blocked := d.OwnBlocker()
	operatorHasLock := held && h.Phase == model.InProgress && a.Reason == model.LockForOperator
	if !blocked && !operatorHasLock { // an operator keeps the lock, even if another voter fails
		ver, blocked = lock.Blocker(p, p.Config.FreshWithin)
	}
	if !blocked && !operatorHasLock && held && h.Phase == model.InProgress { // a client repeats its request
		ver, blocked = restart.Blocker(p, p.Config.FreshWithin)
	}
	switch {
	case blocked:
	case held && reservedInEarlierBoot(p, h):
		ver = model.Verdict{Reason: model.LockUnavailable}.Sayingf("{this node} first releases the slot that it reserved before the machine rebooted")
	default:
		ver = lock.Step(p, d)
	}
	return AnswerClaim(p, r, ver)
}

// AnswerClaim decides whether the agent answers a request for the lock now. The parameter ver is
// the next step to acquire the lock. If the node can continue soon, the request stays open.
// Otherwise the agent refuses it.
func AnswerClaim(p *know.Pass, r model.Request, ver model.Verdict) model.Verdict {
	switch ans, answer := ver.Action.(model.AnswerRequest); {
	case answer && ans.OK:
		if p.View.InFlight == nil { // otherwise the action in progress possibly refuses this request
			p.State.Pending, p.State.RequestedAt = nil, time.Time{}
		}
		return ver
	case ver.Action != nil || ver.Reason == model.LockUnavailable || ver.Reason == model.PreRebootScripts || ver.Reason == model.Refreshing:
		return ver
	case lock.IsTransient(ver):
		ver.Tasks = append(ver.Tasks, model.PollFast{})
		return ver
	case ver.Reason == model.AwaitLock:
		ver.Detail += "; " + positionText(r)
	}
	return know.Refuse(r, ver.Reason, ver.Detail)
}

// positionText tells a refused client whether this node keeps a position in the queue for it.
func positionText(r model.Request) string {
	switch {
	case r.Kind != model.LockAcquire:
		return "the position in the queue is kept for " + model.PositionKept.String()
	case r.Waits:
		return "this node stays in the queue while the command waits"
	}
	return "this node is not in the queue: to wait for the lock, use --wait with enough time"
}

// isClaimOf reports whether the claim a exists, and has this reason and this client.
func isClaimOf(a *model.PendingClaim, reason model.LockReason, client string) bool {
	return a != nil && a.Reason == reason && a.Client == client
}

// otherUser returns why this node cannot acquire the lock for the claim a. For example, the node
// already holds the lock for a reboot, or another client of this node waits for the lock. It
// returns false if nothing of this kind prevents the claim. An operator need not wait for a
// client that is still in the queue.
func otherUser(p *know.Pass, a model.PendingClaim) (model.Verdict, bool) {
	h, held := p.OwnLock()
	old := p.State.Pending
	switch {
	case held && h.Reason == a.Reason && h.Client == a.Client:
	case held:
		why, detail := heldFor(h)
		return model.Verdict{Reason: why, Detail: detail}, true
	case old != nil && !isClaimOf(old, a.Reason, a.Client) && a.Reason != model.LockForOperator:
		return model.Verdict{Reason: model.LockHeldByClient, Detail: clientName(old.Reason) + " waits for the lock at this node"}, true
	}
	return model.Verdict{}, false
}

// heldFor returns the reason and the text of a refusal, if this node already holds the lock for
// another purpose.
func heldFor(h model.Holder) (model.Reason, string) {
	switch h.Reason {
	case model.LockForLeave:
		return model.InstanceTerminating, "this node is leaving the cluster, and holds the lock for that"
	case model.LockForReboot:
		return model.Rebooting, "this node holds the lock for a reboot by quorumd: " + h.Why
	case model.LockForChange:
		return model.ApplyingChange, "this node's member is being restarted for quorumd restart"
	case model.LockForDefrag:
		return model.Defragmenting, "this node's member is being defragmented"
	case model.LockForRestart:
		return model.EtcdUnresponsive, "this node's member does not respond and is being restarted"
	case model.LockForRemoval:
		return model.RemovingNode, "this node holds the lock for the " + h.Why
	case model.LockForOperator:
		return model.LockHeldByOperator, "an operator holds the lock at this node: " + h.Why
	}
	return model.LockHeldByClient, "a FleetLock client of this node holds the lock"
}

// disruptForClient returns the disruption for which a client or an operator needs the lock. The
// parameter r is the open request of that client or operator, or the zero Request if there is none
// now.
func disruptForClient(p *know.Pass, a model.PendingClaim, r model.Request) lock.Disruption {
	if a.Reason == model.LockForFleetLock {
		a.Why = clientText(p)
	}
	d := lock.Disruption{LockReason: a.Reason, Client: a.Client, Text: a.Why, StartReason: model.AcquiringLock, RequestID: r.ID, OthersBlocker: func(maxAge time.Duration) (model.Verdict, bool) { return rebootBlocker(p, a.Reason, maxAge) }}
	d.OwnBlocker = func() (model.Verdict, bool) {
		ver, blocked := p.TargetUnavailable()
		if !blocked && a.Reason == model.LockForFleetLock {
			ver, blocked = clientBlocked(p)
		}
		if !blocked && a.Scripts {
			ver, blocked = scriptFailed(p)
		}
		return ver, blocked
	}
	d.Prepare = func(h model.Holder) (model.Verdict, bool) {
		if ver, due := compareForClient(p, h); due {
			return ver, true
		}
		if a.Scripts && !lock.PreRebootScriptsRan(p, h) {
			ver := runPreReboot(p, h)
			ver.Detail = "for " + clientName(a.Reason)
			return ver, true
		}
		if ver, busy := packageManagerBusy(p); busy && a.Reason == model.LockForFleetLock {
			return ver, true
		}
		return lock.NoOtherLeader(p)
	}
	d.Do = func(h model.Holder) model.Verdict {
		a.Scripts = a.Scripts && h.Boot != p.View.Self.Boot // in the same boot, the scripts have already run
		if a.Reason == model.LockForFleetLock || h.Boot != p.View.Self.Boot {
			if ver, due := d.Prepare(h); due {
				return ver // this node's member has possibly become the leader again
			}
		}
		if h.Boot == p.View.Self.Boot {
			return know.Accept(r, "this node has held the lock since "+h.Since.UTC().Format("2006-01-02 15:04:05"))
		}
		t := lock.Claim(p, a.Reason, model.InProgress)
		t.Why = a.Why
		return model.Verdict{Reason: model.AcquiringLock, Detail: clientName(a.Reason), Action: model.AcquireLock{Claim: t, Answers: r.ID}}
	}
	return d
}

// SteadyState returns the next step for the request steady-state, with which a FleetLock client
// releases the lock. It accepts the request even if the client does not hold the lock.
func SteadyState(p *know.Pass, r model.Request) model.Verdict {
	h, held := p.OwnLock()
	if isClaimOf(p.State.Pending, model.LockForFleetLock, r.Client) {
		p.State.Pending = nil // the client no longer needs the lock
	}
	leavesWithClientsSlot := held && h.Reason == model.LockForLeave && h.Client != "" && h.Client == r.Client
	switch {
	case leavesWithClientsSlot && p.CorruptAlarm() && !p.Now.Before(lock.RemovalPendingUntil(p, h)):
		// etcd refuses to change the slot. It also refuses the release, but the agent publishes that
		// attempt. Otherwise this slot would block the repair that ends the alarm.
		return clientReleases(p, r, h)
	case leavesWithClientsSlot:
		// The client acquired this slot before the instance began to terminate, and now releases it.
		// Remove the client from the slot, because the node still needs the slot to leave. If AWS then
		// cancels the termination, the slot must not return to the client.
		t := lock.Claim(p, model.LockForLeave, h.Phase)
		t.Client = ""
		return model.Verdict{Reason: model.AcquiringLock, Detail: "the FleetLock client has released the lock; this node keeps it while leaving",
			Action: model.AcquireLock{Claim: t, Answers: r.ID}}
	case !held || h.Reason != model.LockForFleetLock || h.Client != r.Client:
		return know.Accept(r, "this node does not hold the lock for this client")
	}
	return clientReleases(p, r, h)
}

// clientReleases returns the next step to release the slot that this node holds for a FleetLock
// client. If the machine has rebooted, the node must first be healthy again.
func clientReleases(p *know.Pass, r model.Request, h model.Holder) model.Verdict {
	if h.Phase == model.Reserved {
		rel := h.Release()
		rel.Answers = r.ID
		return model.Verdict{Reason: model.ReleasingLock, Detail: clientName(h.Reason), Action: rel}
	}
	ver, waits := model.Verdict{}, false
	if h.Boot != p.View.Self.Boot {
		ver, waits = whyNotRecovered(p, h)
	}
	if !waits {
		ver = settledRelease(p, h, r.ID)
	}
	// Keep the request open if the next step takes only moments. If it takes longer, refuse the
	// request.
	releaseIsUnderWay := ver.Action != nil || ver.Reason == model.PostRebootScripts
	if releaseIsUnderWay || ver.Reason == model.AwaitHealthy && wasHealthy(p) {
		return ver
	}
	out := know.Refuse(r, ver.Reason, ver.Detail)
	out.Tasks = ver.Tasks
	return out
}

// wasHealthy reports whether this node was healthy at the last observations. If so, the agent only
// needs newer observations before it releases the lock.
func wasHealthy(p *know.Pass) bool {
	_, unhealthy := p.AwaitHealthy(p.Config.StaleAfter)
	return !unhealthy
}

// LockRelease releases the slot of any instance for an operator. The request must have the slot's
// current revision. If the slot has changed since the operator last saw it, the agent refuses the
// request. The revision is not needed for a slot that an operator holds.
func LockRelease(p *know.Pass, r model.Request) model.Verdict {
	id := r.Instance
	if id == "" {
		id = p.View.Self.Instance
	}
	if a := p.State.Pending; a != nil && a.Reason == model.LockForOperator && id == p.View.Self.Instance {
		p.State.Pending = nil
	}
	for _, h := range p.View.Lock.Value.Holders {
		if h.Instance != id {
			continue
		}
		if r.Revision != h.Revision && (r.Revision != 0 || h.Reason != model.LockForOperator) {
			return know.Refuse(r, model.LockChanged, fmt.Sprintf("the lock of %s has changed since you last read it (now: %s, %s): check it again", id, h.Reason, h.Phase))
		}
		rel := h.Release()
		rel.Answers = r.ID
		return model.Verdict{Reason: model.ReleasingLock, Detail: fmt.Sprintf("%s (%s, %s)", id, h.Reason, h.Phase), Action: rel}
	}
	return know.Accept(r, fmt.Sprintf("%s does not hold the lock", id))
}

// LockSlots sets the number of slots of a workers' group.
func LockSlots(p *know.Pass, r model.Request) model.Verdict {
	switch {
	case p.Config.Role != model.RoleWorker:
		return know.Refuse(r, model.RequestRefused, "the lock of etcd's members always has one slot")
	case r.Slots < 1:
		return know.Refuse(r, model.RequestRefused, "a lock needs at least one slot")
	case p.View.Lock.Value.Slots == r.Slots:
		return know.Accept(r, fmt.Sprintf("the group has %d slots", r.Slots))
	}
	return model.Verdict{Reason: model.RequestAccepted, Detail: fmt.Sprintf("%d", r.Slots), Action: model.SetSlots{Slots: r.Slots, Answers: r.ID}}
}
