package deployment

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/config"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// KeepBackupKey is what each set-up says after it has named the place of the key.
const KeepBackupKey = "Without the key, all backups are lost. Keep a copy, for example in a password manager, but not next to the backups, in Git or in a cloud's boot configuration."

// OfflineBackupKey follows KeepBackupKey.
const OfflineBackupKey = "To add a key that you keep offline, read: quorumd docs backups keep-a-key-offline"

// withEncryption returns the quorumd.yaml that --encrypt-backups asks for, and reports whether it has changed.
func (o Options) withEncryption(d cloudconfig.Deployment, configuration []byte) (_ []byte, changed bool) {
	if !o.EncryptBackups || d.Encryption(configuration).On() {
		return configuration, false
	}
	e := config.BackupEncryption{KeyParameter: d.BackupKeyParameter()}
	if d.Machines != nil {
		e = config.BackupEncryption{KeyFile: cloudconfig.MachineBackupKey}
	}
	return cloudconfig.WithEncryption(configuration, e), true
}

// addBackupKey adds a new key, unless the operator has brought one. It returns what the directory needs.
func (s *machineSources) addBackupKey() ([]cloudconfig.File, error) {
	if slices.ContainsFunc(s.secret.Files, func(f cloudconfig.File) bool { return f.Name == cloudconfig.BackupKeyFile }) {
		return nil, nil
	}
	text, _, err := backupkey.Prepend("")
	key := cloudconfig.File{Name: cloudconfig.BackupKeyFile, Mode: cloudconfig.SecretMode, Content: []byte(text)}
	s.secret.Files = append(s.secret.Files, key)
	slices.SortFunc(s.secret.Files, byName)
	key.Name = inSecrets("", cloudconfig.OwnFilesDir, key.Name)
	return []cloudconfig.File{key}, err
}

func configFile(content []byte) cloudconfig.File {
	return cloudconfig.File{Name: cloudconfig.ConfigFile, Mode: 0o644, Content: content}
}

// keyFileIn returns the file in a directory that the machines get as their backup key, or "".
func keyFileIn(dir string, e config.BackupEncryption) string {
	name, below := strings.CutPrefix(e.KeyFile, filepath.Dir(cloudconfig.MachineBackupKey)+"/")
	if !below {
		return ""
	}
	return inSecrets(dir, cloudconfig.OwnFilesDir, name)
}

// sayEncryption says what the operator must keep.
func (c Command) sayEncryption(d cloudconfig.Deployment, configuration []byte, dir string) {
	e := d.Encryption(configuration)
	file := keyFileIn(dir, e)
	switch _, missing := os.Stat(file); {
	case e.KeyParameter != "":
		c.Say("The nodes encrypt the backups. The first one creates the key in the SSM parameter %s.", e.KeyParameter)
	case missing == nil && d.Machines != nil:
		c.Say("The machines encrypt the backups with the key in %s.", file)
		if d.Machines.IgnitionHasBackupKey {
			c.Say("The files for Ignition contain that key. If they become a cloud's boot configuration, leave it out with --update --encrypt-backups.")
		} else {
			c.Say("The files for Ignition lack that key, but contain that of the CA. A new Flatcar or Fedora CoreOS makes no backups until you also run %s there.", cloudconfig.ScriptFile)
		}
	default:
		return
	}
	c.Say(KeepBackupKey)
	if len(e.Recipients) == 0 {
		c.Say(OfflineBackupKey)
	}
}

// BackupKeyFile returns the file with the backup keys in a directory of init --nodes.
func BackupKeyFile(ctx context.Context, dir string) (string, error) {
	d, configuration, err := readDirectory(dir)
	if err != nil {
		return "", mistake("--dir needs a directory that quorumd init --nodes has written: %w", err)
	}
	switch e := d.Encryption(configuration); {
	case !e.On():
		return "", errors.New("the directory's quorumd.yaml is invalid, or does not encrypt the backups: run 'quorumd init NAME --update --encrypt-backups'")
	case e.KeyParameter != "":
		return "", mistake("the keys of this cluster are in the SSM parameter %s: name it with --parameter", e.KeyParameter)
	case d.Machines == nil || keyFileIn(dir, e) == "":
		return "", mistake("the directory does not give %s to the machines: name your copy of that file with --file", e.KeyFile)
	default:
		return keyFileIn(dir, e), checkSources(ctx, dir)
	}
}
