package look

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
)

// TestNoWaitForStoppedAgent checks the advice for a silent voter, by what its machine responds to the command.
func TestNoWaitForStoppedAgent(t *testing.T) {
	waiting := httptest.NewServer(peer.Handler(func() *peer.Status { return nil }))
	defer waiting.Close()
	stopped := httptest.NewServer(http.NotFoundHandler())
	stopped.Close()
	const waits, looksThere = "wait  ", "decide b quorumd status"
	for name, c := range map[string]struct {
		url, situation, state, want string
		lasted                      time.Duration
	}{
		"its agent is stopped":      {stopped.URL, "VoterSilent", "InService", looksThere, time.Minute},
		"a restore holds its agent": {waiting.URL, "VotersMissing", "InService", looksThere, 0},
		"it shuts down":             {stopped.URL, "VoterSilent", "InService", waits, 4 * time.Second},
		"nothing is known":          {"", "VoterSilent", "InService", waits, time.Minute},
		"it reboots under the lock": {stopped.URL, "VoterHoldsLock", "InService", waits, time.Minute},
		"it launches":               {stopped.URL, "VotersMissing", "Pending:Wait", waits, time.Minute},
	} {
		own := peer.Status{Instance: "a", Agents: []peer.Agent{{Instance: "b", URL: c.url}},
			Group:   &peer.Group{Instances: []peer.Instance{{ID: "b", State: c.state}}},
			Cluster: peer.Cluster{State: "at-risk", Since: time.Now().Add(-c.lasted), Situation: c.situation, Do: "Wait", Advice: peer.Advice{Kind: "wait"}}}
		r, err := ReadReport(t.Context(), func(context.Context) (peer.Status, error) { return own, nil }, peer.NewClient(nil))
		if got := r.Cluster.Advice.Kind + " " + r.Cluster.Advice.Node + " " + r.Cluster.Command; got != c.want || err != nil {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, c.want)
		}
	}
}
