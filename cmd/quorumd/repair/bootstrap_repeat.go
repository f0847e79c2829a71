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

// unlessDone returns the agent's refusal of a new cluster, unless this node belongs to a cluster that serves.
// That is what an earlier run leaves, so a script can repeat the command.
func unlessDone(ctx context.Context, u *cli.UI, agent *control.Client, refusal error) error {
	s, err := cli.AgentWait{Limit: servesWithin, ExpectsAgent: true}.UntilStatus(ctx, agent, func(s peer.Status) error {
		serves, isMember := model.ClusterState(s.Cluster.State).Serves(), s.Record.Cluster != 0
		if serves && isMember {
			if _, err := agent.Locks(ctx); err == nil { // the status can be older than the loss of the cluster
				return nil
			}
		}
		if serves || s.Cluster.Situation == problem.Founding.Name || isMember && (s.HasData == nil || *s.HasData) {
			return cli.NotYet{AtLimit: refusal}
		}
		return refusal
	})
	if err != nil {
		return refusal
	}
	u.RecordChange(false)
	_, err = fmt.Fprintf(u.Out, "Nothing was changed, because cluster %s already runs. It keeps its data.\n", s.Record.Cluster)
	return err
}
