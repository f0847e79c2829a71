package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// idFile has a random text, by which agents recognize that they write to the same directory.
const idFile = "store-id"

// maxID is longer than each id that an agent writes.
const maxID = 64

// ID returns the id of a directory, or "" if it has none. Only a machine that has the directory on its own disk
// gives it one, because any other store counts as shared.
func (s *Store) ID(ctx context.Context) (string, error) {
	id, err := s.read(ctx, idFile)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case missing && !s.Local(ctx):
		return "", ctx.Err()
	case missing:
		if err = s.files.create(ctx, idFile, []byte(rand.Text())); err == nil || errors.Is(err, fs.ErrExist) {
			id, err = s.read(ctx, idFile)
		}
	}
	if err == nil && len(id) == 0 {
		err = errors.New("the file is empty, so delete it")
	}
	if err != nil {
		return "", fmt.Errorf("read or create %s/%s: %w", s.url, idFile, err)
	}
	return fmt.Sprintf("%.*s", maxID, id), nil
}

// ReplaceID gives a directory another id, because it is a copy of the directory of another node.
func (s *Store) ReplaceID(ctx context.Context) error {
	if err := s.files.write(ctx, idFile, strings.NewReader(rand.Text())); err != nil {
		return fmt.Errorf("write %s/%s: %w", s.url, idFile, err)
	}
	return nil
}
