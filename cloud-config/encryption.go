package cloudconfig

import (
	"bytes"
	"fmt"
	"path"
	"slices"

	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/smallfile"
)

const (
	// BackupKeyFile has the keys that encrypt the backups. It is in [OwnFilesDir].
	BackupKeyFile = "backup.key"
	// MachineBackupKey is the path of that file on a machine.
	MachineBackupKey = machineOwnDir + BackupKeyFile
)

// BackupKeyParameter returns the name of the SSM parameter with the keys that encrypt the backups.
func (d Deployment) BackupKeyParameter() string { return "/quorumd/" + d.Name + "/backup-key" }

// WithEncryption appends the key for a file or a parameter to a quorumd.yaml. It keeps all other lines.
func WithEncryption(configuration []byte, e config.BackupEncryption) []byte {
	place := fmt.Sprintf("key_file: %q", e.KeyFile)
	if e.KeyFile == "" {
		place = "key_parameter: " + e.KeyParameter
	}
	return fmt.Appendf(nil, "%s\nbackup.encryption.%s\n#backup.encryption.recipients: [age1...] # the public half of a key that you keep offline (docs/backups.md)\n",
		bytes.TrimRight(smallfile.UTF8(configuration), "\r\n"), place)
}

// Encryption returns backup.encryption of the deployment's quorumd.yaml, or zero if the file is invalid.
func (d Deployment) Encryption(configuration []byte) config.BackupEncryption {
	var c config.Config
	if d.Machines != nil {
		_, c, _ = d.machineConfig(machineSystems()[0], MachineInput{Config: configuration})
	} else {
		c, _, _ = config.Parse("", configuration, nil)
	}
	return c.Backup.Encryption
}

// checkBackupKey rejects a file of keys that the agents could not use.
func checkBackupKey(own []File, e config.BackupEncryption) error {
	for _, f := range own {
		if machineOwnDir+f.Name != e.KeyFile {
			continue
		}
		if _, err := backupkey.Parse(string(smallfile.UTF8(f.Content)), path.Join(OwnFilesDir, f.Name)); err != nil {
			return Error{err}
		}
	}
	return nil
}

// withoutBackupKeys returns the files for Ignition, which a cloud serves as user data. Without encryption, a key of age
// under another name belongs to another program.
func (m Machines) withoutBackupKeys(all []file, e config.BackupEncryption) []file {
	return slices.DeleteFunc(slices.Clone(all), func(f file) bool {
		isWanted := m.IgnitionHasBackupKey && f.path == e.KeyFile
		return !isWanted && (e.On() || f.path == MachineBackupKey) && config.HasPrivateKey(f.content)
	})
}

// strayKeyWarnings names the files with a private key that the agents do not use.
func strayKeyWarnings(own []File, e config.BackupEncryption) (warnings []string) {
	for _, f := range own {
		if e.On() && machineOwnDir+f.Name != e.KeyFile && config.HasPrivateKey(string(f.Content)) {
			warnings = append(warnings, fmt.Sprintf("%s gives each machine the private key in %s: if that is your offline key, move it out of the directory, and update again", ScriptFile, f.Name))
		}
	}
	return warnings
}
