package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore"
)

// previewRestore says what a restore brings back, and what it loses. It returns unread, together with the parts
// of the log that the replay could not read.
func (a *app) previewRestore(ctx context.Context, cfg config.Config, r *restore.Restore, o restore.Options, unread error) error {
	a.warnOfMissingBackup(ctx, cfg, r.Contents.Revision)
	if newer := r.NewerOwnData(ctx); newer != "" {
		a.ui.say("warning: %s", clean(newer))
	}
	if r.Entry != "" {
		a.ui.say("The snapshot is the file %s in the archive.", clean(r.Entry))
	}
	a.ui.say("Snapshot: %s, revision %d, etcd %s, members:", model.Megabytes(r.Contents.Size), r.Contents.Revision, snapshotVersion(r.Backup.Etcd, r.Contents.Version))
	for _, m := range r.Contents.Members {
		a.ui.say("  %s %s %s", m.ID, orUnknown(m.Name), clean(strings.Join(m.PeerURLs, ",")))
	}
	a.ui.sayRestored(r.Backup, len(r.Contents.Corrupt) > 0)
	if o.Moment != nil {
		a.ui.sayReplayed(r.Replayed)
		if unread = errors.Join(r.Replayed.Unread.Err(), unread); !o.DryRun { // a dry run fails with it instead
			a.ui.warnOf(unread)
		}
	} else {
		a.sayLaterLog(ctx, r.Backup)
	}
	a.ui.say("This node becomes the only member (%s, %s). If there is data in %s, it is archived.", r.Job.Name, r.Job.PeerURL, r.Job.Dirs.Data)
	switch source, err := os.Stat(o.Snapshot); {
	case r.Replayed.At.Index != 0:
		a.ui.say("Everything that was written after revision %d is lost.", r.Replayed.At.Revision)
	case err == nil && source.IsDir():
		a.ui.say("The data is that of this directory, with its log. Writes that only other members had are lost.")
	default:
		a.ui.say("Everything that was written after the snapshot is lost.")
	}
	a.ui.sayLeases(r.LeasedKeys, o.DropLeases)
	return unread
}

// snapshotVersion returns the version of etcd that quorumd backup list shows. Other data has only the cluster's
// version, which lacks the last number.
func snapshotVersion(listed, cluster string) string {
	return clean(orUnknown(cmp.Or(listed, strings.TrimSuffix(cluster, ".0"))))
}
