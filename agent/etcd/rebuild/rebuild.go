package rebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
)

// Job describes a new cluster and the data that it gets.
type Job struct {
	// Dirs are etcd's directories on this node.
	Dirs datadir.Dirs
	// Snapshot is the path of the snapshot to restore. Without a path, the new cluster gets the
	// data in Dirs.
	Snapshot string
	// Source identifies the content of Snapshot if that is a temporary file, whose path differs in each
	// attempt. It can also be [NoKeys].
	Source string `json:",omitzero"`
	// End is the last entry that the log in Dirs must have. It can be zero.
	End model.LogEnd `json:",omitzero"`
	// Name is the name of the new cluster's only member, for example the instance id.
	Name    string
	PeerURL string
	// NoChecksum allows a snapshot without a checksum, such as a copy of etcd's database file.
	NoChecksum bool
	// Token is etcd's initial cluster token. Token and PeerURL determine the cluster's id, so each new
	// cluster needs a new token.
	Token string
	// Why is the reason for the new cluster. The archive with the old data gets this reason in its
	// name.
	Why string
	// Etcd is the version of etcd that starts the new cluster, or empty if it is unknown.
	Etcd string `json:",omitzero"`
	// Above is the highest revision of earlier clusters that the caller knows, for example from the
	// backup store. Run itself reads those on this node's disk.
	Above int64 `json:",omitzero"`
	// KeepLocks keeps the slots and the queues of quorumd's locks. Set it only if the data has the last
	// state of the old cluster.
	KeepLocks bool `json:",omitzero"`
	// DropLeases removes all leases and their keys.
	DropLeases bool `json:",omitzero"`
	// Expiry removes those that have run out.
	Expiry Expiry `json:",omitzero"`
	// Confirmed ignores a CORRUPT alarm, because a majority has confirmed the data in Dirs.
	Confirmed bool `json:",omitzero"`
	// CopyTo is the path for a copy of the database that contains all entries of the log. If it is
	// set, Run only writes this copy, and makes no new cluster.
	CopyTo string
	// Together makes this node one of several that restore the same snapshot, and then start as one
	// cluster. Without it, the new cluster has only this node's member.
	Together Together `json:",omitzero"`
}

// Together has what must be the same on all nodes of one restore. Their data would differ if each
// node used its own clock and its own old data.
type Together struct {
	// Members lists all members, in the format of etcd's --initial-cluster.
	Members string
	// Revision is the first revision. The caller must make sure that no earlier cluster has reached it.
	Revision int64
	// UnixMicro stands in for the clock.
	UnixMicro int64
}

// initialCluster returns the members of the new cluster.
func (j Job) initialCluster() string { return cmp.Or(j.Together.Members, j.Name+"="+j.PeerURL) }

// sameAs reports whether two jobs are attempts to build the same cluster. A later attempt can know
// more revisions, and an earlier release has saved none of these fields.
func (j Job) sameAs(other Job) bool {
	j.Above, j.KeepLocks, j.Confirmed, j.Expiry = other.Above, other.KeepLocks, other.Confirmed, other.Expiry
	return j == other
}

// IDs returns the ids of the new cluster and its member.
func (j Job) IDs() (model.ClusterID, model.MemberID, error) {
	urls, err := types.NewURLsMap(j.initialCluster())
	if err != nil {
		return 0, 0, err
	}
	c, err := membership.NewClusterFromURLsMap(zap.NewNop(), j.Token, urls)
	if err != nil {
		return 0, 0, err
	}
	own := c.MemberByName(j.Name)
	if own == nil {
		return 0, 0, fmt.Errorf("the members %s do not include %s", j.initialCluster(), j.Name)
	}
	return model.ClusterID(c.ID()), model.MemberID(own.ID), nil
}

// Run archives the data in Dirs, and replaces it with the data of the new cluster. etcd must be
// stopped and must not be able to start. Run calls report at the beginning of each step.
//
// After an error or a crash, get the job from [Interrupted], and call Run again.
func Run(ctx context.Context, j Job, report func(string)) error {
	return runJob(ctx, j, false, report)
}

func runJob(ctx context.Context, j Job, onlyBuild bool, report func(string)) error {
	if err := j.run(ctx, onlyBuild, report); err != nil {
		return fmt.Errorf("build new data for etcd: %w", err)
	}
	return nil
}

// Interrupted returns the job that Run did not complete in these directories, or nil.
func Interrupted(dirs datadir.Dirs) (*Job, error) { return workIn(dirs).savedJob() }

// Discard removes the files of an interrupted job. The caller must know that the job has not begun to install them.
func Discard(dirs datadir.Dirs) error {
	w := workIn(dirs)
	if !exists(w.dir) {
		return nil
	}
	unlock, err := w.lock()
	if err != nil {
		return err
	}
	defer unlock()
	return w.removeDir()
}

func (j Job) run(ctx context.Context, onlyBuild bool, report func(string)) error {
	if j.CopyTo != "" {
		return copyWhole(ctx, j.Dirs, j.CopyTo, report)
	}
	want, _, err := j.IDs()
	if err != nil {
		return err
	}
	if j.Dirs.LogEntry() == "member" {
		return fmt.Errorf("etcd's log directory %s is inside the directory that is replaced: move it out of %s/member, and change wal-dir in etcd's unit", j.Dirs.WAL, j.Dirs.Data)
	}
	runs, err := datadir.InUse(j.Dirs.Data)
	if err != nil {
		return err
	}
	if runs {
		return fmt.Errorf("a running etcd uses %s: stop it first", j.Dirs.Data)
	}
	w := workIn(j.Dirs)
	unlock, err := w.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if err := w.finishOther(j, report); err != nil {
		return err
	}
	data, err := datadir.Inspect(j.Dirs)
	if err == nil && data.Cluster == want {
		// The attempt that has installed the data may have been killed before it synced them.
		if err := errors.Join(syncFile(j.Dirs.Data), syncFile(j.Dirs.LogDir())); err != nil {
			return err
		}
		return w.removeDir()
	}
	if !w.isComplete() {
		if err := w.build(ctx, j, report); err != nil {
			return errors.Join(err, w.removeDir())
		}
	} else if built := datadir.DatabaseIn(w.path(newDir)); exists(built) {
		// The interrupted attempt can be months old, and other clusters can have served since then.
		if err := j.raiseRevision(ctx, built); err != nil {
			return err
		}
	}
	if onlyBuild {
		return nil
	}
	if j.Source == NoKeys {
		if err := requireNoData(j.Dirs); err != nil {
			return errors.Join(err, w.removeDir())
		}
	}
	if err := w.install(j.Why, report); err != nil {
		return err
	}
	return w.removeDir()
}

// finishOther ends an interrupted job that is not j. Usually it deletes the files of that job. But
// if the old data is already in the archive, the job's new data is the only data of this node. So
// finishOther first moves the new data to the data directory.
func (w workDir) finishOther(j Job, report func(string)) error {
	old, err := w.savedJob()
	if err != nil || old == nil || old.sameAs(j) {
		return err
	}
	if data, err := datadir.Inspect(w.dirs); w.isComplete() && err == nil && data.Empty && old.Source != NoKeys {
		if err := w.install(old.Why, report); err != nil {
			return err
		}
	}
	return w.removeFiles()
}

// build creates the new data in the work directory.
func (w workDir) build(ctx context.Context, j Job, report func(string)) error {
	if err := j.CheckSpace(); err != nil {
		return err
	}
	if err := w.saveJob(j); err != nil {
		return err
	}
	from, err := j.source(ctx, w)
	if err != nil {
		return err
	}
	report("writing the data of the new cluster")
	part, log := w.path(partDir), ""
	if w.log != "" {
		log = filepath.Join(w.log, newDir)
	}
	err = snapshot.NewV3(zap.NewNop()).Restore(snapshot.RestoreConfig{
		SnapshotPath: from.path, SkipHashCheck: j.Snapshot == "" || j.NoChecksum,
		Name: j.Name, PeerURLs: []string{j.PeerURL}, InitialCluster: j.initialCluster(), InitialClusterToken: j.Token,
		OutputDataDir: part, OutputWALDir: log,
	})
	if err != nil {
		return err
	}
	if err := from.replay(ctx, datadir.DatabaseIn(part), report); errors.Is(err, ErrUncertain) {
		return fmt.Errorf("%w. To continue without the last %d log entries, run on the same node: %s", err, from.tail.missingEntries(), shell.Command("quorumd restore --no-checksum", from.path))
	} else if err != nil {
		return err
	}
	if err := j.saveOrigin(ctx, part); err != nil {
		return err
	}
	var leases Leases
	if j.DropLeases || j.Expiry.Applies {
		if leases, err = j.JudgeLeases(ctx, cmp.Or(j.Snapshot, datadir.DatabaseIn(part))); err != nil { // the copy has lost the old members
			return err
		}
	}
	if err := j.raiseRevision(ctx, datadir.DatabaseIn(part)); err != nil {
		return err
	}
	if err := j.finishDatabase(ctx, datadir.DatabaseIn(part), leases, report); err != nil {
		return err
	}
	if err := j.expireTokens(ctx, from, datadir.Dirs{Data: part, WAL: log}); err != nil {
		return fmt.Errorf("write the log of the new cluster: %w", err)
	}
	for _, root := range []string{part, log} {
		if root == "" {
			continue
		}
		if err := finishTree(root, j.Dirs.Data); err != nil {
			return err
		}
	}
	if err := os.Rename(part, w.path(newDir)); err != nil {
		return err
	}
	return syncFile(w.dir)
}

// checkEnd returns an error if the log has lost entries since the agents compared their logs. Another
// node could then have newer data.
func (j Job) checkEnd() error {
	end, err := LastEntry(j.Dirs)
	if err != nil || end.Compare(j.End) >= 0 {
		return err
	}
	return fmt.Errorf("etcd's log ends at entry %s, but it ended at entry %s when the recovery began. If the volume was replaced, attach the original one again. "+
		"If that is impossible, and another instance has the data, terminate this one", end, j.End)
}

// finishDatabase checks the database of the new cluster, and removes the locks and the alarms of the old
// cluster. With an old NOSPACE alarm, the new cluster would refuse all writes.
// If the new member also has too little space, it raises its own alarm.
func (j Job) finishDatabase(ctx context.Context, path string, leases Leases, report func(string)) error {
	c, err := Describe(ctx, path, true)
	if err != nil {
		return err
	}
	if err := j.checkCorrupt(c); err != nil {
		return err
	}
	be := backend.NewDefaultBackend(zap.NewNop(), path)
	defer be.Close()
	if err := dropOldKeys(ctx, be, j.KeepLocks, report); err != nil {
		return err
	}
	if len(leases.Ended) > 0 {
		report(fmt.Sprintf("leaving out the keys whose leases have ended, such as %.100q (%d in all)", leases.Ended[0], len(leases.Ended)))
	}
	if err := leases.end(ctx, be); err != nil {
		return err
	}
	store := schema.NewAlarmBackend(zap.NewNop(), be)
	store.CreateAlarmBucket()
	alarms, err := store.GetAllAlarms()
	for _, a := range alarms {
		store.MustDeleteAlarm(a)
	}
	return err
}

// ErrCorrupt means that etcd has raised a CORRUPT alarm for the data of this node.
var ErrCorrupt = fmt.Errorf("%w, so the data can be wrong. "+
	"If another instance has the data, terminate this one. If not, restore a backup on the same node: quorumd restore FILE", model.DataAlarm{})

// source returns an empty database, the snapshot, or else the data in Dirs. It returns an error if the
// data is from a newer etcd than the installed one, or than the etcd packages in this program support.
func (j Job) source(ctx context.Context, w workDir) (s source, err error) {
	if j.Source == NoKeys {
		s.path, err = w.writeEmptyDatabase()
		return s, err
	}
	if s.path = j.Snapshot; s.path == "" {
		if err := j.checkEnd(); err != nil {
			return s, err
		}
		if s, err = readSource(ctx, j.Dirs); err != nil {
			return s, err
		}
	}
	c, err := Describe(ctx, s.path, true)
	s.applied = c.Applied
	switch {
	case err != nil:
	case Newer(c.Version, j.Etcd):
		err = fmt.Errorf("the data is from etcd %s, but etcd %s is installed: install the newer etcd on the node", c.Version, j.Etcd)
	default:
		err = checkSupported(c.Version)
	}
	return s, err
}

// checkSupported returns an error if a cluster's version is newer than the etcd packages in this program.
func checkSupported(cluster string) error {
	if Newer(cluster, version.Version) {
		return fmt.Errorf("the data is from etcd %s, but this quorumd only supports etcd up to %s: install a newer quorumd", cluster, version.Version)
	}
	return nil
}

// checkCorrupt returns an error if the data of this node's member is corrupt. It allows any snapshot,
// because the agents choose no corrupt backup on their own.
func (j Job) checkCorrupt(c Contents) error {
	if j.Snapshot != "" || j.Confirmed || len(c.Corrupt) == 0 {
		return nil
	}
	data, err := datadir.Inspect(j.Dirs)
	if err == nil && c.IsCorrupt(data.Member) {
		err = ErrCorrupt
	}
	return err
}

// Newer reports whether etcd version a is newer than b. It ignores the patch version. It returns
// false if one of the versions is unknown.
func Newer(a, b string) bool {
	va, known := model.ParseVersion(a)
	vb, knownB := model.ParseVersion(b)
	va.Patch, vb.Patch = 0, 0
	return known && knownB && vb.Before(va)
}

// CheckSpace returns an error if there is too little disk space for Run. Run keeps the old data and
// writes a copy of the database.
func (j Job) CheckSpace() error {
	var size int64
	if j.Source != NoKeys {
		info, err := os.Stat(cmp.Or(j.Snapshot, datadir.DatabaseIn(j.Dirs.Data)))
		if err != nil {
			return err
		}
		size = info.Size()
	}
	if err := datadir.CheckSpace(j.Dirs.Data, model.CopySpace(size)); err != nil {
		return err
	}
	if j.Dirs.WAL == "" {
		return nil
	}
	return datadir.CheckSpace(j.Dirs.WAL, datadir.StartSpace)
}
