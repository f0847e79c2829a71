package report

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/warn"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// gatewayWarning uses the last result even if it is old, because only a new try can end the warning.
func gatewayWarning(p *know.Pass, w *warn.List) {
	switch g := p.View.Gateway.Value; g.State {
	case model.GatewayOpen:
		w.AddAs(model.WarnGatewayOpen, problem.GatewayOpen.Cause.With(), closeGateway(p))
	case model.GatewayNoCertificate:
		w.AddAs(model.WarnGatewayOpen, problem.GatewayNoCertificate.Cause.With(), closeGateway(p))
	case model.GatewayUntried:
		w.Add(problem.GatewayUntried, say.Error(g.Cause))
	}
}

func closeGateway(p *know.Pass) model.NextStep {
	step := problem.CloseOnAllNodes
	switch voters := len(p.List.Voters()); {
	case voters > 0 && voters <= 2 && !p.Config.Reboot.SmallClusters:
		step = problem.CloseWithOutage
	case len(p.View.Change.Value.Pending) == 0: // new content of a file is no pending change
		step = problem.CloseOnThisNode
	}
	setup := say.Detail(p.View.Gateway.Value.Setup)
	if !setup.IsEmpty() {
		setup = problem.Prepare.With(setup)
	}
	return p.Config.Advise(step, setup)
}
