// Command aws-trial tries quorumd in the user's AWS account, see package trial.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/quorumd/quorumd/test/trial"
	"github.com/quorumd/quorumd/test/trial/account"
	"github.com/quorumd/quorumd/test/trial/plan"
)

func main() {
	ctx, interrupt := context.WithCancelCause(context.Background())
	// Neither a second Ctrl-C nor a closed terminal or pipe must end the deletion.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	go func() {
		for range signals {
			fmt.Println("\nThe trial ends as soon as it has deleted what it has created.")
			interrupt(errors.New("interrupted"))
		}
	}()
	os.Exit(trial.Main(ctx, trial.Env{
		Args: os.Args[1:], In: os.Stdin, Out: os.Stdout,
		AWS: func(ctx context.Context, region string) (aws.Config, error) {
			return config.LoadDefaultConfig(ctx, config.WithRegion(region))
		},
		Account: func(s plan.Spec) plan.Account { return account.New(s) },
	}))
}
