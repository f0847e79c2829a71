package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file is the only place that decides whether a store may get plain text.

// ErrNoChoice refuses an upload to a new remote store.
var ErrNoChoice = errors.New("each reader of this new store would get all data: " + model.ChooseEncryption)

// CheckPlain returns [ErrNoChoice] if the uploads of a cluster would be plain, and an operator must first allow that.
// A store on this machine's own disk needs no choice. Neither does one that already has plain backups of the cluster,
// so that no upgrade stops the backups. The cluster can be 0.
func (s *Store) CheckPlain(ctx context.Context, cluster model.ClusterID) error {
	if !s.needsChoice || s.keys.Encrypts() || s.hadPlain.Load() || s.Local(ctx) {
		return nil
	}
	ctx, end := AsJob(ctx)
	defer end()
	found, err := s.filesOf(ctx, 0)
	if err != nil {
		return err
	}
	for id, files := range byCluster(found) {
		if s.hasPlainOnPurpose(ctx, files) && (id == cluster || s.canHaveName(ctx, id)) {
			s.hadPlain.Store(true)
			return nil
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", s.url, ErrNoChoice)
}

// hasPlainOnPurpose reports whether the files of one cluster have a plain snapshot that is not [Snapshot.Unasked].
func (s *Store) hasPlainOnPurpose(ctx context.Context, files []file) bool {
	for name, own := range bySnapshot(files) {
		if len(plainSnapshots(own)) == 0 {
			continue
		}
		if strings.HasPrefix(name, regularDir) {
			return true
		}
		if b, err := s.description(ctx, name); err == nil && !b.Unasked {
			return true
		}
	}
	return false
}

// canHaveName reports whether a cluster has this one's name, as it has before a recovery or a restore. The first
// releases have recorded no name.
func (s *Store) canHaveName(ctx context.Context, id model.ClusterID) bool {
	data, err := s.read(ctx, clusterDir+id.String()+recordSuffix)
	r, _ := parseRecord(data, id) // an invalid record has no name
	return (err == nil || isUnusable(err)) && (r.Name == "" || r.Name == s.name)
}

// checkLastDataWithin keeps the check from delaying data that is about to end.
const checkLastDataWithin = 2 * time.Second

// isUnasked reports whether CheckPlain would possibly refuse the last data of a node. That data is stored anyway,
// because a recovery can need it.
func (s *Store) isUnasked(ctx context.Context, cluster model.ClusterID) bool {
	ctx, cancel := context.WithTimeout(ctx, checkLastDataWithin)
	defer cancel()
	return s.CheckPlain(ctx, cluster) != nil
}
