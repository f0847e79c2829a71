// Package root joins all commands to the program quorumd, and runs a command line. It is not part of package
// main, so that tests can run the program within their own binary.
package root

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
)

// RunProcess runs the command line of this process, and returns the exit code.
func RunProcess(p cli.Program) int {
	// SIGTERM from systemd and Ctrl-C cancel the context of all commands.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	u := cli.NewUI(os.Stdin, os.Stdout, os.Stderr, os.Environ())
	return Run(ctx, &cli.App{Program: p, UI: u, Environ: os.Environ(), System: runtime.GOOS, Args: os.Args[1:]})
}

// Run runs the command line of a, and returns its exit code.
func Run(ctx context.Context, a *cli.App) int {
	root, u := Command(a), a.UI
	root.SetArgs(a.Args)
	root.SetIn(u.In)
	root.SetOut(u.Out)
	root.SetErr(u.Err)
	cmd, err := findCommand(root, a.Args)
	if err == nil {
		cmd, err = root.ExecuteContextC(ctx)
	}
	if err != nil && !a.Parsed {
		err = cli.UsageError{Err: err}
	}
	err = cmp.Or(err, u.EndOutcome(err))
	code := cli.ExitCode(err)
	if errors.As(err, new(cli.StateError)) {
		return code
	}
	if err != nil {
		if cmd.Name() == look.HealthName {
			code = look.ExitStateUnknown // the other exit codes of quorumd health are states of the cluster
		}
		look.SayError(u, err)
		if !a.Parsed {
			u.Say("Try '%s --help'.", cmd.CommandPath())
		}
	}
	return code
}

// Command returns the command quorumd, with all commands below it.
func Command(a *cli.App) *cobra.Command {
	formats := outcomeFormats{}
	root := &cobra.Command{
		Use:   "quorumd",
		Short: "Run etcd safely on AWS, on your own machines, or next to kubeadm",
		Long: `quorumd is an agent next to each member of an etcd cluster. It adds and removes members, reboots
one machine at a time, makes backups, and says what is wrong. Run most commands on a node, as root.
If etcd is down, run 'quorumd status', and read 'quorumd docs runbook'.`,
		Version:       cli.DescribeBuild(a.Program.Build()),
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			a.Parsed = true
			formats.begin(a.UI, cmd)
			if err := checkSystem(a, cmd); err != nil {
				return err
			}
			return a.ReadGivenKey(cmd)
		},
	}
	root.PersistentFlags().StringVar(&a.ConfigPath, "config", "",
		"configuration file (default $"+config.EnvConfig+", else "+config.DefaultPath+")")
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	addCommands(a, root)
	formats.add(root)
	root.SetFlagErrorFunc(suggestFlag)
	cli.UnifyFlags(root)
	return root
}
