package restore

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/shell"
)

// NewerOwnData returns a warning if this node's data has writes that the snapshot lacks, or can have them.
// Otherwise it returns "". Missing or damaged data gives no warning, because that is a reason to restore.
func (r *Restore) NewerOwnData(ctx context.Context) string {
	dir := r.Job.Dirs.Data
	keep := "; to keep these writes, run '" + r.stopCommand() + "', and restore that data instead: " + shell.Command("quorumd restore", dir)
	if runs, _ := datadir.InUse(dir); runs {
		return "etcd runs on this node, and its data can be newer than the snapshot" + keep
	}
	own, err := rebuild.Describe(ctx, filepath.Join(dir, "member", "snap", "db"), true)
	if err != nil || own.Revision <= r.Contents.Revision {
		return ""
	}
	return fmt.Sprintf("this node's own data is newer than the snapshot (revision %d)%s", own.Revision, keep)
}
