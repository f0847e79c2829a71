package cloudconfig

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/agent/config"
)

// Machines describes a [Deployment] on a fixed list of machines, outside AWS. Of the deployment's other
// fields, it uses only the name and those for the binary and for etcd. All machines get the same files,
// because each agent finds its node in the list.
type Machines struct {
	// Nodes are the entries of platform.nodes.
	Nodes []string `json:"nodes"`
	// SSHKeys are the public keys that Ignition gives to the user core.
	SSHKeys []string `json:"ssh_keys"`
	// EtcdURL is where the script downloads etcd. Default: etcd's own release of the deployment's version.
	EtcdURL    string `json:"etcd_url"`
	EtcdSHA256 string `json:"etcd_sha256"`
	// IgnitionHasBackupKey lets a new machine make backups without the script. It is off after --encrypt-backups, and
	// in the directories of 2a3e840c, whose operators rely on a key that never becomes user data.
	IgnitionHasBackupKey bool `json:"ignition_has_backup_key,omitempty"`
}

// Names of files in the directory of a deployment on machines. Each of them contains the key of the CA.
const (
	CAFile      = "ca.pem"
	ScriptFile  = "install.sh"
	FlatcarFile = "flatcar.ign"
	FCOSFile    = "fcos.ign"
	// SecretMode is the mode of these files.
	SecretMode = 0o600
)

// Names of files in /etc/quorumd of each machine.
const (
	// MarkFile has the cluster's name, the system and the revision, so that the script knows a machine that it may
	// update. The scripts of earlier releases refuse a line with more than two words.
	MarkFile = "installed"
	// OriginFile has [MachineInput.Origin]. No file of the operator begins with a dot.
	OriginFile = ".init.json"

	machineCA   = machineOwnDir + CAFile
	machineMark = machineOwnDir + MarkFile
)

// machineSystem is a system for which a deployment on machines has files.
type machineSystem struct {
	// name is in machineMark, so it must never change.
	name   string
	format Format
	bin    string
	// certificates is a directory that etcd can read on this system.
	certificates string
	// ignition is the file for a new machine. It is empty if the script installs the system.
	ignition string
}

func machineSystems() []machineSystem {
	usual := config.Default().Certificates.Dir
	return []machineSystem{
		{"linux", CloudInit, "/usr/local/bin", usual, ""}, // sudo finds no programs in /opt/bin
		{"flatcar", Ignition, flatcar.binDir(), usual, FlatcarFile},
		{"fcos", FCOS, fedoraCoreOS.binDir(), "/etc/etcd/tls", FCOSFile},
	}
}

// MachineInput has the content of the files from which [Deployment.MachineFiles] generates the others.
type MachineInput struct {
	// Config is the content of quorumd.yaml, and Source is its path for error messages.
	Config []byte
	Source string
	// CA has the certificate of the CA and its key.
	CA string
	// Binary is the agent. It is nil if the machines download it.
	Binary []byte
	// Own are the operator's further files for /etc/quorumd, such as [EnvironmentFile]. Their names are relative to it.
	Own []File
	// Revisions name the states that the directory has had. The last one is the present state.
	Revisions []string
	// Origin is what a machine keeps, so that a lost directory can be rebuilt.
	Origin []byte
}

func (in MachineInput) revision() string {
	if len(in.Revisions) == 0 {
		return "0"
	}
	return in.Revisions[len(in.Revisions)-1]
}

// checkMachines returns all mistakes in the flags of a deployment on machines.
func (d Deployment) checkMachines() error {
	o := d.options(nil)
	errs := []error{d.checkName(), d.Machines.CheckNodes(), o.checkEtcd(Ignition, config.Default()), d.checkEtcdSupported()}
	if m := d.Machines; m.EtcdURL != "" {
		errs = append(errs, Download{URL: m.EtcdURL, SHA256: m.EtcdSHA256}.check("etcd", CloudInit))
	} else if m.EtcdSHA256 != "" {
		errs = append(errs, errors.New("--etcd-sha256 needs --etcd-url"))
	}
	if d.BinaryURL != "" && !webPattern.MatchString(d.BinaryURL) {
		errs = append(errs, fmt.Errorf("invalid --binary-url %q: must begin with https:// or http://", d.BinaryURL))
	} else if d.BinaryURL != "" {
		errs = append(errs, o.Binary.check("binary", Ignition))
	}
	return errors.Join(errs...)
}

const webPattern = pattern(`^https?://`)

// MachineFiles returns the script and the files for Ignition. Invalid input results in an [Error].
func (d Deployment) MachineFiles(in MachineInput) ([]File, error) {
	if err := d.checkMachines(); err != nil {
		return nil, Error{err}
	}
	packed, err := compress(in.Binary)
	if err != nil {
		return nil, err
	}
	var files []File
	var setups []string
	for _, s := range machineSystems() {
		m, err := d.machine(s, in)
		if err != nil {
			return nil, err
		}
		setups = append(setups, scriptFunctions(s, m))
		if s.ignition == "" {
			continue
		}
		binary := file{path: s.bin + "/quorumd", mode: 0o755, content: packed, compressed: true}
		if d.BinaryURL != "" {
			binary = file{path: binary.path, mode: binary.mode, from: d.options(nil).Binary}
		}
		m.files = append(d.Machines.withoutBackupKeys(m.files, d.Encryption(in.Config)), binary)
		data, err := renderIgnition(m)
		if err != nil {
			return nil, err
		}
		files = append(files, File{Name: s.ignition, Mode: SecretMode, Content: data})
	}
	return append(files, File{Name: ScriptFile, Mode: SecretMode, Content: d.script(setups, packed, in)}), nil
}

// machine returns all files and units of one system, except the binaries.
func (d Deployment) machine(s machineSystem, in MachineInput) (machine, error) {
	text, c, err := d.machineConfig(s, in)
	if err != nil {
		return machine{}, Error{err}
	}
	o := d.options(text)
	o.Binary = Download{Present: true}
	b := builder{options: o, config: c, bin: s.bin}
	b.file(machineMark, 0o644, d.Name+" "+s.name+" revision "+in.revision()+"\n")
	b.file(machineOwnDir+OriginFile, SecretMode, string(in.Origin))
	b.file(machineCA, SecretMode, in.CA)
	switch s.format.system() {
	case flatcar:
		b.flatcar(s.format)
	case fedoraCoreOS:
		b.fedoraCoreOS()
	default:
		b.configuration()
		b.anyEtcd()
		b.agent()
	}
	parsed := b.embedOwn(Own{Ignition: d.Own.Ignition, Files: in.Own})
	b.refuse(checkNoBackupKey(parsed, c.Backup.Encryption))
	b.machine.dirs = append(b.machine.dirs, config.LocalBackupDir)
	b.machine.sshKeys = slices.Clone(d.Machines.SSHKeys)
	return b.machine, cmp.Or(b.err, checkBackupKey(in.Own, c.Backup.Encryption))
}

func compress(data []byte) (string, error) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(data)
	err = errors.Join(err, w.Close())
	return b.String(), err
}
