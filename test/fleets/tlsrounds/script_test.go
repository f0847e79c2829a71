//go:build faults && linux

package tlsrounds

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// TestScriptRunsAgain restarts the agents of a healthy cluster, as a script that distributes a setting does. It
// reads the first states of each new agent, because a false alarm lasts only for a moment.
func TestScriptRunsAgain(t *testing.T) {
	l := newLab(t, setup{etcd: "3.6", size: 3})
	for round := range 12 {
		h := l.Hosts()[round%l.size]
		l.must(errors.Join(h.Machine().StopUnit(t.Context(), processhosts.AgentUnit), h.Machine().StartUnit(processhosts.AgentUnit)))
		agent, seen := control.NewClient(h.ControlSocket()), map[string]bool{}
		ctx, cancel := context.WithTimeout(t.Context(), stepWithin)
		l.must(fleetcheck.Until(ctx, time.Millisecond, "the state ok", func(ctx context.Context) error {
			s, err := agent.Status(ctx)
			if err != nil || s.Cluster.State == string(model.ClusterOK) {
				return err
			}
			if line := s.Cluster.State + ": " + s.Cluster.Text; !seen[line] {
				seen[line] = true
				if t.Log(line); s.Cluster.State != string(model.ClusterUnknown) {
					t.Errorf("the new agent of %s reports %s", h.ID, line)
				}
			}
			return errors.New(s.Cluster.Text)
		}))
		cancel()
	}
	for _, h := range l.Hosts() {
		l.must(errors.Join(h.Machine().StopUnit(t.Context(), processhosts.AgentUnit), h.Machine().StartUnit(processhosts.AgentUnit)))
	}
	l.succeeds(l.first(), "health --wait 5m", "etcd OK")
	l.succeeds(l.first(), "bootstrap --fresh --yes --output json", `"changed": false`, "Nothing was changed")
	l.fails(l.first(), "bootstrap --fresh --discard --yes", "a member of cluster")
	l.fails(l.first(), "rejoin", "not confirmed")
	l.succeeds(l.first(), "restart --all --output json", `"changed": false`)
}
