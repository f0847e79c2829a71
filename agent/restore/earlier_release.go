package restore

import (
	"context"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
)

// whyRestore ends the name of each archive that a restore makes.
const whyRestore = "restore"

// Traces says where a release without saved phases can have left an unfinished restore.
type Traces struct {
	// Dirs is zero if etcd's directories are unknown, or if the agent runs etcd in them.
	Dirs datadir.Dirs
	// PlanCommand returns the command that restores the plan in a directory. It is set only next to kubeadm.
	PlanCommand func(dir string) string
	// Prepared is the cluster of a plan next to kubeadm while the control plane is stopped, or 0.
	Prepared model.ClusterID
}

// InferPhase returns the phase that a node without a saved one would have saved. It is the only function that infers
// a phase. Before a restore archives the data, the commands need none. What cannot be read gives no phase, because
// damage is a reason to restore.
//
// It writes nothing, because the status and each check call it without the lock for commands. A command that has the
// lock saves the result before its first change, so the phase outlasts the traces.
func InferPhase(ctx context.Context, t Traces) (none record.Restore) {
	if t.Dirs.Data == "" {
		return none
	}
	if t.PlanCommand == nil {
		return archivedForRestore(ctx, t.Dirs)
	}
	data, _ := datadir.Inspect(t.Dirs)
	if t.Prepared != 0 && data.Cluster == t.Prepared {
		return record.Restore{Phase: record.PhaseStarting, Cluster: t.Prepared}
	}
	job, _ := rebuild.Interrupted(t.Dirs) // a job that cannot be read cannot be continued either
	if !data.Empty || job == nil {
		return none
	}
	cluster, _, _ := job.IDs() // they were valid when the job began
	return record.Restore{Phase: record.PhaseReplacing, Since: time.UnixMicro(job.Together.UnixMicro), Cluster: cluster, Command: t.PlanCommand(filepath.Dir(job.Snapshot))}
}

// archivedForRestore recognizes a quorumd restore that has archived the data, and whose member has never started.
func archivedForRestore(ctx context.Context, dirs datadir.Dirs) (none record.Restore) {
	var archive string
	for _, path := range datadir.Archives(dirs.Data) {
		if filepath.Base(path) > filepath.Base(archive) { // the names begin with the time
			archive = path
		}
	}
	if !strings.Contains(filepath.Base(archive), "-"+whyRestore) || !hasUnusedData(ctx, dirs) {
		return none
	}
	old, _ := rebuild.Describe(ctx, datadir.DatabaseIn(archive), true)
	data, _ := datadir.Inspect(datadir.Dirs{Data: archive})
	begun := record.Restore{Phase: record.PhaseReplacing, OldCluster: data.Cluster}
	for _, m := range append(old.Members, model.Member{ID: data.Member}) {
		if m.ID != 0 {
			begun.OldMembers = append(begun.OldMembers, m.ID)
		}
	}
	return begun
}

// hasUnusedData reports whether restored data waits for its installation, or for its first start. A member adds its
// client URLs to the list at that start.
func hasUnusedData(ctx context.Context, dirs datadir.Dirs) bool {
	if data, err := datadir.Inspect(dirs); err != nil || data.Empty {
		job, _ := rebuild.Interrupted(dirs)
		return err == nil && job != nil && job.Why == whyRestore
	}
	if runs, _ := datadir.InUse(dirs.Data); runs {
		return false
	}
	c, err := rebuild.Describe(ctx, datadir.DatabaseIn(dirs.Data), true)
	return err == nil && len(c.Members) == 1 && len(c.Members[0].ClientURLs) == 0
}
