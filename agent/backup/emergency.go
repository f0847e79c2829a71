package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// ErrUnconditional means that an S3 server cannot create a file only if it does not exist.
var ErrUnconditional = errors.New("the server does not support If-None-Match: * for PutObject")

// ErrNoLinks is the same for a directory.
var ErrNoLinks = errors.New("the file system has no hard links, so choose another one for backup.url")

// trialFile is no cluster's id, so each reader of the store ignores it.
const trialFile = "doctor"

// TryEmergencyWrites tries the writes that no regular backup makes. It tries nothing before the cluster has a record.
//
// The agents may not delete in these directories of a bucket. So each keeps one small file there.
func (s *Store) TryEmergencyWrites(ctx context.Context, cluster model.ClusterID) error {
	_, err := s.read(ctx, clusterDir+cluster.String()+recordSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, w := range []struct {
		dir, purpose string
		try          func(context.Context, string) error
	}{
		{successorDir, "record which cluster replaces a lost one", s.tryCreate},
		{clusterDir, "record a new cluster", s.tryWrite},
		{finalDir, "save the last data of a node", s.tryWrite},
	} {
		name, inDirectory := w.dir+trialFile, s.Dir() != ""
		if inDirectory { // another node can try at the same time
			name += "-" + rand.Text()
		}
		err := w.try(ctx, name)
		if inDirectory {
			_ = s.files.remove(ctx, name) // an emergency deletes nothing
		}
		if err != nil {
			return fmt.Errorf("an emergency could not %s: %w", w.purpose, err)
		}
	}
	return nil
}

const trialNote = "quorumd doctor has written this file as a test.\n"

func (s *Store) tryWrite(ctx context.Context, name string) error {
	return s.files.write(ctx, name, strings.NewReader(trialNote))
}

// tryCreate returns an error unless the store creates a file, and refuses to do that a second time.
func (s *Store) tryCreate(ctx context.Context, name string) error {
	for range 2 {
		if err := s.files.create(ctx, name, []byte(trialNote)); errors.Is(err, fs.ErrExist) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: it has replaced %s/%s, although the file existed", ErrUnconditional, s.url, name)
}
