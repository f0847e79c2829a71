package status_test

import (
	"maps"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestRiskOutlastsDoubt lets a second voter join. Until its first probe, the state is unknown.
func TestRiskOutlastsDoubt(t *testing.T) {
	s := rulestest.NewScene(rulestest.Steady())
	members, health := s.View.Members.Value.Members, maps.Clone(s.View.Health)
	want := func(state model.ClusterState, since time.Time) {
		t.Helper()
		var d model.Decision
		if s.State, d = rules.Next(s.Config, s.State, s.View); d.Summary.State != state || !d.Summary.Since.Equal(since) {
			t.Fatalf("got %s since %s, want %s since %s", d.Summary.State, d.Summary.Since, state, since)
		}
	}
	began := s.View.Now
	s.KeepVoters(1)
	want(model.ClusterAtRisk, began)

	s.View.Now, s.View.Members.Value.Members = began.Add(time.Second), members[:2]
	delete(s.View.Health, 2)
	delete(s.View.Peers, "i-2")
	want(model.ClusterUnknown, s.View.Now)

	s.View.Health[2] = health[2]
	want(model.ClusterAtRisk, began)

	delete(s.View.Health, 2)
	doubted := s.View.Now
	want(model.ClusterUnknown, doubted)
	rulestest.Advance(&s.View, s.Config.StaleAfter+time.Second)
	want(model.ClusterUnknown, doubted)
	s.View.Health[2] = model.Observed(health[2].Value, s.View.Now)
	want(model.ClusterAtRisk, s.View.Now)
}
