package restore

import (
	"cmp"
	"context"
	"os"

	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
)

// Judgement is the verdict about the data of a restore, with what would now happen to its leases.
type Judgement struct {
	Verdict
	Leases rebuild.Leases

	expiry rebuild.Expiry
}

// judgeLeases completes a verdict.
func judgeLeases(ctx context.Context, v Verdict, s *source.Snapshot, own datadir.Dirs, o Options) (j Judgement, err error) {
	j = Judgement{Verdict: v, expiry: expiryOf(s, own, v.Above, o)}
	j.Leases, err = rebuild.Job{Dirs: own, Above: v.Above, DropLeases: o.DropLeases, Expiry: j.expiry}.JudgeLeases(ctx, s.Path)
	j.ListLeases(j.Leases.Kept, j.Leases.Ended, o.DropLeases)
	return j, err
}

// expiryOf returns how old the leases of the data are. A plain file has no age, because each copy gets a new time.
func expiryOf(s *source.Snapshot, own datadir.Dirs, highest int64, o Options) rebuild.Expiry {
	if o.KeepLeases || o.DropLeases {
		return rebuild.Expiry{}
	}
	named, err := os.Stat(o.Snapshot)
	if err != nil || !named.IsDir() {
		return rebuild.ExpirySince(cmp.Or(s.Replayed.At.Time, s.Backup.Time))
	}
	dir, _ := datadir.Named(o.Snapshot) // the snapshot was opened with the same call
	named, _ = os.Stat(dir)
	if info, _ := os.Stat(own.Data); os.SameFile(named, info) && highest <= s.Contents.Revision { // the last state of the cluster
		return rebuild.Expiry{}
	}
	return rebuild.ExpirySince(rebuild.LastWritten(datadir.Dirs{Data: dir}))
}
