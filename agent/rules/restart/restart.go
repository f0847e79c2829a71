package restart

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/agent/model/warn"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/lock"
	"github.com/quorumd/quorumd/agent/rules/verify"
)

// Track updates [model.RestartState].
func Track(p *know.Pass) {
	trackRequest(p)
	trackRestarted(p)
	if p.View.Change.Ever() {
		trackFallBacks(p)
		trackCorrections(p)
		trackStuck(p)
	}
}

func trackRequest(p *know.Pass) {
	s := &p.State.Change
	if r, open := openRequest(p); open && r.Revision != s.Request {
		s.Request, s.RequestSeen = r.Revision, p.Now
	}
}

// Step returns the next step for this node's request, or for the slot that it holds for one. The Reason is
// Idle if there is neither.
func Step(p *know.Pass) model.Verdict {
	if h, restarted := restartedUnder(p); restarted {
		return afterRestart(p, h)
	}
	ver := lock.Step(p, lock.Disruption{
		LockReason: model.LockForChange, Text: purpose(p), StartReason: model.ApplyingChange,
		OwnBlocker:    func() (model.Verdict, bool) { return notDue(p, p.Config.StaleAfter) },
		OthersBlocker: func(maxAge time.Duration) (model.Verdict, bool) { return blocker(p, maxAge) },
		Prepare:       func(model.Holder) (model.Verdict, bool) { return prepare(p) },
		Do:            func(h model.Holder) model.Verdict { return restartNow(p, h) },
	})
	if r, open := openRequest(p); open && model.EndsWait(ver.Reason) {
		return end(r, model.RequestFailed, refusalText(ver))
	}
	return ver
}

func refusalText(ver model.Verdict) say.Text { return say.Detailf("%s: %s", ver.Reason, ver.Text()) }

// Refusal returns why a request to restart this node's member would fail, however long it waits, or nothing. It
// uses the observations that the agent already has.
func Refusal(p *know.Pass) say.Text {
	if !p.View.Change.Ever() {
		return say.Text{}
	}
	if why := p.CannotStartAgain(); !why.IsEmpty() {
		return why
	}
	if c := p.View.Change.Value; c.Failure != "" {
		return FailureText(c)
	}
	if ver, _ := Obstacle(p); ver.Reason == model.ChangeUnsafe {
		return refusalText(ver)
	}
	if ver, blocked := restartKeptOut(p); blocked {
		return refusalText(ver)
	}
	if ver, small := lock.TooSmall(p); small && p.HasList {
		return refusalText(ver)
	}
	return say.Text{}
}

// purpose returns what a restart would change.
func purpose(p *know.Pass) string {
	return cmp.Or(Brief(p.View.Change.Value.Pending), p.View.Change.Value.TLS.Round(), "restart")
}

// openRequest returns the request for this node's member, if it is open.
func openRequest(p *know.Pass) (model.RestartRequest, bool) {
	return openRequestOf(p, p.View.Self.Instance)
}

func openRequestOf(p *know.Pass, id model.InstanceID) (model.RestartRequest, bool) {
	r, _ := know.First(p.View.Lock.Value.Restarts, func(r model.RestartRequest) bool { return r.Instance == id })
	return r, r.State == model.RequestOpen
}

// end returns the verdict that stores the result of a request.
func end(r model.RestartRequest, state model.RequestState, err say.Text) model.Verdict {
	r.State, r.Err = state, err.From(string(r.Instance)).String() // any node can show it
	return model.Verdict{Reason: model.ApplyingChange, Action: model.EndRestartRequest{Result: r}}.Saying(err.Or(string(state)))
}

func hasFailed(r model.RestartRequest) bool { return r.State == model.RequestFailed }

// notDue returns why this node does not ask for the lock now. It returns false if it does.
func notDue(p *know.Pass, maxAge time.Duration) (model.Verdict, bool) {
	if r, found := vanished(p); found {
		return end(r, model.RequestFailed, say.Detail(unproven)), true
	}
	r, open := openRequest(p)
	if !open || slices.ContainsFunc(p.View.Lock.Value.Restarts, hasFailed) {
		return model.Verdict{Reason: model.Idle}, true
	}
	if p.Config.Platform.HasOwner { // an agent with a unit has made the request
		return end(r, model.RequestFailed, say.Detail(model.OwnerRefusal)), true
	}
	if ver, unknown := p.TargetUnavailable(); unknown {
		return ver, true
	}
	if why := p.CannotStartAgain(); !why.IsEmpty() {
		return end(r, model.RequestFailed, why), true
	}
	c, seen := p.View.Change.Value, p.State.Change.RequestSeen
	// The operator can have made or corrected the change just before the request.
	predatesRequest := p.View.Change.At.Before(seen)
	// An ordinary restart does not need a recent observation yet. It would leave the lock's queue for each read.
	isUnneeded := !r.Always && len(c.Pending) == 0
	needsRecent := isUnneeded || c.Failure != "" || c.TLS.Goal != 0
	if (predatesRequest || needsRecent) && !know.ReadSince(p, model.SourceChange, p.View.Change, seen) {
		return readingUnit(p), true
	}
	if c.NewConfig {
		return end(r, model.RequestFailed, warn.Describe(p.Config, problem.CorrectionUnread, FailureText(c))), true
	}
	if ver, lacks := lacksRound(p, r, maxAge); lacks && len(c.Pending) == 0 {
		return ver, true
	}
	if others := othersFirst(p); others != "" {
		return model.Verdict{Reason: model.AwaitLock}.Sayingf("{this node}'s member leads, so it restarts after %s", others), true
	}
	return model.Verdict{}, false
}

// lacksRound returns the verdict for a request without a pending change. It returns false if etcd restarts anyway.
func lacksRound(p *know.Pass, r model.RestartRequest, maxAge time.Duration) (model.Verdict, bool) {
	t := p.View.Change.Value.TLS
	switch stage, why := NextRound(p, maxAge); {
	case r.Always && (!t.HasRound() || t.Manual):
		return model.Verdict{}, false
	case why.Reason != "":
		return why, true
	case stage == t.Runs:
		return end(r, model.RequestUnneeded, say.Text{}), !r.Always
	case t.Manual:
		return end(r, model.RequestUnneeded, say.Text{}), true
	}
	return model.Verdict{}, false
}

// nextStage returns the stage that the agent writes into etcd's unit, or 0.
func nextStage(p *know.Pass) model.TLSStage {
	if p.View.Change.Value.TLS.Manual {
		return 0
	}
	stage, _ := NextRound(p, p.Config.FreshWithin)
	return stage
}

// othersFirst names the voters with an open request if this node's member leads. The leadership then moves
// only once, and to a member that has proven the change.
func othersFirst(p *know.Pass) string {
	if _, held := p.OwnLock(); held || p.View.Health[p.Own].Value.Leader != p.Own {
		return ""
	}
	var names []string
	for _, r := range p.View.Lock.Value.Restarts {
		isOther := r.Instance != p.View.Self.Instance && p.List.HasInstance(r.Instance)
		if isOther && r.State == model.RequestOpen {
			names = append(names, string(r.Instance))
		}
	}
	return strings.Join(names, ", ")
}

// blocker returns why this node's member must not restart now. It returns false if it can.
func blocker(p *know.Pass, maxAge time.Duration) (model.Verdict, bool) {
	if ver, blocked := Blocker(p, maxAge); blocked {
		return ver, true
	}
	if ver, blocked := restartKeptOut(p); blocked {
		// The operator can have replaced the file just before the request.
		if f := p.View.Certificates; f.Known() && !know.ReadSince(p, model.SourceCertificates, f, p.State.Change.RequestSeen) {
			return model.Verdict{Reason: model.HealthUnknown, Detail: "reading the certificates again"}, true
		}
		return ver, true
	}
	return lock.Blocker(p, maxAge)
}

// prepare returns what to do before the slot is marked as in progress. It returns false if nothing is left.
func prepare(p *know.Pass) (model.Verdict, bool) {
	if ver, due := verify.BeforeStop(p); due {
		return ver, true
	}
	return lock.NoOtherLeader(p)
}

// restartNow checks everything once more, and restarts etcd.
func restartNow(p *know.Pass, h model.Holder) model.Verdict {
	ver, blocked := lastCheck(p)
	if !blocked {
		return model.Verdict{Reason: model.ApplyingChange, Detail: purpose(p),
			Action: model.ApplyChange{Slot: h.Since, Version: p.View.Change.Value.Version, Initial: p.InitialMembers(), TLS: nextStage(p)}}
	}
	if ver.Action != nil || lock.KeepDespite(p, ver, waits.BlockedLimit) {
		return ver
	}
	// An earlier agent process has possibly begun the restart.
	if u := p.View.Unit; !u.Known() || u.Value.Job {
		return ver
	}
	return lock.ReleaseBecause(h, ver)
}

func lastCheck(p *know.Pass) (model.Verdict, bool) {
	if u := p.View.Unit.Value; u.Active == "deactivating" || u.Queued() {
		return model.Verdict{Reason: model.HealthUnknown, Detail: "systemd stops or restarts etcd"}, true
	}
	if ver, blocked := notDue(p, p.Config.FreshWithin); blocked {
		return ver, true
	}
	if ver, blocked := blocker(p, p.Config.FreshWithin); blocked {
		return ver, true
	}
	if ver, due := verify.AtStop(p); due {
		return ver, true
	}
	return lock.NoOtherLeader(p)
}
