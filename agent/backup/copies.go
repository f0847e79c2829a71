package backup

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// UploadCopy is like Upload, for the data of a member in a dispute. Nothing deletes the snapshot, and only an operator
// can choose it. That also holds with earlier releases, because of its directory and its mark.
func (s *Store) UploadCopy(ctx context.Context, r io.Reader, info Snapshot) (Snapshot, error) {
	info.Mark, info.Final = MarkCopy, false
	return s.upload(ctx, finalDir, r, info, model.ExtraFile)
}

// Copies returns the snapshots from UploadCopy, the newest first. For cluster 0, it returns those of all clusters.
// If some descriptions cannot be read, it returns the other snapshots, and an error.
func (s *Store) Copies(ctx context.Context, cluster model.ClusterID) (copies []Snapshot, unread error) {
	found, err := s.files.list(ctx, below(finalDir, cluster))
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	return s.copiesAmong(ctx, found)
}

func (s *Store) copiesAmong(ctx context.Context, found []file) (copies []Snapshot, unread error) {
	found = only(found, func(f file) bool { return strings.HasPrefix(f.name, finalDir) })
	for _, name := range completeSnapshots(found, true) {
		switch one, err := s.description(ctx, name); {
		case err != nil && !isUnusable(err):
			unread = err
		case one.Mark == MarkCopy:
			copies = append(copies, one)
		}
	}
	return copies, unread
}
