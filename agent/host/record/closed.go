package record

import (
	"encoding/json"
	"errors"
	"io/fs"

	"github.com/quorumd/quorumd/agent/host/durable"
)

// ClosedFile exists from when the member has served with TLS only, until the first round of an operator's way
// back. It is not part of record.json, because older agents reject new fields there.
const ClosedFile = "tls.json"

type savedStage struct {
	Version int    `json:"version"`
	Stage   string `json:"stage"`
	// Unit is for the guard, which has no configuration.
	Unit string `json:"etcd_unit"`
}

// Closed reports whether this node's member must refuse plain text, and returns the name of its unit. A file that
// cannot be read opens nothing, and only lacks that name.
func (s Store) Closed() (unit string, closed bool) {
	data, err := s.read(ClosedFile)
	var saved savedStage
	_ = json.Unmarshal(data, &saved)
	return saved.Unit, !errors.Is(err, fs.ErrNotExist)
}

// IsClosed is the second result of [Store.Closed].
func (s Store) IsClosed() bool {
	_, closed := s.Closed()
	return closed
}

// SaveClosed saves that the member in a unit must refuse plain text.
func (s Store) SaveClosed(unit string) error {
	return s.writeJSON(ClosedFile, savedStage{1, "only", unit})
}

// Reopen undoes [Store.SaveClosed].
func (s Store) Reopen() error {
	return s.change(func(files map[string][]byte) error {
		delete(files, ClosedFile)
		return durable.Remove(s.path(ClosedFile))
	})
}
