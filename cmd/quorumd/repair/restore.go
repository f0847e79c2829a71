// Package repair has the commands that replace a member's data, begin a new cluster, or end an outage, such as
// rejoin, recover, restore and bootstrap.
package repair

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/cmd/quorumd/backups"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func RestoreCommand(a *cli.App) *cobra.Command {
	var o restore.Options
	var yes, join, stop, cancelStop bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "restore SNAPSHOT",
		Short: "Replace all data with a backup that you choose",
		Long: `Replace etcd's data with a snapshot, because the data is wrong, or because the cluster has
permanently lost its quorum. All later writes are lost. For deleted or overwritten keys, use
'quorumd backup undelete' instead. A lost minority of the members needs no restore.

1. On one node, run 'quorumd restore SNAPSHOT --dry-run'. It checks the data and this node,
   changes nothing, and also works while etcd runs. Its last line is the real command.
2. On each other node that runs, run 'quorumd restore --stop'. It stops the agent and etcd,
   and keeps both from starting. Until step 3, 'quorumd restore --cancel' takes that back.
3. On the first node, run the real command. It stops etcd, archives the old data, and starts
   a new cluster of one member with the data of the snapshot.
4. On each other node, run 'quorumd restore --join'. The command archives the node's old
   data, and the node joins the new cluster. New instances join on their own.

SNAPSHOT is a name from 'quorumd backup list', an s3:// URL, a file, - for standard input, or
the data directory of a stopped member. A file can be in the formats gzip, zstd, bzip2, zip and
tar. The command unpacks it to etcd's data directory or to /var/tmp, or to TMPDIR if that is set.

With backup.log.every, replace SNAPSHOT with --latest to lose only the last seconds, or with
--revision or --time to go back to any moment. If the data is known to lack writes of that moment,
the command refuses before it stops anything, and names the revision that it can reach.
To begin the replay with a marked backup, such as a disputed copy, also give its name.

A lease that has run out since does not return, and neither do its keys, such as the lock of
another program. The command lists the keys with leases before it asks.

Nothing is deleted. The old data stays next to the new data, in a directory whose name ends
in .archive. If a command is interrupted, run it again to continue. 'quorumd status' names
each node's next step, also while its agent is stopped. The revisions of the new cluster are
above those of all earlier clusters, so that clients notice the change.

The command also works without quorumd's agent, for example outside AWS. It then reads the
member's name, URLs and directories from etcd's unit. After the restore, add the other
members yourself with the commands that it prints.`,
		Example: `  quorumd restore snapshot.db
  quorumd restore snapshots/cdf818194e3a8c32/00000000000000081239-k3j5l2ab
  quorumd restore s3://my-bucket/old/snapshot.db.gz --yes --output json
  quorumd restore --latest
  quorumd restore --time 10m --dry-run
  quorumd restore --revision 1819 --others-stopped
  quorumd restore --stop
  quorumd restore --join`,
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: cli.CompleteFiles,
	}
	output, moment := cli.OutputFlag(cmd, "table", "json"), backups.AddMomentFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&join, "join", false, "join the cluster that was restored on another node")
	f.BoolVar(&stop, "stop", false, "stop this node's agent and etcd for a restore, and keep both from starting")
	f.BoolVar(&cancelStop, "cancel", false, "undo --stop, as long as no node has restored the data")
	f.BoolVar(&yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&o.DryRun, "dry-run", false, "check the data and this node, and change nothing; etcd can keep running")
	addLeaseFlags(cmd, &o)
	f.BoolVar(&o.OtherCluster, "other-cluster", false, "allow a snapshot of another cluster, or one that was made before a restore or a recovery")
	f.BoolVar(&o.OthersStopped, "others-stopped", false, "the other nodes with old data are stopped, and do not start again on their own")
	f.BoolVar(&o.NoChecksum, "no-checksum", false, "the file is a copy of etcd's database (member/snap/db), which has no checksum")
	f.StringVar(&o.Name, "name", "", "name of the member on a machine without the agent (default: from etcd's unit)")
	f.StringVar(&o.PeerURL, "peer-url", "", "peer URL of the member on a machine without the agent (default: from etcd's unit)")
	f.StringVar(&o.Unit, "unit", "", "etcd's unit on a machine without the agent (default: etcd-member.service or etcd.service)")
	f.StringVar(&o.DataDir, "data-dir", "", "etcd's data directory on a machine without the agent (default: from etcd's unit)")
	f.DurationVar(&timeout, "timeout", 10*time.Minute, "maximum time until etcd serves, including the download")
	a.BackupKeyFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if err := checkLeaseFlags(o); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeoutCause(cmd.Context(), timeout, fmt.Errorf("timed out after %s: to allow more time, use --timeout", timeout))
		defer cancel()
		if stop || cancelStop {
			return stopOrCancel(ctx, a, cmd, args, stop, yes)
		}
		if o.Moment, err = moment.Parse(); err != nil {
			return err
		}
		if o.Moment != nil && join {
			return cli.UsageError{Err: errors.New("--revision, --time and --latest are for the node that restores the data, so remove them or --join")}
		}
		if o.Moment == nil && join == (len(args) == 1) {
			return cli.UsageError{Err: errors.New("either a snapshot or --join is required, for example quorumd restore snapshot.db")}
		}
		if join && (o.DryRun || o.DropLeases || o.KeepLeases) {
			return cli.UsageError{Err: errors.New("--dry-run and the flags for leases are for the node that restores the data, so remove them or --join")}
		}
		if join {
			return runRejoin(ctx, a, yes)
		}
		if err := takeArgument(&o, args); err != nil {
			return err
		}
		o.Selection, o.Command = repeatedCommand(f, o)
		o, _ = o.AsFirstTried(a.QuietConfig())
		moment.SayTime(o.Moment)
		if o.Stdin = a.UI.In; cli.IsStdin(o.Snapshot) && cli.IsTerminal(os.Stdin) {
			o.Snapshot, o.Stdin = "-", terminalInput{}
		}
		return runRestore(ctx, a, o, f, yes, output.Value == "json")
	}
	return cmd
}

// restoreResult is the result of quorumd restore as JSON.
type restoreResult struct {
	Cluster  string `json:"cluster"`
	Member   string `json:"member"`
	Revision int64  `json:"snapshot_revision"`
	// HealthChecked is false if etcd runs with the new data, but the command could not check its health.
	HealthChecked bool `json:"health_checked"`
}

// runRestore restores the data. After a dry run, it only prints the command for that.
func runRestore(ctx context.Context, a *cli.App, o restore.Options, flags *pflag.FlagSet, yes, asJSON bool) error {
	cfg, _, err := a.LoadConfig()
	if err != nil {
		return err
	}
	o.Report, o.Progress, o.Keys = a.Step, a.UI.Progress(), a.BackupKeys(ctx)
	o.Store = func(ctx context.Context, url string) (*backup.Store, error) {
		if url == "" && cfg.Backup.URL == "" {
			return nil, cli.UsageError{Err: errors.New("no backup URL is configured: set backup.url in quorumd.yaml, or name the backup by its URL")}
		}
		return a.BackupStore(ctx, url)
	}
	demand := backups.DemandOfRestore(ctx, a, o)
	var pinned string // replaces --latest while the cluster serves
	o.Lacks = func(data source.Replayed) error {
		if demand.Grows(data) {
			pinned = restoreCommand(acceptingWords(flags, data), true)
		}
		return demand.Lacks(ctx, data)
	}
	a.Step("checking the snapshot")
	r, err := restore.Plan(ctx, cfg, o)
	if err != nil {
		// The check fails for the name of another node's backup. Other data can be newer than that backup.
		if _, missing := os.Stat(o.Snapshot); missing != nil && !cli.IsStdin(o.Snapshot) {
			warnOfMissingBackup(context.WithoutCancel(ctx), a, cfg, 0)
		}
		if pinned != "" && errors.Is(err, restore.ErrHealthy) {
			return fmt.Errorf("%w.\n%s To restore the data that the store has now, run this instead: %s", err, latestCanRefuse, pinned)
		}
		return demand.WithOtherNodes(err)
	}
	defer r.Close()
	if r.Continues {
		a.UI.Say("%s", r.DescribeRepeat())
	} else {
		previewRestore(ctx, a, cfg, r, o)
		if o.DryRun || r.Gap != nil {
			return endWithoutRestore(a.UI, r, flags, o, pinned, asJSON)
		}
	}
	if !r.Started {
		ask := func(ctx context.Context) error { return confirmRestore(ctx, a, o.Snapshot, yes) }
		if err := cli.AskAndAct(ctx, restoreStep(a, cfg, r, ask, r.Start)); err != nil {
			return err
		}
	}
	if err := r.Await(ctx, a.Step); err != nil {
		return unfinished(ctx, err)
	}
	cluster, member, err := r.Job.IDs()
	if err != nil {
		return err
	}
	state := "is healthy"
	if r.Unchecked != nil {
		state = "has started"
		a.UI.Say("warning: this command cannot check etcd's health: %s. Name etcd's certificates and user in quorumd.yaml (docs/tls.md), and run: %s",
			cli.Clean(r.Unchecked.Error()), model.Etcdctl(r.ClientURL(), "endpoint", "health"))
	}
	if asJSON {
		err = a.UI.JSON(restoreResult{cluster.String(), member.String(), r.Contents.Revision, r.Unchecked == nil})
	} else {
		_, err = fmt.Fprintf(a.UI.Out, "Restored: member %s of the new cluster %s %s.\n", member, cluster, state)
	}
	if r.Managed && cfg.Platform.Static() { // a node without data needs the command, too
		a.UI.Say("On each other node, run: quorumd restore --join")
	} else if r.Managed {
		a.UI.Say("On each other node with old data, run: quorumd restore --join")
	} else {
		a.UI.Say("Now add one member after the other:")
		a.UI.Say("  1. Run: %s", model.Etcdctl(r.ClientURL(), "member", "add", "NAME", "--peer-urls=URL", "--learner"))
		a.UI.Say("  2. On its machine, move the old data away, use the settings that step 1 prints, and enable and start etcd.")
		a.UI.Say("     If that etcd logs \"too many requests\" and does not serve, run here: %s", model.Etcdctl(r.ClientURL(), "alarm", "list"))
		a.UI.Say("  3. Run: %s", model.Etcdctl(r.ClientURL(), "member", "promote", "ID"))
	}
	return err
}

// terminalInput fails only when it is read, because an interrupted restore can continue without its snapshot.
type terminalInput struct{}

func (terminalInput) Read([]byte) (int, error) {
	return 0, cli.Mistake("standard input is a terminal: pipe the snapshot into the command, or name its file")
}

// confirmRestore asks on the terminal if the snapshot has come from standard input.
func confirmRestore(ctx context.Context, a *cli.App, snapshot string, yes bool) error {
	if !yes && cli.IsStdin(snapshot) {
		terminal, err := os.Open("/dev/tty")
		if err != nil {
			return errors.New("not confirmed, nothing was changed: without a terminal, a snapshot from standard input needs --yes")
		}
		defer terminal.Close() // ignore the error, because the terminal was only read
		a.UI.In = terminal
	}
	return a.UI.Confirm(ctx, yes)
}

func runRejoin(ctx context.Context, a *cli.App, yes bool) error {
	cfg, _, err := a.LoadConfig()
	if err != nil {
		return err
	}
	r, err := restore.PlanRejoin(ctx, cfg)
	if err != nil {
		return err
	}
	defer r.Close()
	if r.Started {
		_, err = fmt.Fprintln(a.UI.Out, "Nothing was changed, because this node has already joined the restored cluster, or is joining it. To watch the progress, run: quorumd status --watch")
		return err
	}
	ask := func(ctx context.Context) error {
		a.UI.Say("If you continue, this node's data in %s is archived, and the node joins the restored cluster.", r.Job.Dirs.Data)
		return a.UI.Confirm(ctx, yes)
	}
	if err := cli.AskAndAct(ctx, restoreStep(a, cfg, r, ask, r.Rejoin)); err != nil {
		return err
	}
	_, err = fmt.Fprintln(a.UI.Out, "The node joins the restored cluster. To watch the progress, run: quorumd status --watch")
	return err
}
