package reboot

import (
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// clientBlocked returns why a FleetLock client must not reboot this machine now. It does not check
// the other nodes. It does not check for logged-in users either, because the client does that
// itself. It returns false if the client can reboot the machine.
func clientBlocked(p *know.Pass) (model.Verdict, bool) {
	if ver, blocked := scheduleBlocker(p, rebootCause{}); blocked {
		return ver, true
	}
	return loginBlocker(p)
}

// trackClientRequest records when a FleetLock client requested the lock. If the client is refused,
// clientLock uses this time to decide when to release the client's slot. The parameter revision is
// the revision of this node's slot, or 0 if it has none. While an action runs, nothing is recorded,
// because that action might acquire the lock for the same request.
func trackClientRequest(p *know.Pass, revision int64) {
	if p.View.InFlight == nil && (p.State.RequestedAt.IsZero() || p.State.RequestedRevision != revision) {
		p.State.RequestedAt, p.State.RequestedRevision = p.Now, revision
	}
}

// trackClientLock clears the time of the client's request after the agent has acquired the lock for
// the client. If the write to the lock timed out, the time stays, because the client might have
// been refused.
func trackClientLock(p *know.Pass) {
	for _, a := range [...]model.Action{model.AcquireLock{}, model.MarkInProgress{}} {
		if !p.View.Outcomes[a.Key()].Succeeded.Before(p.State.RequestedAt) {
			p.State.RequestedAt = time.Time{}
		}
	}
}

// clientLock keeps the lock for a FleetLock client that can reboot the machine at any moment. If
// the client requests the lock again and is refused, it must no longer reboot. The agent then
// releases the slot as soon as logind reports that no reboot is in progress.
func clientLock(p *know.Pass, h model.Holder) model.Verdict {
	held := model.Verdict{Reason: model.LockHeldByClient, Detail: "a FleetLock client can reboot this machine at any moment"}
	if p.State.RequestedAt.IsZero() {
		return held
	}
	l, proof := p.View.Login, p.State.RequestedAt.Add(waits.RefusedWait)
	switch {
	case p.Now.Before(proof):
		held.Recheck = proof
		return held
	case !know.IsFresh(p, model.SourceLogin, l, loginStale) || l.At.Before(proof):
		p.ReadAgain(model.SourceLogin)
		return model.Verdict{Reason: model.LogindUnavailable, Detail: l.Err, Tasks: []model.Task{model.PollFast{}}}
	case l.Value.ShuttingDown:
		return model.Verdict{Reason: model.Rebooting, Detail: "a FleetLock client reboots this machine"}
	}
	return model.Verdict{Reason: model.ReleasingLock, Detail: "a FleetLock client requested the lock again and was refused", Action: h.Release()}
}
