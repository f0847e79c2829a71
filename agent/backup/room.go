package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/host/reserve"
	"github.com/quorumd/quorumd/agent/model"
)

// This file has what a store needs if it is a directory on a disk of this machine.

// writeData stores a snapshot or a segment of the log. In a directory, it stops at the reserve.
func (s *Store) writeData(ctx context.Context, name string, r io.Reader, use model.DiskUse) error {
	if segment, ok := r.(*bytes.Buffer); ok && strings.HasPrefix(name, logDir) {
		s.sizes.set(name, int64(segment.Len()))
	}
	if d, ok := s.files.(directory); ok && s.reserve != nil {
		d.guard = s.Guard(ctx).For(use)
		return d.write(ctx, name, r)
	}
	return s.files.write(ctx, name, r)
}

// Dir returns the directory of the store, or "" for a bucket.
func (s *Store) Dir() string {
	d, _ := s.files.(directory)
	return d.root
}

// Guard returns the limits for the files of a directory.
func (s *Store) Guard(ctx context.Context) reserve.Guard {
	if s.reserve == nil {
		return reserve.Guard{}
	}
	return s.reserve(ctx).ForStore(s.nextSize.Load())
}

// expectNext notes the size of a snapshot, or how much of one had been written when it reached the reserve. The agent
// makes room for that on a disk without etcd, where the file of the database would be far too careful a guess.
func (s *Store) expectNext(written int64, err error) {
	if err == nil {
		s.nextSize.Store(written)
	} else if errors.As(err, new(reserve.Error)) {
		s.nextSize.Store(max(s.nextSize.Load(), 2*written))
	}
}

// Disk returns the file system of the store, and whether it has a reserve.
func (s *Store) Disk(ctx context.Context) (model.Disk, bool, error) {
	d, ok := s.files.(directory)
	if !ok || s.reserve == nil {
		return model.Disk{}, false, nil
	}
	var disk model.Disk
	var shared bool
	guard := s.Guard(ctx)
	if err := d.do(ctx, func() (err error) { disk, shared, err = guard.DiskOf(d.root); return err }); err != nil {
		return model.Disk{}, false, err // do not read disk, because the call possibly still runs
	}
	return disk, shared, nil
}

// CheckRoom returns an error if a regular snapshot of this size would take the reserve. On a disk without etcd, a
// compressed one is always worth an attempt.
func (s *Store) CheckRoom(ctx context.Context, size int64) error {
	d, ok := s.files.(directory)
	if !ok || s.reserve == nil {
		return nil
	}
	guard := s.Guard(ctx)
	if !s.compress {
		s.nextSize.Store(size)
	}
	return d.do(ctx, func() error {
		if disk, _, _ := guard.DiskOf(d.root); disk.OnlyStore && s.compress { // Check returns the error
			size = 0
		}
		return guard.Check(d.root, size)
	})
}

// Hold shows the agent on this machine that a command reads the store, until the store is no longer used. The
// command's temporary files can bring the disk near the reserve, and the agent would otherwise delete the
// old log that the command is about to read. Hold does nothing if the directory cannot be locked.
func (s *Store) Hold(ctx context.Context) {
	if d, ok := s.files.(directory); ok {
		_ = d.do(ctx, func() error { // the command reports the error when it reads the store
			f, err := os.Open(d.root)
			if err == nil {
				s.hold.Store(f)
				err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH)
			}
			return err
		})
	}
}

// Held reports whether a command has called [Store.Hold] for the same directory. Call it only for a local one.
func (s *Store) Held() bool {
	f, err := os.Open(s.Dir())
	if err != nil {
		return false
	}
	defer f.Close() // also releases the lock
	return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == syscall.EWOULDBLOCK
}

// abandonedAfter is the time without a write after which the temporary file of an upload counts as left by a
// crash. If the upload still runs, it fails, and the agent repeats it.
const abandonedAfter = time.Minute

// DeleteAbandoned deletes the incomplete snapshots that crashes have left in a directory.
func (s *Store) DeleteAbandoned(ctx context.Context, now time.Time) (deleted int, err error) {
	files, err := s.filesOf(ctx, 0)
	for _, f := range files {
		if name := path.Base(f.name); !isTemporary(name) || now.Sub(f.changed) < abandonedAfter {
			continue
		}
		if err := s.files.remove(ctx, f.name); err != nil {
			return deleted, fmt.Errorf("delete %s: %w", f.name, err)
		}
		deleted++
	}
	return deleted, err
}

func isTemporary(name string) bool {
	return strings.HasPrefix(name, ".") && strings.Contains(name, temporarySuffix)
}

// CutLog deletes the oldest segments of a cluster and of its predecessors, whatever their age, until enough
// returns true. The log after the newest snapshot of each history stays, so the store loses no write.
func (s *Store) CutLog(ctx context.Context, cluster model.ClusterID, now time.Time, enough func() bool) (deleted int, err error) {
	h, err := s.History(ctx)
	if err != nil {
		return 0, err
	}
	for _, id := range slices.Backward(lineage(h, cluster)) {
		if err := s.saveInferred(ctx, id); err != nil {
			return deleted, err
		}
		ranges, err := collect(s.LogRanges(ctx, id))
		if err != nil {
			return deleted, err
		}
		if h[id].Damaged != "" || h[id].Backup.Name == "" {
			continue
		}
		for _, r := range slices.Backward(ranges) {
			// The newest snapshot has the writes of a range only if it is later than the range.
			taken := r.newestTaken(h[id])
			current := r.last || r.ForRules().Covers(taken) || !r.End.Last.Time.Before(taken)
			// A burst of writes can end far after the last mark. The uploads need only the last segment to continue.
			r.Mark = r.End.Last
			needed, err := s.firstNeeded(ctx, r, now, current)
			if err != nil {
				return deleted, err
			}
			n, err := s.deleteBefore(ctx, r, needed, enough)
			if deleted += n; err != nil || enough() {
				return deleted, err
			}
		}
	}
	return deleted, nil
}

// NeedlessAfterSnapshot returns how many bytes of a cluster's log CutLog could delete after a new snapshot.
// Call it only for a local directory.
func (s *Store) NeedlessAfterSnapshot(ctx context.Context, cluster model.ClusterID) (bytes int64, err error) {
	ranges, err := collect(s.LogRanges(ctx, cluster))
	for i, r := range slices.DeleteFunc(ranges, LogRange.Ended) {
		err := s.walk(ctx, r, 0, many, func(g Segment) bool {
			if i == 0 && g.Last.Index >= r.End.Last.Index {
				return false
			}
			if info, err := os.Stat(path.Join(s.Dir(), g.file.name)); err == nil {
				bytes += info.Size()
			}
			return true
		})
		if err != nil {
			return 0, err
		}
	}
	return bytes, err
}

// UploadInsteadOfLog is like Upload, for a snapshot after which CutLog frees more space than it has taken.
// So it may use a part of etcd's reserve.
func (s *Store) UploadInsteadOfLog(ctx context.Context, r io.Reader, info Snapshot) (Snapshot, error) {
	return s.upload(ctx, regularDir, r, info, model.EssentialFile)
}

// Thin deletes backups until enough returns true: first those that a retention does not keep, and then the
// oldest ones that the shortest retention would delete. Those of operators go last, and only until fits returns
// true. Without a retention, it deletes none.
func (s *Store) Thin(ctx context.Context, cluster model.ClusterID, r Retention, now time.Time, enough, fits func() bool) (deleted int, err error) {
	if !r.On() || enough() {
		return 0, nil
	}
	var steps []Plan // each deletion would cause another list, so plan them first
	for _, keep := range []Retention{r, {Last: minLast, Manual: r.Manual, IsDefault: r.IsDefault}, {Last: minLast, IsDefault: r.IsDefault}} {
		plan, err := s.Plan(ctx, cluster, keep, now)
		if err != nil {
			return 0, err
		}
		steps = append(steps, plan.ToDelete())
	}
	gone := map[string]bool{}
	for i, reached := range []func() bool{enough, enough, fits} {
		for _, e := range slices.Backward(steps[i]) {
			if gone[e.Name] {
				continue
			}
			if reached() {
				return deleted, nil
			}
			n, err := s.Prune(ctx, Plan{e})
			if deleted, gone[e.Name] = deleted+n, true; err != nil {
				return deleted, err
			}
		}
	}
	return deleted, nil
}
