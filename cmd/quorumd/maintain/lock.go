// Package maintain has the commands for planned work on a cluster that serves, such as reboot, lock, restart,
// defrag and ca.
package maintain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// pollAgainEvery is how often 'lock acquire --wait' repeats its request. The agent deletes this
// node's position in the queue if it gets no request for 15 s, so the interval must be shorter.
const pollAgainEvery = 3 * time.Second

func LockCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "lock",
		Short: "Show, acquire and release the disruption lock",
		Long: `A node holds the lock while it leaves etcd, while it reboots, or while an operator works
on it. Members of etcd share one lock with one slot, in the group "members". Each group of
workers has its own lock, with as many slots as 'quorumd lock slots' sets.

These commands send a request to the agent of this node. It is safe to repeat them.`,
		Example: `  quorumd lock status
  quorumd lock acquire --reason "moving its volume" --wait 30m
  quorumd lock release`,
	}
	cmd.AddCommand(lockStatusCommand(a), lockAcquireCommand(a), lockReleaseCommand(a), lockSlotsCommand(a))
	return cmd
}

func lockAcquireCommand(a *cli.App) *cobra.Command {
	var why, socket string
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "acquire --reason WHY",
		Short: "Acquire the lock for work on this node",
		Long: `Acquire a slot of the lock before work on this node, so that no other node of its group is
disrupted at the same time. The agent acquires the lock only while the cluster can do
without this node. The node holds the lock until 'quorumd lock release', even if the agent
restarts or the machine reboots. There is no time limit.

With --wait, the command repeats the request for at most the given time, and this node
keeps its position in the queue. It ends at once if waiting cannot help, for example in a
cluster of one. A command that was refused (exit code 4) does not acquire the lock later.
After another voter's unplanned absence, the lock is refused for five minutes, so give a
script a --wait of at least 6m.`,
		Example: `  quorumd lock acquire --reason "moving its volume"
  quorumd lock acquire --reason "moving its volume" --wait 30m && move-volume; quorumd lock release`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().StringVar(&why, "reason", "", "reason that status and log show (required)")
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to retry while the lock is not available")
	cli.SocketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if why == "" {
			return errNoReason
		}
		path := a.ControlPath(socket)
		answer, err := acquire(cmd.Context(), a, control.NewClient(path), why, wait)
		if err != nil {
			return cli.ExplainUnreachable(path, err)
		}
		_, err = fmt.Fprintln(a.UI.Out, cli.Clean(answer))
		return err
	}
	return cmd
}

// acquire repeats its request for the lock until the node has the lock, the time of --wait has
// passed, or a retry cannot succeed.
func acquire(ctx context.Context, a *cli.App, c *control.Client, why string, wait time.Duration) (string, error) {
	deadline := time.Now().Add(wait)
	var answer, printed string
	err := cli.AgentWait{Every: pollAgainEvery}.Until(ctx, func() (err error) {
		// The last request sets Waits to false, so that the agent deletes this node's position in
		// the queue. Otherwise the agent would acquire the lock after this command has failed.
		last := time.Now().Add(pollAgainEvery).After(deadline)
		answer, err = c.Submit(ctx, control.Request{Kind: string(model.LockAcquire), Why: why, Waits: !last})
		refused, _ := errors.AsType[model.Refusal](err)
		isFinal := refused.Reason == model.InstanceTerminating || refused.Reason == model.RequestRefused || model.EndsWait(refused.Reason)
		switch {
		case errors.Is(err, peer.ErrUnreachable):
			return cli.Absent{Err: err}
		case err == nil, last, isFinal:
			return err
		}
		if problem := err.Error(); problem != printed {
			printed = problem
			a.UI.Say("waiting: %s", cli.Clean(problem))
		}
		return cli.NotYet{}
	})
	return answer, err
}

func lockReleaseCommand(a *cli.App) *cobra.Command {
	var yes bool
	var socket string
	cmd := &cobra.Command{
		Use:   "release [INSTANCE]",
		Short: "Release the lock of this node or of another node",
		Long: `Release the lock that this node or INSTANCE holds. A lock that an operator acquired on
this node is released immediately. For any other lock the command first shows the holder,
the time and the reason, and then asks for confirmation. The holder can still be down for
a reboot, and the release allows another node to go down at the same time.

The agents release the lock themselves when a rebooted node is healthy again, and when
EC2 reports that the holder is terminated. If the node holds no lock, the command
succeeds.`,
		Example: `  quorumd lock release
  quorumd lock release i-0123456789abcdef0
  quorumd lock release i-0123456789abcdef0 --yes`,
		Args: cobra.MaximumNArgs(1),
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cli.SocketFlag(cmd, &socket)
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return completeHolders(cmd.Context(), a, socket), cobra.ShellCompDirectiveNoFileComp
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		path := a.ControlPath(socket)
		id := ""
		if len(args) == 1 {
			id = args[0]
		}
		return cli.ExplainUnreachable(path, release(cmd.Context(), a, control.NewClient(path), id, yes))
	}
	return cmd
}

// release releases the lock of an instance. The request contains the revision of the lock that the
// command has shown to the operator, so that the agent does not release a lock that was acquired
// later.
func release(ctx context.Context, a *cli.App, c *control.Client, id string, yes bool) error {
	var s peer.Status
	var locks []peer.Lock
	err := cli.AgentWait{}.Until(ctx, func() (err error) {
		if s, err = c.Status(ctx); err == nil || errors.Is(err, peer.ErrStalled) {
			locks, err = c.Locks(ctx)
		}
		if err != nil {
			return cli.Absent{Err: fmt.Errorf("no lock was released: %w; run the command again when 'quorumd status' shows that etcd serves", err)}
		}
		return nil
	})
	if err != nil {
		return err
	}
	id = cmp.Or(id, s.Instance)
	group, h, found := lockOf(locks, id)
	if !found && id != s.Instance {
		_, err := fmt.Fprintf(a.UI.Out, "%s does not hold the lock\n", cli.Clean(id))
		return err
	}
	if found {
		if err := confirmRelease(ctx, a, s, group, h, yes); err != nil {
			return err
		}
	}
	// Send the request even if the node holds no lock, because the request also ends a running 'lock
	// acquire --wait'.
	answer, err := cli.AgentWait{ExpectsAgent: true}.UntilAnswer(ctx, c, control.Request{Kind: string(model.LockRelease), Instance: id, Revision: h.Revision})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(a.UI.Out, cli.Clean(answer))
	return err
}

// confirmRelease shows the holder of the lock and asks for confirmation, because the holder may be
// down. It does not ask if an operator has acquired the lock for work on this node.
func confirmRelease(ctx context.Context, a *cli.App, s peer.Status, group string, h peer.Holder, yes bool) error {
	switch {
	case s.Lock != nil && group != s.Lock.Group:
		return model.Refusal{Text: fmt.Sprintf("%s holds the lock of group %s, but this node is in group %s: run the command on a node of the other group", h.Instance, group, s.Lock.Group)}
	case h.Instance == s.Instance && h.Reason == string(model.LockForOperator):
		return nil
	}
	a.UI.Say("%s", cli.Clean(describe(group, h)))
	a.UI.Say("If the holder is still down, the release allows another node to go down at the same time.")
	return a.UI.Confirm(ctx, yes)
}

// lockOf returns the lock that an instance holds, in any group.
func lockOf(locks []peer.Lock, id string) (group string, h peer.Holder, found bool) {
	for _, l := range locks {
		for _, h := range l.Holders {
			if h.Instance == id {
				return l.Group, h, true
			}
		}
	}
	return "", peer.Holder{}, false
}

// describe returns one line about a holder.
func describe(group string, h peer.Holder) string {
	words := fmt.Sprintf("%s holds the lock of group %s since %s (%s): %s, %s", h.Instance, group,
		h.Since.UTC().Format(time.RFC3339), cli.AgeOf(h.Since), h.Reason, model.LockPhase(h.Phase))
	if h.Client != "" {
		words += ", for client " + h.Client
	}
	if h.Why != "" {
		words += ", " + strconv.Quote(h.Why)
	}
	return words
}

// completeHolders returns the instances that hold a lock, for shell completion.
func completeHolders(ctx context.Context, a *cli.App, socket string) []string {
	path := a.ControlPath(socket)
	locks, err := control.NewClient(path).Locks(ctx)
	if err != nil {
		return nil
	}
	var out []string
	for _, l := range locks {
		for _, h := range l.Holders {
			out = append(out, cobra.CompletionWithDesc(h.Instance, h.Reason+" since "+h.Since.UTC().Format(time.RFC3339)))
		}
	}
	return out
}

func lockSlotsCommand(a *cli.App) *cobra.Command {
	var socket string
	cmd := &cobra.Command{
		Use:   "slots [NUMBER]",
		Short: "Show or set how many nodes of this worker's group can hold the lock at the same time",
		Long: `Show or set how many nodes of this node's group can hold the lock at the same time. The
number can be changed at any time. If more nodes hold the lock than the new number allows,
no other node acquires the lock until enough holders have released it.

Members of etcd always have one slot.`,
		Example: `  quorumd lock slots
  quorumd lock slots 3`,
		Args: cobra.MaximumNArgs(1),
	}
	cli.SocketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		path := a.ControlPath(socket)
		if len(args) == 0 {
			return showSlots(cmd.Context(), a, path)
		}
		n, err := strconv.Atoi(args[0])
		if err != nil || n < 1 {
			return cli.UsageError{Err: fmt.Errorf("invalid number of slots %q: must be 1 or more", args[0])}
		}
		return a.Submit(cmd.Context(), path, control.Request{Kind: string(model.LockSlots), Slots: n})
	}
	return cmd
}

func showSlots(ctx context.Context, a *cli.App, path string) error {
	s, err := cli.LocalStatus(ctx, path)
	if err != nil && !errors.Is(err, peer.ErrStalled) {
		return err
	}
	if s.Lock == nil {
		return errors.New("the agent has not read the lock yet: " + cli.OrUnknown(s.Fact(peer.FactLock).Error))
	}
	a.UI.Record("slots", s.Lock.Slots)
	_, err = fmt.Fprintln(a.UI.Out, s.Lock.Slots)
	return err
}
