package repair

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// stopOrCancel runs quorumd restore --stop, or else --cancel.
func stopOrCancel(ctx context.Context, a *cli.App, cmd *cobra.Command, args []string, stop, yes bool) error {
	own := "cancel"
	if stop {
		own = "stop"
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains([]string{own, "yes", "timeout", "config", "output"}, f.Name) {
			args = append(args, "--"+f.Name)
		}
	})
	if len(args) > 0 {
		return cli.Mistake("--%s is a step of its own, so remove %s", own, args[0])
	}
	cfg, _, err := a.LoadConfig()
	if err != nil {
		return err
	}
	if stop {
		return stopForRestore(ctx, a, cfg, yes)
	}
	return cancelRestore(ctx, a, cfg, yes)
}

func stopForRestore(ctx context.Context, a *cli.App, cfg config.Config, yes bool) error {
	r, err := restore.PlanPause(ctx, cfg)
	if err != nil {
		return err
	}
	defer r.Close()
	a.UI.Say("If you continue, the agent and etcd stop on this node, and stay stopped after a reboot. The cluster is down as soon as half of its members are stopped. No data is changed.")
	ask := func(ctx context.Context) error { return a.UI.Confirm(ctx, yes) }
	if err := cli.AskAndAct(ctx, restoreStep(a, cfg, r, ask, r.Pause)); err != nil {
		return err
	}
	instead := "To continue with this node's present data instead, run: quorumd restore --cancel"
	if !r.CanCancel() {
		instead = "An unfinished restore has already given up this node's old data. To finish it instead, run: quorumd status"
	}
	_, err = fmt.Fprintln(a.UI.Out, "Stopped. After another node has restored the data, run here: quorumd restore --join\n"+instead)
	return err
}

func cancelRestore(ctx context.Context, a *cli.App, cfg config.Config, yes bool) error {
	r, err := restore.PlanResume(ctx, cfg)
	if err != nil {
		return err
	}
	defer r.Close()
	ask := func(ctx context.Context) error {
		nodes := r.Unasked()
		if len(nodes) == 0 {
			return nil
		}
		a.UI.Say("No agent responds on %s. If you have already run the restore there, do not continue: two clusters would serve at the same time.", cli.Clean(say.Nodes(nodes).String()))
		return a.UI.Confirm(ctx, yes)
	}
	var seen restore.Resumed
	step := restoreStep(a, cfg, r, ask, func(ctx context.Context, report func(string)) (err error) {
		seen, err = r.Release(ctx, report)
		return err
	})
	step.ExcludeAgent = nil // the phase holds the agent, or there is nothing to cancel
	if err := cli.AskAndAct(ctx, step); err != nil {
		return err
	}
	if seen.Serves, err = r.AwaitResumed(ctx, a.Step); err != nil {
		return err
	}
	data := "its old data"
	if seen.Restored != 0 {
		data = "the data of the restored cluster " + seen.Restored.String() + ", as before it was stopped"
	}
	text := "The member serves again, with " + data + "."
	switch {
	case seen.WasRunning:
		text = "This node was not stopped, so there was nothing to cancel. The command never brings back data that a restore has replaced."
	case !seen.Serves:
		text = "etcd runs again with " + data + ", but a read has not succeeded yet. Run this command on each other node that you have stopped, and then check: quorumd status"
	}
	_, err = fmt.Fprintln(a.UI.Out, text)
	return err
}
