package status_test

import (
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestNewAgentBlamesNoVoter lets the first probes of a healthy cluster return in each order.
func TestNewAgentBlamesNoVoter(t *testing.T) {
	for missing := 1; missing < 8; missing++ {
		s := rulestest.NewScene(rulestest.Steady())
		s.View.LocalEtcd = model.Fact[model.LocalEtcd]{}
		for _, id := range []model.InstanceID{"i-2", "i-3"} {
			rulestest.ChangePeer(&s.View, id, func(o *model.Peer) { o.Etcd = model.EtcdReport{} })
		}
		for i := range 3 {
			if missing>>i&1 == 1 {
				delete(s.View.Health, model.MemberID(i+1))
			}
		}
		if got := s.Decide().Summary; got.State != model.ClusterUnknown || got.Situation != "NotAsked" {
			t.Errorf("without the probes %03b: got %s (%s): %s", missing, got.State, got.Situation, got.Text())
		}
	}
}

// TestFirstProbeCanFail checks that the state does not stay unknown for a voter that is down, or that is never probed.
func TestFirstProbeCanFail(t *testing.T) {
	for name, arrange := range map[string]func(*model.View){
		"a failed probe": func(v *model.View) { v.Health[3] = model.Fact[model.Health]{Err: "refused"} },
		"no client URL":  func(v *model.View) { v.Members.Value.Members[2].ClientURLs = nil },
	} {
		s := rulestest.NewScene(rulestest.Steady())
		delete(s.View.Health, 3)
		delete(s.View.Peers, "i-3")
		arrange(&s.View)
		if got := s.Decide().Summary; got.State != model.ClusterAtRisk {
			t.Errorf("%s: got %s: %s", name, got.State, got.Text())
		}
	}
}
