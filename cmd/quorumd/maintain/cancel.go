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
)

func CancelCommand(a *cli.App) *cobra.Command {
	var socket string
	cmd := &cobra.Command{
		Use:   "cancel",
		Short: "Withdraw the open requests of quorumd restart and quorumd defrag",
		Long: `Withdraw the requests of 'quorumd restart' and 'quorumd defrag --all' on all members. A member
that has already begun completes its step, and the command names it. A request of
'quorumd defrag' without --all is withdrawn only on this node.

The command does not undo a change of etcd, so a reboot still applies a pending one. To cancel
a reboot, run 'quorumd reboot --cancel'. If no request is open, the command succeeds.`,
		Example: `  quorumd cancel`,
		Args:    cobra.NoArgs,
	}
	cli.SocketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path := a.ControlPath(socket)
		return cli.ExplainUnreachable(path, withdraw(cmd.Context(), a, control.NewClient(path)))
	}
	return cmd
}

// withdraw begins with the requests in etcd, because the agent answers the other one only between two actions.
func withdraw(ctx context.Context, a *cli.App, agent *control.Client) error {
	w, err := agent.WithdrawRequests(ctx)
	if errors.Is(err, peer.ErrUnreachable) {
		return err
	}
	for _, id := range w.Restarts {
		a.UI.MemberResult(string(id), "the restart is withdrawn")
	}
	for _, id := range w.Defrags {
		a.UI.MemberResult(string(id), "the defragmentation is withdrawn")
	}
	var lock peer.Lock
	if err == nil {
		lock, err = sayBegun(ctx, a, agent)
	}
	own, _ := agent.Status(ctx) // after an error, the next request fails, too
	othersWait := sayOwnRequests(a, lock, append(slices.Clone(w.Defrags), model.InstanceID(own.Instance)))
	if slices.ContainsFunc(lock.Holders, func(h peer.Holder) bool { return h.Instance == own.Instance && h.Reason == string(model.LockForDefrag) }) {
		return nil // this defragmentation also ends the request of this node
	}
	answer, ownErr := agent.Submit(ctx, control.Request{Kind: string(model.CancelDefrag)})
	if answer != "" {
		fmt.Fprintln(a.UI.Out, cli.Clean(answer))
	}
	if err == nil {
		err = ownErr
	}
	if err == nil && answer == "" && len(w.Restarts)+len(w.Defrags) == 0 && !othersWait {
		fmt.Fprintln(a.UI.Out, "no request is open")
	}
	return err
}

// sayBegun prints the nodes that can still restart or defragment their members, and returns the lock. An agent
// reads the requests again together with the lock, so no later holder does that.
func sayBegun(ctx context.Context, a *cli.App, agent *control.Client) (peer.Lock, error) {
	locks, err := agent.Locks(ctx)
	if err != nil {
		return peer.Lock{}, fmt.Errorf("it is unknown whether a member has already begun: %w; to see that, run: quorumd lock status", err)
	}
	lock := membersLock(locks)
	for _, h := range lock.Holders {
		if r := model.LockReason(h.Reason); r == model.LockForChange || r == model.LockForDefrag {
			a.UI.Say("%s holds the lock already (%s), and can still complete that step.", cli.Clean(h.Instance), r)
		}
	}
	return lock, nil
}

// sayOwnRequests prints the nodes that wait for a defragmentation which this command does not withdraw. It
// reports whether there is one.
func sayOwnRequests(a *cli.App, lock peer.Lock, withdrawn []model.InstanceID) (found bool) {
	for _, w := range lock.Queue {
		if w.Reason == string(model.LockForDefrag) && !slices.Contains(withdrawn, model.InstanceID(w.Instance)) {
			a.UI.Say("%s still waits for a defragmentation of its own. To withdraw that, run on that node: %s", cli.Clean(w.Instance), model.CancelCommand)
			found = true
		}
	}
	return found
}

// namingCancel replaces the error of an interrupted command whose requests stay open.
func namingCancel(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	return errors.New("interrupted, but the agents continue; to withdraw the open requests, run: " + model.CancelCommand)
}
