package look

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// HealthName is the name of the only command whose exit codes are states of the cluster.
const HealthName = "health"

// Exit codes of `quorumd health`. Monitoring plugins use the same codes.
const (
	exitDegraded     = 1
	exitDown         = 2
	ExitStateUnknown = 3
)

// healthPoll is the pause between two looks with --wait.
const healthPoll = 500 * time.Millisecond

func HealthCommand(a *cli.App) *cobra.Command {
	var wait time.Duration
	f := statusFlags{interval: defaultInterval}
	cmd := &cobra.Command{
		Use:   HealthName,
		Short: "Check the state of the cluster, for scripts and monitoring",
		Long: `Print the state of the cluster as this node's agent observes it, and what to do. The exit
code is the state. Nagios, Icinga and Sensu use the same codes:
  0  ok: every voter that the group needs is healthy
  1  degraded or at risk: etcd works, but a voter is missing or unhealthy, or the data went back
  2  down: etcd accepts no writes, or this node reaches no quorum
  3  unknown: the agent does not respond or does not know the state, or the command line
     is wrong

With --wait, the command ends as soon as the state is ok. It also waits for an agent that is
still starting. When the time has passed, it prints the last state, and exits with its code.`,
		Example: `  quorumd health
  quorumd health --wait 5m                                # wait until the cluster is complete
  quorumd health >/dev/null; test $? -le 1 || exit 1      # continue only if etcd accepts writes
  quorumd health --endpoint http://10.0.0.7:2382          # the state that another agent reports`,
		Args: cobra.NoArgs,
	}
	agentFlags(cmd, &f)
	output := cli.OutputFlag(cmd, "text", "json")
	cmd.Flags().DurationVar(&wait, "wait", 0, "wait until the state is ok, for at most this time")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if wait < 0 {
			return cli.Mistake("invalid --wait %s: must be positive, such as 5m", wait)
		}
		client, err := a.AgentClientFor(f.endpoint, f.files)
		if err != nil {
			return err
		}
		read, err := statusReader(a, f, client)
		if err != nil {
			return err
		}
		c, err := awaitHealth(cmd.Context(), a, f, read, wait)
		if err != nil {
			return err
		}
		if output.Value == "json" {
			return cmp.Or(a.UI.JSON(c), healthError(c))
		}
		printHeadline(a.UI, c)
		return healthError(c)
	}
	return cmd
}

// awaitHealth returns the state of the cluster as soon as it is ok, or else the last result within the limit. It also
// waits for an agent that does not run yet.
func awaitHealth(ctx context.Context, a *cli.App, f statusFlags, read cli.StatusFunc, limit time.Duration) (c peer.Cluster, _ error) {
	err := cli.AgentWait{Every: healthPoll, Limit: limit}.Until(ctx, func() (err error) {
		c, err = readHealth(ctx, a, f, read)
		if limit == 0 || errors.Is(err, fs.ErrPermission) || err == nil && healthError(c) == nil {
			return err
		}
		return cli.NotYet{AtLimit: err}
	})
	return c, err
}

func readHealth(ctx context.Context, a *cli.App, f statusFlags, read cli.StatusFunc) (c peer.Cluster, err error) {
	r := Report{}
	if r.Self, err = read(ctx); errors.Is(err, peer.ErrStalled) {
		r.Warning = err.Error()
	} else if err != nil {
		if r, err = beforeDecision(ctx, a, f, err); err != nil {
			return c, err
		}
	}
	if c = r.cluster(); r.agent == agentDecides {
		c = withRestore(ctx, a, f, c)
	}
	return c, nil
}

// healthError returns the exit code for a state, or nil if the cluster is ok.
func healthError(c peer.Cluster) error {
	switch model.ClusterState(c.State) {
	case model.ClusterOK:
		return nil
	case model.ClusterDegraded, model.ClusterAtRisk:
		return cli.StateError{Code: exitDegraded}
	case model.ClusterDown:
		return cli.StateError{Code: exitDown}
	}
	return cli.StateError{Code: ExitStateUnknown}
}
