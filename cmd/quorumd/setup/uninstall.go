package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/setup/uninstall"
	"github.com/quorumd/quorumd/units"
)

func UninstallCommand(a *cli.App) *cobra.Command {
	var yes, deleteCA bool
	cmd := &cobra.Command{
		Use:   "uninstall",
		Short: "Remove quorumd from this node, and keep etcd running",
		Long: `Remove quorumd from this node. etcd keeps running, with its data, its settings and its unit.
The existing backups, quorumd.yaml and the agent's saved state stay, too. New backups end, and
so do the agent's warnings and repairs. Run the command on each node.

The command lists its steps, and asks for a confirmation. It stops the agent, and gives etcd
certificates that last as long as the CA, if the agents have issued them. If that fails, the
agent returns. Then it deletes the guard, the agent's units and the program or its package.
It ends with a read through this node's member, and prints when etcd's certificates expire.

It refuses while etcd needs the agent, a change of etcd is pending, or a restore is under way.
It also refuses while this node holds the lock, or cannot read it.

On a machine that was removed from its cluster, it turns etcd off instead. --delete-ca then
deletes all keys: the CA, the node's certificates, the backup key and the credentials.`,
		Example: `  quorumd uninstall
  quorumd uninstall --delete-ca    # if you have a copy of the CA's file elsewhere`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&deleteCA, "delete-ca", false, "also delete the file of certificates.ca and its archives, which have the CA's key; on a removed machine, all keys")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		cfg, _, err := a.LoadConfig()
		if err = cmp.Or(err, a.AwaitsSetup()); err != nil {
			return err
		}
		if os.Geteuid() != 0 {
			return errors.New("nothing was changed: run this command as root")
		}
		return runUninstall(cmd.Context(), a, cfg, yes, deleteCA)
	}
	return cmd
}

func runUninstall(ctx context.Context, a *cli.App, cfg config.Config, yes, deleteCA bool) error {
	conn, err := units.Dial(ctx, units.Options{})
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = platform.UseAgentSettings(ctx) // ignore the error, because the agent's unit can already be gone
	node := uninstall.Node{Config: cfg, Root: "/", Run: runProgram, Service: conn.Service,
		Status: func(ctx context.Context) (peer.Status, error) { return cli.LocalStatus(ctx, cfg.Listen.Control) },
		Certify: func(ctx context.Context) error {
			_, err := daemon.NodeCertificates(ctx, cfg, issuer.UntilCAExpires)
			return err
		},
		Serves: func(ctx context.Context) error {
			_, err := daemon.CheckMember(ctx, cfg)
			return err
		},
		IsRemoved: func(ctx context.Context) (bool, error) { return daemon.IsRemoved(ctx, cfg) },
		HoldsLock: func(ctx context.Context) (bool, error) { return daemon.HoldsLock(ctx, cfg) },
		Pending:   func(ctx context.Context) ([]string, error) { return daemon.PendingChanges(ctx, cfg) }}
	isRemoved := false
	ask := func(ctx context.Context, plan *uninstall.Plan) error {
		isRemoved = plan.Removed
		describeUninstall(a, node, plan, deleteCA)
		return a.UI.Confirm(ctx, yes)
	}
	if err := cli.AskAndAct(ctx, uninstallChange(node, deleteCA, ask)); err != nil {
		return err
	}
	if isRemoved {
		return sayRemoved(a, node)
	}
	if files := node.CAFiles(); len(files) > 0 {
		a.UI.Say("The CA's key gives full access to etcd, and is still in %s. Keep a copy elsewhere, and then delete it here.", strings.Join(files, " and "))
	}
	return proveUninstall(ctx, a, cfg)
}

// uninstallChange returns the change whose facts are the steps of the plan.
func uninstallChange(node uninstall.Node, deleteCA bool, ask func(context.Context, *uninstall.Plan) error) cli.NodeChange {
	var plan *uninstall.Plan
	isStopped := false
	return cli.NodeChange{
		StateDir: filepath.Join(node.Root, node.Config.StateDir),
		Check: func(ctx context.Context) (_ []string, err error) {
			if isStopped { // a new plan would not know which units an error must start again
				return plan.Steps(), plan.CheckAgain(ctx)
			}
			if plan, err = uninstall.NewPlan(ctx, node, deleteCA); err != nil {
				return nil, err
			}
			return plan.Steps(), nil
		},
		Ask: func(ctx context.Context) error { return ask(ctx, plan) },
		ExcludeAgent: func(ctx context.Context) (func() error, error) {
			isStopped = true
			return plan.StopAgent(ctx)
		},
		Act: func(ctx context.Context) error { return plan.Run(ctx) },
	}
}

func describeUninstall(a *cli.App, node uninstall.Node, plan *uninstall.Plan, deleteCA bool) {
	cfg, steps := node.Config, plan.Steps()
	if plan.Removed {
		a.UI.Say("The cluster has no member on this machine any more. These are the steps:\n  %s", strings.Join(steps, "\n  "))
		return
	}
	a.UI.Say("etcd keeps running, but this node's backups, warnings and repairs end. These are the steps:\n  %s", strings.Join(steps, "\n  "))
	if !cfg.Platform.Static() {
		a.UI.Say("First delete the lifecycle hooks of the Auto Scaling group, and take quorumd from its user data (docs/install.md, Uninstall).")
	}
	if deleteCA && len(node.CAFiles()) > 0 {
		a.UI.Say("Continue only if you have a copy of %s elsewhere. Without it, no client or member can get a new certificate.", cfg.Certificates.CA)
	}
}

// sayRemoved names the secrets that a removed machine still has.
func sayRemoved(a *cli.App, node uninstall.Node) error {
	if files := node.KeyFiles(); len(files) > 0 {
		a.UI.Say("These files still give access to etcd or its backups, so delete them: %s", strings.Join(files, " "))
	}
	_, err := fmt.Fprintln(a.UI.Out, "Removed quorumd from this node, and turned etcd off. Its disk still has etcd's data, and any local backups.")
	return err
}

// proveUninstall prints what a client now sees of this node's member.
func proveUninstall(ctx context.Context, a *cli.App, cfg config.Config) error {
	text := "Removed quorumd from this node.\n"
	if !cfg.Worker() {
		m, err := daemon.CheckMember(ctx, cfg)
		if err != nil {
			return fmt.Errorf("quorumd is removed, but etcd does not serve on this node: %w; read etcd's log", err)
		}
		text += fmt.Sprintf("etcd serves: a read through member %s at %s has succeeded.\n%s\n", m.ID, m.URL, describeEnd(m.CertificatesEnd))
	}
	_, err := fmt.Fprint(a.UI.Out, text)
	return err
}

func describeEnd(end time.Time) string {
	if end.IsZero() {
		return "It uses no certificates."
	}
	return "Its certificates are valid until " + end.UTC().Format(cli.ExpiryFormat) + ". quorumd no longer renews them, or warns before that date."
}

// runProgram returns the standard output. The error has what the program has written to its standard error.
func runProgram(ctx context.Context, argv ...string) (string, error) {
	out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).Output()
	if exit, failed := errors.AsType[*exec.ExitError](err); failed {
		err = fmt.Errorf("%w: %s", err, strings.TrimSpace(string(exit.Stderr)))
	}
	return string(out), err
}
