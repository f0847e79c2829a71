package advice

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/fence"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// RecoveryStep returns what an operator must do while the agents recover a lost quorum.
func (a *Adviser) RecoveryStep() model.NextStep {
	self, step := a.View.Self.Instance, a.Election().Recovery
	switch r := a.Record().Recovery; {
	case !a.CanRecover():
		return a.Advise(problem.EnableRecovery).On(self)
	case r.Open() && lacksBackupKey(a.Pass, r):
		return a.Advise(problem.BringBackupKey).On(self)
	case step.Fails:
		return cmp.Or(a.Election().Remedy, a.Advise(problem.CorrectRecovery).On(self))
	case step.Undecided:
		return a.Advise(problem.AllowHere).On(self)
	case r.Open() && r.Snapshot.Name != "":
		return a.Wait(a.Advise(problem.AwaitRestore), ACopy, a.Stalled(problem.RestoreStalls, string(self), self))
	case mayNeedTermination(a.Pass):
		return cmp.Or(UnknownVoterStep(a.Pass), a.Advise(problem.TerminateTheLost))
	}
	if node, asks := askingSurvivor(a.Pass); asks {
		return a.Advise(problem.AllowThere, say.Node(node)).On(node)
	}
	if node, needed := decidingSurvivor(a.Pass); needed && a.Lasts("a voter has lost its data", AMoment) {
		return a.Advise(problem.AllowThere, say.Node(node)).On(node)
	}
	if !step.AsksAt.IsZero() {
		wait := a.Advise(problem.AwaitVolumes)
		wait.Until = step.AsksAt
		return wait
	}
	limit := ARestart
	if a.Record().Recovery.UnderWay() {
		limit = ACopy
	}
	return a.Wait(a.Advise(problem.Recovering.Step), limit, a.Advise(problem.RecoveryStalls))
}

// lacksBackupKey reports whether the last attempt of a recovery could not decrypt its backup.
func lacksBackupKey(p *know.Pass, r *model.Recovery) bool {
	if r.Snapshot.Name == "" {
		return false
	}
	last := p.View.Outcomes[model.BuildSuccessor{Token: fence.Successor(p, r).Token()}.Key()]
	_, lacks := last.Result.(model.KeyMissing)
	return lacks && last.Failures > 0
}

// mayNeedTermination reports whether another voter's agent does not respond although its instance
// is not lost. If that instance cannot return, an operator must terminate it.
func mayNeedTermination(p *know.Pass) bool {
	return slices.ContainsFunc(p.AllReports(), func(v know.MemberReport) bool {
		return v.State == know.NoReport && v.Member != p.Own && !p.IsLost(v.Machine())
	})
}

// askingSurvivor returns another survivor that waits for an operator's permission, while this node waits for it.
func askingSurvivor(p *know.Pass) (model.InstanceID, bool) {
	if !p.Record().Recovery.Open() {
		return "", false
	}
	s, found := know.First(p.Survivors(), func(s know.Survivor) bool {
		step := p.View.Peers[s.ID].Value.Opinion.Step
		return step.Command == model.AllowCommand && step.Node == s.ID && p.AgentResponds(s.ID)
	})
	return s.ID, found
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
	at := say.Name(strings.Join(urls, " and at "))
	if len(left) < model.Quorum(len(all)) || !p.State.LostSince.IsZero() {
		return p.Config.Advise(problem.AbandonUnknown, at, model.CmdRecover.With("--yes", "--abandon", strings.Join(names, ",")).Value()).On(p.View.Self.Instance)
	}
	return p.Config.Advise(problem.StartUnknownVoter, at)
}
