package policy

import (
	"fmt"
	"time"
)

// handleRequests returns the next action for the open requests, beginning with the oldest one. A
// request that must wait does not delay the others.
func handleRequests(p *pass) Verdict {
	out := Verdict{Reason: Idle}
	for _, r := range p.v.Requests {
		ver := p.handleRequest(r)
		if ver.Action != nil {
			ver.Blocks = append(ver.Blocks, out.Blocks...)
			ver.Tasks = append(ver.Tasks, out.Tasks...)
			ver.Recheck = firstOf(ver.Recheck, out.Recheck)
			return ver
		}
		if out.Reason == Idle {
			out.Reason, out.Detail = ver.Reason, ver.Detail
		}
		out.Blocks = append(out.Blocks, ver.Blocks...)
		out.Tasks = append(out.Tasks, ver.Tasks...)
		out.Recheck = firstOf(out.Recheck, ver.Recheck)
	}
	return out
}

// handleRequest returns the next step for one request.
func (p *pass) handleRequest(r Request) Verdict {
	switch r.Kind {
	case FreshStart:
		return p.freshStart(r)
	case RestoreSnapshot:
		return p.restoreSnapshot(r)
	case AllowRecovery:
		return p.allowRecovery(r)
	case ForceElection:
		return p.forceElection(r)
	case RequestReboot, CancelReboot:
		return p.rebootRequest(r)
	case RequestDefrag:
		if _, ok := p.list.Find(p.own); !ok {
			return refuse(r, NotVoter, "this node has no member to defragment")
		}
		p.next.DefragRequestedAt = p.now
		return accept(r, "the agent defragments this node's member as soon as it holds the lock; to watch the progress, run: quorumd status")
	}
	// All other requests depend on the current state of the lock.
	if !p.lockIsFresh() {
		return Verdict{Reason: LockUnavailable, Detail: p.v.Lock.Err, Tasks: []Task{PollFast{}}}
	}
	switch r.Kind {
	case PreReboot:
		return p.preReboot(r)
	case SteadyState:
		return p.steadyState(r)
	case LockAcquire:
		return p.requestLock(r, &PendingClaim{Reason: LockForOperator, Why: r.Why, RequestedAt: p.now})
	case LockRelease:
		return p.lockRelease(r)
	case LockSlots:
		return p.lockSlots(r)
	}
	return refuse(r, RequestRefused, "unknown request "+string(r.Kind))
}

// refuse returns the verdict that refuses a request. The client gets the text, which explains the
// reason.
func refuse(r Request, why Reason, text string) Verdict {
	return Verdict{Reason: why, Detail: text, Action: AnswerRequest{ID: r.ID, Reason: why, Answer: text}}
}

// accept returns the verdict that accepts a request. The client gets the text, which describes the
// result.
func accept(r Request, text string) Verdict {
	return Verdict{Reason: RequestAccepted, Detail: text, Action: AnswerRequest{ID: r.ID, OK: true, Answer: text}}
}

// rebootRequest saves or cancels an operator's request to reboot.
func (p *pass) rebootRequest(r Request) Verdict {
	rec := p.record()
	have := rec.Reboot != nil && rec.Reboot.Boot == p.v.Self.Boot
	if p.v.Record.Instance != p.v.Self.Instance {
		return refuse(r, p.firstRecord().Reason, "this node has not saved its first record yet: try again in a moment")
	}
	if r.Kind == CancelReboot {
		if h, ok := p.ownLock(); ok && h.Reason == LockForReboot && h.Phase == InProgress && h.Boot == p.v.Self.Boot {
			return refuse(r, Rebooting, "the reboot has begun")
		}
		if !have {
			return accept(r, "no reboot is requested")
		}
		rec.Reboot = nil
		return Verdict{Reason: RequestAccepted, Detail: "canceled", Action: WriteRecord{Why: "reboot request", Record: rec}}
	}
	if ver, terminating := p.instanceTerminating(); terminating {
		return refuse(r, ver.Reason, "the instance is terminating: this node leaves, and does not reboot")
	}
	if have {
		return accept(r, fmt.Sprintf("reboot requested at %s (%s); quorumd status shows what the reboot waits for",
			rec.Reboot.Since.UTC().Format("2006-01-02 15:04:05"), rec.Reboot.Why))
	}
	rec.Reboot = &RebootRequest{Boot: p.v.Self.Boot, Why: r.Why, Since: p.now}
	return Verdict{Reason: RequestAccepted, Detail: r.Why, Action: WriteRecord{Why: "reboot request", Record: rec}}
}

// preReboot answers a FleetLock client's request for the lock.
func (p *pass) preReboot(r Request) Verdict {
	if p.cfg.Role == RoleWorker && r.Group != p.cfg.LockGroup {
		return refuse(r, WrongGroup, fmt.Sprintf("this node is in reboot group %q, not in %q", p.cfg.LockGroup, r.Group))
	}
	return p.requestLock(r, &PendingClaim{Reason: LockForFleetLock, Client: r.Client, Scripts: r.Scripts, RequestedAt: p.now})
}

// requestLock returns the next step for a request for the lock, from a FleetLock client or an
// operator. The agent accepts the request only after it has marked the lock as in progress. If the
// agent refuses the request, a client that repeats it keeps its position in the queue.
func (p *pass) requestLock(r Request, a *PendingClaim) Verdict {
	if ver, terminating := p.instanceTerminating(); terminating {
		return refuse(r, ver.Reason, "the instance is terminating: "+ver.Detail)
	}
	if why, detail := p.otherUser(*a); why != "" {
		return refuse(r, why, detail)
	}
	if a.Reason != LockForOperator || r.Waits {
		p.next.Pending = a
	} else if old := p.next.Pending; old != nil && old.Reason == LockForOperator {
		p.next.Pending = nil // the operator's command no longer waits for the lock
	}
	h, held := p.ownLock()
	if a.Reason == LockForFleetLock {
		p.trackClientRequest(h.Revision)
	}
	d := p.disruptForClient(*a, r)
	ver := d.ownBlocker()
	if ver.Reason == "" && !(held && h.Phase == InProgress && a.Reason == LockForOperator) { // an operator that already has the lock keeps it, even if another voter fails
		ver = p.disruptionBlocker(p.cfg.FreshWithin)
	}
	if ver.Reason == "" {
		ver = p.disrupt(d)
	}
	return p.answerClaim(r, ver)
}

// answerClaim decides whether the agent answers a request for the lock now. The parameter ver is
// the next step to acquire the lock. If the node can continue soon, the request stays open.
// Otherwise the agent refuses it.
func (p *pass) answerClaim(r Request, ver Verdict) Verdict {
	switch ans, answer := ver.Action.(AnswerRequest); {
	case answer && ans.OK:
		if p.v.InFlight == nil { // otherwise the action in progress possibly refuses this request
			p.next.Pending, p.next.RequestedAt = nil, time.Time{}
		}
		return ver
	case ver.Action != nil || ver.Reason == LockUnavailable || ver.Reason == PreRebootScripts:
		return ver
	case isTransient(ver):
		ver.Tasks = append(ver.Tasks, PollFast{})
		return ver
	case ver.Reason == AwaitLock:
		ver.Detail += "; " + positionText(r)
	}
	return refuse(r, ver.Reason, ver.Detail)
}

// positionText tells a refused client whether this node keeps a position in the queue for it.
func positionText(r Request) string {
	switch {
	case r.Kind != LockAcquire:
		return "the position in the queue is kept for " + positionKept.String()
	case r.Waits:
		return "this node stays in the queue while the command waits"
	}
	return "this node is not in the queue: to wait for the lock, use --wait with enough time"
}

// otherUser returns why this node cannot acquire the lock for the claim a. For example, the node
// already holds the lock for a reboot, or another client of this node waits for the lock. The
// Reason is empty if nothing of this kind prevents the claim. An operator need not wait for a
// client that is still in the queue.
func (p *pass) otherUser(a PendingClaim) (Reason, string) {
	h, held := p.ownLock()
	old := p.next.Pending
	switch {
	case held && h.Reason == a.Reason && h.Client == a.Client:
	case held:
		return heldFor(h)
	case old != nil && (old.Reason != a.Reason || old.Client != a.Client) && a.Reason != LockForOperator:
		return LockHeldByClient, clientName(old.Reason, old.Client) + " waits for the lock at this node"
	}
	return "", ""
}

// heldFor returns the reason and the text of a refusal, if this node already holds the lock for
// another purpose.
func heldFor(h Holder) (Reason, string) {
	switch h.Reason {
	case LockForLeave:
		return InstanceTerminating, "this node is leaving the cluster, and holds the lock for that"
	case LockForReboot:
		return Rebooting, "this node holds the lock for a reboot by quorumd: " + h.Why
	case LockForDefrag:
		return Defragmenting, "this node's member is being defragmented"
	case LockForRestart:
		return EtcdUnresponsive, "this node's member does not respond and is being restarted"
	case LockForOperator:
		return LockHeldByOperator, "an operator holds the lock at this node: " + h.Why
	}
	return LockHeldByClient, "client " + h.Client + " of this node holds the lock"
}

// disruptForClient returns the disruption for which a client or an operator needs the lock. The
// parameter r is the open request of that client or operator, or the zero Request if there is none
// now.
func (p *pass) disruptForClient(a PendingClaim, r Request) disruption {
	d := disruption{lockReason: a.Reason, client: a.Client, text: a.Why, startReason: AcquiringLock, requestID: r.ID, othersBlocker: p.rebootBlocker}
	d.ownBlocker = func() Verdict {
		ver, _ := p.targetUnavailable()
		if ver.Reason == "" && a.Reason == LockForFleetLock {
			ver = p.clientBlocked()
		}
		if ver.Reason == "" && a.Scripts {
			ver = p.scriptFailed()
		}
		return ver
	}
	d.prepare = func(h Holder) Verdict {
		if a.Scripts && !p.preRebootScriptsRan(h) {
			p.next.ScriptsFor = h.Revision
			return Verdict{Reason: PreRebootScripts, Detail: "for " + clientName(a.Reason, a.Client), Tasks: p.scriptsBegun(h)}
		}
		return p.noOtherLeader()
	}
	d.do = func(h Holder) Verdict {
		a.Scripts = a.Scripts && h.Boot != p.v.Self.Boot // in the same boot, the scripts have already run
		if a.Reason == LockForFleetLock || h.Boot != p.v.Self.Boot {
			if ver := d.prepare(h); ver.Reason != "" {
				return ver // this node's member has possibly become the leader again
			}
		}
		if h.Boot == p.v.Self.Boot {
			return accept(r, "this node has held the lock since "+h.Since.UTC().Format("2006-01-02 15:04:05"))
		}
		t := p.claim(a.Reason, InProgress)
		t.Why = a.Why
		return Verdict{Reason: AcquiringLock, Detail: clientName(a.Reason, a.Client), Action: AcquireLock{Claim: t, Answers: r.ID}}
	}
	return d
}

// steadyState returns the next step for the request steady-state, with which a FleetLock client
// releases the lock. It accepts the request even if the client does not hold the lock.
func (p *pass) steadyState(r Request) Verdict {
	h, held := p.ownLock()
	if a := p.next.Pending; a != nil && a.Reason == LockForFleetLock && a.Client == r.Client {
		p.next.Pending = nil // the client no longer needs the lock
	}
	switch {
	case held && h.Reason == LockForLeave && h.Client != "" && h.Client == r.Client:
		// The client acquired this slot before the instance began to terminate, and now releases it.
		// Remove the client from the slot, because the node still needs the slot to leave. If AWS then
		// cancels the termination, the slot must not return to the client.
		t := p.claim(LockForLeave, h.Phase)
		t.Client = ""
		return Verdict{Reason: AcquiringLock, Detail: "client " + r.Client + " released the lock; this node keeps it while leaving",
			Action: AcquireLock{Claim: t, Answers: r.ID}}
	case !held || h.Reason != LockForFleetLock || h.Client != r.Client:
		return accept(r, "this node does not hold the lock for this client")
	}
	return p.clientReleases(r, h)
}

// clientReleases returns the next step to release the slot that this node holds for a FleetLock
// client. If the machine has rebooted, the node must first be healthy again.
func (p *pass) clientReleases(r Request, h Holder) Verdict {
	if h.Phase == Reserved {
		rel := h.release()
		rel.Answers = r.ID
		return Verdict{Reason: ReleasingLock, Detail: clientName(h.Reason, h.Client), Action: rel}
	}
	ver := Verdict{}
	if h.Boot != p.v.Self.Boot {
		ver = p.whyNotRecovered(h)
	}
	if ver.Reason == "" {
		ver = p.settledRelease(h, r.ID)
	}
	// Keep the request open if the next step takes only moments. If it takes longer, refuse the
	// request.
	if ver.Action != nil || ver.Reason == PostRebootScripts || ver.Reason == AwaitHealthy && p.wasHealthy() {
		return ver
	}
	out := refuse(r, ver.Reason, ver.Detail)
	out.Tasks = ver.Tasks
	return out
}

// wasHealthy reports whether this node was healthy at the last observations. If so, the agent only
// needs newer observations before it releases the lock.
func (p *pass) wasHealthy() bool {
	ok, _ := p.nodeHealthy(p.cfg.StaleAfter)
	return ok
}

// lockRelease releases the slot of any instance for an operator. The request must have the slot's
// current revision. If the slot has changed since the operator last saw it, the agent refuses the
// request. The revision is not needed for a slot that an operator holds.
func (p *pass) lockRelease(r Request) Verdict {
	id := r.Instance
	if id == "" {
		id = p.v.Self.Instance
	}
	if a := p.next.Pending; a != nil && a.Reason == LockForOperator && id == p.v.Self.Instance {
		p.next.Pending = nil
	}
	for _, h := range p.v.Lock.Value.Holders {
		if h.Instance != id {
			continue
		}
		if r.Revision != h.Revision && (r.Revision != 0 || h.Reason != LockForOperator) {
			return refuse(r, LockChanged, fmt.Sprintf("the lock of %s has changed since you last read it (now: %s, %s): check it again", id, h.Reason, h.Phase))
		}
		rel := h.release()
		rel.Answers = r.ID
		return Verdict{Reason: ReleasingLock, Detail: fmt.Sprintf("%s (%s, %s)", id, h.Reason, h.Phase), Action: rel}
	}
	return accept(r, fmt.Sprintf("%s does not hold the lock", id))
}

// lockSlots sets the number of slots of a workers' group.
func (p *pass) lockSlots(r Request) Verdict {
	switch {
	case p.cfg.Role != RoleWorker:
		return refuse(r, RequestRefused, "the lock of etcd's members always has one slot")
	case r.Slots < 1:
		return refuse(r, RequestRefused, "a lock needs at least one slot")
	case p.v.Lock.Value.Slots == r.Slots:
		return accept(r, fmt.Sprintf("the group has %d slots", r.Slots))
	}
	return Verdict{Reason: RequestAccepted, Detail: fmt.Sprintf("%d", r.Slots), Action: SetSlots{Slots: r.Slots, Answers: r.ID}}
}
