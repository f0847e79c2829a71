package maintain

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func RemoveCommand(a *cli.App) *cobra.Command {
	var socket string
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Take a node out of a cluster on your own machines",
		Long: `Remove the member of a node that you have taken from the list on all other nodes. Run the
command on a node that stays. The machine can be lost, switched off, or still running. For a
member that no agent has adopted, NAME is the member's name or id.

The agent acquires the lock, transfers the leadership if necessary, and removes the member.
If the node holds the lock, the agent then releases it. The machine does not join again
until you put it back on the list.

The agent refuses if the node is still on the list, if the other voters would have no
quorum, or if the cluster needs the node's copy of the data. It removes a voter that still
serves only while all other voters are healthy.

The agent works only while the command runs. After an interruption or a refusal, run the same
command again. If it has already removed the member, it succeeds. On AWS,
terminate the instance in its group instead.`,
		Example: `  quorumd remove etcd-c`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || !model.InstanceID(args[0]).ValidName() {
				return errors.New("remove needs the name of one node, as quorumd status shows it, for example: quorumd remove etcd-c")
			}
			return nil
		},
	}
	cli.SocketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		path := a.ControlPath(socket)
		return a.RequestChange(cmd.Context(), func(ctx context.Context) error {
			return remove(ctx, a, path, args[0])
		})
	}
	return cmd
}

// remove repeats its request after a lost answer, because the agent answers each one from a new member list.
func remove(ctx context.Context, a *cli.App, path, node string) error {
	answer, err := cli.AgentWait{}.UntilAnswer(ctx, control.NewClient(path), control.Request{Kind: string(model.RemoveNode), Instance: node})
	if cli.LeavesOutcomeOpen(err) {
		return fmt.Errorf("%w\nIt is unknown whether %s still has a member. To find that out and to continue, run again: quorumd remove %[2]s", cli.ExplainUnreachable(path, err), node)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.UI.Out, "%s.\nIf the machine still exists, wipe its disk, because it has etcd's data and keys. To delete only the keys, run there: quorumd uninstall --delete-ca\n", cli.Clean(answer))
	return err
}
