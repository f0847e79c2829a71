package backupkey

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"github.com/quorumd/quorumd/agent/config"
)

// Magic begins each encrypted file.
const Magic = "age-encryption.org/"

// MissingError means that no available key decrypts a file. It says nothing about the file's state. It wraps no
// cause, because a caller would take a missing file of keys for a missing backup.
type MissingError struct {
	// Needs has the public keys of which each would do. It is empty if they are unknown.
	Needs []string
	has   []string
}

func (e MissingError) Error() string {
	needs := "the file is encrypted with age"
	if len(e.Needs) > 0 {
		needs = "the file is encrypted for the key " + strings.Join(e.Needs, " or ")
	}
	return fmt.Sprintf("%s, but %s; to use another key, see docs/backups.md, Restore with another key",
		needs, cmp.Or(strings.Join(e.has, ", and "), "neither backup.encryption nor --backup-key names a key"))
}

// ErrChanged means that an encrypted file is invalid.
var ErrChanged = errors.New("the encrypted file was cut or changed")

// Encrypt returns the content of r as a file that each of the recipients can decrypt.
func Encrypt(r io.Reader, recipients []string) (io.Reader, error) {
	var all []age.Recipient
	for _, key := range recipients {
		//lint:ignore SA1019 All keys of a cluster have this kind, see Prepend.
		one, err := age.ParseX25519Recipient(key)
		if err != nil {
			return nil, config.CheckPublicKey(key)
		}
		all = append(all, one)
	}
	return age.EncryptReader(r, all...)
}

// Decrypt returns the content of an encrypted file. It is complete only when the result returns io.EOF. Each error
// is one of r, a [MissingError] or [ErrChanged].
func (k Keys) Decrypt(r io.Reader) (io.Reader, error) {
	d := &decrypter{keys: k, file: fileReader{r: r}}
	var err error
	if d.plain, err = age.Decrypt(&d.file, k.private...); err != nil {
		return nil, d.explain(err)
	}
	return d, nil
}

type decrypter struct {
	keys  Keys
	file  fileReader
	plain io.Reader
}

func (d *decrypter) Read(p []byte) (int, error) {
	n, err := d.plain.Read(p)
	if err != nil && err != io.EOF {
		err = d.explain(err)
	}
	return n, err
}

// explain leaves out age's own message, which can quote the file.
func (d *decrypter) explain(err error) error {
	switch {
	case d.file.failure != nil:
		return d.file.failure
	case errors.As(err, new(*age.NoIdentityMatchError)): // the part for another recipient can be intact
		return MissingError{has: []string{fmt.Sprintf("not for the key %s, or its header was changed", d.keys)}}
	}
	return fmt.Errorf("%w, so the key %s cannot decrypt it", ErrChanged, d.keys)
}

// fileReader saves the error of r, so that a failed download does not count as a changed file.
type fileReader struct {
	r       io.Reader
	failure error
}

func (f *fileReader) Read(p []byte) (int, error) {
	n, err := f.r.Read(p)
	if err != nil && err != io.EOF {
		f.failure = err
	}
	return n, err
}
