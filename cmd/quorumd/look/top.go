package look

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/keychange"
	"github.com/quorumd/quorumd/agent/etcd/peek"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/agent/status/top"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// topReport is the result of quorumd top, and its JSON.
type topReport struct {
	// Source is the member's database file, or the value of --snapshot.
	Source string   `json:"source"`
	Prefix top.Name `json:"prefix"`
	// Data and Clients are nil if they could not be read. A snapshot has no clients.
	Data    *top.Data    `json:"data,omitempty"`
	Clients *top.Clients `json:"clients,omitempty"`
	// RevisionsPerSecond is how fast the member has advanced while the command ran, or nil.
	RevisionsPerSecond *float64      `json:"revisions_per_second,omitempty"`
	Notes              []top.Note    `json:"notes"`
	Missing            []missingPart `json:"missing"`
}

// missingPart names the field of a topReport that could not be read.
type missingPart struct {
	Part   string `json:"part"`
	Reason string `json:"reason"`
	err    error
}

func TopCommand(a *cli.App) *cobra.Command {
	var snapshot string
	cmd := &cobra.Command{
		Use:   "top [PREFIX]",
		Short: "Show which keys, leases and clients use most of etcd",
		Long: `Show the prefixes with the most live data, history and recent writes, the most rewritten keys,
the leases, and the clients of this node's member. With PREFIX, only the keys that begin with it
count. Write it as the tables show it.

Run the command as root on a member. It reads etcd's database file, and asks the kernel about
the connections. It sends no request to etcd, so it also works while the database is full or
etcd is down. It changes nothing, and never prints a value.

--snapshot takes what 'quorumd restore' takes: a file, which can be compressed, a data
directory, the name or URL of a backup, or - for standard input.

If the command can read only the keys or only the clients, it shows these, says why the rest
is missing, and exits with 6.`,
		Example: `  quorumd top
  quorumd top /registry/events/
  quorumd top --snapshot etcd.db.zst --output json`,
		Args: cobra.MaximumNArgs(1),
	}
	output := cli.OutputFlag(cmd, "table", "json")
	cmd.Flags().StringVar(&snapshot, "snapshot", "", "read this snapshot instead of this node's member")
	_ = cmd.RegisterFlagCompletionFunc("snapshot", cli.CompleteFiles) // an error only means that the flag does not exist
	a.BackupKeyFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		prefix, err := parsePrefix(args)
		if err != nil {
			return err
		}
		if snapshot == "" && cmd.Flags().Changed("snapshot") {
			return cli.Mistake("--snapshot is empty: name a file, or a backup from 'quorumd backup list'")
		}
		debug.SetMemoryLimit(min(debug.SetMemoryLimit(-1), top.MemoryLimit))
		r := &topReport{Prefix: prefix, Notes: []top.Note{}, Missing: []missingPart{}}
		if snapshot != "" {
			err = topOfSnapshot(cmd.Context(), a, r, snapshot)
		} else {
			err = topOfMember(cmd.Context(), a, r)
		}
		if err != nil {
			return err
		}
		return printTop(a.UI, r, output.Value == "json")
	}
	return cmd
}

// parsePrefix accepts the star with which the tables end a prefix.
func parsePrefix(args []string) (top.Name, error) {
	if len(args) == 0 || args[0] == "" {
		return "", nil
	}
	p, err := keychange.ParsePattern(args[0])
	if err != nil {
		return "", cli.UsageError{Err: err}
	}
	if len(p) > 2 || len(p) == 2 && p[1] != "" {
		return "", cli.Mistake(`invalid prefix %s: a * can only be at its end; write \* for a star in a key`, p)
	}
	return top.Name(p[0]), nil
}

// topOfMember returns an error only if it could read neither part.
func topOfMember(ctx context.Context, a *cli.App, r *topReport) error {
	cfg, began := a.RunningConfig(), time.Now()
	dir, pid := cli.LocalData(cfg)
	r.Source = datadir.DatabaseIn(dir)
	a.UI.Say("Reading the database, and watching the clients ...")
	var clients top.Clients
	var errClients error
	var watching sync.WaitGroup
	watching.Go(func() {
		clients, errClients = top.WatchClients(ctx, top.Member{PID: pid, ClientPort: cfg.Etcd.ClientPort, PeerPort: cfg.Etcd.PeerPort})
	})
	data, errData := top.ReadData(ctx, r.Source, top.Query{Prefix: r.Prefix, Gentle: true, Progress: a.UI.Transfer("read")})
	watching.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if errData != nil {
		errData = withRemedy(errData, r.Source)
	}
	if errData != nil && errClients != nil {
		return fmt.Errorf("read the keys: %w\nread the clients: %w", errData, errClients)
	}
	if errData != nil {
		r.Missing = append(r.Missing, missingPart{"data", errData.Error(), errData})
	} else {
		r.Data, r.Notes = &data, append(r.Notes, data.Notes...)
		r.addActivity(ctx, pid, began)
	}
	if errClients != nil {
		r.Missing = append(r.Missing, missingPart{"clients", errClients.Error(), errClients})
	} else {
		r.Clients, r.Notes = &clients, append(r.Notes, clients.Notes...)
	}
	return nil
}

// addActivity adds whether etcd uses the file, and how fast it writes.
func (r *topReport) addActivity(ctx context.Context, pid int, began time.Time) {
	now, err := top.Revision(ctx, r.Source)
	switch took := time.Since(began); {
	case pid == 0 && now <= r.Data.Revision:
		r.Notes = append(r.Notes, top.Note{Kind: top.NotInUse,
			Text: "No running etcd is known to use this file, so its data can be old. If etcd runs, check etcd.data_dir."})
	case err == nil && took >= time.Second:
		r.RevisionsPerSecond = new(float64(max(0, now-r.Data.Revision)) / took.Seconds())
	}
}

func withRemedy(err error, path string) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; run the command as root", err)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w; run the command on a member, check etcd.data_dir, or use --snapshot", err)
	}
	return fmt.Errorf("%s: %w; try another member, or use --snapshot", path, err)
}

// topOfSnapshot reads a database where it is. Only other kinds of snapshots need a temporary copy.
func topOfSnapshot(ctx context.Context, a *cli.App, r *topReport, snapshot string) error {
	cfg, path := a.RunningConfig(), snapshot
	_, pid := cli.LocalData(cfg)
	q := top.Query{Prefix: r.Prefix, Gentle: pid != 0, Progress: a.UI.Transfer("read")}
	info, missing := os.Stat(snapshot)
	if missing == nil && info.IsDir() {
		dir, err := datadir.Named(snapshot)
		if err != nil {
			return err
		}
		path = datadir.DatabaseIn(dir)
	}
	data, err := top.ReadData(ctx, path, q)
	if missing != nil || errors.Is(err, peek.ErrNoDatabase) {
		unpacked, failure := unpackSnapshot(ctx, a, cfg, snapshot)
		if failure != nil {
			return failure
		}
		defer unpacked.Close()
		data, err = top.ReadData(ctx, unpacked.Path, q)
	}
	if err != nil {
		return fmt.Errorf("read snapshot %s: %w", snapshot, err)
	}
	r.Source, r.Data, r.Notes = snapshot, &data, append(r.Notes, data.Notes...)
	return nil
}

func unpackSnapshot(ctx context.Context, a *cli.App, cfg config.Config, snapshot string) (*source.Snapshot, error) {
	if cli.IsStdin(snapshot) && cli.IsTerminal(os.Stdin) {
		return nil, cli.Mistake("standard input is a terminal: pipe the snapshot into the command, or name its file")
	}
	return restore.OpenSnapshot(ctx, cfg, "quorumd top --snapshot -", restore.Options{Snapshot: snapshot, NoChecksum: true, Stdin: a.UI.In, Progress: a.UI.Progress(),
		Keys: a.BackupKeys(ctx),
		Store: func(ctx context.Context, url string) (*backup.Store, error) {
			if url == "" && cfg.Backup.URL == "" {
				return nil, cli.Mistake("no backup URL is configured: set backup.url in quorumd.yaml, or name the backup by its URL")
			}
			return a.BackupStore(ctx, url)
		}})
}
