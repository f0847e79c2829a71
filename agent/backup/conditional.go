package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorumd/quorumd/agent/model"
)

// ErrUnconditional means that an S3 server cannot create a file only if it does not exist.
var ErrUnconditional = errors.New("the server does not support If-None-Match: * for PutObject")

// TryConditionalWrite returns [ErrUnconditional] unless the server refuses to create the record of a cluster a second
// time. It sends the content that the record has. So it adds no file, even if the server ignores the condition, and
// needs no permission to delete. It tries nothing in a directory, or before the cluster has a record.
func (s *Store) TryConditionalWrite(ctx context.Context, cluster model.ClusterID) error {
	if s.Dir() != "" {
		return nil
	}
	name := clusterDir + cluster.String() + recordSuffix
	data, err := s.read(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	switch err := s.files.create(ctx, name, data); {
	case err == nil:
		return fmt.Errorf("%w: it has replaced %s/%s, although the file existed", ErrUnconditional, s.url, name)
	case errors.Is(err, fs.ErrExist):
		return nil
	default:
		return err
	}
}
