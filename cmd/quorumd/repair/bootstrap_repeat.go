package repair

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// servesWithin is how long a cluster that has just begun, or an agent that has just started, needs to show that etcd serves.
const servesWithin = 20 * time.Second

// hasServingCluster reports whether this node belongs to a cluster that serves. That is what an earlier run of
// quorumd bootstrap leaves, so a script can repeat the command.
func hasServingCluster(ctx context.Context, agent *control.Client, s peer.Status) bool {
	if s.Record.Cluster == 0 || !model.ClusterState(s.Cluster.State).Serves() {
		return false
	}
	_, err := agent.Locks(ctx) // the status can be older than the loss of the cluster
	return err == nil
}

// unlessDone returns the agent's refusal of a new cluster, unless this node's cluster begins to serve soon.
func unlessDone(ctx context.Context, u *cli.UI, agent *control.Client, refusal error) error {
	s, err := cli.AgentWait{Limit: servesWithin, ExpectsAgent: true}.UntilStatus(ctx, agent, func(s peer.Status) error {
		hasMember := s.Record.Cluster != 0 && (s.HasData == nil || *s.HasData)
		switch {
		case hasServingCluster(ctx, agent, s):
			return nil
		case hasMember, model.ClusterState(s.Cluster.State).Serves(), s.Cluster.Situation == problem.Founding.Name:
			return cli.NotYet{AtLimit: refusal}
		}
		return refusal
	})
	if err != nil {
		return refusal
	}
	return sayDone(u, s)
}

func sayDone(u *cli.UI, s peer.Status) error {
	u.RecordChange(false)
	_, err := fmt.Fprintf(u.Out, "Nothing was changed, because cluster %s already runs. It keeps its data.\n", s.Record.Cluster)
	return err
}
