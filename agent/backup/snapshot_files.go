package backup

import (
	"context"
	"io"
	"path"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// contentSuffixes are the possible suffixes of the file with a snapshot's data.
var contentSuffixes = []string{dataSuffix, compressedSuffix, dataSuffix + encryptedSuffix, compressedSuffix + encryptedSuffix}

// dataFile returns the name of the file with the snapshot's data.
func (s Snapshot) dataFile() string { return s.dataFileIf(s.Compressed()) }

func (s Snapshot) dataFileIf(compressed bool) string {
	name := s.Name + dataSuffix
	if compressed {
		name = s.Name + compressedSuffix
	}
	if s.Encrypted() {
		name += encryptedSuffix
	}
	return name
}

// writeSnapshot stores the files of a snapshot, except its description. It returns the size of the compressed
// data, or 0.
//
// If the data is compressed or encrypted, it also stores a note under the name of a plain snapshot. Agents that cannot
// read the data ignore a description without that file, so they would restore an older snapshot as the newest one.
// With the note, they read the description, and refuse its format.
func (s *Store) writeSnapshot(ctx context.Context, info Snapshot, r io.Reader, use model.DiskUse) (_ int64, err error) {
	c := new(compressor)
	if s.compress {
		if c, err = newCompressor(r); err != nil {
			return 0, err
		}
		r = c
	}
	if r, err = encrypt(r, info.Recipients); err != nil {
		return 0, err
	}
	name, plainName := info.dataFileIf(s.compress), info.Name+dataSuffix
	if err := s.writeData(ctx, name, r, use); err != nil || name == plainName {
		return 0, err
	}
	state := "compressed"
	if info.Encrypted() {
		state = "encrypted"
	}
	note := "This backup is " + state + ": its data is in " + path.Base(name) + "\n" +
		"Keep this file. Without it, an older quorumd would take an older backup for the newest one.\n"
	return c.size, s.files.write(ctx, plainName, strings.NewReader(note))
}
