package backup

import (
	"context"
	"io"
	"iter"
	"slices"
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

// withSuffix returns the file of a snapshot that has the first possible one of some suffixes, or nil. own is from bySnapshot.
func withSuffix(own []file, name string, suffixes ...string) *file {
	for _, suffix := range suffixes {
		for i := range own {
			if own[i].name[len(name):] == suffix {
				return &own[i]
			}
		}
	}
	return nil
}

// isComplete reports whether the files from bySnapshot are those of a snapshot with its description and its data.
func isComplete(name string, own []file) bool {
	return withSuffix(own, name, manifestSuffix) != nil && withSuffix(own, name, contentSuffixes...) != nil && namePattern.MatchString(name)
}

// only returns the files for which keep is true. It copies no others, because a list can be long.
func only(found []file, keep func(file) bool) (kept []file) {
	if !slices.ContainsFunc(found, func(f file) bool { return !keep(f) }) {
		return found
	}
	for _, f := range found {
		if keep(f) {
			kept = append(kept, f)
		}
	}
	return kept
}
