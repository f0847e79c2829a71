package repair

import (
	"context"
	"errors"
	"fmt"
	"syscall"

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
			return undo, failedExclusion(ctx, err, cfg.StateDir)
		},
		Act: func(ctx context.Context) error { return unfinished(ctx, act(ctx, a.Step)) }}
}

// failedExclusion is like unfinished, for the first part of a step, which can fail before it has changed anything.
func failedExclusion(ctx context.Context, err error, stateDir string) error {
	switch {
	case !errors.As(err, new(restore.NotBegun)):
		return unfinished(ctx, err)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("nothing was changed: %w; free some space on the disk of %s, and repeat the command", err, stateDir)
	}
	return fmt.Errorf("nothing was changed: %w; correct that, and repeat the command", err)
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
