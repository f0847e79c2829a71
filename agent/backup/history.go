package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/model"
)

// The files about a cluster in clusterDir have the cluster's id and one of these suffixes.
const (
	recordSuffix   = ".json"
	announceSuffix = ".announced"
)

// recordVersion is the version of the format of clusterRecord. Increase it only if older agents
// would misunderstand the new format.
const recordVersion = 1

// clusterRecord is the file that shows that a cluster has started, and to which group it belongs.
type clusterRecord struct {
	Version int             `json:"version"`
	Cluster model.ClusterID `json:"cluster"`
	Name    string          `json:"name"`
	Group   string          `json:"group"`
	Started time.Time       `json:"started"`
	// Revision is the revision at which a restored or recovered cluster began, or 0 if that is unknown.
	Revision int64 `json:"revision,omitempty"`
}

func parseRecord(data []byte, id model.ClusterID) (r clusterRecord, err error) {
	switch err := json.Unmarshal(data, &r); {
	case err != nil:
		return r, err
	case r.Version != recordVersion:
		return r, fmt.Errorf("format %d is not supported: use a newer quorumd", r.Version)
	case r.Cluster != id || r.Started.IsZero():
		return r, errors.New("the cluster's id or its time is wrong")
	}
	return r, nil
}

// Record stores that a cluster has started, or is about to start, with this name and in the group
// c.Group. If the cluster has moved to another group, Record keeps the time of its start.
func (s *Store) Record(ctx context.Context, c model.Successor, name string, now time.Time) error {
	return s.RecordAt(ctx, c, name, now, 0)
}

// RecordAt is like [Store.Record], but also stores the revision at which the cluster begins. The next
// cluster then begins above it, even if this one makes no backup.
func (s *Store) RecordAt(ctx context.Context, c model.Successor, name string, now time.Time, revision int64) error {
	file := clusterDir + c.Cluster.String() + recordSuffix
	want := clusterRecord{recordVersion, c.Cluster, name, c.Group, now.UTC(), revision}
	data, err := s.read(ctx, file)
	if errors.Is(err, ErrArchived) { // no restore could read it, so write it again
		want.Started, err = s.timeOf(ctx, file, now)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("record cluster %s: %w", c.Cluster, err)
	}
	switch have, err := parseRecord(data, c.Cluster); {
	case have.Version > recordVersion, err == nil && have.Name == name && have.Group == c.Group && have.Revision >= revision:
		return nil
	case err == nil:
		want.Started, want.Revision = have.Started, max(have.Revision, revision)
	}
	if data, err = json.MarshalIndent(want, "", "  "); err == nil {
		err = s.files.write(ctx, file, bytes.NewReader(append(data, '\n')))
	}
	if err != nil {
		return fmt.Errorf("record cluster %s: %w", c.Cluster, err)
	}
	return nil
}

// timeOf returns when a file was written, but no later time than now.
func (s *Store) timeOf(ctx context.Context, name string, now time.Time) (time.Time, error) {
	found, err := s.files.list(ctx, name)
	for _, f := range found {
		now = model.FirstOf(now, f.changed)
	}
	return now.UTC(), err
}

// Announce stores that a node wants to restore a backup as this cluster. The node must call
// [Store.Record] before the cluster starts. Until then, other nodes know that it has never served.
func (s *Store) Announce(ctx context.Context, id model.ClusterID) error {
	if err := s.files.write(ctx, clusterDir+id.String()+announceSuffix, strings.NewReader("announced\n")); err != nil {
		return fmt.Errorf("announce cluster %s: %w", id, err)
	}
	return nil
}

// Link makes a cluster the successor of a lost one. If the lost cluster already has successors
// without backups, the cluster follows the last of them. If one of them has a backup, Link changes
// nothing, because the cluster does not continue with that data.
func (s *Store) Link(ctx context.Context, lost model.ClusterID, c model.Successor) error {
	for seen := map[model.ClusterID]bool{}; lost != c.Cluster; {
		if seen[lost] {
			return fmt.Errorf("the files in %s/%s form a circle at cluster %s", s.url, successorDir, lost)
		}
		seen[lost] = true
		data, err := s.Claim(ctx, lost, []byte(c.String()))
		if err != nil {
			return err
		}
		next, err := model.ParseSuccessor(string(data))
		if err != nil {
			return fmt.Errorf("read %s/%s%s: %w", s.url, successorDir, lost, err)
		}
		if lost = next.Cluster; lost == c.Cluster {
			break
		}
		if found, err := s.filesOf(ctx, lost); err != nil || len(completeSnapshots(found, false)) > 0 {
			return err
		}
	}
	return nil
}

// WithoutSuccessor returns those of the clusters for which the store has no successor.
func (s *Store) WithoutSuccessor(ctx context.Context, ids []model.ClusterID) ([]model.ClusterID, error) {
	found, err := s.files.list(ctx, successorDir)
	if err != nil {
		return nil, fmt.Errorf("list successors: %w", err)
	}
	have := byCluster(found)
	return slices.DeleteFunc(slices.Clone(ids), func(id model.ClusterID) bool { return len(have[id]) > 0 }), nil
}

// byCluster sorts files by the cluster whose id follows the directory in their names. It ignores
// all other files.
func byCluster(lists ...[]file) map[model.ClusterID][]file {
	parts := map[model.ClusterID][][]file{}
	for _, files := range lists {
		for len(files) > 0 {
			word, n := clusterWord(files[0]), 1
			for n < len(files) && clusterWord(files[n]) == word {
				n++
			}
			if id, err := model.ParseID[model.ClusterID](word); err == nil && id != 0 && id.String() == word {
				parts[id] = append(parts[id], files[:n:n])
			}
			files = files[n:]
		}
	}
	all := make(map[model.ClusterID][]file, len(parts))
	for id, own := range parts {
		if all[id] = own[0]; len(own) > 1 {
			all[id] = slices.Concat(own...)
		}
	}
	return all
}

func clusterWord(f file) string {
	_, rest, _ := strings.Cut(f.name, "/")
	word, _, _ := strings.Cut(rest, "/")
	return strings.TrimSuffix(strings.TrimSuffix(word, recordSuffix), announceSuffix)
}

// historyCache has the clusters that History has read, with the files that they had then. A store
// can have thousands of clusters, and only the files of the newest one change.
type historyCache struct {
	mu       sync.Mutex
	clusters map[model.ClusterID]cachedCluster
}

type cachedCluster struct {
	files   uint64 // see sumOf
	cluster model.StoredCluster
}

var filesSeed = maphash.MakeSeed()

// sumOf returns a number that changes with the files. They need too much memory to be kept.
func sumOf(files []file) (sum uint64) {
	for _, f := range files {
		sum += maphash.Comparable(filesSeed, file{f.name, f.changed.UTC(), f.size, f.archived})
	}
	return sum
}

// History reads what the store knows about all clusters. A file that cannot be read is reported
// with its cluster, so that it does not hide the other clusters.
func (s *Store) History(ctx context.Context) (model.History, error) {
	all, err := s.allFiles(ctx)
	if err != nil {
		return nil, err
	}
	return s.historyOf(ctx, all)
}

// allFiles returns the files of each cluster.
func (s *Store) allFiles(ctx context.Context) (map[model.ClusterID][]file, error) {
	// List the successors first. A cluster that starts between two requests then has its record or its
	// backups in the result.
	var lists [][]file
	for _, dir := range []string{successorDir, clusterDir, regularDir, finalDir} {
		list := s.files.list
		if dir == regularDir {
			list = func(ctx context.Context, _ string) ([]file, error) { return s.regularOf(ctx, 0) }
		}
		found, err := list(ctx, dir)
		if err != nil {
			return nil, fmt.Errorf("list %s/%s: %w", s.url, dir, err)
		}
		lists = append(lists, found)
	}
	return byCluster(lists...), nil
}

// linkedHistory reads the clusters with these files, and the successors as they are stored.
func (s *Store) linkedHistory(ctx context.Context, all map[model.ClusterID][]file) (model.History, error) {
	withLog, err := s.LogClusters(ctx)
	if err != nil {
		return nil, err
	}
	ids := slices.Collect(maps.Keys(all))
	clusters := make([]model.StoredCluster, len(ids))
	var g errgroup.Group
	g.SetLimit(parallelReads)
	for i, id := range ids {
		g.Go(func() (err error) {
			clusters[i], err = s.cachedCluster(ctx, id, all[id], slices.Contains(withLog, id))
			return cmp.Or(ctx.Err(), err)
		})
	}
	if err := g.Wait(); err != nil {
		return nil, fmt.Errorf("read %s: %w", s.url, err)
	}
	h := make(model.History, len(ids))
	for i, id := range ids {
		h[id] = clusters[i]
	}
	return h, nil
}

// cachedCluster returns the result of readCluster, with the end of the log if the cluster has one. It caches the result only for a cluster with a
// successor. The mark "final" of another cluster's backup can change twice within a second, and the
// times of files in S3 would not show that.
func (s *Store) cachedCluster(ctx context.Context, id model.ClusterID, files []file, hasLog bool) (model.StoredCluster, error) {
	c := &s.cache
	c.mu.Lock()
	old, found := c.clusters[id]
	c.mu.Unlock()
	if found && old.files == sumOf(files) {
		return old.cluster, nil
	}
	cluster, newest := s.readCluster(ctx, id, files)
	if hasLog && newest.Name != "" {
		r, err := s.LogAfter(ctx, newest)
		if err != nil {
			return cluster, err
		}
		cluster.Backup.Log, cluster.Revision = r.Mark, model.HigherRevision(cluster.Revision, r.Mark.Revision)
	}
	mayRunAgain := slices.ContainsFunc(files, func(f file) bool { return strings.HasSuffix(f.name, settledSuffix) })
	if cluster.Damaged == "" && cluster.Successor.Cluster != 0 && !mayRunAgain {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.clusters[id] = cachedCluster{sumOf(files), cluster}
	}
	return cluster, nil
}

// readCluster reads the small files about one cluster. It also returns the description of c.Backup.
func (s *Store) readCluster(ctx context.Context, id model.ClusterID, files []file) (c model.StoredCluster, chosen Snapshot) {
	damaged := func(name string, err error) {
		if err != nil {
			c.Damaged = cmp.Or(c.Damaged, fmt.Sprintf("%s cannot be read: %v", name, err))
		}
	}
	complete := completeSnapshots(files, true)
	for _, f := range files {
		switch f.name {
		case successorDir + id.String():
			data, err := s.read(ctx, f.name)
			if err == nil {
				c.Successor, err = model.ParseSuccessor(string(data))
			}
			damaged(f.name, err)
		case clusterDir + id.String() + announceSuffix:
			c.Announced = true
		case clusterDir + id.String() + recordSuffix:
			data, err := s.read(ctx, f.name)
			var r clusterRecord
			if err == nil {
				r, err = parseRecord(data, id)
			}
			c.Name, c.Group, c.Started = r.Name, r.Group, cmp.Or(r.Started, f.changed)
			c.Revision = model.HigherRevision(c.Revision, r.Revision)
			damaged(f.name, err)
		}
		c.Revision = model.HigherRevision(c.Revision, revisionInName(f.name))
		if len(complete) > 0 && f.name == complete[0]+manifestSuffix {
			c.LastBackup = f.changed
		}
	}
	all, err := s.breaksAmong(ctx, id, files)
	if damaged("the history of cluster "+id.String(), err); err != nil {
		return c, chosen
	}
	for _, b := range all {
		c.Revision = model.HigherRevision(c.Revision, b.Before.Revision)
	}
	c.Break = model.OldestUnsettled(all.forModel())
	newest, err := s.newestAcross(ctx, files, all)
	damaged("the newest backup of cluster "+id.String(), err)
	if err == nil && newest.Name != "" {
		// Prefer the time in the description, because a copy of the store changes the times of files.
		chosen = s.preferConfirmed(ctx, all.currentFiles(files), newest)
		c.Backup, c.LastBackup = chosen.Stored(), newest.Time
		c.Disputed = s.disputeAmong(ctx, all.currentFiles(files), newest) != nil
	}
	return c, chosen
}

// revisionInName returns the revision in the name of any file of a snapshot, or else 0. Clients can
// have seen that revision even if the snapshot is incomplete or corrupt.
func revisionInName(file string) int64 {
	name, _, _ := strings.Cut(file, ".")
	if !namePattern.MatchString(name) {
		return 0
	}
	revision, err := strconv.ParseInt(revisionOf(name), 10, 64)
	if err != nil {
		return 0
	}
	return revision
}
