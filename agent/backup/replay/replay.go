// Package replay turns a snapshot and the log in a backup store into an ordinary snapshot of a later
// moment. It changes nothing in the store, and leaves no file behind.
//
// Each result is confirmed: the replay had etcd's own revision at the first mark after it.
package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/model"
)

// Replayer replays the log of a store.
type Replayer struct {
	Store *backup.Store
	// Temp returns an empty file without a name, on a disk with space for this many bytes.
	Temp func(size int64) (*os.File, error)
	// Guard ends a replay whose files reach etcd's reserve, because the log makes them grow.
	Guard reserve.Guard
	// Report is called at the beginning of each long step.
	Report func(step string)
	// Rate limits the unpacked bytes of snapshots and entries in a second, unless it is 0.
	Rate int64

	// Base is the only snapshot with which a replay begins, if an operator has chosen one. It can be marked.
	Base backup.Snapshot

	// passed is called for each entry before a replay gets it. It can be nil.
	passed func(logentry.Entry)
	// newestBase is the highest revision with which a replay may begin, or 0 for any.
	newestBase int64
}

// Result is a snapshot with its checksum. The caller must close the file.
type Result struct {
	File *os.File
	// Base is the snapshot with which the replay began, and At is the last entry in File.
	Base backup.Snapshot
	At   model.LogPoint
	// Unread has the writes that File can lack, because the times around the target are only estimates.
	Unread Unread
}

// Short is the error of a replay that has ended before its target, and would end there again.
type Short struct {
	// Confirmed is the last point that can be restored. It is zero if no snapshot fits.
	Confirmed model.LogPoint
	Why       string
}

func (s Short) Error() string {
	if s.Confirmed.Index == 0 {
		return s.Why
	}
	return fmt.Sprintf("%s; the replay is right up to %s", s.Why, s.Confirmed)
}

// Path returns a path under which a child process can open a file without a name.
func Path(f *os.File) string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), f.Fd()) }

// snapshotDelay is far more than the time between the description of a snapshot and its data.
const snapshotDelay = time.Minute

// After returns the data at a mark that follows the description of a snapshot, or a [Short]. The File of
// the result is nil if the snapshot itself already has that mark.
func (p Replayer) After(ctx context.Context, b backup.Snapshot, r backup.LogRange, at model.LogPoint) (Result, error) {
	if b.Term == 0 && at.Time.Before(b.Time.Add(snapshotDelay)) {
		if lacks, err := p.lacks(ctx, b, r, at); !lacks || err != nil {
			return Result{}, err
		}
	}
	return p.to(ctx, r, rebuild.Forward{Index: at.Index}, at.Revision)
}

// lacks reports whether a snapshot really lacks a mark. A snapshot from after the end of the log can lack
// it for two reasons: its member was behind, or its cluster was created again with the same id. Only a
// comparison of the data tells these apart.
func (p Replayer) lacks(ctx context.Context, b backup.Snapshot, r backup.LogRange, at model.LogPoint) (bool, error) {
	f, c, err := p.download(ctx, b)
	if err != nil {
		if errors.Is(err, backup.ErrDamaged) {
			return true, nil
		}
		return false, err
	}
	defer f.Close() // ignore the error, because the file was only read
	if c.Applied >= at.Index || !b.Time.After(r.Mark.Time) {
		return c.Applied < at.Index, nil
	}
	got, err := p.to(ctx, r, rebuild.Forward{Index: c.Applied}, 0)
	if err != nil {
		return false, err
	}
	defer got.File.Close() // ignore the error, because the content is no longer needed
	parts, err := rebuild.Differences(ctx, Path(got.File), Path(f))
	if err == nil && len(parts) > 0 {
		err = Short{Why: "it has other data than the later snapshot " + b.Name}
	}
	return true, err
}

// bases is like [backup.Store.Bases], the newest first. It leaves out the snapshots from after the last
// mark, because they can be of a cluster that was created again with the same id.
func (p Replayer) bases(ctx context.Context, r backup.LogRange, upTo int64) iter.Seq2[backup.Snapshot, error] {
	return func(yield func(backup.Snapshot, error) bool) {
		if p.Base.Name != "" {
			if p.Base.Term == 0 { // a stopped member can have entries that were never committed
				yield(p.Base, nil)
			}
			return
		}
		for b, err := range p.Store.Bases(ctx, r, upTo, true) {
			if !b.Time.After(r.Mark.Time) && !yield(b, err) {
				return
			}
		}
	}
}

// to replays a range up to the target in f. It begins with the newest intact snapshot before the target.
// The target has at most the revision upTo, unless that is 0.
func (p Replayer) to(ctx context.Context, r backup.LogRange, f rebuild.Forward, upTo int64) (Result, error) {
	short := Short{Why: "no snapshot is old enough"}
	for b, err := range p.bases(ctx, r, upTo) {
		if err != nil {
			return Result{}, err
		}
		if f.Index != 0 && b.Index > f.Index || !f.Time.IsZero() && b.Time.After(f.Time) {
			continue
		}
		result, err := p.from(ctx, r, b, f)
		if !errors.As(err, new(tooNew)) && !errors.Is(err, backup.ErrDamaged) {
			return result, err
		}
		short.Why = err.Error()
		p.Report("looking for an older snapshot, because " + short.Why)
	}
	return Result{}, short
}

// tooNew is the error for a snapshot that has later entries than the target. Its description is from just
// before the snapshot, and so does not show that.
type tooNew struct {
	name     string
	revision int64
}

func (e tooNew) Error() string { return fmt.Sprintf("%s already has revision %d", e.name, e.revision) }

// from replays a range from one snapshot up to the target in f.
func (p Replayer) from(ctx context.Context, r backup.LogRange, b backup.Snapshot, f rebuild.Forward) (Result, error) {
	out, err := p.Temp(2 * b.Size)
	if err != nil {
		return Result{}, err
	}
	f.Out = Path(out)
	late := &lateReads{last: b.Time}
	p.passed = late.add
	done, err := p.forward(ctx, r, b, f, out)
	if err == nil && done.Saved.Index != 0 && done.Later != 0 {
		// An entry shows only afterwards whether it makes a revision. So the last state of a revision can
		// need a second replay.
		done, err = p.forward(ctx, r, b, rebuild.Forward{Out: f.Out, Index: done.Later}, out)
	}
	if err == nil && done.Saved.Index == 0 {
		err = Short{done.Confirmed, cmp.Or(done.Stopped, "the log ends before the target")}
	}
	if err != nil {
		return Result{}, errors.Join(err, out.Close())
	}
	return Result{File: out, Base: b, At: done.Saved, Unread: late.around(r.Cluster, f.Time, done.Saved)}, nil
}

// forward downloads a snapshot, and runs f with the entries that follow it. out is the file f.Out, or nil.
func (p Replayer) forward(ctx context.Context, r backup.LogRange, b backup.Snapshot, f rebuild.Forward, out *os.File) (done rebuild.Forwarded, err error) {
	base, c, err := p.download(ctx, b)
	if err != nil {
		return done, err
	}
	defer base.Close() // ignore the error, because the content is no longer needed
	highest := cmp.Or(f.Revision, p.newestBase)
	late := f.Index != 0 && c.Applied > f.Index || highest != 0 && c.Revision > highest
	// An agent can have read the snapshot's last entry much later, for example after a reboot.
	if closeToTarget := !f.Time.IsZero() && f.Time.Before(b.Time.Add(snapshotDelay)); closeToTarget && c.Applied >= r.Start.First {
		late = true // also if the entry is damaged, because its time is then unknown
		err = p.Store.ReadLog(ctx, r, c.Applied, func(e logentry.Entry) bool { late = e.Read.After(f.Time); return false })
	}
	if err != nil && !errors.Is(err, backup.ErrLogDamaged) {
		return done, err
	}
	if late {
		return done, tooNew{b.Name, c.Revision}
	}
	p.Report("replaying the log")
	var unread error
	dirs := []string{filepath.Dir(base.Name())}
	if out != nil {
		dirs = append(dirs, filepath.Dir(out.Name()))
	}
	f.Base, f.Taken = Path(base), b.Time
	err = p.Guard.Watch(ctx, dirs, func(ctx context.Context) (err error) {
		done, err = f.RunChild(ctx, func(yield func(logentry.Entry) bool) {
			yield = p.pacedEntries(ctx, yield)
			unread = p.Store.ReadLog(ctx, r, c.Applied+1, func(e logentry.Entry) bool {
				if p.passed != nil {
					p.passed(e)
				}
				return yield(e)
			})
		})
		return err
	})
	if done.Complete && !errors.Is(unread, backup.ErrLogDamaged) { // the reads run ahead of the replay
		unread = nil
	}
	if errors.Is(unread, backup.ErrLogDamaged) {
		done.Stopped, unread = cmp.Or(done.Stopped, unread.Error()), nil
	}
	return done, cmp.Or(err, unread)
}

func (p Replayer) download(ctx context.Context, b backup.Snapshot) (f *os.File, c rebuild.Contents, err error) {
	p.Report("downloading " + b.Name)
	if f, err = p.Temp(b.Size); err != nil {
		return nil, c, err
	}
	if err = p.Store.Download(ctx, b, p.paced(ctx, p.Guard.Limit(f, filepath.Dir(f.Name())))); err == nil {
		c, err = rebuild.Describe(ctx, Path(f), true) // Download has checked the checksum
	}
	if err != nil {
		return nil, c, errors.Join(err, f.Close())
	}
	return f, c, nil
}
