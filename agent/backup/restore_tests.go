package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"

	"github.com/quorumd/quorumd/agent/model"
)

func restoreTestFile(cluster string) string {
	return "restore-tests/" + url.PathEscape(cluster) + ".json"
}

const restoreTestVersion = 1

type storedTest struct {
	Version int `json:"version"`
	model.RestoreTest
}

// LastTest returns the last test of a restore of the clusters that have a name, or nil.
func (s *Store) LastTest(ctx context.Context, cluster string) (*model.RestoreTest, error) {
	var t storedTest
	data, err := s.read(ctx, restoreTestFile(cluster))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil && (json.Unmarshal(data, &t) != nil || t.Version != restoreTestVersion || !t.Valid()) {
		err = errors.New("the file is damaged, or a later release has written it")
	}
	if err != nil {
		return nil, fmt.Errorf("read %s/%s: %w", s.url, restoreTestFile(cluster), err)
	}
	return &t.RestoreTest, nil
}

// SaveTest replaces that result. The events keep the earlier ones.
func (s *Store) SaveTest(ctx context.Context, cluster string, t model.RestoreTest) error {
	data, err := json.MarshalIndent(storedTest{restoreTestVersion, t}, "", "  ")
	if err == nil {
		err = s.files.write(ctx, restoreTestFile(cluster), bytes.NewReader(append(data, '\n')))
	}
	if err != nil {
		return fmt.Errorf("write %s/%s: %w", s.url, restoreTestFile(cluster), err)
	}
	return nil
}
