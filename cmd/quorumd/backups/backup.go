// Package backups has quorumd backup and its subcommands. The commands that restore use its flags for a
// moment of the log, and its words for a backup.
package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func BackupCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Make, list, check, export and prune backups of etcd, and undo a delete",
		Long: `One agent of the cluster uploads snapshots of etcd to backup.url, at the interval that
backup.every sets. If the data has not changed since the last snapshot, the agent uploads
the next one only after a day. The agents delete old snapshots, as backup.keep,
keep_hourly, keep_daily and keep_weekly say.
With backup.log.every, an agent also uploads etcd's log, from which 'backup export' and
'quorumd restore' get the data of any moment.

'backup now' sends a request to the agent of this node. The other subcommands read
backup.url themselves, so they also work on machines without an agent. If the store lacks a
part of what they were asked for, they name that part, and exit with 6.`,
		Example: `  quorumd backup now
  quorumd backup list
  quorumd backup verify
  quorumd backup prune --dry-run`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return cli.UsageError{Err: errors.New("a subcommand is required: now, list, verify, deletions, history, undelete, export, prune or new-key")}
		},
	}
	cmd.AddCommand(backupNowCommand(a), asJob(backupListCommand(a)), asJob(backupVerifyCommand(a)), asJob(backupDeletionsCommand(a)), asJob(backupHistoryCommand(a)),
		backupUndeleteCommand(a), backupExportCommand(a), backupPruneCommand(a), backupNewKeyCommand(a))
	return cmd
}

// asJob lets a command that waits for nothing list the snapshots only once.
func asJob(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, end := backup.AsJob(cmd.Context())
		defer end()
		cmd.SetContext(ctx)
		return run(cmd, args)
	}
	return cmd
}

func backupNowCommand(a *cli.App) *cobra.Command {
	var socket string
	cmd := &cobra.Command{
		Use:   "now",
		Short: "Upload a snapshot of this node's etcd now",
		Long: `Upload a snapshot of this node's etcd now, and print the name of the snapshot. This also
works if the cluster has no quorum, but the snapshot can then lack the newest writes. The
snapshot stays for the longest period of the retention.

The agent refuses if the data of this node's member differs from that of the majority. If it
differs and no majority decides, the agent uploads the snapshot, and marks it.`,
		Example: `  quorumd backup now
  quorumd backup now --output json`,
		Args: cobra.NoArgs,
	}
	output := cli.OutputFlag(cmd, "text", "json")
	cli.SocketFlag(cmd, &socket)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		agent := control.NewClient(a.ControlPath(socket))
		s, err := agent.Backup(cmd.Context(), a.UI.Transfer("uploaded"))
		if err != nil {
			return err
		}
		WarnIfMarked(a.UI, s)
		status, _ := agent.Status(cmd.Context()) // ignore the error, because the backup has succeeded
		for _, w := range status.Decision.Warnings {
			if w.Name == model.WarnV2Keys {
				a.UI.Say("warning: %s", cli.Clean(w.Detail))
			}
		}
		return PrintSnapshot(a.UI, output.Value, s)
	}
	return cmd
}

func backupListCommand(a *cli.App) *cobra.Command {
	var from, cluster string
	var limit int
	var log bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the snapshots in backup.url",
		Long: `List the snapshots in backup.url, the newest first. FINAL marks the last snapshot of a
cluster whose group was scaled to zero or deleted. This snapshot contains all writes.

DATA shows what is known about the data:

  confirmed     a later comparison has shown that its member had the data of a majority
  not-compared  no fault is known, and the members have not compared their data since
  marked        the data can be wrong, so the snapshot is restored only if you name it
  unusable      its file is cut, missing or archived, or it has failed a test of the restore

After a difference that no majority has decided, the store keeps a marked snapshot of each copy.
NODE then shows whose data each snapshot has.

With encryption, KEY shows the beginning of each public key whose private half decrypts the
snapshot, or none for a plain one. The list itself needs no key.

If the store has etcd's log, the command also says on standard error which revisions and times
can be restored. With --log, it prints only these ranges, on standard output.`,
		Example: `  quorumd backup list
  quorumd backup list --cluster cdf818194e3a8c32 --limit 0
  quorumd backup list --url s3://bucket/etcd --output json`,
		Args: cobra.NoArgs,
	}
	output := cli.OutputFlag(cmd, "table", "json")
	urlFlag(cmd, &from)
	cmd.Flags().StringVar(&cluster, "cluster", "", "only snapshots of the cluster with this id, the highest revision first")
	cmd.Flags().BoolVar(&log, "log", false, "list the ranges that the stored log can restore, instead of the snapshots")
	cmd.Flags().IntVar(&limit, "limit", 20, "maximum number of snapshots, or 0 for all")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		id, err := model.ParseID[model.ClusterID](cluster)
		if err != nil || limit < 0 {
			return cli.UsageError{Err: errors.New("--cluster must be a cluster id such as cdf818194e3a8c32, and --limit must not be negative")}
		}
		store, err := a.BackupStore(cmd.Context(), from)
		if err != nil {
			return err
		}
		seen := witnessFor(cmd.Context(), a, from)
		unread := seen.unreadEnd(cmd.Context(), store, id)
		if log {
			if unread == nil {
				unread = seen.Unrestorable(cmd.Context(), store, cmp.Or(id, seen.Cluster))
			}
			return cmp.Or(listSpans(cmd.Context(), a.UI, store, id, output.Value), unread)
		}
		list, err := store.List(cmd.Context(), id, limit)
		if err != nil && len(list) == 0 {
			return err
		}
		if output.Value == "json" {
			return cmp.Or(errors.Join(a.UI.JSON(list), err), unread)
		}
		defer sayBreaks(cmd.Context(), a.UI, store, list)
		defer saySpans(cmd.Context(), a.UI, store, id)
		header, rows := []string{"NAME", "TIME (UTC)", "SIZE", "ETCD", "VOTERS", "DATA", "FINAL"}, make([][]string, len(list))
		for i, s := range list {
			WarnIfMarked(a.UI, s)
			if s.Flaw != "" {
				a.UI.Say("warning: %s cannot be restored, because %s", cli.Clean(s.Name), s.Flaw)
			}
			rows[i] = []string{s.Name, s.Time.UTC().Format(time.DateTime), model.Megabytes(s.Size), s.Etcd, strconv.Itoa(len(s.Voters)), dataColumn(s), yesOrNo(s.Final)}
		}
		if slices.ContainsFunc(list, backup.Snapshot.Compressed) { // scripts can expect FINAL to be the last column
			header = append(header, "COMPRESSED")
			for i, s := range list {
				rows[i] = append(rows[i], compressedSize(s))
			}
		}
		if slices.ContainsFunc(list, isCopy) {
			header = append(header, "NODE")
			for i, s := range list {
				rows[i] = append(rows[i], madeBy(s))
			}
		}
		if showsKeys(store, list) {
			header = append(header, "KEY")
			for i, s := range list {
				rows[i] = append(rows[i], shortKeys(s))
			}
		}
		if len(list) == limit {
			defer sayUnlistedCopies(cmd.Context(), a.UI, store, id, list)
		}
		return cmp.Or(errors.Join(cli.Table(a.UI.Out, header, rows), err), unread)
	}
	return cmd
}

var errNoSnapshot = errors.New("there is no snapshot; make one with 'quorumd backup now'")

var errMarked = errors.New("the snapshot has the right checksums, but it is marked; to find one that is not, run: quorumd backup list")

// chosenSnapshot returns the snapshot that the arguments name, or the newest one. It passes over disputed copies,
// because their mark outlasts the dispute.
func chosenSnapshot(ctx context.Context, store *backup.Store, args []string) (backup.Snapshot, error) {
	if len(args) > 0 {
		return store.Info(ctx, args[0])
	}
	copies, _ := store.Copies(ctx, 0) // List returns the error if it is about one of the newest snapshots
	newest, err := store.List(ctx, 0, len(copies)+1)
	if i := slices.IndexFunc(newest, func(s backup.Snapshot) bool { return !isCopy(s) }); i > 0 {
		newest = newest[i:]
	}
	if err == nil && len(newest) == 0 {
		err = errNoSnapshot
	}
	if err != nil {
		return backup.Snapshot{}, err
	}
	return newest[0], nil
}

func urlFlag(cmd *cobra.Command, url *string) {
	cmd.Flags().StringVar(url, "url", "", "s3://BUCKET/PREFIX or file:///DIRECTORY (default backup.url)")
}

// PrintSnapshot prints a snapshot's name, size and version of etcd, or all its properties as JSON.
func PrintSnapshot(u *cli.UI, format string, s backup.Snapshot) error {
	if format == "json" {
		return u.JSON(s)
	}
	size := model.Megabytes(s.Size)
	if s.Compressed() {
		size += ", compressed to " + model.Megabytes(s.CompressedSize)
	}
	if s.Encrypted() {
		size += ", encrypted"
	}
	_, err := fmt.Fprintf(u.Out, "%s (%s, etcd %s)\n", cli.Clean(s.Name), size, cli.Clean(s.Etcd))
	return err
}

// dataColumn prefers a flaw of the files to what is known about the data that they had.
func dataColumn(s backup.Snapshot) string {
	if s.Flaw != "" {
		return "unusable"
	}
	return string(s.Standing())
}

func compressedSize(s backup.Snapshot) string {
	if !s.Compressed() {
		return "no"
	}
	return model.Megabytes(s.CompressedSize)
}

func yesOrNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// shortKeys returns the beginning of each key that decrypts a snapshot.
func shortKeys(s backup.Snapshot) string {
	var short []string
	for _, key := range s.Recipients {
		short = append(short, key[:min(len(key), len("age1")+8)])
	}
	return cmp.Or(strings.Join(short, ","), "none")
}

// showsKeys reports whether a list needs the column KEY.
func showsKeys(store *backup.Store, list []backup.Snapshot) bool {
	return store.Keys().Encrypts() || slices.ContainsFunc(list, backup.Snapshot.Encrypted)
}
