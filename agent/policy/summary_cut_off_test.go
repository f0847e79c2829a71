package policy

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// TestSummaryOfCutOffNode cuts a node off from all voters. It still reaches the agent of a former member.
func TestSummaryOfCutOffNode(t *testing.T) {
	for name, c := range map[string]struct {
		reported model.ClusterState
		since    time.Duration
		want     model.ClusterState
	}{
		"that agent reaches the quorum":     {model.ClusterAtRisk, time.Minute, model.ClusterUnknown},
		"that agent reaches no quorum":      {model.ClusterDown, time.Minute, model.ClusterDown},
		"that agent has not noticed it yet": {model.ClusterOK, time.Second, model.ClusterDown},
	} {
		v, st := steady(), model.State{}
		for id, h := range v.Health {
			v.Health[id] = model.Fact[model.Health]{Value: h.Value, At: t0.Add(-time.Minute), Err: "timed out"}
		}
		v.Members.Err, v.LocalHealth.Err = "timed out", "timed out"
		v.LocalEtcd = model.Observed(model.LocalEtcd{Leader: model.LeaderSeenNone, EverAnswered: true, Metrics: model.Port{Answer: model.PortAnswers}}, v.Now)
		v.Peers = map[model.InstanceID]model.Fact[model.Peer]{"i-4": model.Observed(model.Peer{Instance: "i-4", Opinion: model.Opinion{State: c.reported}}, v.Now)}
		st.Cluster.MinoritySince = v.Now.Add(-c.since)
		_, d := Next(model.DefaultConfig(), st, v)
		if s := d.Summary; s.State != c.want || strings.Contains(s.Cause, "i-4 reports that etcd serves") != (c.want == model.ClusterUnknown) {
			t.Errorf("%s: got the state %s (%s), want %s", name, s.State, s.Cause, c.want)
		}
	}
}
