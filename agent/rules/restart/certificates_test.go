package restart_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestCertificateKeepsMemberOut checks which stops begin with a file that the other members refuse.
func TestCertificateKeepsMemberOut(t *testing.T) {
	refused := model.Certificate{File: "peer.pem", NotAfter: rulestest.T0.AddDate(1, 0, 0), Refused: "is not valid for clients"}
	presented := model.Certificate{File: "https://a:2380", Setting: "ETCD_PEER_CERT_FILE", NotAfter: rulestest.T0.Add(-time.Hour)}
	for name, c := range map[string]struct {
		change          model.Change
		file            model.Certificate
		restart, reboot bool
	}{
		"a file of the unit":       {change: model.Change{Certificate: refused}},
		"a file of the agent":      {file: refused},
		"etcd presents an old one": {file: presented},
		"the unit has a new one":   {model.Change{Pending: []string{"ETCD_PEER_CERT_FILE"}}, presented, true, true},
		"not in use yet":           {model.Change{TLS: model.TLSState{Goal: model.TLSPeers, Runs: model.TLSNone, Next: model.TLSNone}}, refused, true, true},
		"the way back":             {model.Change{TLS: model.TLSState{Goal: model.TLSNone, Runs: model.TLSOnly, Next: model.TLSOnly}}, refused, true, false},
	} {
		v := rulestest.UpdatedNode()
		v.Change = model.Observed(c.change, v.Now)
		if c.file.File != "" {
			v.Certificates = model.Observed([]model.Certificate{c.file}, v.Now)
		}
		s := model.State{RebootState: model.RebootState{ClearSince: v.Now.Add(-time.Minute), LockAcquired: 3}}
		_, d := rules.Next(rulestest.WithoutComparisons(), s, v)
		if got := !strings.Contains(d.NoRestart, "would not return"); got != c.restart {
			t.Errorf("%s: got the refusal %q, want a restart: %t", name, d.NoRestart, c.restart)
		}
		if ver := d.Verdicts[model.ConcernReboot]; (ver.Reason != model.ChangeUnsafe) != c.reboot {
			t.Errorf("%s: got %+v, want a reboot: %t", name, ver, c.reboot)
		}
		if !slices.ContainsFunc(d.Warnings, func(w model.Warning) bool { return w.File != "" }) {
			t.Errorf("%s: got the warnings %v, want one about the file", name, d.Warnings)
		}
		if c.change.TLS.Goal != 0 {
			continue
		}
		v.RebootSignals, v.Requests = nil, []model.Request{{ID: "1", Kind: model.LockAcquire, Why: "certificates"}}
		if _, d = rules.Next(rulestest.WithoutComparisons(), s, v); d.Verdicts[model.ConcernRequest].Reason != model.AcquiringLock {
			t.Errorf("%s: got %+v, want the lock for the operator's repair", name, d.Verdicts[model.ConcernRequest])
		}
		v.Requests, v.Lock.Value.Restarts = nil, []model.RestartRequest{{Instance: "i-1", State: model.RequestOpen, Revision: 5, Always: true}}
		rulestest.SetLeader(&v, 2)
		_, d = rules.Next(rulestest.WithoutComparisons(), s, v)
		if end, _ := d.Verdicts[model.ConcernReboot].Action.(model.EndRestartRequest); strings.Contains(end.Result.Err, "would not return") == c.restart {
			t.Errorf("%s: got %+v for a request, want a restart: %t", name, d.Verdicts[model.ConcernReboot], c.restart)
		}
	}
}
