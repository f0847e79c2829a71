package restore

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/peek"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/rules/restorerules"
)

// Target is the node for which [Judge] checks the data.
type Target struct {
	Config config.Config
	Dirs   datadir.Dirs
	// Etcd is the version that will start with the data, or empty.
	Etcd string
	// Saved is the node's part in its last restore.
	Saved record.Restore
	// LacksBackups reports whether the node knows of writes that its backup store lacks.
	LacksBackups bool
	// Keep returns the steps that restore a data directory of the node instead.
	Keep func(dir string) string
}

func (r *Restore) target() Target {
	return Target{Config: r.cfg, Dirs: r.Job.Dirs, Saved: r.saved, Keep: func(dir string) string {
		stop, words := "run '"+r.stopCommand()+"'", []string{dir}
		if r.options.DryRun || r.options.OthersStopped || r.MustStop {
			stop, words = stop+" here after the other nodes have stopped", append(words, "--others-stopped")
		}
		return stop + ", and restore that data instead: " + shell.Command("quorumd restore", words...)
	}}
}

// NewerOwnData returns a warning if this node's data has writes that the snapshot lacks, or can have them.
// Otherwise it returns "". Missing or damaged data gives no warning, because that is a reason to restore.
func (r *Restore) NewerOwnData(context.Context) string {
	return restorerules.Judge(restorerules.Data{Database: restorerules.Database{Revision: r.Contents.Revision}}, r.target().read(), restorerules.Flags{}).NewerOwnData
}

// read returns what the node's disk knows. It ignores what it cannot read, because damage is a reason to restore.
func (t Target) read() restorerules.Node {
	state := record.Store{Dir: t.Config.StateDir}
	rec, _ := state.Load()
	disk, _ := datadir.Inspect(t.Dirs)
	n := restorerules.Node{Etcd: t.Etcd, Clusters: []model.ClusterID{rec.Cluster, disk.Cluster}, Members: []model.MemberID{rec.Member, disk.Member}}
	n.Started = state.LoadStarts().Versions()
	for _, v := range rec.Voters {
		n.Members = append(n.Members, v.Member)
	}
	if t.Saved.Phase.Holds() { // the record and the data can already be those of the new cluster
		n.Clusters, n.Members = append(n.Clusters, t.Saved.OldCluster), append(n.Members, t.Saved.OldMembers...)
	}
	for _, dir := range append(datadir.Archives(t.Dirs.Data), t.Dirs.Data) {
		db, _ := peekAt(dir)
		n.Highest = max(n.Highest, db.Revision)
	}
	if dir := t.servedDir(disk); dir != "" {
		served, _ := datadir.Inspect(datadir.Dirs{Data: dir}) // without the agent, no record has named this cluster
		n.Own, n.Clusters = t.readOwn(dir), append(n.Clusters, served.Cluster)
	}
	return n
}

// servedDir returns the directory with the data that the node has served last, or "". An unfinished restore can
// have moved it to an archive.
func (t Target) servedDir(disk model.Data) string {
	isOld := func(id model.MemberID) bool { return slices.Contains(t.Saved.OldMembers, id) }
	isRestored := disk.Cluster != 0 && disk.Cluster == t.Saved.Cluster && !isOld(disk.Member) // Cluster can be from an earlier restore
	if isMoved := t.Saved.Phase.Holds() && (disk.Empty || isRestored); !isMoved {
		return t.Dirs.Data
	}
	for _, dir := range slices.Backward(datadir.Archives(t.Dirs.Data)) {
		archived, _ := datadir.Inspect(datadir.Dirs{Data: dir}) // finds nothing if the log has its own directory
		ofOldCluster := archived.Cluster != 0 && archived.Cluster == t.Saved.OldCluster
		if db, _ := peekAt(dir); ofOldCluster || slices.ContainsFunc(db.Members, isOld) {
			return dir
		}
	}
	return ""
}

func (t Target) readOwn(dir string) restorerules.Own {
	db, err := peekAt(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return restorerules.Own{}
	}
	runs, _ := datadir.InUse(dir)
	return restorerules.Own{Database: db, Unread: err, Runs: runs, Keep: t.Keep(dir)}
}

func peekAt(dir string) (restorerules.Database, error) {
	return peek.Database(datadir.DatabaseIn(dir))
}
