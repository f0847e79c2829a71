package restore

import (
	"context"

	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/config"
)

// OpenSnapshot returns the data that the options select, for a command that only reads it. A temporary copy leaves
// etcd's reserve. Errors advise the command pipeTo for standard input. The caller must close the result.
func OpenSnapshot(ctx context.Context, cfg config.Config, pipeTo string, o Options) (*source.Snapshot, error) {
	return openSource(ctx, cfg, o, source.Options{NoChecksum: o.NoChecksum, Stdin: o.Stdin, PipeTo: pipeTo, Store: o.Store, Keys: o.Keys,
		TempDirs: source.TempDirs(cfg.Etcd.DataDir), Guard: source.GuardOf(cfg), Progress: o.Progress})
}

// openSource returns the snapshot that the options select.
func openSource(ctx context.Context, cfg config.Config, o Options, how source.Options) (*source.Snapshot, error) {
	if o.Moment == nil {
		return source.Open(ctx, o.Snapshot, how)
	}
	store, err := o.Store(ctx, "")
	if err != nil {
		return nil, err
	}
	return source.OpenChosen(ctx, cfg, store, *o.Moment, how, o.Report)
}
