package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// pruneFlags are the flags of `quorumd backup prune`.
type pruneFlags struct {
	url, cluster, socket string
	keep                 backup.Retention
	plain, dryRun, yes   bool
	output               *cli.Choice
}

func backupPruneCommand(a *cli.App) *cobra.Command {
	var f pruneFlags
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Show or delete the old snapshots that backup.keep does not keep",
		Long: `Show which regular snapshots stay and why, and delete the others after a confirmation.
The agents do the same after each backup. If you use one of the flags --keep..., only the
flags count, and --keep alone also deletes the snapshots of 'quorumd backup now'.

The command handles the snapshots of one cluster, and of the clusters that it has replaced.
It never deletes the two newest snapshots, the newest good snapshot of a cluster, a final
snapshot, or a snapshot whose description it cannot read.

With --plain, it instead removes the unencrypted snapshots and log from this node's former
stores, and from the present one if the node encrypts. It first reads the newest backup in
backup.url, and deletes nothing unless that one is complete. It exits with 1 if plain files stay.`,
		Example: `  quorumd backup prune --dry-run
  quorumd backup prune --dry-run --keep 8 --keep-daily 7    # try other settings
  quorumd backup prune --plain
  quorumd backup prune --url s3://bucket/etcd --cluster cdf818194e3a8c32 --keep 2`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return prune(cmd.Context(), a, f) },
	}
	f.output = cli.OutputFlag(cmd, "table", "json")
	urlFlag(cmd, &f.url)
	cli.SocketFlag(cmd, &f.socket)
	flags := cmd.Flags()
	flags.StringVar(&f.cluster, "cluster", "", "id of the cluster (default: this node's cluster)")
	flags.IntVar(&f.keep.Last, "keep", 0, "number of newest snapshots to keep (default backup.keep)")
	flags.IntVar(&f.keep.Hourly, "keep-hourly", 0, "number of hours whose last snapshot is kept (default backup.keep_hourly)")
	flags.IntVar(&f.keep.Daily, "keep-daily", 0, "number of days whose last snapshot is kept (default backup.keep_daily)")
	flags.IntVar(&f.keep.Weekly, "keep-weekly", 0, "number of weeks whose last snapshot is kept (default backup.keep_weekly)")
	flags.BoolVar(&f.plain, "plain", false, "remove the unencrypted backups, also of former stores, or only those in --url")
	flags.BoolVar(&f.dryRun, "dry-run", false, "only show what would be deleted")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	return cmd
}

func prune(ctx context.Context, a *cli.App, f pruneFlags) error {
	if f.plain {
		return prunePlain(ctx, a, f)
	}
	keep := f.keep.WithManual(0)
	if !keep.On() {
		keep = a.RunningConfig().Backup.Retention()
	}
	switch {
	case min(keep.Last, keep.Hourly, keep.Daily, keep.Weekly) < 0:
		return cli.UsageError{Err: errors.New("--keep, --keep-hourly, --keep-daily and --keep-weekly must not be negative")}
	case !keep.On():
		return cli.UsageError{Err: errors.New("backup.keep is 0, so all backups are kept: change that key, or use a flag such as --keep 10")}
	}
	store, err := a.BackupStore(ctx, f.url)
	if err != nil {
		return err
	}
	cluster, err := clusterToPrune(ctx, a, f)
	if err != nil {
		return err
	}
	plan, err := store.Plan(ctx, cluster, keep, time.Now())
	if err != nil {
		return err
	}
	if err := printPlan(a.UI, f.output.Value, plan); err != nil {
		return err
	}
	old := len(plan.ToDelete())
	a.UI.Say("Backups of cluster %s and its predecessors: %d to keep, %d to delete.", cluster, len(plan)-old, old)
	if keep.IsDefault {
		a.UI.Say("The default retention leaves out the backups that were not made under it. To include them, use a flag such as --keep-daily 30.")
	}
	if f.dryRun || old == 0 {
		a.UI.Say("Nothing was deleted.")
		return nil
	}
	asked := false
	return a.AskAndRequest(ctx, f.yes, cli.NodeChange{
		Check: func(ctx context.Context) ([]string, error) {
			if !asked {
				return pruneFacts(plan, plan), nil
			}
			now, err := store.Plan(ctx, cluster, keep, time.Now())
			return pruneFacts(plan, now), err
		},
		Ask: func(ctx context.Context) error {
			asked = true
			return a.UI.Confirm(ctx, f.yes)
		},
		Act: func(ctx context.Context) error {
			deleted, err := store.Prune(ctx, plan)
			a.UI.Say("Deleted %d of %d.", deleted, old)
			return err
		},
	})
}

// pruneFacts returns what a newer plan says about the backups that the shown one deletes. It ignores all others,
// because the agents keep making backups while the question waits.
func pruneFacts(shown, now backup.Plan) (facts []string) {
	state := map[string]string{}
	for _, e := range now {
		if state[e.Name] = "can be deleted"; len(e.Keep) > 0 {
			state[e.Name] = fmt.Sprintf("must stay (%s)", e.Keep[0])
		}
	}
	for _, e := range shown.ToDelete() {
		facts = append(facts, e.Name+" "+cmp.Or(state[e.Name], "is gone"))
	}
	return facts
}

// clusterToPrune returns the cluster that --cluster names, or else the cluster of this node. It never
// guesses from the store, because several clusters can share one.
func clusterToPrune(ctx context.Context, a *cli.App, f pruneFlags) (model.ClusterID, error) {
	if f.cluster != "" {
		id, err := model.ParseID[model.ClusterID](f.cluster)
		if err != nil || id == 0 {
			return 0, cli.UsageError{Err: errors.New("--cluster must be a cluster id such as cdf818194e3a8c32")}
		}
		return id, nil
	}
	s, err := cli.LocalStatus(ctx, a.ControlPath(f.socket))
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w\nWithout an agent, add --cluster ID. The id is in the names that 'quorumd backup list' shows", err)
	case s.Record.Instance != s.Instance || s.Record.Cluster == 0:
		return 0, cli.UsageError{Err: errors.New("this node has no member: add --cluster ID; the id is in the names that 'quorumd backup list' shows")}
	}
	return s.Record.Cluster, nil
}

// printPlan prints each backup, and why it stays.
func printPlan(u *cli.UI, format string, plan backup.Plan) error {
	if format == "json" {
		return u.JSON(append(backup.Plan{}, plan...))
	}
	rows := make([][]string, len(plan))
	for i, e := range plan {
		var why []string
		for _, k := range e.Keep {
			why = append(why, string(k))
		}
		action := "keep"
		if len(why) == 0 {
			action = "delete"
		}
		if e.Incomplete {
			why = append(why, "incomplete")
		}
		if e.Error != "" {
			u.Say("warning: %s", cli.Clean(e.Error))
		}
		rows[i] = []string{e.Name, e.Time.UTC().Format(time.DateTime), action, strings.Join(why, ", ")}
	}
	return cli.Table(u.Out, []string{"NAME", "TIME (UTC)", "ACTION", "WHY"}, rows)
}
