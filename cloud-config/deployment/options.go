package deployment

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// Options contains the flags of quorumd init.
type Options struct {
	// Given has the values of the flags, or their defaults.
	Given       cloudconfig.Deployment
	Dir, Binary string
	Update      bool
	// From is /etc/quorumd of a machine, or a copy of it.
	From string
	// EncryptBackups adds backup.encryption to quorumd.yaml, which alone saves that choice.
	EncryptBackups bool
	// Machines and SSHKeyFile have the flags for a list of machines.
	Machines   cloudconfig.Machines
	SSHKeyFile string
	// Changed contains the names of the flags on the command line.
	Changed []string
	// Executable returns the path of this program.
	Executable func() (string, error)
}

func (o Options) has(flag string) bool { return slices.Contains(o.Changed, flag) }

func (o Options) checkFlags() error {
	switch {
	case o.has("config"):
		return errors.New("init does not use --config: edit the quorumd.yaml that init writes, and run init again with --update")
	case o.Update && o.has("from"):
		return errors.New("--from writes a new directory: remove --update, and choose a new --dir if the old one still exists")
	case o.Update && o.has("encrypt-backups") && !o.EncryptBackups:
		return errors.New("no flag turns encryption off: replace backup.encryption in quorumd.yaml with backup.allow_plain_text: true, and keep the key for the old backups")
	case o.has("binary") && o.Given.BinaryURL != "":
		return errors.New("--binary cannot be used together with --binary-url")
	case (o.Given.BinaryURL == "") != (o.Given.BinarySHA256 == ""):
		return errors.New("--binary-url and --binary-sha256 must be used together")
	}
	return nil
}

// applyTo returns the saved deployment with the flags of the command line. It refuses a flag whose
// change would replace the group, or cut off its clients.
func (o Options) applyTo(d cloudconfig.Deployment) (cloudconfig.Deployment, error) {
	g := o.Given
	if g.Name != d.Name {
		return d, fmt.Errorf("%s contains the cluster %s, not %s, and a cluster cannot change its name", o.Dir, d.Name, g.Name)
	}
	var fixed []string
	for _, flag := range o.Changed {
		switch flag {
		case "size":
			d.Size = g.Size
		case "instance-type":
			d.InstanceType = g.InstanceType
		case "disk-size":
			d.DiskGiB = g.DiskGiB
		case "data-disk-size":
			d.DataDiskGiB = g.DataDiskGiB
		case "session-manager":
			d.SessionManager = g.SessionManager
		case "key-pair":
			d.KeyPair = g.KeyPair
		case "binary", "binary-url":
			d.BinaryURL, d.BinarySHA256 = g.BinaryURL, g.BinarySHA256
		case "etcd-version":
			d.EtcdVersion = g.EtcdVersion
		case "etcd-image":
			d.EtcdImage = g.EtcdImage
		case "update", "dir", "from", "binary-sha256", "encrypt-backups":
		case "nodes", "ssh-key", "etcd-url", "etcd-sha256": // see applyToMachines
		default:
			fixed = append(fixed, "--"+flag)
		}
	}
	if fixed != nil {
		return d, fmt.Errorf("an update cannot change %s: remove it from the command", strings.Join(fixed, ", "))
	}
	if d.ImageFixesEtcd() && o.has("etcd-image") {
		d.EtcdVersion = g.EtcdVersion // the saved version belongs to the old image
	} else if d.ImageFixesEtcd() && o.has("etcd-version") {
		return d, fmt.Errorf("the image %s decides etcd's version: also name the new image with --etcd-image", d.EtcdImage)
	}
	if !d.ImageFixesEtcd() && d.EtcdVersion == "" {
		return d, errors.New("--etcd-version is required, because the new image does not name a version")
	}
	var err error
	if d.Machines != nil {
		d.Machines, err = o.applyToMachines(*d.Machines)
	}
	return d, err
}

// newBinary returns the binary of a new deployment, and sets its checksum in d.
func (o Options) newBinary(d *cloudconfig.Deployment) (b agentBinary, err error) {
	if d.BinaryURL == "" {
		b, err = o.chosenBinary()
		d.BinarySHA256 = b.sum
	}
	return b, err
}

// updatedBinary returns the binary that an updated deployment uploads, and sets its checksum in d.
func (o Options) updatedBinary(d *cloudconfig.Deployment) (agentBinary, error) {
	if d.BinaryURL != "" {
		return agentBinary{}, nil
	}
	if !o.has("binary") {
		file := filepath.Join(o.Dir, cloudconfig.BinaryFile)
		b, err := readAgentBinary(file)
		if !exists(file) { // Git does not have it
			b, err = o.chosenBinary()
		}
		if err != nil || b.sum != d.BinarySHA256 {
			return b, fmt.Errorf("%s is missing or has changed: name the agent's binary with --binary FILE; that of the nodes has the SHA-256 %s", file, d.BinarySHA256)
		}
		return b, nil
	}
	b, err := o.chosenBinary()
	if err != nil {
		return b, err
	}
	if d.BinarySHA256 = b.sum; d.Machines != nil { // the script checks that the binary runs
		return b, nil
	}
	return b, b.checkRunsOn(d.Architecture, "the cluster's image")
}
