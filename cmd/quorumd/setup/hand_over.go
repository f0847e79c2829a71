package setup

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/units"
)

func HandOverCommand(a *cli.App) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "hand-over",
		Short: "Let the agent own the settings of an adopted member",
		Long: `Let the agent own the settings of this node's adopted member. quorumd.yaml then applies to
it, the agents can turn on TLS, and a change has a fallback. Run the command on each node.

The member keeps its URLs, directories, certificates, flags and variables. They move to the
agent's drop-ins, so the unit's old flags and environment files have no effect any more. At its
next start, the member gets the node's name. The command also installs the guard. It lists each
setting, and asks for a confirmation. It refuses if it cannot carry a setting over, as with a
script, or with a container that has settings of its own.

The command restarts the agent, but not etcd. If it is interrupted, run it again.`,
		Example: `  quorumd hand-over
  quorumd restart --all    # after the last node`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch cfg, _, err := a.LoadConfig(); {
		case err != nil:
			return err
		case cfg.Worker():
			return errors.New("nothing was changed, because a worker has no member")
		case os.Geteuid() != 0:
			return errors.New("nothing was changed: run this command as root")
		default:
			return handOver(cmd.Context(), a, cfg, yes)
		}
	}
	return cmd
}

func handOver(ctx context.Context, a *cli.App, cfg config.Config, yes bool) error {
	conn, err := units.Dial(ctx, units.Options{})
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := platform.UseAgentSettings(ctx); err != nil {
		return err
	}
	var lines []string
	check := func(ctx context.Context) (_ []string, err error) {
		lines, err = daemon.PlanHandOver(ctx, cfg)
		return lines, err
	}
	err = cli.AgentWait{Limit: adoptsWithin}.Until(ctx, func() error { // the agent can just have started
		_, err := check(ctx)
		if errors.Is(err, daemon.ErrNotAdopted) {
			return cli.NotYet{AtLimit: err}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	startAgent := func() error { return conn.Start(context.WithoutCancel(ctx), units.AgentUnit) }
	result := "The agent owns the settings of this member. After the last node, run: quorumd restart --all"
	if rec, _ := (record.Store{Dir: cfg.StateDir}).Load(); lines == nil && !rec.Adopted { // the plan has read the record
		result, err = "The agent already owns the settings of this member.", startAgent()
	} else {
		err = cli.AskAndAct(ctx, cli.NodeChange{StateDir: cfg.StateDir, Check: check,
			Ask: func(ctx context.Context) error {
				a.UI.Say("The agent takes over the settings of %s. They apply from etcd's next start.", cfg.Etcd.Unit)
				for _, line := range lines {
					a.UI.Say("  %s", cli.Clean(line))
				}
				return a.UI.Confirm(ctx, yes)
			},
			ExcludeAgent: func(ctx context.Context) (func() error, error) {
				// After the reload, the last check sees each edit of the unit.
				if err := errors.Join(conn.Stop(ctx, units.AgentUnit), conn.Reload(ctx)); err != nil {
					return nil, errors.Join(err, startAgent())
				}
				return startAgent, nil
			},
			Act: func(ctx context.Context) error {
				if err := errors.Join(daemon.HandOver(context.WithoutCancel(ctx), cfg), startAgent()); err != nil {
					return fmt.Errorf("the hand-over is not complete: %w; correct that, and run the command again", err)
				}
				return nil
			}})
	}
	if err != nil {
		return err
	}
	_, err = cli.AgentWait{Absence: adoptsWithin, ExpectsAgent: true}.UntilStatus(ctx, control.NewClient(a.ControlPath("")), func(peer.Status) error { return nil })
	if err == nil {
		_, err = fmt.Fprintln(a.UI.Out, result)
	}
	return err
}
