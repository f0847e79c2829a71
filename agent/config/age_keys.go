package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"filippo.io/age"
)

// CheckPublicKey returns an error unless backups can be encrypted for a public key.
func CheckPublicKey(key string) error {
	const valid = "must be a public key of 62 characters that begins with age1, as 'age-keygen -y FILE' prints it"
	//lint:ignore SA1019 The key of the nodes has this kind.
	switch _, err := age.ParseX25519Recipient(key); {
	case err == nil:
		return nil
	case strings.HasPrefix(key, "age1pq1"):
		return errors.New("age cannot combine a post-quantum key with that of the nodes: create another one with 'age-keygen -pq=false'")
	case strings.HasPrefix(key, "age1"):
		return fmt.Errorf("the key %.62q was cut or changed, or needs a plugin: %s", RedactKeys(key), valid)
	}
	return errors.New("invalid key: " + valid) // the value can be a secret of another kind
}

var privateKeyPattern = regexp.MustCompile(`(?i)AGE-SECRET-KEY-(PQ-)?1[0-9A-Z]{8,}`)

// HasPrivateKey reports whether a text contains a private key, or the beginning of one.
func HasPrivateKey(text string) bool { return privateKeyPattern.MatchString(text) }

// RedactKeys replaces each private key in a text.
func RedactKeys(text string) string {
	return privateKeyPattern.ReplaceAllLiteralString(text, "AGE-SECRET-KEY-...")
}
