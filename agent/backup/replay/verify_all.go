package replay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
)

// baseWait is longer than the upload of the largest snapshot at the default rate.
const baseWait = 30 * time.Minute

// VerifyNames checks that the segments of each range follow each other, from its oldest snapshot to its end. It
// downloads no segment. It returns the number of ranges, and an error for each part that is missing.
func (p Replayer) VerifyNames(ctx context.Context, cluster model.ClusterID) (ranges int, err error) {
	var faults []error
	newest := true
	for r, err := range p.Store.LogRanges(ctx, cluster) {
		var base backup.Snapshot
		if err == nil {
			base, err = p.Store.OldestBase(ctx, r)
		}
		if err != nil {
			return 0, err
		}
		// The agents delete the snapshots and the log of an earlier range at different times.
		if base.Name == "" && newest && r.End.Last.Time.Sub(r.Began) > baseWait {
			faults = append(faults, errors.New("the store has no snapshot with which a replay of the newest log can begin; to make one, run: quorumd backup now"))
		}
		if newest = false; base.Name == "" {
			continue
		}
		holes, err := p.Store.Holes(ctx, r, base.Point())
		if err != nil {
			return 0, err
		}
		for _, h := range holes {
			faults = append(faults, fmt.Errorf("%w: no segment has %s; no moment from then to the next snapshot can be restored", backup.ErrLogDamaged, h))
		}
		ranges++
	}
	if more := len(faults) - maxFaults; more > 0 {
		faults = append(faults[:maxFaults], fmt.Errorf("%d more parts of the log are missing", more))
	}
	return ranges, errors.Join(faults...)
}

// maxFaults limits the output for a store that has lost many files.
const maxFaults = 10

// VerifyAll is like [Replayer.Verify], for all snapshots in all ranges of a cluster. It calls verified for each part that
// is right. After a part that is not, it continues with the next snapshot.
func (p Replayer) VerifyAll(ctx context.Context, cluster model.ClusterID, verified func(Verified)) error {
	var faults []error
	for r, err := range p.Store.LogRanges(ctx, cluster) {
		if err != nil {
			return errors.Join(append(faults, err)...)
		}
		end, err := p.verifyRest(ctx, r)
		if end.Index != 0 {
			verified(Verified{End: end})
		}
		faults = append(faults, err, p.verifyPairs(ctx, r, verified))
	}
	return errors.Join(faults...)
}

// VerifyStore is like [Replayer.VerifyAll] for the logs of all clusters. It also reads each snapshot that these replays
// have not compared, and returns the number of snapshots.
func (p Replayer) VerifyStore(ctx context.Context, verified func(Verified)) (snapshots int, _ error) {
	clusters, err := p.Store.LogClusters(ctx)
	faults, compared := []error{err}, map[string]bool{}
	for _, id := range clusters {
		_, err := p.VerifyNames(ctx, id)
		faults = append(faults, err, p.VerifyAll(ctx, id, func(v Verified) {
			compared[v.From], compared[v.To] = true, true
			verified(v)
		}))
	}
	all, err := p.Store.List(ctx, 0, 0)
	faults = append(faults, err)
	for _, b := range all {
		if compared[b.Name] || ctx.Err() != nil {
			continue
		}
		p.Report("downloading " + b.Name)
		err := p.Store.Download(ctx, b, p.paced(ctx, io.Discard))
		if errors.Is(err, fs.ErrNotExist) {
			if _, gone := p.Store.Info(ctx, b.Name); errors.Is(gone, fs.ErrNotExist) {
				continue // an agent has just deleted this old backup
			}
		}
		faults = append(faults, err)
	}
	return len(all), errors.Join(append(faults, context.Cause(ctx))...)
}

// verifyPairs replays a range from each snapshot to the next one, the newest first.
func (p Replayer) verifyPairs(ctx context.Context, r backup.LogRange, verified func(Verified)) error {
	var faults []error
	var want Result
	defer func() { _ = want.File.Close() }() // the file can be nil, and was only read
	for b, err := range p.bases(ctx, r, 0) {
		if err != nil || ctx.Err() != nil {
			return errors.Join(append(faults, err, context.Cause(ctx))...)
		}
		if want.File != nil && b.Index < want.Base.Index && b.Time.Before(want.Base.Time) {
			// Under load, a snapshot can have more entries than one whose description is later.
			if err := p.compare(ctx, r, b, want); err == nil {
				verified(Verified{From: b.Name, To: want.Base.Name})
			} else if !errors.As(err, new(tooNew)) {
				faults = append(faults, err)
			}
		}
		var c rebuild.Contents
		_ = want.File.Close()
		if want.File, c, err = p.download(ctx, b); err != nil {
			faults = append(faults, err)
		} else if c.Applied > r.Mark.Index {
			_ = want.File.Close()
			want.File = nil
		}
		want.Base, want.At = b, model.LogPoint{Index: c.Applied}
	}
	return errors.Join(faults...)
}
