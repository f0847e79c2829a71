package deployment

import (
	"bytes"
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

const noNewCA = "%w; an update creates no CA, and each member has a copy in /etc/quorumd/ca.pem"

// machineSources is what a deployment on machines is generated from, besides its flags and quorumd.yaml.
type machineSources struct {
	ca      string
	secret  cloudconfig.Own
	public  []cloudconfig.File
	history history
}

// openSources first gives the directory of an earlier release the present layout.
func (c Command) openSources(ctx context.Context, dir string) (s machineSources, err error) {
	if s.history, err = readHistory(dir); err != nil {
		return s, err
	}
	s.history = s.history.withReverted(ctx, dir)
	if err := c.keepSecretsApart(dir); err != nil {
		return s, err
	}
	if s.ca, err = issuer.File(inSecrets(dir, cloudconfig.CAFile)).Read(ctx); err != nil {
		return s, mistake(noNewCA, err)
	}
	if s.secret, err = c.readOwn(inSecrets(dir)); err != nil {
		return s, err
	}
	slices.SortFunc(s.secret.Files, byName)
	if public := filepath.Join(dir, publicDir); exists(public) {
		if s.public, err = c.readTree(public); err != nil {
			return s, mistake("read the files for the machines: %w", err)
		}
	}
	for i, f := range s.public {
		s.public[i].Content = bytes.ReplaceAll(f.Content, []byte("\r\n"), []byte("\n")) // Git for Windows adds these to a checkout
		switch file := filepath.Join(dir, publicDir, f.Name); {
		case f.Name == cloudconfig.EnvironmentFile || config.HasPrivateKey(string(f.Content)) || bytes.Contains(f.Content, []byte("PRIVATE KEY-----")):
			return s, mistake("%s is secret, but Git gets that directory: move the file below %s", file, inSecrets(dir))
		case slices.ContainsFunc(s.secret.Files, func(other cloudconfig.File) bool { return other.Name == f.Name }):
			return s, mistake("%s and %s would be the same file on a machine: remove one of them", file, inSecrets(dir, cloudconfig.OwnFilesDir, f.Name))
		}
	}
	return s, s.history.checkSecrets(dir, s.secretsSum())
}

func byName(a, b cloudconfig.File) int { return strings.Compare(a.Name, b.Name) }

func (s machineSources) own() cloudconfig.Own {
	return cloudconfig.Own{Ignition: s.secret.Ignition, Files: slices.Concat(s.secret.Files, s.public)}
}

// files returns the sources for a new directory, except the history.
func (s machineSources) files() []cloudconfig.File {
	all := []cloudconfig.File{{Name: inSecrets("", cloudconfig.CAFile), Mode: cloudconfig.SecretMode, Content: []byte(s.ca)}}
	for _, f := range s.secret.Files {
		if f.Name != cloudconfig.EnvironmentFile {
			f.Name = filepath.Join(cloudconfig.OwnFilesDir, f.Name)
		}
		f.Name = inSecrets("", f.Name)
		all = append(all, f)
	}
	for _, f := range s.public {
		f.Name = filepath.Join(publicDir, f.Name)
		all = append(all, f)
	}
	return all
}

// secretsSum can go into Git: it includes the key of the CA, so nobody can use it to try out passwords.
func (s machineSources) secretsSum() string {
	return shortSum(plainText([]byte(s.ca)), s.secret.Ignition, describe(s.secret.Files))
}

func (s machineSources) settingsSum(d cloudconfig.Deployment, configuration []byte) string {
	flags, _ := json.Marshal(d) // it has only texts, numbers and lists
	return shortSum(flags, plainText(configuration), describe(s.public))
}

// describe returns what Git keeps of some files.
func describe(files []cloudconfig.File) (all []string) {
	for _, f := range files {
		all = append(all, f.Name, (f.Mode & 0o100).String(), plainText(f.Content))
	}
	return all
}

// plainText removes what an editor or Git can change on another system.
func plainText(content []byte) string {
	return strings.TrimRight(strings.ReplaceAll(string(smallfile.UTF8(content)), "\r\n", "\n"), "\n")
}
