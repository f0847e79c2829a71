package repair

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// This file has what the steps of quorumd restore share.

// restoreStep returns a planned step as a change of this node.
func restoreStep(a *cli.App, cfg config.Config, r *restore.Restore, ask func(context.Context) error, act func(context.Context, func(string)) error) cli.NodeChange {
	return cli.NodeChange{StateDir: cfg.StateDir, Check: r.Check, Ask: ask,
		ExcludeAgent: func(ctx context.Context) (func() error, error) {
			undo, err := r.ExcludeAgent(ctx, a.Step)
			return undo, unfinished(ctx, err)
		},
		Act: func(ctx context.Context) error { return unfinished(ctx, act(ctx, a.Step)) }}
}

// unfinished says how to continue after a step has ended halfway. The error can be nil.
func unfinished(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.Canceled):
		return errors.New("the command was interrupted, and no data is lost: repeat it, or see the next step with: quorumd status")
	}
	return fmt.Errorf("%w\nThis step is unfinished. To see how far it has come, and what to do next, run: quorumd status", err)
}
