package issuer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/quorumd/quorumd/agent/smallfile"
)

// File is a [Store] in the file with this path. An operator gives each node a copy.
type File string

// Read returns an error if the file is missing or empty, so an [Issuer] never tries to create a CA.
func (f File) Read(context.Context) (string, error) {
	const remedy = "copy it from another node, or from the directory that quorumd init has written"
	data, err := smallfile.Read(string(f), smallfile.MaxText)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("%s with the CA does not exist: %s", describe(f), remedy)
	case err != nil:
		return "", fmt.Errorf("read the CA: %w", err)
	}
	if data = smallfile.UTF8(data); len(bytes.TrimSpace(data)) == 0 {
		return "", fmt.Errorf("%s with the CA is empty: %s", describe(f), remedy)
	}
	return string(data), nil
}

// Create refuses, because each node would create another CA.
func (f File) Create(context.Context, string) error {
	return fmt.Errorf("the agents create no CA in %s", describe(f))
}

// Load returns the content of the file, or an error if an agent could not issue certificates with it.
func (f File) Load(ctx context.Context, now time.Time) (string, error) {
	text, err := f.Read(ctx)
	if err != nil {
		return "", err
	}
	ca, err := parseStored(f, text)
	if err != nil {
		return "", err
	}
	return text, ca.canIssue(now)
}

// NewCA returns the content of a [File] with a new CA for a cluster.
func NewCA(cluster string, now time.Time) (string, error) {
	return newNamedAuthority(caName(now)+" for "+cluster, now)
}

// describe names a store in messages.
func describe(s Store) string {
	if f, ok := s.(File); ok {
		return "the file " + string(f)
	}
	return "the SSM parameter"
}
