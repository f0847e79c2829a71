package replay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
)

// Verified says which parts of the log [Replayer.Verify] has found right.
type Verified struct {
	// From and To name two snapshots. A replay from the first one gave the data of the second one. Both are
	// empty if the log does not connect two snapshots.
	From, To string
	// End is the last mark, which a replay from a snapshot has reached, or zero.
	End model.LogPoint
}

// Verify replays the log from the previous snapshot to b, and compares the data. A mark checks only the
// revision, so only this finds wrong values, leases or users. If the log does not reach b yet, Verify
// takes the last snapshot that it reaches, and replays the rest of the log.
func (p Replayer) Verify(ctx context.Context, b backup.Snapshot) (v Verified, err error) {
	for r, err := range p.Store.LogRanges(ctx, b.Cluster) {
		if err == nil && (r.Began.After(b.Time) || !r.SharesHistory(b.Name)) {
			continue
		}
		if err == nil {
			v.From, v.To, err = p.verifyUpTo(ctx, r, b)
		}
		if endsBefore := v.To != b.Name && r.Mark.Time.Before(b.Time.Add(snapshotDelay)); err == nil && endsBefore {
			v.End, err = p.verifyRest(ctx, r)
		}
		if err != nil {
			return Verified{}, err
		}
		break
	}
	return v, nil
}

// Whole returns the data at the last mark of a range that follows a snapshot, or the snapshot itself for a zero range.
// Unlike a restore, it fails if that snapshot is damaged, also if an older one can replace it.
func (p Replayer) Whole(ctx context.Context, b backup.Snapshot, r backup.LogRange) (*os.File, error) {
	var result Result
	if r.Name != "" {
		var err error
		if result, err = p.After(ctx, b, r, r.Mark); err != nil {
			return nil, fmt.Errorf("the log after %s cannot be restored: %w", b.Name, err)
		}
	}
	if result.File == nil {
		f, _, err := p.download(ctx, b)
		return f, err
	}
	if result.Base.Name != b.Name {
		if err := p.Store.Download(ctx, b, p.paced(ctx, io.Discard)); err != nil {
			return nil, errors.Join(err, result.File.Close())
		}
	}
	return result.File, nil
}

// verifyRest replays the end of a range, from the last snapshot before it. It returns zero if the range has no
// such snapshot.
func (p Replayer) verifyRest(ctx context.Context, r backup.LogRange) (model.LogPoint, error) {
	result, err := p.to(ctx, r, rebuild.Forward{Index: r.Mark.Index}, r.Mark.Revision)
	if short := (Short{}); errors.As(err, &short) && short.Confirmed.Index == 0 {
		return model.LogPoint{}, nil
	}
	if err != nil {
		return model.LogPoint{}, fmt.Errorf("the end of the log cannot be restored: %w", err)
	}
	return result.At, result.File.Close()
}

// verifyUpTo compares the last two snapshots of a range up to newest, and returns their names.
func (p Replayer) verifyUpTo(ctx context.Context, r backup.LogRange, newest backup.Snapshot) (from, to string, err error) {
	var want Result
	for b, err := range p.bases(ctx, r, newest.Revision) {
		switch {
		case err != nil:
			return "", "", err
		case b.Index > min(newest.Index, r.Mark.Index):
		case want.File == nil:
			f, c, err := p.download(ctx, b)
			if err != nil {
				return "", "", err
			}
			defer f.Close() // ignore the error, because the file was only read
			if c.Applied <= r.Mark.Index {
				want = Result{File: f, Base: b, At: model.LogPoint{Index: c.Applied}}
			}
		case b.Index < want.Base.Index && b.Time.Before(want.Base.Time):
			return b.Name, want.Base.Name, p.compare(ctx, r, b, want)
		}
	}
	return "", "", nil
}

// Contradicted is the name of a snapshot, as a part of the error that the log before it gives other data.
type Contradicted string

func (c Contradicted) Error() string { return string(c) }

func (p Replayer) compare(ctx context.Context, r backup.LogRange, from backup.Snapshot, want Result) error {
	got, err := p.from(ctx, r, from, rebuild.Forward{Index: want.At.Index})
	if err != nil {
		return fmt.Errorf("the log between %s and %s cannot be restored: %w", from.Name, want.Base.Name, err)
	}
	defer got.File.Close() // ignore the error, because the content is no longer needed
	parts, err := rebuild.Differences(ctx, Path(got.File), Path(want.File))
	if err == nil && len(parts) > 0 {
		err = fmt.Errorf("a replay of the log from %s has other %s than %w, so one of the three is wrong; to compare the members, run: quorumd verify",
			from.Name, strings.Join(parts, " and "), Contradicted(want.Base.Name))
	}
	return err
}
