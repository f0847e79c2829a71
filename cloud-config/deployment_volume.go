package cloudconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
)

// This file checks etcd.volume against the rest of a deployment in AWS.

// disks returns the volumes besides the root volume. --data-disk-size is always the size of dataDevice, which is the
// operator's unless etcd.volume names it.
func (d Deployment) disks(c config.Config) []disk {
	switch {
	case d.DataDiskGiB == 0:
		return etcdDisks(c)
	case isSameDisk(c.Etcd.Volume, dataDevice):
		return []disk{{c.Etcd.Volume, d.DataDiskGiB}}
	}
	return append([]disk{{dataDevice, d.DataDiskGiB}}, etcdDisks(c)...)
}

// checkInstanceType rejects a type on which the agent could not find the volume of etcd.volume.
func (d Deployment) checkInstanceType(c config.Config, file string) error {
	if c.Etcd.Volume == "" || !pattern("^"+xenTypes+"$").MatchString(d.InstanceType) {
		return nil
	}
	return refuseVolume("the agent finds etcd's volume by NVMe, which the instance type "+d.InstanceType+" lacks: choose a type with Nitro, such as --instance-type m7i.large", file)
}

// volumeWarnings names a volume that is small or that nothing mounts, and a device that can be missing or another one.
// These are no errors, because a script can mount a volume, and an instance can have other disks.
func (d Deployment) volumeWarnings(configuration []byte) (warnings []string) {
	c, _, _ := config.Parse("", configuration, nil)
	own, etcdHasIt := d.Own.disks(), isSameDisk(c.Etcd.Volume, dataDevice)
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	switch {
	case d.DataDiskGiB == 0:
	case etcdHasIt && d.DataDiskGiB < 3*quotaGiB(c)+2:
		warn("%d GiB have no room for a full database, its log, a copy and an archive: raise --data-disk-size, or set it to 0 for the default of %d GiB", d.DataDiskGiB, volumeGiB(c))
	case !etcdHasIt && own.mounts == nil:
		warn("%s has no mount unit for %s or another directory, so possibly nothing uses the volume of --data-disk-size (docs/install.md, A separate volume for etcd)", OwnIgnitionFile, c.Etcd.DataDir)
	}
	if all := slices.Concat(own.written, own.named); slices.ContainsFunc(all, isNumbered) {
		warn("your files name %s, but Linux can number the disks differently at each boot, so that can be the root volume (docs/install.md, A separate volume for etcd)", all[slices.IndexFunc(all, isNumbered)])
	}
	for _, device := range own.formatted {
		var remedy string
		switch isEBS := pattern(`^/dev/(sd|x?vd)[a-z]$`).MatchString(device); {
		case strings.HasPrefix(device, "/dev/disk/"): // it can be a partition
		case isEBS && d.System == SystemFCOS:
			remedy = "fcos has no fixed name for a further volume (docs/install.md, A separate volume for etcd)"
		case isEBS && device != dataDevice:
			remedy = "the volume of --data-disk-size is " + dataDevice
		case d.DataDiskGiB == 0:
			remedy = "to add a second volume, update with --data-disk-size GIB"
		}
		if remedy != "" {
			return append(warnings, fmt.Sprintf("%s formats %s, and an instance without that device does not boot: %s", OwnIgnitionFile, device, remedy))
		}
	}
	return warnings
}
