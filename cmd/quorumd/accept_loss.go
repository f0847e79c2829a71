package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/control"
	"github.com/quorumd/quorumd/agent/peer"
	"github.com/quorumd/quorumd/agent/sleep"
)

// acceptWithin is longer than the agent waits for its store.
const acceptWithin = 20 * time.Second

func (a *app) acceptLossCommand() *cobra.Command {
	var socket string
	var yes bool
	cmd := &cobra.Command{
		Use:   "accept-loss",
		Short: "Keep the present data after it went back, and end the alarm",
		Long: `End the alarm DataWentBack without a restore, for example after you have emptied or restored
etcd on purpose. The command shows the loss, and asks. It does not change etcd's data.

Run it on one node. The other agents learn it from this one. If the data goes back again,
the alarm returns. If no loss is open, the command succeeds.`,
		Example: `  quorumd accept-loss`,
		Args:    cobra.NoArgs,
	}
	socketFlag(cmd, &socket)
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path := a.controlPath(socket)
		return explainUnreachable(path, a.acceptLoss(cmd.Context(), control.NewClient(path), yes))
	}
	return cmd
}

// acceptLoss names the last break that it has shown, so one that happens during the question stays open.
func (a *app) acceptLoss(ctx context.Context, agent *control.Client, yes bool) error {
	open, err := openBreaks(ctx, agent)
	if err != nil {
		return err
	}
	if len(open) == 0 {
		_, err := fmt.Fprintln(a.ui.out, "Nothing was changed, because this node's agent knows of no open loss.")
		return err
	}
	for _, b := range open {
		a.ui.say("Cluster %s had %s, and its data went back before %s.", b.Cluster, b.Before, b.Seen.UTC().Format(time.RFC3339))
	}
	a.ui.say("The cluster continues without the lost writes. To restore them instead, follow: quorumd status")
	if err := a.ui.confirm(ctx, yes); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, acceptWithin)
	defer cancel()
	last := open[len(open)-1].Seen
	if err := agent.AcceptLoss(ctx, last); err != nil {
		return err
	}
	if err := awaitAccepted(ctx, agent, last); err != nil {
		return err
	}
	_, err = fmt.Fprintln(a.ui.out, "The loss is accepted. The other nodes follow within seconds.")
	return err
}

func awaitAccepted(ctx context.Context, agent *control.Client, last time.Time) error {
	for {
		switch open, err := openBreaks(ctx, agent); {
		case err != nil || len(open) == 0:
			return err
		case open[0].Seen.After(last):
			return errors.New("that loss is accepted, but the data went back again since then; run: quorumd status")
		case !sleep.For(ctx, 50*time.Millisecond):
			return errors.New("the agent has saved the request, but still reports the loss; run: quorumd status")
		}
	}
}

func openBreaks(ctx context.Context, agent *control.Client) ([]peer.Break, error) {
	s, err := agent.Status(ctx)
	return slices.DeleteFunc(s.Breaks, func(b peer.Break) bool { return b.Settled }), err
}
