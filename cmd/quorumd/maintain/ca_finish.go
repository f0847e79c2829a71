package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/cachange"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
)

func caFinishCommand(a *cli.App) *cobra.Command {
	var socket string
	var revoke []string
	var yes bool
	cmd := &cobra.Command{
		Use:   "finish",
		Short: "End the old CA, and restart each etcd once",
		Long: `End the old CA on all members. Run the command on one of them. It restarts one etcd after the
other under the lock, and checks with new connections that each accepts only the new CA.

The command first checks that it can finish. It changes nothing while a member has no certificate
of the new CA, does not respond, or cannot restart. It also refuses while an application has only
a certificate of the old CA, unless --revoke names it. The restarts apply each other pending
change, too, so the question names them.

The agents know only the certificates that were issued on a member, and cannot see whether an
application already uses its new file. Most applications read it only at their start, so restart
them before this command.

If the command is interrupted, run it again, on any member.`,
		Example: `  quorumd ca finish
  quorumd ca finish --revoke old-billing --yes`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().StringArrayVar(&revoke, "revoke", nil, "`NAME` of an application that is meant to lose its access; can be repeated")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cli.SocketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path := a.ControlPath(socket)
		return cli.ExplainUnreachable(path, finishCA(cmd.Context(), a, control.NewClient(path), revoke, yes))
	}
	return cmd
}

func finishCA(ctx context.Context, a *cli.App, agent *control.Client, revoke []string, yes bool) error {
	var ca cachange.CA
	var others []string
	return a.AskAndRequest(ctx, yes, cli.NodeChange{
		Check: func(ctx context.Context) (_ []string, err error) {
			ca, others, err = checkFinish(ctx, a, agent, revoke)
			return finishFacts(ca, others), err
		},
		Ask: func(ctx context.Context) error { return confirmFinish(ctx, a, ca, others, yes) },
		Act: func(ctx context.Context) error { return completeFinish(ctx, a, agent, revoke, ca.Code != "") },
	})
}

// finishFacts returns which CA stays, and what else the restarts apply.
func finishFacts(ca cachange.CA, others []string) []string {
	facts := []string{"the new CA has the id " + ca.ID}
	if ca.AcceptsOld {
		facts = append(facts, "this node accepts the old CA")
	}
	for _, line := range others {
		facts = append(facts, "a change is pending on "+line)
	}
	return facts
}

// confirmFinish asks only if the command ends an access, or applies other changes.
func confirmFinish(ctx context.Context, a *cli.App, ca cachange.CA, others []string, yes bool) error {
	if ca.AcceptsOld {
		a.UI.Say("All members present certificates of %s. Check that the last 'quorumd ca replace' has printed this id.", describeCA(ca))
		a.UI.Say("Each application that still uses a certificate of the old CA will lose its access. That includes one that has its new file, but reads it only at its start, and has not restarted since.")
	}
	for _, line := range others {
		a.UI.Say("The restart also applies this pending change on %s.", cli.Clean(line))
	}
	if ca.AcceptsOld || len(others) > 0 {
		return a.UI.Confirm(ctx, yes)
	}
	return nil
}

// completeFinish ends the old CA, and prints the next step.
func completeFinish(ctx context.Context, a *cli.App, agent *control.Client, revoke []string, wasDone bool) error {
	ca, err := endOldCA(ctx, a, agent, revoke)
	if err != nil {
		return err
	}
	if wasDone {
		a.UI.Say("Nothing was ended, because all members already accept only %s.", describeCA(ca))
	} else {
		a.UI.Say("All members accept only the new CA, which has the id %s.", ca.ID)
	}
	a.UI.Say("If the last 'quorumd ca replace' has printed another id, the members lack that CA, and the key that it was to replace still has access.")
	if ca.OldExpires.IsZero() {
		a.UI.Say("This node no longer stores an old CA, so you need not run this command again:")
	} else {
		a.UI.Say("Run this on your own computer, with the flags of 'quorumd ca replace':")
	}
	a.UI.Record("ca", ca.ID)
	a.UI.Record("code", ca.Code)
	_, err = fmt.Fprintln(a.UI.Out, "quorumd ca forget", ca.Code)
	return err
}

// endOldCA lets the agents end the old CA, and restarts each etcd that has loaded it. It returns when new
// connections show that all members are done.
func endOldCA(ctx context.Context, a *cli.App, agent *control.Client, revoke []string) (cachange.CA, error) {
	if _, err := agent.EndOldCA(ctx, cachange.EndOldCA{Revoke: revoke}); err != nil {
		return cachange.CA{}, err
	}
	ca, err := awaitCAStage(ctx, agent, cachange.CANeedsRestart)
	if err != nil || ca.Code != "" {
		return ca, err
	}
	a.UI.Say("All agents have ended the old CA. Each etcd accepts it until its restart.")
	if err := restartMembers(ctx, a, agent, true); err != nil {
		return ca, fmt.Errorf("%w\nCertificates of the old CA can still connect. To continue, run: quorumd ca finish", err)
	}
	return awaitCAStage(ctx, agent, cachange.CADone)
}

// caStageWithin is how long all members can take for a stage. Their agents look at each other every few seconds.
const caStageWithin = time.Minute

// awaitCAStage waits until new connections show that all members have reached a stage.
func awaitCAStage(ctx context.Context, agent *control.Client, stage cachange.CAStage) (cachange.CA, error) {
	var ca cachange.CA
	late := func(why error) error {
		return fmt.Errorf("timed out after %s: %w; correct that, and run 'quorumd ca finish' again", caStageWithin, why)
	}
	err := cli.AgentWait{Every: time.Second, Limit: caStageWithin, Absence: caStageWithin, ExpectsAgent: true}.Until(ctx, func() (err error) {
		ca, err = agent.CA(ctx)
		switch behind := ca.Behind(stage); {
		case err != nil:
			return cli.Absent{Err: late(err)}
		case ca.Reached(stage):
			return nil
		case len(behind) > 0:
			return cli.NotYet{AtLimit: late(errors.New(behind[0].String()))}
		}
		return errors.New("the new CA was taken back: to see the state, run 'quorumd ca status'")
	})
	return ca, err
}

// checkFinish returns an error if quorumd ca finish could not reach its end. Otherwise it returns the state, and
// the other changes that its restarts would apply. It waits a little for agents that have just started.
func checkFinish(ctx context.Context, a *cli.App, agent *control.Client, revoke []string) (ca cachange.CA, others []string, err error) {
	err = cli.AgentWait{Every: time.Second, Limit: agentsWithin}.Until(ctx, func() (err error) {
		others = nil
		switch ca, err = agent.EndOldCA(ctx, cachange.EndOldCA{Revoke: revoke, Check: true}); {
		case cli.LeavesOutcomeOpen(err):
			return cli.Absent{Err: err}
		case err != nil, ca.Code != "":
			return err
		}
		own, err := agent.Status(ctx)
		if errors.Is(err, peer.ErrUnreachable) {
			return cli.Absent{Err: err}
		}
		if err == nil {
			others, err = checkRestarts(ctx, a, own, ca.AcceptsOld)
		}
		if err != nil {
			return cli.NotYet{AtLimit: model.Refusal{Text: "nothing was changed, and the old CA still has access, because the members cannot all restart: " + err.Error()}}
		}
		return nil
	})
	return ca, others, err
}

// checkRestarts asks the agent of each member whether it can restart etcd. It returns their pending changes
// except the CA. Unless the restarts are still to begin, one of them can be under way, so the cluster's state
// and the lock do not count.
func checkRestarts(ctx context.Context, a *cli.App, own peer.Status, toBegin bool) (others []string, err error) {
	if own.Members.Voters() == 0 {
		return nil, errors.New("this node knows no members; to see why, run: quorumd status")
	}
	var pending look.PendingChanges
	for _, m := range own.Members.List {
		if m.Learner {
			return nil, errors.New("a member is joining; run the command again when it votes")
		}
		s, err := statusOf(ctx, a, own, m.Instance)
		switch c := s.Etcd.Change; {
		case err != nil:
			return nil, fmt.Errorf("the agent of member %s (%s) does not respond: %w", m.ID, m.Instance, err)
		case c == nil:
			return nil, fmt.Errorf("the agent of %s cannot read etcd's unit, has etcd.unit: none, or is of a release without quorumd restart", m.Instance)
		case c.Refusal != "":
			return nil, errors.New(m.Instance + ": " + model.Naming(model.InstanceID(m.Instance), c.Refusal))
		default:
			pending.Add(m.Instance, slices.DeleteFunc(c.Pending, func(name string) bool { return name == model.PendingCA }))
		}
	}
	if toBegin {
		err = whyRestartsWait(own)
	}
	return pending.Lines(), err
}

// whyRestartsWait returns what keeps all members from a restart, or nil.
func whyRestartsWait(s peer.Status) error {
	reason := model.Reason(s.Cluster.Reason)
	if dataIsWrong := reason == model.DataDiffers || reason == model.CorruptAlarm; s.Cluster.State != string(model.ClusterOK) || dataIsWrong {
		return errors.New(s.Cluster.Text + "; for the next step, run: quorumd status")
	}
	if s.Lock == nil || len(s.Lock.Holders) == 0 {
		return nil
	}
	var holders []string
	for _, h := range s.Lock.Holders {
		holders = append(holders, h.Instance+" ("+h.Reason+")")
	}
	return fmt.Errorf("the lock is held by %s; run the command again when 'quorumd lock status' shows it as free", strings.Join(holders, ", "))
}
