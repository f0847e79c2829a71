package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/control"
	"github.com/quorumd/quorumd/agent/sleep"
)

func (a *app) caStatusCommand() *cobra.Command {
	var socket string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show which members and applications still use the old CA",
		Long: `Show how far the replacement of the CA is. Run the command on a member. Its agent opens new
connections to all members, and sees there which certificates they present, and which CAs they accept.`,
		Example: "  quorumd ca status",
		Args:    cobra.NoArgs,
	}
	socketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path := a.controlPath(socket)
		ca, err := control.NewClient(path).CA(cmd.Context())
		if err != nil {
			return explainUnreachable(path, err)
		}
		return a.printCA(ca)
	}
	return cmd
}

func (a *app) printCA(ca control.CA) error {
	out := a.ui.out
	if !ca.Expires.IsZero() {
		fmt.Fprintf(out, "The CA expires on %s.\n", ca.Expires.UTC().Format(expiryFormat))
	}
	if ca.ID == "" {
		_, err := fmt.Fprintln(out, "This node knows of no replacement.")
		return err
	}
	var rows [][]string
	for _, m := range ca.Members {
		rows = append(rows, []string{m.Name, m.State()})
	}
	fmt.Fprintln(out)
	if err := table(out, []string{"MEMBER", "STATE"}, rows); err != nil {
		return err
	}
	fmt.Fprintln(out)
	if len(ca.Applications) > 0 {
		fmt.Fprintf(out, "These applications still have a certificate of the old CA: %s\n", clean(strings.Join(ca.Applications, ", ")))
	}
	_, err := fmt.Fprintln(out, nextCAStep(ca))
	return err
}

func nextCAStep(ca control.CA) string {
	switch {
	case ca.OldExpires.IsZero():
		return "The last replacement is complete."
	case !ca.Reached(control.CAAcceptsOld):
		return "Next, each member must run, and have the new CA and an agent of this release."
	case len(ca.Applications) > 0:
		return "Next, give each of them a new certificate, and run: quorumd ca finish"
	case ca.Code == "":
		return "Next, run: quorumd ca finish"
	}
	return "Unless you have done so, run this on your own computer, with the flags of 'quorumd ca replace': quorumd ca forget " + ca.Code
}

func (a *app) caFinishCommand() *cobra.Command {
	var socket string
	var revoke []string
	var yes bool
	cmd := &cobra.Command{
		Use:   "finish",
		Short: "End the old CA, and restart each etcd once",
		Long: `End the old CA on all members. Run the command on one of them. It restarts one etcd after the
other under the lock, and checks with new connections that each accepts only the new CA.

The agent refuses while a member has no certificate of the new CA, or does not respond. It also
refuses while an application has only a certificate of the old CA, unless --revoke names it. The
agents know only the certificates that were issued on a member, and cannot see whether an
application already uses its new file.

If the command is interrupted, run it again, on any member.`,
		Example: `  quorumd ca finish
  quorumd ca finish --revoke old-billing --yes`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().StringArrayVar(&revoke, "revoke", nil, "`NAME` of an application that is meant to lose its access; can be repeated")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	socketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path := a.controlPath(socket)
		return explainUnreachable(path, a.finishCA(cmd.Context(), control.NewClient(path), revoke, yes))
	}
	return cmd
}

func (a *app) finishCA(ctx context.Context, agent *control.Client, revoke []string, yes bool) error {
	ca, err := agent.EndOldCA(ctx, control.EndOldCA{Revoke: revoke, Check: true})
	if err != nil {
		return err
	}
	if ca.AcceptsOld {
		a.ui.say("All members present certificates of the new CA. Each application that still uses a certificate of the old CA will lose its access.")
		if err := a.ui.confirm(ctx, yes); err != nil {
			return err
		}
	}
	if _, err := agent.EndOldCA(ctx, control.EndOldCA{Revoke: revoke}); err != nil {
		return err
	}
	if ca, err = awaitCAStage(ctx, agent, control.CANeedsRestart); err != nil {
		return err
	}
	if ca.Code == "" {
		a.ui.say("All agents have ended the old CA. Each etcd needs a restart.")
		if err := a.restartMembers(ctx, agent, true); err != nil {
			return fmt.Errorf("%w\nTo continue, run: quorumd ca finish", err)
		}
		if ca, err = awaitCAStage(ctx, agent, control.CADone); err != nil {
			return err
		}
	}
	a.ui.say("All members accept only the new CA. Run this on your own computer, with the flags of 'quorumd ca replace':")
	_, err = fmt.Fprintln(a.ui.out, "quorumd ca forget", ca.Code)
	return err
}

// caStageWithin is how long all members can take for a stage. Their agents look at each other every few seconds.
const caStageWithin = time.Minute

// awaitCAStage waits until new connections show that all members have reached a stage.
func awaitCAStage(ctx context.Context, agent *control.Client, stage control.CAStage) (control.CA, error) {
	for end := time.Now().Add(caStageWithin); ; {
		ca, err := agent.CA(ctx)
		if err == nil && ca.Reached(stage) {
			return ca, nil
		}
		if behind := ca.Behind(stage); len(behind) > 0 {
			err = errors.New(behind[0].String())
		} else if err == nil {
			return ca, errors.New("the new CA was taken back: to see the state, run 'quorumd ca status'")
		}
		if time.Now().After(end) {
			return ca, fmt.Errorf("timed out after %s: %w; correct that, and run 'quorumd ca finish' again", caStageWithin, err)
		}
		if !sleep.For(ctx, time.Second) {
			return ca, context.Cause(ctx)
		}
	}
}
