package advice

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/restart"
)

// changeFault returns the fault of a change that has failed on this node, or that would fail at the next start.
func changeFault(p *know.Pass) model.Fault {
	if c := p.View.Change.Value; c.Failure != "" {
		return model.Fault{Urgency: model.BlocksUpdates, Reason: model.ChangeFailed, Cause: restart.FailureText(c),
			Step: model.Decide("Undo or correct the change on all nodes, and run "+model.RestartCommand+". To read etcd's error, run on this node", EtcdJournal(p))}
	}
	if why, _ := restart.Obstacle(p); why.Reason == model.ChangeUnsafe {
		return explained(model.BlocksUpdates, "this node does not restart etcd, and does not reboot", why)
	}
	return model.Fault{}
}

// ChangeWarning warns while etcd runs after a fallback, which would otherwise hide the fault from the alerts.
func ChangeWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	if c := p.View.Change.Value; c.Failure != "" {
		warn(string(model.ChangeFailed), "%s; undo or correct the change on all nodes, and run: %s", restart.FailureText(c), model.RestartCommand)
	}
}

// failsWithChange returns the fault of an etcd that keeps failing, and has never served with its present unit.
// It does not suggest that files are damaged.
func failsWithChange(p *know.Pass) model.Fault {
	if UnitFault(p).Reason != model.WarnEtcdFailing || !restart.IsSuspected(p) {
		return model.Fault{}
	}
	what := restart.Brief(p.View.Change.Value.Unproven)
	why, _ := whyUnitFails(p)
	return model.Fault{Urgency: model.BlocksMember, Reason: model.ChangeFailed,
		Cause: "etcd's unit keeps failing on this node (" + why + "), and has never served with " + what + restart.WhyNoFallback(p),
		Step:  model.Decide("If that change is the cause, correct it, and etcd starts again. To read etcd's log, run on this node", EtcdJournal(p))}
}

// runsWithChange returns the fault of an etcd that runs with a change, and does not work. It returns zero if
// the cause is empty.
func runsWithChange(p *know.Pass, u model.Urgency, cause string) model.Fault {
	if cause == "" {
		return model.Fault{}
	}
	f := model.Fault{Urgency: u, Reason: model.ChangeFailed, Cause: cause,
		Step: model.Decide("If that change is the cause, undo or correct it on all nodes, and the agents restart etcd with the correction. To read etcd's log, run on this node", EtcdJournal(p))}
	switch waits, why := restart.CorrectionObstacle(p); {
	case why != "":
		f.Cause += "; the agent does not apply the correction, because " + why
		f.Step = model.Decide("If you accept that etcd can be unavailable for a moment, apply the correction yourself. Run on this node", model.CmdRestartUnit.With(p.Config.EtcdUnitName()))
	case waits:
		f.Cause += "; the agent is about to apply the correction"
	default:
		f.Cause += restart.WhyNoFallback(p)
	}
	return f
}

// quotaFault comes before the advice for a full database, which would be to delete etcd's history.
func quotaFault(p *know.Pass) model.Fault {
	return runsWithChange(p, model.BlocksData, restart.LowQuota(p))
}

// suspectFault returns the fault of an etcd that runs, and has never served with its change.
func suspectFault(p *know.Pass) model.Fault {
	return runsWithChange(p, model.BlocksMember, restart.Suspicion(p))
}
