package repair

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func RejoinCommand(a *cli.App) *cobra.Command {
	var socket string
	var yes bool
	cmd := &cobra.Command{
		Use:   "rejoin",
		Short: "Replace this node's bad member with a new one, while the cluster works",
		Long: `Replace the member of this node, because its data is wrong or its files are damaged. The
agent acquires the lock, removes the member, and stops etcd. It archives the data directory,
and joins as a new member that gets the leader's data. Nothing is deleted.

The agent refuses if the other voters would have no quorum, or if the cluster needs this
node's copy because the data of another voter differs.

The command asks first, and waits until the new member is a healthy voter. If you interrupt
it, the agent continues. A request that has not begun ends after lifecycle.lock_timeout, or
when the agent restarts.`,
		Example: `  quorumd verify    # shows whose data is wrong
  quorumd rejoin    # on that node`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cli.SocketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path := a.ControlPath(socket)
		return cli.ExplainUnreachable(path, rejoin(cmd.Context(), a, control.NewClient(path), yes))
	}
	return cmd
}

func rejoin(ctx context.Context, a *cli.App, agent *control.Client, yes bool) error {
	var before peer.Status
	return a.AskAndRequest(ctx, yes, cli.NodeChange{
		Check: func(ctx context.Context) (_ []string, err error) {
			before, err = cli.AgentWait{}.UntilStatus(ctx, agent, func(peer.Status) error { return nil })
			return []string{"this node has member " + before.Record.Member.String()}, err
		},
		Ask: func(ctx context.Context) error {
			a.UI.Say("If you continue, the agent removes the member of %s, archives its data, and joins again with the data of the leader.", cli.OrUnknown(before.Instance))
			return a.UI.Confirm(ctx, yes)
		},
		Act: func(ctx context.Context) error { return printRejoin(ctx, a.UI, agent, before.Record.Member) },
	})
}

// printRejoin requests the replacement of this node's member, and prints each step until it is complete.
func printRejoin(ctx context.Context, u *cli.UI, agent *control.Client, old model.MemberID) error {
	answer, err := agent.Submit(ctx, control.Request{Kind: string(model.RequestRejoin)})
	if err != nil {
		return err
	}
	u.Say("Accepted: %s. The agent continues if you interrupt this command.", cli.Clean(answer))
	var printed peer.Verdict
	s, err := cli.FollowStatus(ctx, agent, func(s peer.Status) error {
		step, err := rejoinStep(s, old)
		if errors.As(err, new(cli.NotYet)) && step.Reason != printed.Reason && !isMomentary(step.Reason) {
			printed = step
			u.Say("%s", cli.Clean(strings.TrimSuffix(step.Reason+": "+step.Detail, ": ")))
		}
		return err
	})
	if err == nil && s.Record.Terminating == nil {
		_, err = fmt.Fprintf(u.Out, "This node is a healthy voter again, as member %s. Its old data is archived.\n", s.Record.Member)
	}
	return err
}

func isMomentary(reason string) bool {
	switch model.Reason(reason) {
	case model.Idle, model.Busy, model.Refreshing, model.HealthUnknown, model.Healthy:
		return true
	}
	return false
}

// rejoinStep returns what a node does to replace the member old, and the result for [AgentWait.until].
func rejoinStep(s peer.Status, old model.MemberID) (step peer.Verdict, err error) {
	join, verify := s.Verdict(string(model.ConcernJoin)), s.Verdict(string(model.ConcernVerify))
	_, listed := s.Members.Find(old)
	hasOld, hasRequest := s.Record.Member == old, s.Verify != nil && s.Verify.Rejoins
	isRemoved := !hasOld || !listed
	switch {
	case hasOld && s.Members.Voters() == 0:
		return step, cli.Absent{Err: errors.New("the agent has restarted, and cannot read the members, so it is unknown whether the member is removed; to see the next step, run: quorumd status")}
	case s.Record.Terminating != nil && (isRemoved || hasRequest), !hasOld && join.Reason == string(model.Healthy):
		return step, nil
	case isRemoved:
		return join, cli.NotYet{}
	case hasRequest:
		return verify, cli.NotYet{}
	}
	return verify, errors.New(strings.TrimSuffix("the agent has not removed the member: "+verify.Detail, ": ") + "\nTo see the next step, run: quorumd status")
}
