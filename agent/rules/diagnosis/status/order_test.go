package status_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

func nearQuota(s *rulestest.Scene) {
	s.ChangeHealth(func(h *model.Health) { h.Quota, h.DBSize, h.DBInUse = 100e6, 90e6, 88e6 })
}

func clientCertificateEnded(s *rulestest.Scene) {
	s.View.Members.Value.Certificates = []model.ClientCertificate{{Name: "billing", Expires: rulestest.T0.Add(-time.Hour), Warn: rulestest.T0.Add(-2 * time.Hour)}}
}

func hasRecovered(s *rulestest.Scene) {
	lost := []model.InstanceID{"i-00319dd3b9680d28a", "i-01a370885ca9b8600"}
	s.View.Record.Recovery = &model.Recovery{Lost: 0x203c955d053fd9f1, Terminated: lost, Survivors: []model.InstanceID{"i-1"}, Done: rulestest.T0}
}

func lacksHooks(s *rulestest.Scene) { s.View.Group.Value.Hooks = nil }

// TestOrderOfWarnings checks which warnings reach the first two lines, and that the state stays the same.
func TestOrderOfWarnings(t *testing.T) {
	accept := func(names ...string) func(*rulestest.Scene) {
		return func(s *rulestest.Scene) { s.Config.AcceptedWarnings = names }
	}
	for name, c := range map[string]struct {
		arrange       []func(*rulestest.Scene)
		first, second string
	}{
		"a filling database": {[]func(*rulestest.Scene){nearQuota}, `^ok: 3 of 3 .*but the database of .* has 90 % of its quota`, `^Compact .*: quorumd top$`},
		"an expired client":  {[]func(*rulestest.Scene){clientCertificateEnded}, `^ok: .*but the certificate of billing expired`, `^Issue it again.*: quorumd certificate --forget billing$`},
		"the heavier one":    {[]func(*rulestest.Scene){lacksHooks}, `^ok: .*has no terminate hook`, `^For the steps, run: quorumd explain NoTerminateHook$`},
		"two outages": {[]func(*rulestest.Scene){lacksHooks, nearQuota, clientCertificateEnded},
			`^ok: .*90 % of its quota.*; warning ClientCertificateExpiring`, `quorumd top$`},
		"an accepted one":         {[]func(*rulestest.Scene){lacksHooks, accept(problem.NoTerminateHook.Name)}, `has no launch hook`, `explain NoLaunchHook$`},
		"all are accepted":        {[]func(*rulestest.Scene){nearQuota, accept(model.WarnNearQuota)}, `^ok: .*1 can fail without an outage$`, `^: $`},
		"an outage behind a wait": {[]func(*rulestest.Scene){nearQuota, (*rulestest.Scene).ThirdIsDown}, `^at-risk: 2 of 3 .*i-3 does not respond; warning NearQuota: the database of i-1 has 90 %`, `^Wait`},
		"a recovery":              {[]func(*rulestest.Scene){lacksHooks, hasRecovered}, `^ok: 3 of 3 voters are healthy, but writes may be missing after a recovery$`, `Then run: quorumd accept-loss$`},
		"a hint behind a wait":    {[]func(*rulestest.Scene){lacksHooks, (*rulestest.Scene).ThirdIsDown}, `^at-risk: .*i-3 does not respond$`, `^Wait`},
	} {
		s := rulestest.NewScene(rulestest.Steady())
		for _, arrange := range c.arrange {
			arrange(s)
		}
		_, d := rules.Next(s.Config, s.State, s.View)
		first, second := string(d.Summary.State)+": "+d.Summary.Line().Fit(room), d.Summary.Do+": "+d.Summary.Command
		if !regexp.MustCompile(c.first).MatchString(first) || !regexp.MustCompile(c.second).MatchString(second) {
			t.Errorf("%s: got\n%s\n%s\nwant lines that match %q and %q", name, first, second, c.first, c.second)
		}
	}
}

// TestOutageBehindEachSituation checks that no situation of a cluster that serves hides a coming outage, and that
// none advises nothing above a warning.
func TestOutageBehindEachSituation(t *testing.T) {
	for name, c := range situationCases {
		s := rulestest.NewScene(rulestest.Steady())
		c.arrange(s)
		clientCertificateEnded(s)
		_, d := rules.Next(s.Config, s.State, s.View)
		line := renamed(d.Summary.Line(), 19).Fit(room)
		isNamed := strings.Contains(line, problem.ClientCertificateExpiring.Name) || strings.Contains(line, "billing expired")
		if d.Summary.Kind == model.StepNothing || d.Summary.State.Serves() && !isNamed {
			t.Errorf("%s: got %q, and the advice %q", name, line, d.Summary.Do)
		}
	}
}
