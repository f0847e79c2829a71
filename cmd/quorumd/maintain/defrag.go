package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
)

func DefragCommand(a *cli.App) *cobra.Command {
	var socket string
	var all bool
	cmd := &cobra.Command{
		Use:   "defrag",
		Short: "Defragment etcd on this node, or on all nodes, one after the other",
		Long: `Request the defragmentation of etcd on this node, so that the file system gets the free
space in etcd's database back. The agent responds immediately. It defragments the member
when this node holds the lock and all other voters are healthy. So only one member at a time
is defragmented. After an unplanned absence, a voter must first serve for five minutes.

With --all, the agents defragment all members, one after the other. The command shows which
members are done, what the others wait for, and why etcd has kept running on one. If you
interrupt the command, the agents continue. To stop them, run 'quorumd cancel'.

The agent stops etcd, copies its database, and starts etcd again. So the member's clients move
to other members. If that is not possible or not safe, etcd defragments its database while it
runs, and the member's clients wait. Nothing begins without room for a copy of the database.
'quorumd status' shows what the node waits for.

While a database is full, etcd cannot store the lock. The agents then defragment only the full
members, one after the other, without stopping etcd. They end the alarm when all have room.

To do this automatically, set defrag.free_percent in the configuration.`,
		Example: `  quorumd defrag
  quorumd defrag --all`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().BoolVar(&all, "all", false, "defragment all members, one after the other")
	cli.SocketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path := a.ControlPath(socket)
		return a.RequestChange(cmd.Context(), func(ctx context.Context) error {
			if all {
				return cli.ExplainUnreachable(path, defragAll(ctx, a, control.NewClient(path)))
			}
			return a.Submit(ctx, path, control.Request{Kind: string(model.RequestDefrag)})
		})
	}
	return cmd
}

// defragAll requests the defragmentation of all members, and reports the result of each one.
func defragAll(ctx context.Context, a *cli.App, agent *control.Client) error {
	members, err := agent.RequestDefrags(ctx)
	if errors.Is(err, control.ErrNoSpace) {
		return defragFull(ctx, a.UI, agent)
	}
	if err == nil {
		err = followDefrags(ctx, a, agent, members)
	}
	return namingCancel(ctx, err)
}

// followDefrags prints the result for each of the instances in left.
func followDefrags(ctx context.Context, a *cli.App, agent *control.Client, left []model.InstanceID) error {
	u := a.UI
	members := fmt.Sprintf("%d members, one after the other", len(left))
	if len(left) == 1 {
		members = "1 member"
	}
	u.Say("The agents defragment %s. They continue if you interrupt this command.", members)
	all, failed, waits := len(left), 0, waitPrinter{App: a}
	return waits.follow(ctx, agent, func(status peer.Status, locks []peer.Lock) error {
		lock := membersLock(locks)
		left = slices.DeleteFunc(left, func(id model.InstanceID) bool {
			result := defragResult(locks, string(id))
			switch {
			case result == "" && look.HasLeft(status.Members, id):
				result = "not needed, because its member has left the cluster"
			case result == "":
				waits.showObstacle(ctx, status, lock, model.LockForDefrag, id)
				return false
			case result != defragDone:
				failed++
			}
			u.MemberResult(string(id), result)
			if result == defragDone {
				sayIfOnline(ctx, a, status, string(id))
			}
			return true
		})
		switch {
		case len(left) > 0:
			return cli.NotYet{}
		case failed > 0:
			return fmt.Errorf("%d of %d members were not defragmented", failed, all)
		}
		return nil
	})
}

// sayIfOnline says if etcd kept running during the last defragmentation on an instance, and why. Only that
// instance's agent knows it. The parameter own is the status of this node.
func sayIfOnline(ctx context.Context, a *cli.App, own peer.Status, instance string) {
	s, err := statusOf(ctx, a, own, instance)
	if err != nil {
		a.UI.Say("  It is unknown whether etcd kept running: %s", cli.Clean(err.Error()))
	}
	for _, o := range s.Decision.Outcomes {
		if o.Online {
			a.UI.Say("  The defragmentation was %s", cli.Clean(o.Detail))
		}
	}
}

// statusOf returns the status of an instance's agent, which is own or one that own lists.
func statusOf(ctx context.Context, a *cli.App, own peer.Status, instance string) (peer.Status, error) {
	if instance == own.Instance {
		return own, nil
	}
	i := slices.IndexFunc(own.Agents, func(o peer.Agent) bool { return o.Instance == instance && o.URL != "" })
	if i < 0 {
		return peer.Status{}, fmt.Errorf("the address of the agent of %s is unknown", instance)
	}
	client, err := a.AgentClient()
	if err != nil {
		return peer.Status{}, err
	}
	return peer.Fetch(ctx, client, own.Agents[i].URL)
}

const defragDone = "done"

// defragResult returns the result for the member of one instance: defragDone, or the error. It
// returns "" while the request is still open.
func defragResult(locks []peer.Lock, instance string) string {
	for _, l := range locks {
		for _, d := range l.Defrags {
			if d.Instance == instance {
				return d.Error
			}
		}
	}
	return defragDone
}
