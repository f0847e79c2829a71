package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
)

// This file is the only place that tells from a list of files whether a snapshot can be restored.

// failedSuffix is the suffix of the file from [Store.MarkFailed].
const failedSuffix = ".failed"

// MarkFailed records that a restore from a snapshot has found damage or wrong data. That is a flaw of the snapshot, so
// the agent that makes the backups replaces it. An operator can still restore it.
func (s *Store) MarkFailed(ctx context.Context, name string) error {
	defer s.ListAgain(ctx)
	if err := s.files.write(ctx, name+failedSuffix, strings.NewReader("A test has failed to restore this backup.\n")); err != nil {
		return fmt.Errorf("store that backup %s has failed its test: %w", name, err)
	}
	return nil
}

// withFlaw returns the snapshot with the Flaw that the files of its cluster show.
func (s Snapshot) withFlaw(found []file) Snapshot {
	if s.Name == "" {
		return s
	}
	find := func(name string) int { return slices.IndexFunc(found, func(f file) bool { return f.name == name }) }
	data, want := find(s.dataFile()), s.storedSize()
	switch {
	case data < 0:
		s.Flaw = "its file is missing"
	case found[data].size != want && want != 0:
		s.Flaw = fmt.Sprintf("its file has %d bytes instead of %d", found[data].size, want)
	case found[data].archived:
		s.Flaw = flawArchived
	case find(s.Name+failedSuffix) >= 0:
		s.Flaw = "it has failed a test of the restore"
	}
	return s
}

const (
	flawArchived    = "a lifecycle rule of the bucket has archived it"
	flawDescription = "its description is damaged"
)

// storedSize returns the size that the file with the data must have, or 0 if that is unknown.
func (s Snapshot) storedSize() int64 {
	size := s.Size
	if s.Compressed() {
		size = s.CompressedSize
	}
	if !s.Encrypted() {
		return size
	}
	// The format of age has a header that depends on the recipients, and adds a tag to each chunk. An empty file has one.
	const chunk, tag = 64 << 10, 16
	keys := strings.Join(s.Recipients, " ")
	empty, known := emptySizes.get(keys)
	if !known {
		r, err := encrypt(strings.NewReader(""), s.Recipients)
		if err == nil {
			empty, err = io.Copy(io.Discard, r)
		}
		if err != nil {
			return 0
		}
		emptySizes.set(keys, empty)
	}
	return empty + size + (size-1)/chunk*tag
}

// emptySizes has the size of an empty encrypted file, by its recipients.
var emptySizes memo[string, int64]

// flawOfError returns the flaw that the error of a description shows, or "".
func flawOfError(err error) string {
	switch {
	case errors.Is(err, ErrArchived):
		return flawArchived
	case errors.As(err, new(*json.SyntaxError)):
		return flawDescription
	}
	return ""
}

// FlawOf returns the [Snapshot.Flaw] of one snapshot. It takes one request while the description stays the same.
func (s *Store) FlawOf(ctx context.Context, name string) (string, error) {
	found, err := s.files.list(ctx, name+".")
	if err != nil {
		return "", fmt.Errorf("list snapshot %s: %w", name, err)
	}
	const missing = "its description is missing"
	i := slices.IndexFunc(found, func(f file) bool { return f.name == name+manifestSuffix })
	if i < 0 {
		return missing, nil
	}
	last := s.watched.Load()
	if last == nil || !last.file.same(found[i]) {
		b, err := s.description(ctx, name)
		switch flaw := flawOfError(err); {
		case errors.Is(err, fs.ErrNotExist):
			return missing, nil
		case flaw != "":
			return flaw, nil
		case err != nil:
			return "", err
		}
		last = &describedFile{found[i], b}
		s.watched.Store(last)
	}
	return last.snapshot.withFlaw(found).Flaw, nil
}

// describedFile is a description, and the file from which it was read.
type describedFile struct {
	file     file
	snapshot Snapshot
}

func (f file) same(other file) bool {
	return f.name == other.name && f.changed.Equal(other.changed) && f.size == other.size && f.archived == other.archived
}
