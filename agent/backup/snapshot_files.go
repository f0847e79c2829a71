package backup

import (
	"context"
	"io"
	"iter"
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
	err = s.writeData(ctx, info.dataFileIf(s.compress), r, use)
	return c.size, err
}

// bySnapshot returns each name without a suffix, and its files. These follow each other in a sorted list.
func bySnapshot(found []file) iter.Seq2[string, []file] {
	return func(yield func(string, []file) bool) {
		for rest := found; len(rest) > 0; {
			name, _, _ := strings.Cut(rest[0].name, ".")
			n := 1
			for n < len(rest) && len(rest[n].name) > len(name) && rest[n].name[len(name)] == '.' && strings.HasPrefix(rest[n].name, name) {
				n++
			}
			if !yield(name, rest[:n:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}
