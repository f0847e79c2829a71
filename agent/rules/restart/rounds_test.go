package restart_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestLastRoundNeedsProof changes the report of one node, while all members are healthy.
func TestLastRoundNeedsProof(t *testing.T) {
	for want, change := range map[string]func(*model.TLSState){
		string(model.AcquiringLock):        func(*model.TLSState) {},
		"a new connection from i-3 to i-2": func(s *model.TLSState) { s.Reaches = s.Reaches[:1] },
		"etcd.tls is optional on i-3":      func(s *model.TLSState) { s.Goal = model.TLSPeers },
		"first apply optional":             func(s *model.TLSState) { s.Runs = model.TLSLoaded },
		"unknown whether etcd on i-3":      func(s *model.TLSState) { s.Runs = 0 },
		string(model.RequestUnneeded):      func(s *model.TLSState) { s.Next = model.TLSLoaded },
	} {
		v, cfg := rulestest.Steady(), rulestest.WithoutComparisons()
		ready := model.Change{TLS: model.TLSState{Goal: model.TLSOnly, Runs: model.TLSPeers, Next: model.TLSPeers, PeerScheme: "https",
			Reaches: []string{"https://1:2380", "https://2:2380", "https://3:2380"}}}
		third := ready
		change(&third.TLS)
		rulestest.ChangePeer(&v, "i-2", func(p *model.Peer) { p.Change = &ready })
		rulestest.ChangePeer(&v, "i-3", func(p *model.Peer) { p.Change = &third })
		cfg.TLSGoal, v.Change = model.TLSOnly, model.Observed(ready, v.Now)
		v.Lock.Value.Restarts = []model.RestartRequest{{Instance: "i-1", State: model.RequestOpen, Revision: 5}}
		_, d := rules.Next(cfg, model.State{}, v)
		if ver := d.Verdicts[model.ConcernReboot]; !strings.Contains(string(ver.Reason)+" "+ver.Detail, want) {
			t.Errorf("got %s: %s, want %q", ver.Reason, ver.Detail, want)
		}
	}
}

// TestLostTLS gives this node's member plain text, next to two members that refuse it.
func TestLostTLS(t *testing.T) {
	closed := model.TLSState{Goal: model.TLSOnly, Runs: model.TLSOnly, Next: model.TLSOnly, PeerScheme: "https"}
	unsaved := model.TLSState{Goal: model.TLSOnly, Runs: model.TLSNone, Next: model.TLSNone, PeerScheme: "http"}
	open := unsaved
	open.Closed, open.Open, open.PlainStart = true, true, "http://1:2379"
	for name, c := range map[string]struct {
		own    model.TLSState
		change func(*model.View)
		want   model.Action
		reason string
	}{
		"no stage was saved":      {unsaved, func(*model.View) {}, nil, "TLSUnfinished"},
		"it runs":                 {open, func(*model.View) {}, model.StopEtcd{Pause: true}, "TLSLost"},
		"its vote is needed":      {open, func(v *model.View) { v.Health[3] = model.Fact[model.Health]{Err: "refused", At: v.Now} }, model.StopEtcd{Pause: true}, "TLSLost"},
		"etcd.tls is not set":     {model.TLSState{Closed: true, Open: true, PlainStart: open.PlainStart}, func(*model.View) {}, model.StopEtcd{Pause: true}, "TLSLost"},
		"a script hides its URLs": {model.TLSState{Closed: true, Open: true}, func(*model.View) {}, nil, "TLSLost"},
		"its node is leaving":     {open, func(v *model.View) { v.Lifecycle = rulestest.TerminatingNode().Lifecycle }, model.StopEtcd{Pause: true}, "TLSLost"},
		"it is down":              {open, func(v *model.View) { v.Unit.Value = model.Unit{Load: "loaded", Active: "inactive"} }, nil, "TLSLost"},
	} {
		v, cfg := rulestest.Steady(), rulestest.WithoutComparisons()
		for _, id := range []model.InstanceID{"i-2", "i-3"} {
			rulestest.ChangePeer(&v, id, func(p *model.Peer) { p.Change = &model.Change{TLS: closed} })
		}
		cfg.TLSGoal, v.Change = c.own.Goal, model.Observed(model.Change{Runs: true, TLS: c.own}, v.Now)
		v.LocalEtcd = model.Observed(model.LocalEtcd{Serves: true, Leader: model.LeaderSeenSome}, v.Now)
		c.change(&v)
		s := rulestest.NewScene(v)
		s.ThirdHas(rulestest.Repeats("rejected connection on peer endpoint"))
		_, d := rules.Next(cfg, s.State, s.View)
		if !strings.Contains(fmt.Sprint(d.Warnings), "rejected connection") {
			t.Errorf("%s: no warning relays etcd's log: %v", name, d.Warnings)
		}
		if d.Action != c.want || string(d.Summary.Reason) != c.reason || strings.Contains(fmt.Sprint(d.Summary, d.Warnings), "optional") {
			t.Errorf("%s: got the action %v, the summary %+v and the warnings %v", name, d.Action, d.Summary, d.Warnings)
		}
	}
}
