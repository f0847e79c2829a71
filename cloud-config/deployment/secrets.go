package deployment

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// This file keeps the secrets of a deployment on machines in one subdirectory, and out of Git.

const (
	secretsDir = "secrets"
	// publicDir is like [cloudconfig.OwnFilesDir], for files that may go into Git.
	publicDir  = "public"
	ignoreFile = ".gitignore"
)

// secretNames are in secretsDir. Earlier releases had them in the directory itself, where each is now a link.
var secretNames = []string{cloudconfig.CAFile, cloudconfig.EnvironmentFile, cloudconfig.OwnFilesDir, cloudconfig.OwnIgnitionFile}

// settingsForGit ignores all that it does not name, so a key that somebody leaves in the directory stays out of Git, too.
const settingsForGit = `# Git gets only the settings. secrets/, install.sh and the files for Ignition contain keys.
/*
!/.gitignore
!/init.json
!/quorumd.yaml
!/revisions
!/public/
!/monitoring/
`

func inSecrets(dir string, name ...string) string {
	return filepath.Join(dir, secretsDir, filepath.Join(name...))
}

// keepSecretsApart moves each secret to secretsDir. Each step is a rename, so each file is in one of its two places
// at any time, and a later call does the rest.
func (c Command) keepSecretsApart(dir string) error {
	if !isThere(filepath.Join(dir, cloudconfig.CAFile)) && !isThere(inSecrets(dir, cloudconfig.CAFile)) {
		return mistake("%s is missing, and an update creates no CA: Git has only the settings, so copy %s/ from a colleague or from your store of secrets; "+
			"if it is lost, read: quorumd docs machines rebuild-a-lost-directory", inSecrets(dir, cloudconfig.CAFile), secretsDir)
	}
	if err := errors.Join(durable.MkdirAll(inSecrets(dir), 0o700), os.Chmod(inSecrets(dir), 0o700)); err != nil {
		return err
	}
	// An operator's own .gitignore does not know the new place.
	if err := durable.Keep(inSecrets(dir, ignoreFile), []byte("*\n"), 0o644); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var moved []string
	for _, e := range entries {
		name := e.Name()
		target, _ := os.Readlink(filepath.Join(dir, name)) // it is empty for another kind of file
		if target == filepath.Join(secretsDir, name) || !isSecret(name) {
			continue
		}
		if err := c.moveSecret(dir, name); err != nil {
			return fmt.Errorf("move %s to %s: %w", filepath.Join(dir, name), inSecrets(dir), err)
		}
		moved = append(moved, name)
	}
	if moved != nil {
		c.Say("Moved %s to %s, which stays out of Git (docs/machines.md, Keep the directory in Git).", strings.Join(moved, ", "), inSecrets(dir))
	}
	linkSecrets(dir)
	return repairRules(filepath.Join(dir, ignoreFile))
}

func isSecret(name string) bool {
	return slices.Contains(secretNames, name) || strings.HasPrefix(name, cloudconfig.CAFile+".old-")
}

func isThere(file string) bool {
	_, err := os.Stat(file)
	return !errors.Is(err, fs.ErrNotExist) // the next step reports each other error
}

// repairRules replaces the .gitignore of the earlier releases, and each one with which Git would get install.sh
// although the operator has not chosen that. Git finds no rule in UTF-16, or in lines that end with only a CR.
func repairRules(file string) error {
	saved, err := smallfile.Read(file, smallfile.MaxText)
	if err != nil && exists(file) {
		return nil // an unreadable file stays
	}
	rules := smallfile.Text(saved)
	switch strings.Join(strings.Fields(rules), " ") {
	case "", "# Several files here contain the key of the CA. *":
		rules = settingsForGit
	}
	if rules == strings.ReplaceAll(string(saved), "\r\n", "\n") {
		return nil
	}
	return durable.WriteFile(file, []byte(rules), 0o644)
}

// linkSecrets keeps the earlier paths working. It ignores errors, because quorumd reads no link, and some file systems have none.
func linkSecrets(dir string) {
	for _, name := range secretNames {
		if link := filepath.Join(dir, name); exists(inSecrets(dir, name)) {
			_ = os.Symlink(filepath.Join(secretsDir, name), link)
		} else if target, _ := os.Readlink(link); target == filepath.Join(secretsDir, name) {
			_ = os.Remove(link)
		}
	}
}

// moveSecret moves a file, a link or a tree. name is relative to dir.
func (c Command) moveSecret(dir, name string) error {
	from, to := filepath.Join(dir, name), inSecrets(dir, name)
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if info.IsDir() {
		entries, err := os.ReadDir(from)
		err = errors.Join(err, durable.MkdirAll(to, 0o700))
		for _, e := range entries {
			if err == nil {
				err = c.moveSecret(dir, filepath.Join(name, e.Name()))
			}
		}
		if err != nil {
			return err
		}
		return os.Remove(from)
	}
	if there, err := os.Stat(to); err == nil && !os.SameFile(info, there) { // otherwise it is only a link to this file
		if isSame(from, to) {
			return os.Remove(from)
		}
		if err := c.makeRoom(dir, from, to); err != nil {
			return err
		}
	}
	target, _ := os.Readlink(from)
	if target == "" || filepath.IsAbs(target) {
		return errors.Join(os.Rename(from, to), durable.SyncDir(filepath.Dir(to)))
	}
	// The operator's link gets one level deeper.
	target = strings.Repeat("../", strings.Count(name, "/")+1) + filepath.Join(filepath.Dir(name), target)
	if inner := filepath.Join(secretsDir, filepath.Dir(name), target); isSecret(strings.Split(inner, "/")[0]) {
		target, _ = os.Readlink(from) // both ends move together
	}
	if err := errors.Join(durable.Remove(to), os.Symlink(target, to), durable.SyncDir(filepath.Dir(to))); err != nil {
		return err
	}
	return os.Remove(from)
}

// isSame reports whether two paths lead to the same file, or to the same content.
func isSame(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	if errFirst == nil && errSecond == nil && os.SameFile(first, second) {
		return true
	}
	x, errX := smallfile.ReadForeign(a)
	y, errY := smallfile.ReadForeign(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// makeRoom archives a secret after a program such as sed has replaced its link with a newer file.
func (c Command) makeRoom(dir, from, to string) error {
	old, err := smallfile.ReadForeign(to)
	if err != nil || !isUpToDate(from, to) {
		return mistake("%s and %s differ: keep the right one, and move the other one out of the directory", from, to)
	}
	archive := inSecrets(dir, fmt.Sprintf("%s.old-%.4x", filepath.Base(to), sha256.Sum256(old)))
	c.Say("%s replaces the older %s, which is now %s.", from, to, archive)
	return durable.WriteFile(archive, old, cloudconfig.SecretMode)
}
