package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/quorumd/quorumd/agent/backup/backupkey"
)

// This file is the only place where the store encrypts and decrypts.
//
// An encrypted snapshot is a file of age, so it can be restored without quorumd. An encrypted segment is such a file
// in an envelope, which has the name, the first line and the checksum of a segment. Earlier releases then refuse its
// format. They would take a bare file of age for damage, and one with another name for the end of the log. In both
// cases, they would restore less than the store has.

// encryptedSuffix follows the name that the data of a snapshot has without encryption.
const encryptedSuffix = ".age"

// envelopeVersion is in the first line of an encrypted segment.
const envelopeVersion = 2

// envelope is that line.
type envelope struct {
	Version    int      `json:"version"`
	Recipients []string `json:"recipients"`
}

// Encrypted reports whether the snapshot needs a key.
func (s Snapshot) Encrypted() bool { return len(s.Recipients) > 0 }

// Keys returns [Options.Keys].
func (s *Store) Keys() *backupkey.Ring { return s.keys }

// encrypt returns r itself if there are no recipients.
func encrypt(r io.Reader, recipients []string) (io.Reader, error) {
	if len(recipients) == 0 {
		return r, nil
	}
	return backupkey.Encrypt(r, recipients)
}

// decrypt returns r itself if there are no recipients.
func (s *Store) decrypt(ctx context.Context, r io.Reader, recipients []string) (io.Reader, error) {
	if len(recipients) == 0 {
		return r, nil
	}
	keys, err := s.keys.For(ctx, recipients)
	if err != nil {
		return nil, err
	}
	if r, err = keys.Decrypt(r); LacksKey(err) { // the file was written for these keys
		return nil, fmt.Errorf("%w: its header no longer fits the key %s; another of its keys can still work", backupkey.ErrChanged, keys)
	}
	return r, err
}

// asDamage makes the error of a changed file match ErrDamaged. The error of a missing key never does.
func asDamage(err error) error {
	if errors.Is(err, backupkey.ErrChanged) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

// LacksKey reports whether an error means that no available key decrypts a file.
func LacksKey(err error) bool { return errors.As(err, new(backupkey.MissingError)) }

// encryptSegment returns the file for a compressed segment. encoder must be idle.
func (s *Store) encryptSegment(ctx context.Context, segment *bytes.Buffer, encoder *zstd.Encoder) (*bytes.Buffer, error) {
	recipients, err := s.keys.Recipients(ctx, backupkey.Cached)
	if err != nil {
		return nil, err
	}
	if len(recipients) == 0 {
		return segment, nil
	}
	out, sum := bytes.NewBuffer(make([]byte, 0, segment.Len()+4<<10)), sha256.New()
	encrypted, err := encrypt(segment, recipients)
	if err != nil {
		return nil, err
	}
	encoder.Reset(out)
	content := io.MultiWriter(encoder, sum)
	errLine := json.NewEncoder(content).Encode(envelope{envelopeVersion, recipients})
	_, errData := io.Copy(content, encrypted)
	_, errSum := encoder.Write(sum.Sum(nil))
	return out, errors.Join(errLine, errData, errSum, encoder.Close())
}

// openEnvelope returns no recipients if the content of a segment's file is no envelope.
func openEnvelope(content []byte) (recipients []string, encrypted []byte) {
	var e envelope
	line, rest, _ := bytes.Cut(content, []byte("\n"))
	if json.Unmarshal(line, &e) != nil || e.Version != envelopeVersion {
		return nil, nil
	}
	return e.Recipients, rest
}

// decryptSegment returns the segment in an envelope, without its checksum, or else the content itself. It
// overwrites content.
func (s *Store) decryptSegment(ctx context.Context, content []byte) ([]byte, error) {
	recipients, encrypted := openEnvelope(content)
	if len(recipients) == 0 {
		return content, nil
	}
	r, err := s.decrypt(ctx, bytes.NewReader(encrypted), recipients)
	if err != nil {
		return nil, asDamage(err)
	}
	compressed := bytes.NewBuffer(make([]byte, 0, len(encrypted)+bytes.MinRead))
	if _, err := compressed.ReadFrom(r); err != nil {
		return nil, asDamage(err)
	}
	return unpack(compressed.Bytes(), content)
}
