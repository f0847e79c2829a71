package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// This file tells which keys the files of a store need. It decrypts nothing.

// CountSnapshots returns how many snapshots are plain and how many are encrypted. It reads only the names of the files,
// so incomplete uploads count, too.
func (s *Store) CountSnapshots(ctx context.Context) (plain, encrypted int, _ error) {
	found, err := s.filesOf(ctx, 0)
	plain = len(plainSnapshots(found))
	return plain, len(encryptionOf(found)) - plain, err
}

// encryptionOf reports for each snapshot among some files whether it is encrypted.
func encryptionOf(found []file) map[string]bool {
	isEncrypted := map[string]bool{}
	for _, f := range found {
		if name, rest, isData := strings.Cut(f.name, dataSuffix); isData && namePattern.MatchString(name) {
			isEncrypted[name] = isEncrypted[name] || strings.HasSuffix(rest, encryptedSuffix)
		}
	}
	return isEncrypted
}

// plainSnapshots returns the names of the plain snapshots among some files, in any order.
func plainSnapshots(found []file) (names []string) {
	for name, isEncrypted := range encryptionOf(found) {
		if !isEncrypted {
			names = append(names, name)
		}
	}
	return names
}

// CheckKey returns an error unless the store has the keys for a snapshot, and for the end of the log after it.
func (s *Store) CheckKey(ctx context.Context, b Snapshot) error {
	if err := s.checkKey(ctx, b.Name, b.Recipients); err != nil {
		return err
	}
	r, err := s.LogAfter(ctx, b)
	if err != nil || r.Name == "" {
		return err
	}
	recipients, _, err := s.recipientsOfSegment(ctx, r.End)
	if err != nil {
		return err
	}
	return s.checkKey(ctx, "the log after "+b.Name, recipients)
}

func (s *Store) checkKey(ctx context.Context, what string, recipients []string) error {
	if len(recipients) == 0 {
		return nil
	}
	if _, err := s.keys.For(ctx, recipients); err != nil {
		return fmt.Errorf("cannot decrypt %s: %w", what, err)
	}
	return nil
}

// recipientsOfSegment reports false for a segment that is damaged, or has just been deleted.
func (s *Store) recipientsOfSegment(ctx context.Context, g Segment) (_ []string, known bool, _ error) {
	content, err := s.fetch(ctx, g)
	if err == nil {
		content, err = unpack(content, nil)
	}
	if errors.Is(err, ErrDamaged) || errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	recipients, _ := openEnvelope(content)
	return recipients, err == nil, err
}

// LogRecipients returns the different recipients of the first and the last segment of each range. An empty element
// stands for plain text. The segments between them would each cost a request.
func (s *Store) LogRecipients(ctx context.Context) (all [][]string, _ error) {
	ids, err := s.LogClusters(ctx)
	for _, id := range ids {
		for r, err := range s.LogRanges(ctx, id) {
			if err != nil {
				return all, err
			}
			for _, g := range []Segment{r.Start, r.End} {
				one, known, err := s.recipientsOfSegment(ctx, g)
				if err != nil {
					return all, err
				}
				if known && !slices.ContainsFunc(all, func(other []string) bool { return slices.Equal(one, other) }) {
					all = append(all, one)
				}
			}
		}
	}
	return all, err
}
