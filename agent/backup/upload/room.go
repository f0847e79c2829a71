package upload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// roomTimeout limits the deletions of one call of MakeRoom. The next call continues.
const roomTimeout = time.Minute

// RoomKeeper gives etcd, the kubelet and the system the space back that a store on their disk has taken. It runs on each node,
// because etcd also grows next to the old backups of a node that no longer uploads.
type RoomKeeper struct {
	*Backups
	// CutsLog reports whether backup.log is on. Otherwise a stored log stays.
	CutsLog bool

	// exhausted is when the last attempt has left the disk near the reserve, with this much free space.
	exhausted     time.Time
	exhaustedFree int64
	replacement   backuprules.Replacement
}

// MakeRoom implements loop.Backups.
func (k *RoomKeeper) MakeRoom(ctx context.Context) (noRoom string, err error) {
	if !k.isNear(ctx) {
		k.exhausted, k.replacement = time.Time{}, k.replacement.Relieved()
		return "", nil
	}
	disk, shared, err := k.Store.Disk(ctx)
	if !shared {
		return "", err
	}
	if k.due(disk) {
		err = k.free(ctx)
		after, _, failure := k.Store.Disk(ctx)
		if failure != nil {
			return "", errors.Join(err, failure)
		}
		if disk, k.exhausted = after, (time.Time{}); disk.Near() {
			k.exhausted, k.exhaustedFree = time.Now(), disk.Free
		}
	}
	if disk.FitsBackup() {
		return "", err
	}
	return k.Store.Dir(), err
}

// isNear only reads the free space. It touches no network file system, because that can hang.
func (k *RoomKeeper) isNear(ctx context.Context) bool {
	if k.Dirs.Reserve(ctx).Near() {
		return true
	}
	return k.Agent.View().StoreUse.Local && !k.hasReached(ctx, notNear)()
}

// due reports whether to delete now.
func (k *RoomKeeper) due(disk model.Disk) bool {
	if backuprules.RoomPauses(disk, k.exhausted, k.exhaustedFree, time.Now()) {
		return false
	}
	return backuprules.MakesRoom(disk, k.Agent.View().Record.Recovery.Open() || k.Store.Held())
}

// free takes one step after the other until the disk is no longer near the reserve. A snapshot replaces the
// newest log before the backups are thinned out, so that a burst of writes does not cost the backups of weeks.
func (k *RoomKeeper) free(ctx context.Context) error {
	if k.hasReached(ctx, notNear)() {
		return nil
	}
	ctx, end := backup.AsJob(ctx)
	defer end()
	err := k.delete(ctx, "incomplete files", notNear, func(ctx context.Context, _ func() bool) (int, error) {
		return k.Store.DeleteAbandoned(ctx, time.Now())
	})
	cluster := k.Agent.View().Record.Cluster
	if cluster == 0 {
		return err
	}
	if k.CutsLog {
		err = errors.Join(err, k.cutLog(ctx, cluster), k.replaceLog(ctx, cluster))
	}
	return errors.Join(err, k.thin(ctx, cluster, hasBytes, fitsInBytes))
}

func notNear(d model.Disk) bool { return !d.Near() }

// hasBytes is the goal for the deletion of backups, which frees too few inodes to be worth it.
func hasBytes(d model.Disk) bool { return !d.NearInBytes() }

func fitsInBytes(d model.Disk) bool { return d.Free >= d.Needs(d.Database, model.ExtraFile) }

// hasReached returns a function that reports whether the disk of the store has reached a goal.
func (k *RoomKeeper) hasReached(ctx context.Context, goal func(model.Disk) bool) func() bool {
	guard := k.Store.Guard(ctx).ForDeletions()
	return func() bool {
		disk, shared, _ := guard.DiskOf(k.Store.Dir())
		return !shared || goal(disk)
	}
}

// delete runs one kind of deletion until the disk has reached a goal.
func (k *RoomKeeper) delete(ctx context.Context, what string, goal func(model.Disk) bool, run func(_ context.Context, enough func() bool) (int, error)) error {
	enough := k.hasReached(ctx, goal)
	if enough() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	deleted, err := run(ctx, enough)
	if deleted > 0 {
		k.Log.Info("made room", "deleted", deleted, "of", what, "directory", k.Store.Dir())
	}
	return err
}

func (k *RoomKeeper) cutLog(ctx context.Context, cluster model.ClusterID) error {
	return k.delete(ctx, "segments of the log", notNear, func(ctx context.Context, enough func() bool) (int, error) {
		return k.Store.CutLog(ctx, cluster, time.Now(), enough)
	})
}

// thin deletes the backups of operators only until the disk has reached the goal least.
func (k *RoomKeeper) thin(ctx context.Context, cluster model.ClusterID, goal, least func(model.Disk) bool) error {
	return k.delete(ctx, "backups", goal, func(ctx context.Context, enough func() bool) (int, error) {
		return k.Store.Thin(ctx, cluster, k.Keep, time.Now(), enough, k.hasReached(ctx, least))
	})
}

// replaceLog uploads a snapshot if the log after the newest one takes more space, and then cuts that log.
// Deleting it without a snapshot would lose writes that the agents have reported as saved.
func (k *RoomKeeper) replaceLog(ctx context.Context, cluster model.ClusterID) error {
	disk, _, err := k.Store.Disk(ctx)
	if err != nil || !k.replacement.Allowed(disk, time.Now()) {
		return err
	}
	before, err := k.Store.NeedlessAfterSnapshot(ctx, cluster)
	if err != nil || !disk.ReplacesLog(before) {
		return err
	}
	err = k.thin(ctx, cluster, model.Disk.FitsBackup, func(model.Disk) bool { return true }) // the snapshot uses the reserve only as a last resort
	if failure := k.uploadInsteadOfLog(ctx, cluster); failure != nil {
		k.replacement = k.replacement.Failed(time.Now())
		return errors.Join(err, fmt.Errorf("replace the stored log with a snapshot: %w", failure))
	}
	deleted, failure := k.Store.CutLog(ctx, cluster, time.Now(), func() bool { return false })
	k.Log.Info("made room", "deleted", deleted, "of", "segments of the log", "directory", k.Store.Dir())
	k.replacement = k.replacement.Stored(deleted > 0)
	return errors.Join(err, failure)
}

func (k *RoomKeeper) uploadInsteadOfLog(ctx context.Context, cluster model.ClusterID) error {
	v := k.Agent.View()
	db, err := k.Client.Database(ctx, v.MemberURL())
	if err != nil {
		return err
	}
	if next := (backup.Snapshot{Member: db.Member}).Suspected(k.Agent.Findings(), db.CorruptAlarm); next.Marked() || db.Cluster != cluster {
		return errors.New("the data of the node's member can be wrong")
	}
	_, err = k.uploadRunning(ctx, backuprules.InsteadOfLog, func(int64, int64) {})
	return err
}
