// Package backupkey reads and creates the keys that encrypt backups. All cryptography is that of filippo.io/age.
//
// The private keys of a cluster are one text in the format of age-keygen. New backups are encrypted for its first
// key. The other keys only decrypt earlier backups. Each message names a key by its public half.
package backupkey

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/quorumd/quorumd/agent/config"
)

// Keys are private keys. The zero value has none.
type Keys struct {
	public  []string
	private []age.Identity
	// inComments are keys that age does not read. An operator can have ended them on purpose, or have lost a line break.
	inComments []inComment
}

type inComment struct {
	public string
	where  error
}

// Public returns the public half of each key.
func (k Keys) Public() []string { return slices.Clone(k.public) }

// String keeps the private halves out of each formatted text.
func (k Keys) String() string { return strings.Join(k.public, ", ") }

// matching returns the keys that are among the recipients of a file. If those are unknown, it returns all.
func (k Keys) matching(recipients []string) (found Keys) {
	for i, public := range k.public {
		if len(recipients) == 0 || slices.Contains(recipients, public) {
			found = found.with(Keys{public: []string{public}, private: k.private[i : i+1]})
		}
	}
	return found
}

func (k Keys) with(more Keys) Keys {
	return Keys{slices.Concat(k.public, more.public), slices.Concat(k.private, more.private), slices.Concat(k.inComments, more.inComments)}
}

// Parse reads a file of keys as age does, and needs at least one key that backups can be encrypted for. It passes over
// post-quantum keys and those of plugins. where names the text in errors, which never quote it.
func Parse(text, where string) (k Keys, _ error) {
	none := fmt.Errorf("%s has no key: put your copy of the backup key there, or remove it before you create a new key", where)
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if key, err := age.ParseX25519Identity(line); err == nil {
			k.public, k.private = append(k.public, key.Recipient().String()), append(k.private, key)
			continue
		}
		_, notHybrid := age.ParseHybridIdentity(line)
		fault := func(why string) error { return fmt.Errorf("line %d of %s %s", i+1, where, why) }
		switch inside := keysInside(line); {
		case len(inside) > 0:
			none = fault("has the intact key " + strings.Join(inside, " and ") + ", but joined with other text, so that age cannot read it: " +
				"put a line break before each AGE-SECRET-KEY-1, and one after the 58 characters that follow it")
			if line[0] != '#' {
				return Keys{}, none
			}
			for _, public := range inside {
				k.inComments = append(k.inComments, inComment{public, none})
			}
		case notHybrid == nil, strings.HasPrefix(line, "AGE-PLUGIN-"):
			if len(k.inComments) == 0 {
				none = fault("is a post-quantum key or that of a plugin, for which no backup is encrypted: add a line with your copy of the backup key")
			}
		case line != "" && line[0] != '#':
			return Keys{}, fault(whyNoKey(line))
		case config.HasPrivateKey(line) && len(k.inComments) == 0:
			none = fault("is a comment with a key that was cut or changed: copy it again, with its line breaks")
		}
	}
	if len(k.public) == 0 {
		return Keys{}, none
	}
	return k, nil
}

var privateKey = regexp.MustCompile(`AGE-SECRET-KEY-1[0-9A-Z]{58}`)

// keysInside returns the public halves of the intact keys anywhere in a line.
func keysInside(line string) (public []string) {
	for _, text := range privateKey.FindAllString(line, -1) {
		if key, err := age.ParseX25519Identity(text); err == nil {
			public = append(public, key.Recipient().String())
		}
	}
	return public
}

func whyNoKey(line string) string {
	switch {
	case config.HasPrivateKey(line):
		return "is a key that was cut or changed: copy it again"
	case strings.HasPrefix(line, "age1"):
		return "is a public key, which cannot decrypt: use the file with the private key"
	case strings.HasPrefix(line, "age-encryption.org/"), strings.HasPrefix(line, "-----BEGIN AGE"):
		return "begins an encrypted file: if that is a key with a passphrase, first decrypt it with age -d"
	}
	return "is no private key: must begin with AGE-SECRET-KEY-1"
}

// Prepend returns a text with a new first key, and the public half of that key. The earlier text can be empty.
func Prepend(earlier string) (text, public string, _ error) {
	//lint:ignore SA1019 age cannot combine a post-quantum key with the operators' existing recipients.
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", fmt.Errorf("create a backup key: %w", err)
	}
	public = key.Recipient().String()
	return fmt.Sprintf("# public key: %s\n%s\n%s", public, key, earlier), public, nil
}
