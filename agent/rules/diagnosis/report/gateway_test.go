package report_test

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

func TestGatewayWarning(t *testing.T) {
	open := model.Gateway{State: model.GatewayOpen}
	for name, c := range map[string]struct {
		gateway model.Gateway
		change  func(*model.Config, *model.View)
		ends    string // the end of the warning, or "" for no warning
	}{
		"closed":      {model.Gateway{State: model.GatewayClosed}, nil, ""},
		"unaffected":  {model.Gateway{State: model.GatewayUnaffected}, nil, ""},
		"new content": {open, nil, "certificate; restart etcd on this node: quorumd restart"},
		"pending": {open, func(_ *model.Config, v *model.View) { v.Change.Value.Pending = []string{"ETCD_CLIENT_CERT_FILE"} },
			"restart etcd: quorumd restart --all"},
		"the last try has failed": {open, func(_ *model.Config, v *model.View) { v.Gateway.Err = "timeout" }, "quorumd restart"},
		"one voter": {open, func(_ *model.Config, v *model.View) { v.Members.Value.Members = v.Members.Value.Members[:1] },
			"a cluster of this size: systemctl restart etcd-member"},
		"an owner": {model.Gateway{State: model.GatewayNoCertificate, Setup: "add flags"}, func(c *model.Config, _ *model.View) { c.Platform = model.StaticWithOwner() },
			"prepare etcd's next start: add flags; then let etcd's owner restart one member at a time, with the steps in: quorumd explain EtcdHasOwner"},
		"untried": {model.Gateway{State: model.GatewayUntried, Cause: "bad certificate"}, nil, "bad certificate; correct that, and to try again at once, run: systemctl restart quorumd"},
	} {
		cfg, v, got := model.DefaultConfig(), rulestest.Steady(), ""
		if v.Gateway = model.Observed(c.gateway, v.Now); c.change != nil {
			c.change(&cfg, &v)
		}
		_, d := rules.Next(cfg, model.State{}, v)
		for _, w := range d.Warnings {
			if w.Name == model.WarnGatewayOpen {
				got = w.Detail
			}
		}
		if !strings.HasSuffix(got, c.ends) || (got == "") != (c.ends == "") {
			t.Errorf("%s: got the warning %q, want one that ends with %q", name, got, c.ends)
		}
	}
}
