package backup

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/quorumd/quorumd/agent/model"
)

// This file is the only place that lists all regular snapshots. The list of a year takes a hundred requests, and 13 MB.

type jobKey struct{}

// job has the lists of regularDir, by the URL of their store. It is nil after the end of the job.
type job struct {
	mu    sync.Mutex
	lists map[string][]file
}

// AsJob returns a context in which all calls share one list of the regular snapshots, until end is called, or until one
// of these calls changes a snapshot. So a job does not see what others change meanwhile, and must not wait for that. All
// other directories are listed each time. Within another job, AsJob continues that one.
func AsJob(ctx context.Context) (_ context.Context, end func()) {
	if _, _, running := jobOf(ctx).list(""); running {
		return ctx, func() {}
	}
	j := &job{lists: map[string][]file{}}
	return context.WithValue(ctx, jobKey{}, j), func() { j.change(func() { j.lists = nil }) }
}

func jobOf(ctx context.Context) *job {
	if j, found := ctx.Value(jobKey{}).(*job); found {
		return j
	}
	return new(job)
}

func (j *job) list(url string) (_ []file, known, running bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	files, known := j.lists[url]
	return files, known, j.lists != nil
}

// change calls f unless the job has ended.
func (j *job) change(f func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.lists != nil {
		f()
	}
}

// ListAgain lets the next call of a job see the present snapshots.
func (s *Store) ListAgain(ctx context.Context) {
	j := jobOf(ctx)
	j.change(func() { delete(j.lists, s.url) })
	s.listing.Store(nil)
}

// regularOf returns the files of a cluster's regular snapshots, or for cluster 0 those of all clusters. The caller must
// not change them.
func (s *Store) regularOf(ctx context.Context, cluster model.ClusterID) (_ []file, err error) {
	j, prefix := jobOf(ctx), below(regularDir, cluster)
	all, known, running := j.list(s.url)
	if !running {
		return s.files.list(ctx, prefix)
	}
	if !known {
		if all, err = s.listTogether(ctx); err != nil {
			return nil, err
		}
		j.change(func() { j.lists[s.url] = all })
	}
	first, _ := slices.BinarySearchFunc(all, file{name: prefix}, byName)
	end, _ := slices.BinarySearchFunc(all, file{name: strings.TrimSuffix(prefix, "/") + "0"}, byName) // 0 follows the slash
	return all[first:end:end], nil
}

// below returns the part of a directory for a cluster, or all of it for cluster 0.
func below(dir string, cluster model.ClusterID) string {
	if cluster == 0 {
		return dir
	}
	return dir + cluster.String() + "/"
}

// listing is a list of regularDir that has begun. Its other fields are valid when done is closed.
type listing struct {
	done  chan struct{}
	files []file
	err   error
}

// listTogether lets the jobs that run at the same time share their requests and their memory. After an error of another
// job, which can be its timeout, it tries itself.
func (s *Store) listTogether(ctx context.Context) ([]file, error) {
	own := &listing{done: make(chan struct{})}
	for !s.listing.CompareAndSwap(nil, own) {
		if other := s.listing.Load(); other != nil {
			select {
			case <-other.done:
			case <-ctx.Done():
				return nil, context.Cause(ctx)
			}
			if other.err == nil {
				return other.files, nil
			}
		}
	}
	own.files, own.err = s.listFrugally(ctx)
	s.listing.CompareAndSwap(own, nil)
	close(own.done)
	return own.files, own.err
}

// longList is the number of files from which a list needs more than a megabyte.
const longList = 10_000

// listFrugally lists regularDir, and calls [Options.Frugal] for as long as the list can be long.
func (s *Store) listFrugally(ctx context.Context) ([]file, error) {
	if s.frugal == nil {
		return s.files.list(ctx, regularDir)
	}
	end := s.frugal()
	files, err := s.files.list(ctx, regularDir)
	if len(files) < longList {
		end()
	} else {
		runtime.AddCleanup(&files[0], func(end func()) { end() }, end)
	}
	return files, err
}
