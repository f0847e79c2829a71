package cloudconfig

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
)

// A deployment in AWS keeps the operator's part in its bucket, whatever its size. So none of its
// files is in the user data, in a template, or in Terraform's state.

const (
	// bundleDir is outside of backupPrefix, so a node cannot change what its successors run.
	bundleDir = "node"
	// dataDevice is the second volume. Images use the first letters for instance storage.
	dataDevice = "/dev/xvdf"
)

// dataDevice returns the system's name for the second volume. Only Flatcar links the launch template's name to it.
func (s System) dataDevice() string {
	if s == SystemFCOS {
		return "/dev/nvme1n1"
	}
	return dataDevice
}

// OwnURL returns the directory to which a deployment in AWS uploads [BundleFile], or "" if it has none.
func (d Deployment) OwnURL() string {
	if d.Own.IsEmpty() || d.Machines != nil {
		return ""
	}
	return "s3://" + d.Bucket() + "/" + bundleDir
}

// sourcesSum returns the SHA-256 of what sha256sum prints for the operator's files. The templates compute
// it again, so that they notice a file that was added, edited or deleted after the last update.
func (o Own) sourcesSum() string {
	sums := map[string]string{}
	if o.Ignition != nil {
		sums[OwnIgnitionFile] = sumOf(o.Ignition)
	}
	for _, f := range o.Files {
		if f.Name != EnvironmentFile {
			f.Name = path.Join(OwnFilesDir, f.Name)
		}
		sums[f.Name] = sumOf(f.Content)
	}
	var list []byte
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		list = fmt.Appendf(list, "%s  %s\n", sums[name], name)
	}
	return sumOf(list)
}

// stackVolumes returns the volumes of CloudFormation's launch template.
func (d Deployment) stackVolumes() []object {
	root := rootVolume().with(ifGiven("DiskKmsKey"), "Ebs", "KmsKeyId")
	if d.DataDiskGiB == 0 {
		return []object{root}
	}
	return []object{root, root.with(dataDevice, "DeviceName").with(d.DataDiskGiB, "Ebs", "VolumeSize")}
}

// OwnWarnings adds to [Own.Warnings] what is wrong only in AWS. The deployment must be valid.
func (d Deployment) OwnWarnings(configuration []byte) []string {
	warnings := append(d.Own.Warnings(), d.volumeWarnings(configuration)...)
	for _, f := range d.Own.Files {
		if f.Name != EnvironmentFile {
			continue
		}
		if variables, _ := variablesOf(f); variables["AWS_ACCESS_KEY_ID"] != "" {
			warnings = append(warnings, "AWS_ACCESS_KEY_ID in "+EnvironmentFile+" replaces the instance's role in all of the agent's requests to AWS: remove it, and update again")
		}
	}
	return warnings
}

// volumeWarnings names a second volume that nothing mounts, and a file system without a volume. These are no errors,
// because a script can mount a volume, and an instance can have other disks.
func (d Deployment) volumeWarnings(configuration []byte) []string {
	parsed, _ := d.Own.parse()
	c, _, _ := config.Parse("", configuration, nil)
	mounts := false
	for _, e := range parsed.Entries {
		if where := pattern(`(?m)^Where\s*=\s*(\S+)`); path.Ext(e.Path) == ".mount" {
			m := where.FindStringSubmatch(string(e.Content))
			mounts = mounts || m != nil && isWithin(c.Etcd.DataDir, path.Clean(m[1]))
		}
	}
	if d.DataDiskGiB > 0 && !mounts {
		return []string{fmt.Sprintf("%s has no mount unit for %s, so etcd does not use the volume of --data-disk-size (docs/own-files.md)", OwnIgnitionFile, c.Etcd.DataDir)}
	}
	for _, f := range parsed.Config.Storage.Filesystems {
		switch mayBePartition := strings.HasPrefix(f.Device, "/dev/disk/"); {
		case mayBePartition:
		case f.Device != d.System.dataDevice() && pattern(`^/dev/(sd|x?vd)[a-z]$`).MatchString(f.Device):
			return []string{fmt.Sprintf("%s formats %s, and an instance without that device does not boot: on %s, the volume of --data-disk-size is %s", OwnIgnitionFile, f.Device, d.System, d.System.dataDevice())}
		case d.DataDiskGiB == 0:
			return []string{fmt.Sprintf("%s formats %s, and an instance without that device does not boot: to add a second volume, update with --data-disk-size GIB", OwnIgnitionFile, f.Device)}
		}
	}
	return nil
}
