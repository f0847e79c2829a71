package issuer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/smallfile"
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
	case errors.Is(err, fs.ErrPermission):
		return "", fmt.Errorf("read the CA: %w; run the command as root", err)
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

// Changed implements [Watched]. To read the file is as cheap as any other check.
func (f File) Changed(context.Context) (bool, error) { return true, nil }

// Overwrite implements [Editable]. It first copies the file to a new one next to it.
func (f File) Overwrite(ctx context.Context, ca string) (archive string, err error) {
	path, err := filepath.EvalSymlinks(string(f))
	if err != nil {
		return "", err
	}
	old, err := f.Read(ctx)
	if err != nil {
		return "", err
	}
	archive = fmt.Sprintf("%s.old-%.4x", path, sha256.Sum256([]byte(old)))
	if err := durable.WriteFile(archive, []byte(old), 0o600); err != nil {
		return "", fmt.Errorf("archive the CA: %w", err)
	}
	return archive, durable.WriteFile(path, []byte(ca), 0o600)
}

// Lock keeps other commands from changing the file until the result is closed. It locks the directory,
// because Overwrite replaces the file.
func (f File) Lock() (io.Closer, error) {
	dir, err := os.Open(filepath.Dir(string(f)))
	if err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		dir.Close()
		return nil, fmt.Errorf("another command changes %s: wait for its end, and run this one again", describe(f))
	}
	return dir, nil // some network file systems have no locks, and the agents are safe without one
}

// Load returns the content of the file, or an error if an agent could not issue certificates for these hosts with it.
func (f File) Load(ctx context.Context, hosts []string, now time.Time) (string, error) {
	text, err := f.Read(ctx)
	if err != nil {
		return "", err
	}
	ca, err := parseStored(f, text)
	if err != nil {
		return "", err
	}
	return text, cmp.Or(ca.canIssue(now), ca.tryHosts(hosts, now))
}

// CheckFor returns an error unless a member that accepts the CAs in caFile would switch to this file.
func (f File) CheckFor(ctx context.Context, caFile string, now time.Time) error {
	current, err := smallfile.Read(caFile, smallfile.MaxText)
	if err != nil {
		return fmt.Errorf("read the CAs that the node accepts: %w", err)
	}
	ca, err := load(ctx, f)
	if err != nil {
		return err
	}
	return cmp.Or(ca.checkAgainst(current, now), ca.tryHosts(nil, now))
}

// describe names a store in messages.
func describe(s Store) string {
	if f, ok := s.(File); ok {
		return "the file " + string(f)
	}
	return "the SSM parameter"
}
