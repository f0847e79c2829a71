package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func backupExportCommand(a *cli.App) *cobra.Command {
	var from string
	cmd := &cobra.Command{
		Use:   "export [BACKUP] FILE",
		Short: "Write the data of any moment to a file, as a snapshot of etcd",
		Long: `Replay the stored log on top of a snapshot, and write the result to a new file. The file is an
ordinary snapshot of etcd, with the keys, revisions, leases and users of that moment. The
command changes neither the cluster nor the store. It needs backup.log.every, except with --latest.

With --revision, the command writes exactly that moment, or fails. With --time, it writes what
an agent had read by then, or fails. With --latest, the file has each write before the
command, which waits for the next upload of the log if necessary.

If the file can lack writes of that moment, the command still writes it, names these writes,
and exits with 6. That happens if the log is damaged, if the store lacks its end, if the
time is only an estimate, or if a replaced cluster can have had later writes.

The replay never begins with a marked backup, unless you name that as BACKUP.`,
		Example: `  quorumd backup export --revision 1819 before.db
  quorumd backup export --time 2026-12-27T08:43:29Z before.db
  quorumd backup export --url s3://bucket/etcd --latest newest.db`,
		Args: cobra.RangeArgs(1, 2),
	}
	output, flags := cli.OutputFlag(cmd, "text", "json"), AddMomentFlags(cmd)
	a.BackupKeyFlag(cmd)
	urlFlag(cmd, &from)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		m, err := flags.Moment()
		if err != nil || m == nil {
			return cmp.Or[error](err, cli.UsageError{Err: errors.New("one of --revision, --time and --latest is required; to see what the store has, run: quorumd backup list")})
		}
		file := args[len(args)-1]
		if len(args) == 2 {
			if err := BeginWith(m, args[0]); err != nil {
				return err
			}
		} else if _, _, isBackup := backup.SplitName(file); isBackup {
			return cli.Mistake("the file is missing: add its name after that of the backup")
		}
		if file == "-" {
			return cli.UsageError{Err: errors.New("the command cannot write to standard output: name a file")}
		}
		store, err := a.BackupStore(cmd.Context(), from)
		if err != nil {
			return err
		}
		demand := demandOf(cmd.Context(), a, from, store, *m)
		r, err := source.Export(cmd.Context(), a.RunningConfig(), store, *m, file, a.Step)
		if err != nil {
			return demand.WithOtherNodes(err)
		}
		unread := demand.Lacks(cmd.Context(), r)
		WarnIfMarked(a.UI, r.Base)
		SayReplayed(a.UI, r)
		result := exportResult{file, r.Base.Cluster, r.Base.Name, r.Revision, r.End().Time.UTC(), r.Warning}
		if output.Value == "json" {
			return cmp.Or(a.UI.JSON(result), unread)
		}
		_, err = fmt.Fprintf(a.UI.Out, "%s (cluster %s, revision %d)\n", cli.Clean(result.File), result.Cluster, result.Revision)
		return cmp.Or(err, unread)
	}
	return cmd
}

// exportResult is the result of quorumd backup export as JSON.
type exportResult struct {
	File     string          `json:"file"`
	Cluster  model.ClusterID `json:"cluster"`
	Snapshot string          `json:"snapshot"`
	Revision int64           `json:"revision"`
	Time     time.Time       `json:"time"`
	Warning  string          `json:"warning,omitempty"`
}

// SayReplayed says where the data of a replay ends, and what the log has added.
func SayReplayed(u *cli.UI, r source.Replayed) {
	SayDispute(u, r.Dispute)
	if r.At.Index == 0 {
		u.Say("The data is that of %s. The log adds nothing to it.", cli.Clean(r.Base.Name))
		return
	}
	u.Say("The data ends at %s. The log adds %s to %s.", r.At, Gain(r.Base, r.At), cli.Clean(r.Base.Name))
}

// Gain describes how much later a point of the log is than a snapshot.
func Gain(s backup.Snapshot, p model.LogPoint) string {
	revisions := fmt.Sprintf("%d revisions", max(0, p.Revision-s.Revision))
	if p.Revision-s.Revision == 1 {
		revisions = "1 revision"
	}
	return fmt.Sprintf("%s and %s", revisions, max(0, p.Time.Sub(s.Time)).Round(time.Second))
}

// LogAfter returns the range of the log that follows a backup in the configured store, or zero. It only
// warns after an error, because the result is only shown.
func LogAfter(ctx context.Context, a *cli.App, s backup.Snapshot) backup.LogRange {
	if s.Name == "" || a.RunningConfig().Backup.URL == "" {
		return backup.LogRange{}
	}
	ctx, cancel := context.WithTimeout(ctx, cli.FindTimeout)
	defer cancel()
	var r backup.LogRange
	store, err := a.BackupStore(ctx, "")
	if err == nil {
		r, err = store.LogAfter(ctx, s)
	}
	if err != nil {
		a.UI.Say("warning: cannot read the stored log: %s", cli.Clean(err.Error()))
	}
	return r
}

// SayLaterLog says that the log has writes which a restore of only this backup loses.
func SayLaterLog(ctx context.Context, a *cli.App, s backup.Snapshot) {
	r, flag := LogAfter(ctx, a, s), "--latest"
	if hasBreak := r.Ended() || r.History > 0; hasBreak {
		flag = "--time " + r.Mark.Time.UTC().Format(time.RFC3339Nano)
	}
	if flag = "use " + flag + " instead of the name."; s.Marked() {
		flag = "run: " + shell.Command("quorumd restore --latest", s.Name)
	}
	if r.Mark.Revision > s.Revision {
		a.UI.Say("The stored log has %s more, up to %s. To get these writes, too, %s", Gain(s, r.Mark), r.Mark, flag)
	}
}

// listSpans prints the parts of the log that can be restored.
func listSpans(ctx context.Context, u *cli.UI, store *backup.Store, cluster model.ClusterID, format string) error {
	spans, missing, err := replay.Promised(ctx, store, cluster)
	if err != nil {
		return err
	}
	holes := missing.Err()
	if format == "json" {
		return cmp.Or(u.JSON(append([]replay.Span{}, spans...)), holes)
	}
	rows := make([][]string, len(spans))
	for i, s := range spans {
		rows[i] = []string{s.Cluster.String(), s.From.Format(time.RFC3339), s.To.Format(time.RFC3339), strconv.FormatInt(s.FromRevision, 10), strconv.FormatInt(s.ToRevision, 10)}
	}
	return cmp.Or(cli.Table(u.Out, []string{"CLUSTER", "FROM", "TO", "FROM REVISION", "TO REVISION"}, rows), holes)
}

// saySpans adds the parts of the log to the table of snapshots. It uses standard error, because scripts
// read that table.
func saySpans(ctx context.Context, u *cli.UI, store *backup.Store, cluster model.ClusterID) {
	spans, missing, err := replay.Promised(ctx, store, cluster)
	if err != nil {
		u.Say("warning: cannot read the stored log: %s", cli.Clean(err.Error()))
	}
	for _, s := range spans {
		u.Say("The log of cluster %s can restore %s.", s.Cluster, s)
	}
	if len(missing) > 0 {
		u.Say("The store lacks parts of the log. To see them, run: quorumd backup list --log")
	}
}
