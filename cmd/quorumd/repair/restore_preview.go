package repair

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/cmd/quorumd/backups"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// previewRestore says what a restore brings back, and what it loses.
func previewRestore(ctx context.Context, a *cli.App, cfg config.Config, r *restore.Restore, o restore.Options) {
	warnOfMissingBackup(ctx, a, cfg, r.Contents.Revision)
	previewData(ctx, a, &source.Snapshot{Entry: r.Entry, Contents: r.Contents, Backup: r.Backup, Replayed: r.Replayed}, o, r.Verdict)
	a.UI.Say("This node becomes the only member (%s, %s). If there is data in %s, it is archived.", r.Job.Name, r.Job.PeerURL, r.Job.Dirs.Data)
}

// previewData is the part of the preview that quorumd restore and quorumd kubeadm prepare share.
func previewData(ctx context.Context, a *cli.App, d *source.Snapshot, o restore.Options, v restore.Verdict) {
	if d.Entry != "" {
		a.UI.Say("The snapshot is the file %s in the archive.", cli.Clean(d.Entry))
	}
	a.UI.Say("Snapshot: %s, revision %d, etcd %s, members:", model.Megabytes(d.Contents.Size), d.Contents.Revision, snapshotVersion(d.Backup.Etcd, d.Contents.Version))
	for _, m := range d.Contents.Members {
		a.UI.Say("  %s %s %s", m.ID, cli.OrUnknown(m.Name), cli.Clean(strings.Join(m.PeerURLs, ",")))
	}
	backups.SayRestored(a.UI, d.Backup, len(d.Contents.Corrupt) > 0)
	if o.Moment != nil {
		backups.SayReplayed(a.UI, d.Replayed)
	} else {
		backups.SayLaterLog(ctx, a, d.Backup)
	}
	switch source, err := os.Stat(o.Snapshot); {
	case d.Replayed.At.Index != 0:
		a.UI.Say("Everything that was written after revision %d is lost.", d.Replayed.At.Revision)
	case err == nil && source.IsDir():
		a.UI.Say("The data is that of this directory, with its log. Writes that only other members had are lost.")
	default:
		a.UI.Say("Everything that was written after the snapshot is lost.")
	}
	sayVerdict(a.UI, v)
}

// sayVerdict prints the warnings last, so that a long list of leases does not hide them.
func sayVerdict(u *cli.UI, v restore.Verdict) {
	for _, note := range v.Notes {
		u.Say("%s", cli.Clean(note))
	}
	for _, warning := range v.Warnings {
		u.Say("warning: %s", cli.Clean(warning))
	}
}

// snapshotVersion returns the version of etcd that quorumd backup list shows. Other data has only the cluster's
// version, which lacks the last number.
func snapshotVersion(listed, cluster string) string {
	return cli.Clean(cli.OrUnknown(cmp.Or(listed, strings.TrimSuffix(cluster, ".0"))))
}

// warnOfMissingBackup warns if only another node has the newest backup, and that backup is above a revision.
func warnOfMissingBackup(ctx context.Context, a *cli.App, cfg config.Config, revision int64) {
	if missing := daemon.MissingBackupAbove(ctx, cfg, revision); missing != "" {
		a.UI.Say("warning: %s; to use that backup, run this command on that node", cli.Clean(missing))
	}
}

// dryRunResult is the result of quorumd restore --dry-run as JSON.
type dryRunResult struct {
	Revision   int64 `json:"snapshot_revision"`
	LeasedKeys int   `json:"leased_keys"`
	// Command restores the same data after all members have stopped.
	Command string `json:"command"`
}

// latestCanRefuse explains why a command for a cluster that serves names a revision.
const latestCanRefuse = "The last writes before the members stop do not reach the store, and --latest then refuses."

// endWithoutRestore ends a dry run, or refuses a gap. Both name a command that works after the members have stopped.
// pinned is that command if the same options would select other data by then.
func endWithoutRestore(u *cli.UI, r *restore.Restore, flags *pflag.FlagSet, o restore.Options, pinned string, asJSON bool) error {
	words := repeatedWords(flags, o)
	if r.Gap != nil {
		words = acceptingWords(flags, r.Replayed)
	}
	command := cmp.Or(pinned, restoreCommand(words, true))
	switch {
	case r.MustStop:
		return backups.RefusalAfter(r.Gap, r.Replayed.Revision, stopStep(r), command)
	case !o.DryRun:
		return backups.Refusal(r.Gap, r.Replayed.Revision, restoreCommand(words, o.OthersStopped))
	case pinned != "":
		u.Say("%s So the command below names the data of this dry run.", latestCanRefuse)
	}
	if asJSON {
		return cmp.Or(u.JSON(dryRunResult{r.Contents.Revision, len(r.LeasedKeys), command}), r.Gap)
	}
	_, err := fmt.Fprintf(u.Out, "Nothing was changed. This node can restore revision %d. First %s, and then run here: %s\n", r.Contents.Revision, stopStep(r), cli.Clean(command))
	return cmp.Or(err, r.Gap)
}

// stopStep says how to end the old cluster. A single member keeps its quorum, so it must stop, too.
func stopStep(r *restore.Restore) string {
	switch {
	case !r.Managed:
		return "stop etcd on all nodes"
	case len(r.Contents.Members) == 1:
		return "run 'quorumd restore --stop' on each node"
	}
	return "run 'quorumd restore --stop' on each other node"
}
