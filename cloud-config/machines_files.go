package cloudconfig

import (
	"bytes"
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/host/smallfile"
)

// This file gives each machine the operator's own files, so that a new machine needs nothing but the directory.

const (
	// EnvironmentFile has the variables of the agent's unit, such as the credentials of the backup store.
	EnvironmentFile = "agent.env"
	// OwnFilesDir has further files, such as reboot scripts, a password, or the CA of an S3 server.
	OwnFilesDir = "files"

	// machineOwnDir is where these files are on a machine.
	machineOwnDir = "/etc/quorumd/"
	// environmentDropIn has a low number, so that an operator's own drop-in overrides it.
	environmentDropIn = unitDir + "/" + agentUnit + ".d/10-quorumd-environment.conf"
)

const (
	// ownNamePattern excludes spaces and wildcards, because the script reads a list of the names.
	ownNamePattern  = pattern(`^[A-Za-z0-9._/+@-]+$`)
	variablePattern = pattern(`^([A-Za-z_]\w*)\s*=\s*(.*)$`)
	// commentPattern matches a value with a comment behind it. A # in quotes, or within a word, is meant as a part of the value.
	commentPattern = pattern(`^(?:(?:"(?:[^"\\]|\\.)*"|'[^']*')\s*)+[#;]|^#(?:\s|$)|^[^"'].*\s(?:#|;\s)`)
)

// EmptyEnvironment returns the EnvironmentFile of a new directory.
func EmptyEnvironment() File {
	return File{Name: EnvironmentFile, Mode: SecretMode, Content: []byte(`# Variables for the agent on each machine, one NAME=VALUE in each line. Edit this file in the directory of
# quorumd init, not on a machine. For backups on an S3 server, set backup.url in quorumd.yaml, and these:
#AWS_ACCESS_KEY_ID=
#AWS_SECRET_ACCESS_KEY=
#AWS_ENDPOINT_URL_S3=https://s3.example.com
# If the server has a private CA, put its certificate into public/s3-ca.pem, and add:
#AWS_CA_BUNDLE=/etc/quorumd/s3-ca.pem
`)}
}

// ownFiles adds the operator's files. Only root can read them, because any of them can be secret.
func (b *builder) ownFiles(all []File) {
	for _, f := range all {
		b.err = cmp.Or(b.err, b.checkOwnFile(f))
		if f.Name == EnvironmentFile {
			f.Content = []byte(smallfile.Text(f.Content))
			_, err := variablesOf(f)
			b.err = cmp.Or(b.err, err)
			b.file(environmentDropIn, 0o644, "[Service]\nEnvironmentFile=-"+machineOwnDir+f.Name+"\n")
		}
		b.file(machineOwnDir+f.Name, ownMode(f), string(f.Content))
	}
}

func ownMode(f File) int { return SecretMode | int(f.Mode&0o100) }

func (b *builder) checkOwnFile(f File) error {
	var problem string
	switch {
	case !ownNamePattern.MatchString(f.Name):
		problem = "has an invalid name: use only letters, digits and ._+@-"
	case slices.ContainsFunc(b.machine.files, func(other file) bool { return isWithin(machineOwnDir+f.Name, other.path) }):
		problem = "would replace a file that init writes to " + machineOwnDir + ": give it another name"
		if f.Name == ConfigFile || f.Name == EnvironmentFile {
			problem = "is in the wrong place: put its settings into the " + f.Name + " next to " + OwnFilesDir + "/"
		}
	case f.Name != EnvironmentFile && isWindowsScript(f.Content):
		problem = windowsScriptProblem
	case f.Name != EnvironmentFile && bytes.IndexByte(f.Content, 0) >= 0:
		problem = "is not text in UTF-8: install programs in another way"
	default:
		return nil
	}
	return Error{fmt.Errorf("%q %s", path.Join(OwnFilesDir, f.Name), problem)}
}

// variablesOf reads an EnvironmentFile. systemd would silently skip an invalid line. No error has the
// content of a line, because it can be secret.
func variablesOf(f File) (map[string]string, error) {
	all := map[string]string{}
	for i, line := range strings.Split(smallfile.Text(f.Content), "\n") {
		line = strings.TrimSpace(line)
		switch parts := variablePattern.FindStringSubmatch(line); {
		case line == "" || line[0] == '#' || line[0] == ';':
		case parts == nil || strings.Contains(line, "\x00"):
			return nil, Error{fmt.Errorf("%s:%d: invalid line: must be NAME=VALUE, without the word export", f.Name, i+1)}
		case strings.HasPrefix(parts[1], "QUORUMD_"):
			return nil, Error{fmt.Errorf("%s:%d: the commands would not see %s: set its key in %s instead", f.Name, i+1, parts[1], ConfigFile)}
		default:
			all[parts[1]] = strings.Trim(parts[2], `"'`)
		}
	}
	return all, nil
}

// commentWarnings names the lines of an EnvironmentFile whose value seems to end with a comment. That is no error,
// because a value can really contain such a text.
func commentWarnings(f File) (warnings []string) {
	for i, line := range strings.Split(smallfile.Text(f.Content), "\n") {
		if parts := variablePattern.FindStringSubmatch(strings.TrimSpace(line)); parts != nil && commentPattern.MatchString(parts[2]) {
			warnings = append(warnings, fmt.Sprintf("%s:%d: systemd makes the comment a part of the value of %s: move it to a line of its own, "+
				"or put the whole value in quotes, and update again", f.Name, i+1, parts[1]))
		}
	}
	return warnings
}

// LacksOfNewMachine describes what the configuration needs, but the directory does not have, or has with a wrong value.
// These are no errors, because another tool can put it on each machine. The input must be valid for [Deployment.MachineFiles].
func (d Deployment) LacksOfNewMachine(in MachineInput) (lacks []string) {
	_, c, _ := d.machineConfig(machineSystems()[0], in)
	var variables map[string]string
	shipped := map[string]bool{}
	parsed, _ := d.Own.parse()
	for _, e := range parsed.Entries {
		shipped[e.Path] = true
	}
	for _, f := range in.Own {
		if shipped[machineOwnDir+f.Name] = true; f.Name == EnvironmentFile {
			variables, _ = variablesOf(f)
		}
	}
	lacks = append(Own{Ignition: d.Own.Ignition, Files: in.Own}.Warnings(), strayKeyWarnings(in.Own, c.Backup.Encryption)...)
	credentials := cmp.Or(variables["AWS_ACCESS_KEY_ID"], variables["AWS_SHARED_CREDENTIALS_FILE"], variables["AWS_CONFIG_FILE"])
	if strings.HasPrefix(c.Backup.URL, "s3:") && credentials == "" {
		lacks = append(lacks, fmt.Sprintf("a new machine cannot reach %s: write AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to %s in the directory, and update again", c.Backup.URL, EnvironmentFile))
	}
	if w := c.BackupChoiceWarning(); w != "" {
		lacks = append(lacks, w)
	}
	for _, needed := range []string{c.Etcd.PasswordFile, c.Backup.Encryption.KeyFile, variables["AWS_CA_BUNDLE"], variables["AWS_SHARED_CREDENTIALS_FILE"], variables["AWS_CONFIG_FILE"]} {
		if name, below := strings.CutPrefix(needed, machineOwnDir); below && !shipped[needed] {
			lacks = append(lacks, fmt.Sprintf("a new machine lacks %s: put it into the directory as %s, and update again", needed, path.Join(OwnFilesDir, name)))
		}
	}
	return lacks
}
