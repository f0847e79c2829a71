package advice

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// RecoveryStep returns what an operator must do while the agents recover a lost quorum.
func (a *Adviser) RecoveryStep() model.NextStep {
	self, step := a.View.Self.Instance, a.Election().Recovery
	switch r := a.Record().Recovery; {
	case !a.CanRecover():
		return model.Decide("To take part in the recovery, set recover.survivors to ask in quorumd.yaml. Then run on this node", model.CmdRestartUnit.With("quorumd")).On(self)
	case step.Fails:
		readLog := model.Decide("The recovery does not advance, so correct the error shown above. To read the agent's log, run on this node", agentJournal)
		return cmp.Or(a.Election().Remedy, readLog.On(self))
	case r.Open() && r.Snapshot.Name != "":
		return a.Wait("Wait until this node has restored the backup", ACopy, Stalled("the restore does not end", self))
	case step.Undecided:
		return model.Decide("Decide whether to continue with the data that is left. To continue, run on this node", AllowRecovery).On(self)
	case mayNeedTermination(a.Pass):
		return cmp.Or(UnknownVoterStep(a.Pass), model.Decide("Terminate instances that cannot return. The agents then continue with the data that is left", model.Explain(model.QuorumLost)))
	}
	if node, needed := decidingSurvivor(a.Pass); needed && a.Lasts("a voter has lost its data", AMoment) {
		return model.Decide("Decide whether to continue with the data that is left. To continue, run on "+string(node), AllowRecovery).On(node)
	}
	limit := ARestart
	if a.Record().Recovery.UnderWay() {
		limit = ACopy
	}
	return a.Wait("Wait, because the agents continue with the data that is left", limit, Stalled("the recovery does not end", ""))
}

// mayNeedTermination reports whether another voter's agent does not respond although its instance
// is not lost. If that instance cannot return, an operator must terminate it.
func mayNeedTermination(p *know.Pass) bool {
	return slices.ContainsFunc(p.AllReports(), func(v know.MemberReport) bool {
		return v.State == know.NoReport && v.Member != p.Own && !p.IsLost(v.Machine())
	})
}

// decidingSurvivor returns a node with data if the recovery does not begin because another voter has lost its
// data, but not its instance. That data can return, so only an operator can give it up.
func decidingSurvivor(p *know.Pass) (model.InstanceID, bool) {
	all := p.AllReports()
	lostData := func(v know.MemberReport) bool { return v.State != know.NoReport && !v.Report.Disk && !v.Report.Running }
	i := slices.IndexFunc(all, func(v know.MemberReport) bool { return v.State != know.NoReport && v.Report.Disk })
	lossIsProven := !p.State.LostSince.IsZero() || p.Record().Recovery.Open()
	if i < 0 || lossIsProven || !slices.ContainsFunc(all, lostData) {
		return "", false
	}
	return all[i].Instance, true
}

// AllowRecovery is the command with which an operator lets a recovery begin.
var AllowRecovery = model.CmdRecover.With("--yes")

// UnknownVoterStep returns the advice for a silent voter that belongs to no known node, or zero if there is none.
// Nothing can prove that such a voter is lost. So an operator starts it if it completes the quorum, and abandons
// it if not.
func UnknownVoterStep(p *know.Pass) model.NextStep {
	all := p.AllReports()
	left := slices.DeleteFunc(slices.Clone(all), func(v know.MemberReport) bool { return p.IsLost(v.Machine()) })
	var urls, names []string
	for _, v := range left {
		if v.State == know.NoReport && v.Instance == "" && v.Member != p.Own {
			urls, names = append(urls, v.PeerURL), append(names, string(v.Machine()))
		}
	}
	if urls == nil {
		return model.NextStep{}
	}
	unknown := "The voter at " + strings.Join(urls, " and at ") + " belongs to no known node"
	if len(left) < model.Quorum(len(all)) || !p.State.LostSince.IsZero() {
		return model.Decide(unknown+", so no recovery begins. Make sure that no etcd runs there. To continue without it, run on this node",
			model.CmdRecover.With("--yes", "--abandon", strings.Join(names, ","))).On(p.View.Self.Instance)
	}
	return model.Decide("Check the other machines. "+unknown+": if it was added by hand, start it, with the steps in", model.Explain(model.MemberUnhealthy))
}
