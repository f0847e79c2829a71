package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/agent/shell"
	"github.com/quorumd/quorumd/cmd/quorumd/internal/controlplane"
)

func (a *app) kubeadmPrepareCommand() *cobra.Command {
	o := restore.Options{Store: a.backupStore, Report: a.step}
	var alone bool
	cmd := &cobra.Command{
		Use:   "prepare [SNAPSHOT]",
		Short: "Choose the data of a restore, and write it to a directory for all nodes",
		Long: `Write the data that you choose to /root/restore, together with the members, the id and the
first revision of the new cluster. The command changes nothing else, and works while etcd runs.
Run it on one node, and copy the directory to the others. It is valid for one restore, within a day.

Choose the data with --latest, --time or --revision, or with SNAPSHOT. That is a name from
'quorumd backup list', an s3:// URL, a file, or the data directory of a stopped member.

The new cluster has the same voters as the old one. If most of their machines are lost, add
--alone. This node then becomes the only member, and you add the others with 'kubeadm join'.

If the data can lack writes of the chosen moment, the command still writes it, names these
writes, and exits with 6. With --latest, it only warns of the last seconds, which no upload
has had yet. To keep those, give the data directory of an intact member.`,
		Example: `  quorumd kubeadm prepare --latest
  quorumd kubeadm prepare --time 10m
  quorumd kubeadm prepare --alone snapshot.db`,
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: completeFiles,
	}
	flags, moment := addControlPlaneFlags(cmd), addMomentFlags(cmd)
	cmd.Flags().BoolVar(&alone, "alone", false, "make this node the only member, because the others are lost")
	cmd.Flags().BoolVar(&o.NoChecksum, "no-checksum", false, "the file is a copy of etcd's database (member/snap/db), which has no checksum")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if o.Moment, err = moment.moment(); err != nil {
			return err
		}
		if (o.Moment != nil) == (len(args) == 1) {
			return mistake("either a snapshot or one of --latest, --time and --revision is required; to see what the store has, run: quorumd backup list")
		}
		if o.Moment == nil {
			o.Snapshot = args[0]
		}
		o.Stdin, o.Progress = a.ui.in, a.ui.progress()
		return a.prepareRestore(cmd.Context(), flags, o, alone)
	}
	return cmd
}

func (a *app) prepareRestore(ctx context.Context, flags *controlPlaneFlags, o restore.Options, alone bool) error {
	node, cfg, err := a.controlPlaneNode(flags)
	if err != nil {
		return err
	}
	if err := controlplane.CheckUnused(flags.dir); err != nil {
		return err
	}
	cfg.Etcd.DataDir = node.DataDir
	seen, unread := a.unreadBeforeRestore(ctx, o)
	data, err := restore.OpenSnapshot(ctx, cfg, "quorumd kubeadm prepare -", o)
	if err != nil {
		if lacksStore := o.Moment != nil && errors.Is(err, fs.ErrNotExist); lacksStore {
			return fmt.Errorf("%w; on a new machine, first mount or copy the backups to the directory of backup.url", err)
		}
		return seen.withOtherNodes(err)
	}
	defer data.Close()
	a.ui.sayRestored(data.Backup, len(data.Contents.Corrupt) > 0)
	if o.Moment != nil {
		a.ui.sayReplayed(data.Replayed)
	} else {
		a.sayLaterLog(ctx, data.Backup)
	}
	unread = errors.Join(data.Replayed.Unread.Err(), unread)
	choice := controlplane.Choice{Path: data.Path, Contents: data.Contents, Cluster: data.Cluster, Above: a.storedRevision(ctx), Alone: alone, Incomplete: unread != nil}
	p, err := node.Prepare(ctx, choice, flags.dir, time.Now())
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintf(a.ui.out, "Prepared %s: the data of revision %d, for %s.\n", clean(flags.dir), p.DataRevision, clean(controlplane.Names(p.Members))); err != nil {
		return err
	}
	if len(p.LeftOut) > 0 {
		a.ui.say("The new cluster leaves out %s. Never start etcd there with its old data.", clean(controlplane.Names(p.LeftOut)))
	}
	if len(p.Members) > 1 && unread == nil {
		a.ui.say("Copy that directory to the other nodes. It contains all Secrets.")
	}
	if wantsLatest := o.Moment != nil && o.Moment.Revision == 0 && o.Moment.Time.IsZero(); wantsLatest {
		a.sayOwnData(ctx, node, p, choice, flags.dir)
	}
	if unread != nil {
		return fmt.Errorf("%w\nBefore you prepare the restore again, run: %s", unread, p.RemoveCommand())
	}
	return nil
}

// sayOwnData offers this node's member if it can have writes that the backups lack.
func (a *app) sayOwnData(ctx context.Context, node controlplane.Node, p controlplane.Plan, c controlplane.Choice, dir string) {
	own := node.RevisionOf(ctx, c.Cluster)
	if helps := own > p.DataRevision || own == p.DataRevision && c.Incomplete; !helps {
		return
	}
	args := []string{node.DataDir}
	if c.Alone {
		args = append(args, "--alone")
	}
	if dir != controlplane.DefaultDir {
		args = append(args, "--dir", dir)
	}
	a.ui.say("warning: this node's member has revision %d, and can have writes that the prepared data lacks. If its data is right, stop the control plane first, and then run: %s && %s",
		own, clean(p.RemoveCommand()), clean(shell.Command("quorumd kubeadm prepare", args...)))
}

// storedRevision returns the highest revision that the backup store knows. An outage of the store must not
// prevent the restore of a file, so it only warns.
func (a *app) storedRevision(ctx context.Context) int64 {
	if a.runningConfig().Backup.URL == "" {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	var history model.History
	store, err := a.backupStore(ctx, "")
	if err == nil {
		history, err = store.History(ctx)
	}
	if err != nil {
		a.ui.say("warning: the backup store cannot be read, so check this machine's clock, from which the new revision comes: %s", clean(err.Error()))
	}
	return history.HighestRevision()
}
