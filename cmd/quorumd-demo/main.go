// Command quorumd-demo shows quorumd at work without an AWS account.
//
// Exit codes: 0 success; 1 failure, for example a lost write, a cluster that did not become
// healthy, or a failed build; 2 wrong usage; 130 interrupted.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

func main() {
	// Ignore SIGPIPE. Otherwise the signal would kill the demo before it has stopped its processes,
	// for example when its output goes to head.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := newRoot().ExecuteContext(ctx)
	stop()
	os.Exit(exitCode(err))
}

// usageError is a wrong command line.
type usageError struct{ error }

func exitCode(err error) int {
	var usage usageError
	switch {
	case err == nil:
		return 0
	case errors.Is(err, context.Canceled): // a signal, or the output was closed
		return 130
	case errors.As(err, &usage):
		fmt.Fprintf(os.Stderr, "quorumd-demo: %v (see quorumd-demo --help)\n", err)
		return 2
	}
	fmt.Fprintln(os.Stderr, "quorumd-demo:", err)
	return 1
}

func newRoot() *cobra.Command {
	run := newRun()
	root := &cobra.Command{
		Use:           "quorumd-demo",
		Short:         "Try quorumd without an AWS account",
		Long:          "Try quorumd without an AWS account.\n\nWithout a command, quorumd-demo runs 'quorumd-demo run'.",
		Example:       run.Example,
		Args:          noArgs,
		RunE:          run.RunE,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.Flags().AddFlagSet(run.Flags())
	root.AddCommand(run, newTry(), newAWS())
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	return root
}

func noArgs(cmd *cobra.Command, args []string) error {
	if err := cobra.NoArgs(cmd, args); err != nil {
		return usageError{err}
	}
	return nil
}
