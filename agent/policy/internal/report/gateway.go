package report

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// gatewayWarning uses the last result even if it is old, because only a new try can end the warning.
func gatewayWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	const (
		gateway = "etcd's HTTP gateway on this node "
		mayBe   = gateway + "may serve requests without a login, and the agent cannot try that"
	)
	switch g := p.View.Gateway.Value; g.State {
	case model.GatewayOpen:
		warn(model.WarnGatewayOpen, gateway+"serves requests without a login, as the user in etcd's own certificate; %s", closeGateway(p))
	case model.GatewayNoCertificate:
		warn(model.WarnGatewayOpen, mayBe+", because it has no certificate without a common name; %s", closeGateway(p))
	case model.GatewayUntried:
		warn(model.WarnGatewayOpen, mayBe+": %s; correct that, and to try again at once, run: systemctl restart quorumd", g.Cause)
	}
}

// closeGateway returns the steps that close the gateway.
func closeGateway(p *know.Pass) string {
	setup, restart := p.View.Gateway.Value.Setup, "restart etcd: "+model.RestartCommand
	switch voters := len(p.List.Voters()); {
	case p.Config.Platform.HasOwner:
		restart = "let etcd's owner restart one member at a time, with the steps in: " + model.Explain(model.EtcdHasOwner).String()
	case voters > 0 && voters <= 2 && !p.Config.Reboot.SmallClusters:
		restart = "restart etcd, which interrupts a cluster of this size: " + model.CmdRestartUnit.With(p.Config.EtcdUnitName()).String()
	case len(p.View.Change.Value.Pending) == 0: // new content of a file is no pending change
		restart = "restart etcd on this node: quorumd restart"
	}
	if setup == "" {
		return restart
	}
	return setup + "; then " + restart
}
