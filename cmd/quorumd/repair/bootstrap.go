package repair

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
)

func BootstrapCommand(a *cli.App) *cobra.Command {
	var fresh, discard, yes bool
	var socket string
	cmd := &cobra.Command{
		Use:   "bootstrap --fresh",
		Short: "Start a new, empty cluster on your own machines, or on AWS after the old one is lost",
		Long: `On your own machines, no cluster starts on its own. Run 'quorumd bootstrap --fresh' once, on
any node of the list. The agents of all nodes must respond and have the same list, and no node
may have etcd data. If this node's cluster already serves, the command changes nothing, says so,
and succeeds. With --discard, it then fails, because the data stays.

On AWS, the first cluster needs no command. If all members of the group's cluster are missing,
new nodes wait with the reason ClusterMissing. They do not form a new cluster, because the old
one could still exist, and only be unreachable.

Run the command there only if the old cluster is permanently lost, and you do not
need its data. The agent replaces the old cluster's id in the group's tag quorumd:cluster-id, and
the nodes form a new, EMPTY cluster. If the agent finds a member or any data on a node of the
group, it refuses the request.

In both cases, the agent also refuses if it finds other evidence of a cluster, such as a
backup, or if it cannot read the backup store. To ignore that, add --discard. No backup is deleted.

The new cluster needs certificates, or the setting etcd.tls: off.

To continue with a backup instead, run 'quorumd recover', or on your own machines 'quorumd restore
--latest'. If you have only a snapshot file, run 'quorumd restore FILE'.`,
		Example: `  quorumd bootstrap --fresh
  quorumd bootstrap --fresh --discard --yes`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().BoolVar(&fresh, "fresh", false, "start a new, empty cluster; on AWS, this gives up the cluster in the group's tag")
	cmd.Flags().BoolVar(&discard, "discard", false, "start an empty cluster although there is a backup or other evidence of an old one")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cli.SocketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !fresh && a.Platform().Static() {
			return cli.UsageError{Err: errors.New("--fresh is required; to start a new, empty cluster, run: quorumd bootstrap --fresh")}
		}
		if !fresh {
			return cli.UsageError{Err: errors.New("--fresh is required; a group that has never had a cluster forms a cluster without this command")}
		}
		path := a.ControlPath(socket)
		return freshStart(cmd.Context(), a, path, discard, yes)
	}
	return cmd
}

// freshStart shows what the agent knows about the old cluster, asks for confirmation, and requests
// a new cluster.
func freshStart(ctx context.Context, a *cli.App, path string, discard, yes bool) error {
	agent := control.NewClient(path)
	s, err := agent.Status(ctx) // Check reports an error
	if err == nil && !discard && hasServingCluster(ctx, agent, s) {
		return sayDone(a.UI, s)
	}
	return a.AskAndRequest(ctx, yes, cli.NodeChange{
		Check: func(ctx context.Context) (_ []string, err error) {
			if s, err = cli.LocalStatus(ctx, path); err != nil && !errors.Is(err, peer.ErrStalled) {
				return nil, err
			}
			return freshFacts(s), nil
		},
		Ask: func(ctx context.Context) error {
			if s.Static() {
				explainFreshList(a, s, discard)
			} else {
				explainFresh(a, s)
			}
			return a.UI.Confirm(ctx, yes)
		},
		Act: func(ctx context.Context) error {
			a.UI.Say("Sending the request to the agent. This can take a minute.")
			err := a.Submit(ctx, path, control.Request{Kind: string(model.FreshStart), Discard: discard})
			if errors.Is(err, model.ErrRefused) && !discard {
				return unlessDone(ctx, a.UI, agent, err)
			}
			if err == nil {
				a.UI.RecordChange(true)
			}
			return err
		},
	})
}

// freshFacts returns what a new, empty cluster gives up. The agent itself checks the other nodes and their data.
func freshFacts(s peer.Status) []string {
	facts := []string{"the cluster has the name " + cli.OrUnknown(s.ClusterName)}
	if s.Group != nil && s.Group.ClusterTag != "" {
		facts = append(facts, "the cluster to give up is "+s.Group.ClusterTag)
	}
	if s.Cluster.Backup != "" {
		facts = append(facts, "the newest backup is "+s.Cluster.Backup)
	}
	if s.Members != nil {
		for _, m := range s.Members.List {
			facts = append(facts, fmt.Sprintf("%s has the member %s", cli.OrUnknown(m.Instance), m.ID))
		}
	}
	return facts
}

// explainFresh shows the operator what the agent knows about the old cluster, before a new, empty
// cluster replaces it.
func explainFresh(a *cli.App, s peer.Status) {
	g := s.Group
	switch {
	case g == nil:
		a.UI.Say("The agent has not read the Auto Scaling group: %s", cli.OrUnknown(s.Fact(peer.FactGroup).Error))
	case g.ClusterTag == "":
		a.UI.Say("Group %s has no tag quorumd:cluster-id.", cli.Clean(g.Name))
		if s.Cluster.Text != "" {
			a.UI.Say("This node reports: %s", cli.Clean(s.Cluster.Text))
		}
	default:
		a.UI.Say("Group %s (desired capacity %d) is tagged quorumd:cluster-id=%s. If you continue, the agent replaces this value.", cli.Clean(g.Name), g.Desired, cli.Clean(g.ClusterTag))
	}
	a.UI.Say("Known members and agents:")
	found := 0
	if s.Members != nil {
		for _, m := range s.Members.List {
			found++
			a.UI.Say("  member %s of %s: %s", m.ID, cli.OrUnknown(m.Instance), look.MemberHealth(m, nil))
		}
	}
	for _, o := range s.Agents {
		found++
		word := "its agent does not respond"
		if o.Answers {
			word = "its agent responds"
		}
		a.UI.Say("  instance %s: %s", cli.Clean(o.Instance), word)
	}
	if found == 0 {
		a.UI.Say("  none")
	}
	a.UI.Say("If you continue, the nodes of the group form a new, EMPTY cluster.")
	a.UI.Say("If you have a backup, stop here and restore it: quorumd recover (or quorumd restore FILE, if the backup is only a file)")
}

// explainFreshList is like explainFresh, for the platform static.
func explainFreshList(a *cli.App, s peer.Status, discard bool) {
	a.UI.Say("This node reports: %s", cli.OrUnknown(s.Cluster.Text))
	if discard {
		a.UI.Say("With --discard, the nodes give up each cluster that they have belonged to. No backup is deleted.")
	}
	a.UI.Say("If you continue, and no node has etcd data, the nodes start the new, EMPTY cluster %s.", cli.Clean(s.ClusterName))
}
