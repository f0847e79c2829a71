package repair

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/agent/restore/controlplane"
	"github.com/quorumd/quorumd/cmd/quorumd/backups"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func kubeadmPrepareCommand(a *cli.App) *cobra.Command {
	o := restore.Options{Store: a.BackupStore, Report: a.Step}
	var alone bool
	cmd := &cobra.Command{
		Use:   "prepare [SNAPSHOT]",
		Short: "Choose the data of a restore, and write it to a directory for all nodes",
		Long: `Write the data that you choose to /root/restore, together with the members, the id and the
first revision of the new cluster. The command changes nothing else, and works while etcd runs.
Run it on one node, and copy the directory to the others. It is valid for one restore, within a day.

Choose the data with --latest, --time or --revision, or with SNAPSHOT. That is a name from
'quorumd backup list', an s3:// URL, a file, or the data directory of a stopped member.

The command checks the data as 'quorumd restore' does. It refuses that of another cluster, and
warns if this node has newer data, or other users and roles. Read these warnings, because the
later steps do not repeat them.

The new cluster has the same voters as the old one. If most of their machines are lost, add
--alone. This node then becomes the only member, and you add the others with 'kubeadm join'.

If the data is known to lack writes of the chosen moment, the command refuses, and names the
revision that it can reach. While etcd serves, --latest has each write before the command.
To keep the later ones, too, give the data directory of an intact member.`,
		Example: `  quorumd kubeadm prepare --latest
  quorumd kubeadm prepare --time 10m
  quorumd kubeadm prepare --alone snapshot.db`,
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: cli.CompleteFiles,
	}
	flags, moment := addControlPlaneFlags(cmd), backups.AddMomentFlags(cmd)
	cmd.Flags().BoolVar(&alone, "alone", false, "make this node the only member, because the others are lost")
	cmd.Flags().BoolVar(&o.NoChecksum, "no-checksum", false, "the file is a copy of etcd's database (member/snap/db), which has no checksum")
	cmd.Flags().BoolVar(&o.OtherCluster, "other-cluster", false, "allow a snapshot of another cluster, or one that was made before a restore")
	addLeaseFlags(cmd, &o)
	a.BackupKeyFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if err := checkLeaseFlags(o); err != nil {
			return err
		}
		if o.Moment, err = moment.Moment(); err != nil {
			return err
		}
		if o.Moment == nil && len(args) == 0 {
			return cli.Mistake("either a snapshot or one of --latest, --time and --revision is required; to see what the store has, run: quorumd backup list")
		}
		if err := takeArgument(&o, args); err != nil {
			return err
		}
		o.Stdin, o.Progress, o.Keys = a.UI.In, a.UI.Progress(), a.BackupKeys(cmd.Context())
		return prepareRestore(cmd.Context(), a, cmd.Flags(), flags, o, alone)
	}
	return cmd
}

func prepareRestore(ctx context.Context, a *cli.App, given *pflag.FlagSet, flags *cli.ControlPlaneFlags, o restore.Options, alone bool) error {
	node, cfg, err := a.ControlPlaneNode(flags)
	if err != nil {
		return err
	}
	if err := controlplane.CheckUnused(flags.Dir); err != nil {
		return err
	}
	cfg.Etcd.DataDir = node.DataDir
	demand := backups.DemandOfRestore(ctx, a, o)
	data, err := restore.OpenSnapshot(ctx, cfg, "quorumd kubeadm prepare -", o)
	if err != nil {
		if lacksStore := o.Moment != nil && errors.Is(err, fs.ErrNotExist); lacksStore {
			return fmt.Errorf("%w; on a new machine, first mount or copy the backups to the directory of backup.url", err)
		}
		return demand.WithOtherNodes(err)
	}
	defer data.Close()
	target, gap := node.Target(), demand.Lacks(ctx, data.Replayed)
	target.LacksBackups, target.Keep = gap != nil, func(dir string) string { return prepareInstead(dir, given, flags.Dir) }
	verdict, err := restore.Judge(ctx, data, target, o)
	if err != nil {
		return err
	}
	previewData(ctx, a, data, o, verdict.Verdict)
	if gap != nil {
		return backups.Refusal(gap, data.Replayed.Revision, shell.Command("quorumd kubeadm prepare", acceptingWords(given, data.Replayed)...))
	}
	choice := controlplane.Choice{Path: data.Path, Contents: data.Contents, Cluster: data.Cluster, Above: verdict.Above,
		Alone: alone, DropLeases: o.DropLeases, Leases: verdict.Leases}
	p, err := node.Prepare(ctx, choice, flags.Dir, time.Now())
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(a.UI.Out, "Prepared %s: the data of revision %d, for %s.\n", cli.Clean(flags.Dir), p.DataRevision, cli.Clean(controlplane.Names(p.Members))); err != nil {
		return err
	}
	if len(p.LeftOut) > 0 {
		a.UI.Say("The new cluster leaves out %s. Never start etcd there with its old data.", cli.Clean(controlplane.Names(p.LeftOut)))
	}
	if len(p.Members) > 1 {
		a.UI.Say("Copy that directory to the other nodes. It contains all Secrets.")
	}
	return nil
}

// prepareInstead returns the steps that replace the prepared data with that of a data directory.
func prepareInstead(dataDir string, given *pflag.FlagSet, dir string) string {
	args := append([]string{dataDir}, otherFlags(given, append([]string{"no-checksum", "other-cluster", "backup-key"}, momentFlags...)...)...)
	return "stop the control plane, and prepare that data instead: " + controlplane.RemoveCommand(dir) + " && " + shell.Command("quorumd kubeadm prepare", args...)
}
